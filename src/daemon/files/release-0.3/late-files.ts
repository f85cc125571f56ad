/**
 * Fetches the files that a machine changed on its former host after they were packed for its move. The programs of the
 * new machine already run by then, so these files are set aside in it and replace nothing.
 */
import { readFile, rm } from 'node:fs/promises'
import { join } from 'node:path'
import { addAbortSignal, type Duplex } from 'node:stream'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { encodeSessionFrame, maxSessionPayload, sessionFrameType } from '#core/base/session.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { scriptCommand } from '../../slices/guest-tools.ts'
import type { Slice } from '../../slices/slice.ts'
import type { MachineFiles } from '../machine-files.ts'
import { receiveArchive, sessionOutput } from '../machine-streams.ts'

/** Longest time for which these files delay the end of a move. */
const lateFilesTimeoutMs = 20_000
const lateFolder = '/var/lib/violin/late'
const retryMs = 500
const maxPathLength = 80

const removeEqual = `for path; do
  if [ -L "$path" ]; then [ "$(readlink "$path")" = "$(readlink "/$path")" ] || continue
  elif [ -f "$path" ]; then [ -f "/$path" ] && cmp -s "$path" "/$path" || continue
  fi
  rm "$path"
done`

/**
 * Unpacks an archive of `$2` bytes into the folder `$1`, and removes the files that the machine has anyway. Prints the number
 * of the others, and the path of one. Running programs keep half of the free space.
 */
const setAsideScript = String.raw`set -o pipefail
[ $(($(stat -f -c '%a * %S' /) / 2)) -ge $2 ] || { cat >/dev/null; echo 'it has no room for them' >&2; exit 1; }
mkdir -p -m 700 "$1" && cd "$1" || exit
problem=$(gunzip -c | cpio -idmu 2>&1) || { rm -r "$1"; echo "$problem" >&2; exit 1; }
find . ! -type d -exec sh -c '${removeEqual}' sh {} + || exit
find . ! -type d | awk 'NR == 1 { first = substr($0, 2) } END { print NR, first }' || exit
cd / && find "$1" -depth -type d -exec rmdir --ignore-fail-on-non-empty {} +`

/** Size of busybox's cpio archive without files. */
const emptyArchiveBytes = 124

export interface LateFilesParts {
  readonly files: MachineFiles
  /** Folder for the archives. */
  readonly folder: string
  readonly hasDiskImage: (entity: SpecEntity) => Promise<boolean>
  readonly nameOf: (host: HostId) => string
  readonly isLost: (host: HostId) => boolean
}

export interface Move {
  /** The host that has packed the files with which the machine has started, and their time in its history. */
  readonly from: HostId
  readonly packedAt: number
  /** The other hosts of overlapping moves. Their machines may have served clients, too. */
  readonly others: readonly HostId[]
  readonly slice: Slice
  readonly entity: SpecEntity
}

/** Returns the words that complete "without the files that it had"; empty: the machine lacks none. */
export async function fetchLateFiles(parts: LateFilesParts, move: Move): Promise<string> {
  const time = new Date(move.packedAt).toISOString().replaceAll(/[-:]|\.\d+/g, '')
  const signal = AbortSignal.timeout(lateFilesTimeoutMs)
  const missing: string[] = []
  for (const [index, host] of [move.from, ...move.others].entries()) {
    const outcome = await fetchFrom(parts, move, host, index === 0 ? time : `${time}-${index}`, signal)
    if (outcome !== null) missing.push(`changed on ${parts.nameOf(host)} during its move${outcome}`)
  }
  return missing.join(', and those ')
}

/** Returns what has become of the changes on one host; null: there were none. */
async function fetchFrom(
  parts: LateFilesParts,
  move: Move,
  host: HostId,
  name: string,
  signal: AbortSignal
): Promise<string | null> {
  const archive = join(parts.folder, move.slice.violin, `.late-${move.entity.name}-${name}`)
  try {
    // Such a machine is paused during its move.
    if (await parts.hasDiskImage(move.entity)) return null
    if (!(await download(parts, move, host, archive, signal)))
      return host === move.from ? ', if any: it has ended there' : null
    const place = await setAside(move, archive, join(lateFolder, name), signal)
    return place === null ? null : `: ${place}`
  } catch (error: unknown) {
    return `, if any: ${signal.aborted ? 'they did not arrive in time' : errorData(error).message}`
  } finally {
    // The next daemon removes what is left.
    await rm(archive, { force: true }).catch(() => undefined)
  }
}

/** Returns false if the machine does not run on that host. Retries, because either daemon may just have restarted. */
async function download(
  { files, isLost }: LateFilesParts,
  { from, slice, entity, packedAt }: Move,
  host: HostId,
  archive: string,
  signal: AbortSignal
): Promise<boolean> {
  const since = { packedAt: host === from ? packedAt : null }
  const open = async (): Promise<Duplex> =>
    addAbortSignal(signal, await files.openForMove(host, slice.violin, entity, since))
  do {
    try {
      return await receiveArchive(open, archive)
    } catch (error: unknown) {
      if (isLost(host) || errorData(error).code === 'too-large') throw error
      await sleep(retryMs, undefined, { signal, ref: false })
    }
  } while (files.hasMachine(host, slice.violin, entity.name))
  return false
}

/** Returns where the files are in the machine; null: it had all of them. */
async function setAside(
  { slice, entity }: Move,
  archive: string,
  folder: string,
  signal: AbortSignal
): Promise<string | null> {
  const data = await readFile(archive)
  // gzip ends with the size of its input.
  const bytes = data.readUInt32LE(data.length - 4)
  if (bytes <= emptyArchiveBytes) return null
  const argv = scriptCommand(entity, setAsideScript, [folder, String(bytes)])
  const session = addAbortSignal(
    signal,
    await slice.session({ violin: slice.violin, entity: entity.name, argv })
  )
  for (let at = 0; at < data.length; at += maxSessionPayload)
    session.write(encodeSessionFrame(sessionFrameType.stdin, data.subarray(at, at + maxSessionPayload)))
  session.write(encodeSessionFrame(sessionFrameType.stdinEnd, new Uint8Array(0)))
  const output = await text(sessionOutput(session, maxSessionPayload, 'unpacked'))
  const [, count, first = ''] = /^([1-9]\d*) (.*)/.exec(output) ?? []
  if (count === undefined) return null
  const others = count === '1' ? 'is' : `and ${Number(count) - 1} more are`
  return `${printable(first, maxPathLength)} ${others} in ${folder}`
}
