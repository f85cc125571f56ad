/** Reads what a student has at the paths that a correction touches in one machine. */
import { hashOf } from '#client/lab-folder/entries.ts'
import { ViolinError } from '#core/base/errors.ts'
import { collision, correctedSuffix } from '#core/class/merge-files.ts'
import { firstStartPath, stampsFolder } from '#core/files/kept-files.ts'
import { frrDaemonsPath, hostsPath, resolvPath, vtyshPath } from '#core/routing/config-paths.ts'
import type { EntityFile, TopologyEntity } from '#core/spec/spec.ts'
import { maxCollectedBytes } from '../pack-work.ts'
import { startOf } from '../starts.ts'
import { type Machine, runScript } from './machine.ts'

/**
 * Prints a line for each path. A file is `given` if the host wrote it, or if it is older than the machine and so belongs to
 * the image. Machines of release 0.3.0 have no age, so the files of their image count as the student's.
 */
const describeFiles = `while IFS= read -r path; do
  if [ -d "$path" ]; then echo folder; continue; elif [ ! -f "$path" ]; then echo none; continue; fi
  origin=written
  [ ! -e ${firstStartPath} ] || [ "$path" -nt ${firstStartPath} ] || origin=given
  ! grep -qsxF "$path" ${stampsFolder}/* || origin=given
  echo $origin $(stat -L -c '%a %s' "$path") $(sha256sum <"$path")
done`
const writtenAtStart = [hostsPath, '/etc/hostname', resolvPath, frrDaemonsPath, vtyshPath]

/** Returns the files of `applied`, with the student's at these paths. The others stay in the machine anyway. Throws ViolinError. */
export async function readOwnFiles(
  machine: Machine,
  applied: TopologyEntity,
  corrected: readonly string[]
): Promise<EntityFile[]> {
  const files = new Map(applied.files.map((file) => [file.path, file]))
  const paths = corrected.flatMap((path) => [path, path + correctedSuffix])
  const lines = (await runScript(machine, 'list its files', describeFiles, paths)).toString().split('\n')
  const start = await startOf(machine.service, machine.violin, applied)
  const ofStart = new Set([
    ...writtenAtStart,
    ...start.lines.flatMap((line) => line.match(/(?<=> ?)\/[^\s;]+/g) ?? [])
  ])
  let room = maxCollectedBytes
  for (const [at, path] of paths.entries()) {
    const [kind, mode = '', bytes, hash] = lines[at]?.split(' ') ?? []
    const given = files.get(path)
    if (kind === 'folder' && !applied.files.some((file) => file.path.startsWith(`${path}/`)))
      throw collision(path)
    if (kind === 'folder' || kind === 'none') files.delete(path)
    else if (given === undefined ? kind !== 'given' && !ofStart.has(path) : hash !== hashOf(given)) {
      if (!((room -= Number(bytes)) >= 0)) throw tooLarge(machine, path)
      const data = await runScript(machine, `read ${path}`, 'IFS= read -r path; cat "$path"', [path])
      files.set(path, { path, mode: Number.parseInt(mode, 8) & 0o777, data })
    }
  }
  return [...files.values()]
}

function tooLarge({ entity }: Machine, path: string): ViolinError {
  return new ViolinError(
    'too-large',
    `the student's versions of the corrected files in ${entity} exceed ${maxCollectedBytes / 2 ** 20} MiB`,
    `rename ${path} there, and update again`
  )
}
