/** The scripts that install a copy that a release before 0.4.0 has stored with cpio. Each reads the archive as input, and needs busybox. */
import { quote } from '#core/base/shell.ts'
import type { SpecEntity } from '#core/spec/spec.ts'

const begin = 'set -o pipefail; cd / || exit'
const ownFiles = '/run/violin/own-files'

/**
 * cpio cannot change the type of a file, and would write through a link that the machine had replaced by a folder. A replaced
 * folder is set aside, because it may have been renamed. One with a mount stays: that can be a shared folder.
 */
const makeWay = String.raw`folder() { [ -d "$1" ] && [ ! -L "$1" ] || rm -f "$1"; }
other() {
  [ -d "$1" ] && [ ! -L "$1" ] || return 0
  devices=$(find "$1" -xdev -type d -exec stat -c %d {} + | sort -u)
  [ "$devices" = "$(stat -c %d .)" ] || return 0
  mkdir -p "var/lib/violin/replaced/$(dirname "$1")"
  mv "$1" "var/lib/violin/replaced/$1"
}`

/** Converts the lines of `cpio -tv` to calls of these functions. A shell would read them byte by byte. */
const toCalls = String.raw`BEGIN { print ENVIRON["functions"]; q = "\047" }
match($0, /^[-a-z][-a-zA-Z]+ [^ ]+ +[0-9]+ [-0-9]+ [:0-9]+ /) {
  path = substr($0, RLENGTH + 1)
  if (/^l/) sub(/ -> .*/, "", path)
  gsub(q, q "\"" q "\"" q, path)
  print (/^d/ ? "folder " : "other ") q "./" path q
}`

/** Returns the scripts in their order. A copy can be older than the topology, whose files therefore stay. */
export function installScripts(setup: {
  readonly entity: Pick<SpecEntity, 'files'>
  readonly isCopy?: boolean
}): readonly [prepare: string, unpack: string] {
  const own = setup.isCopy ? setup.entity.files.filter(({ stored }) => stored === undefined) : []
  const paths = own.map(({ path }) => quote(`.${path}`)).join(' ')
  const ifOwn = (line: string): string => (own.length === 0 ? '' : line)
  const prepare = [
    begin,
    ifOwn(`printf '%s\\0' ${paths} | cpio -0 -o -H newc >${ownFiles} || exit`),
    `gunzip -c | cpio -tv | functions=${quote(makeWay)} awk ${quote(toCalls)} | sh -e`
  ]
  const unpack = [
    begin,
    'umask 0; gunzip -c | cpio -idmu || exit',
    ifOwn(`umask 022; cpio -idmu <${ownFiles} && rm ${ownFiles}`)
  ]
  return [prepare.join('\n'), unpack.join('\n')]
}
