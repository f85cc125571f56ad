/** The script that packs the changed files of a machine. It runs inside the machine, with busybox. */
import { createReadStream } from 'node:fs'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { ViolinError } from '#core/base/errors.ts'
import { quote } from '#core/base/shell.ts'
import {
  hasOwnHostsFile,
  hostsPath,
  livePaths,
  servicePaths,
  startedPath
} from '#core/routing/config-paths.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { usualBusyboxPath } from '#process/guest-system.ts'

/** Exit status if the time from which changes count is not marked: the machine has restarted, or an older release started it. */
export const noMarkStatus = 3

/** Paths that every start creates anew. */
const ownPaths = ['/proc', '/sys', '/dev', '/run', '/violin', '/.names', '/etc/hostname']
/** The programs of the image `tiny`. In `netns` they are files of the host, whose ctime changes when a slice starts. */
const tinyPrograms = {
  netns: ['/bin', usualBusyboxPath],
  virtual: ['/bin/busybox', '/lib/violin', '/lib/modules']
} as const
/** A virtual machine gets this file unless the topology has it. */
const motdPath = '/etc/motd'

/**
 * Returns the arguments of the script. Without `withEdits` the topology's files are left out, because the machine may
 * start with newer ones. Stored files can be too many for arguments.
 */
export function skippedPaths(
  { driver, image, files, shared = [] }: SpecEntity,
  withEdits: boolean
): string[] {
  const inRecord = files.flatMap(({ path, stored }) => (stored === undefined ? [path] : []))
  const paths = [
    ...ownPaths,
    ...(withEdits && hasOwnHostsFile({ files }) ? [] : [hostsPath]),
    ...shared.map(({ path }) => path),
    ...(image.hash === null ? tinyPrograms[driver === 'netns' ? driver : 'virtual'] : []),
    ...(withEdits ? [] : [motdPath, ...servicePaths, ...livePaths, ...inRecord])
  ]
  return paths.map((path) => path.replaceAll(/[*?[\\]/g, '\\$&'))
}

/** Matches the links to the programs of `tiny` in a virtual machine, which date from 1970. `netns` cannot unpack them. */
const tinyLinks = String.raw`-type l -mtime +20000 \( -path './bin/*' -o -path './usr/*bin' \)`

/** Puts a path on one line, with the escapes of `printf %b`. */
const oneLine = String.raw`
function escaped(text, separator, escape,  parts, count, i) {
  count = split(text, parts, separator)
  for (i = 2; i <= count; i++) parts[1] = parts[1] escape parts[i]
  return parts[1]
}
function oneLine(path) { return escaped(escaped(path, "\\", "\\\\"), "\n", "\\n") }`

/**
 * Reads entries `CTIME LINKS DATE TIME PATH//`, and prints those of changed files. `find` compares times in minutes only. A path gets
 * `H` before it if it may be a hard link, else `P`. Other lines are errors, unless a file has only vanished.
 */
const selectChanged = String.raw`${oneLine}
function fail(reason) { print reason >"/dev/stderr"; failed = 1 }
/^[0-9]+ [0-9]+ [-+:. 0-9]+ \.\// {
  path = substr($0, index($0, "./") + 2)
  while (path !~ /\/\/$/ && (getline more) > 0) path = path "\n" more
  sub(/\/\/$/, "", path)
  if (path == "TRAILER!!!") fail("cpio cannot pack a file named /" path)
  if ($1 > since || $1 == since && substr($4, 9) + 0 >= fraction + 0) print ($2 > 1 ? "H" : "P") oneLine(path)
  next
}
!/\.\/.*: No such file or directory$/ { fail($0) }
END { exit failed }`

/**
 * Prints the part of the list that is not packed yet, after cpio has stopped at the path `$gone`. cpio writes files with
 * several links at its end, so these all remain.
 */
const selectRest = String.raw`${oneLine}
BEGIN { gone = oneLine(ENVIRON["gone"]) }
substr($0, 2) == gone { found = 1; next }
found || /^H/
END { exit !found }`

/**
 * Writes the files that changed after the second `$since` and its `$fraction` to standard output, as a compressed cpio
 * archive. Its arguments are paths to leave out, and `$only` has further tests of `find`.
 * If its status is 0, the archive has every such file that still existed.
 *
 * Programs continue to run meanwhile. cpio ends at a file that has vanished, before it writes anything of it. So another
 * cpio continues the same archive. The `find` of busybox never runs an `-exec … +` that is in parentheses.
 */
const packChanges = String.raw`set -o pipefail
[ $(date +%s) -ge $since ] || { echo 'its clock was set back, which hides changes; set it forward' >&2; exit 1; }
minutes=$((($(date +%s) - since) / 60 + 2))
for path; do
  shift
  set -- "$@" -path ".$path" -o
done
list=$({
  find . -xdev -mindepth 1 \( "$@" -type s -o ${tinyLinks} \) -prune -o \
    $only -cmin -$minutes -exec stat -c '%Z %h %z %n//' {} + 2>&1
  [ $? -le 123 ] || echo 'the list of files is incomplete'
} | awk -v since=$since -v fraction=$fraction '${selectChanged}') || exit
paths() {
  escaped=$(printf %s "$list" | sed 's/^.//; s/$/\\0000/' | tr -d '\n') && printf %b "$escaped"
}
pack() {
  until problem=$(paths | cpio -0 -o -H newc 2>&1 >&3); do
    gone=$(printf %s "$problem" | sed -n 's/^cpio: \(.*\): No such file or directory$/\1/p')
    list=$(printf %s "$list" | gone=$gone awk '${selectRest}') || { echo "$problem" >&2; return 1; }
  done
}
pack 3>&1 | gzip -1`

/** Commands that print the second from which files count as changed. A whole tree arrives between the boot and the start. */
const beginnings: Readonly<Record<'start' | 'boot of a jail' | 'boot of a kernel', string>> = {
  start: `stat -c %Y ${startedPath}`,
  'boot of a jail': 'stat -c %Z /dev/fd',
  'boot of a kernel': "sed -n 's/^btime //p' /proc/stat"
}

/** Returns the script that packs the changed files. */
export function packScript(since: keyof typeof beginnings): string {
  return `cd / && [ -e ${startedPath} ] || exit ${noMarkStatus}
since=$(${beginnings[since]}) fraction=0 only=
${packChanges}`
}

const marksOf = (to: string): string => quote(`/run/violin/packed/${to}`)

/** Returns the line before {@link packScript} in a move to a host. It marks its time under the name `packedAt`. */
export function moveScript(to: string, packedAt: number): string {
  return `rm -rf ${marksOf(to)}; mkdir -p ${marksOf(to)}/${packedAt}\n`
}

/** Returns the script that packs the files that changed after {@link moveScript} or the start, except logs and folders. */
export function lateScript(to: string, packedAt: number | null): string {
  const mark = packedAt === null ? startedPath : `${marksOf(to)}/${packedAt}`
  return `cd / && mark=${mark} && [ -e $mark ] || exit ${noMarkStatus}
since=$(stat -c %Z $mark) fraction=$(stat -c %z $mark | cut -c 20-29) only='! -type d'
set -- "$@" /var/log
${packChanges}`
}

/** Throws ViolinError if an archive lacks its last entry: release 0.2.0 reports success although cpio has failed. */
export async function assertWhole(path: string): Promise<void> {
  let end = Buffer.alloc(0)
  await pipeline(createReadStream(path), createGunzip(), async (chunks: AsyncIterable<Buffer>) => {
    for await (const chunk of chunks) end = Buffer.concat([end, chunk.subarray(-1_024)]).subarray(-1_024)
  })
  if (!/070701[0-9A-Fa-f]{104}TRAILER!!!\0+$/.test(end.toString('latin1')))
    throw new ViolinError('refused', 'their archive is incomplete', 'it is retried')
}
