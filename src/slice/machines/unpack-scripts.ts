/** The scripts that install the files from a former host or a copy. They read the archive as input, and need busybox. */
import { quote } from '#core/base/shell.ts'
import type { SpecEntity } from '#core/spec/spec.ts'

/** Returns the script that unpacks the files with their modes and times. A copy can be older than the topology, whose files therefore stay. */
export function unpackScript({
  entity,
  isCopy
}: {
  readonly entity: SpecEntity
  readonly isCopy?: boolean
}): string {
  const unpack = 'gunzip -c | cpio -idmu'
  const own = isCopy ? entity.files.filter(({ stored }) => stored === undefined) : []
  const saved = '/run/violin/own-files'
  const aroundOwn = [
    `printf '%s\\0' ${own.map(({ path }) => quote(`.${path}`)).join(' ')} | cpio -0 -o -H newc >${saved} || exit`,
    `${unpack}; status=$?`,
    `cpio -idmu <${saved} && rm ${saved} && exit $status`
  ]
  return ['set -o pipefail; umask 0; cd / || exit', ...(own.length === 0 ? [unpack] : aroundOwn)].join('\n')
}

/**
 * Runs if unpacking has failed, before it is repeated. Removes each folder that the machine had replaced by a file or a
 * link, and the reverse, because cpio cannot. A folder with a mount stays: that can be a shared folder.
 */
export const makeWayScript: string = String.raw`set -o pipefail; cd / || exit
gunzip -c | cpio -tv | while read -r mode _ _ _ _ path; do
  case $mode in
    d?????????) [ -d "$path" ] || rm -f "./$path" || exit; continue ;;
    l?????????) path=${'$'}{path%% -> *} ;;
  esac
  [ -d "$path" ] && [ ! -L "$path" ] || continue
  [ "$(find "./$path" -xdev -type d -exec stat -c %d {} + | sort -u)" != "$(stat -c %d .)" ] || rm -rf "./$path" || exit
done`
