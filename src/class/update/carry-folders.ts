/**
 * Carries the files for a new, joined or moved shared folder. Only kept files travel between hosts, so the machines of that
 * folder get an archive, and unpack it when they start.
 */
import { PassThrough } from 'node:stream'
import { maxFetchMs } from '#client/lab-folder/guest-shell.ts'
import { busyboxFirst } from '#core/files/lab-paths.ts'
import { runSession } from '#client/streams/session.ts'
import { ViolinError } from '#core/base/errors.ts'
import { quote } from '#core/base/shell.ts'
import { firstStartPath } from '#core/files/kept-files.ts'
import { readShellFile } from '#process/shell-file.ts'
import { type Machine, runScript } from './machine.ts'

/** Machines have their names before the correction. */
export interface Carriage {
  readonly from: string
  readonly path: string
  /** The folder is part of the machine's own files, and a new shared folder hides it. */
  readonly isHidden: boolean
  readonly to: string
  readonly archive: string
}

/** Prints the files below the working directory that are older than the machine, or the others. */
function filesByAge(comparison: '<' | '>='): string {
  return `find . ! -type d -exec stat -c '%Z %n' {} + |
    awk -v first="$(stat -c %Y ${firstStartPath})" '$1 ${comparison} first + 0 { sub(/^[^ ]* /, ""); print }'`
}

const packAll = 'exec tar -cf - .'
/** Omits the files of the image, which the folder is meant to hide. The tar of busybox reads no list. */
const packWritten = `[ -n "$(${filesByAge('<')})" ] || ${packAll}
set -f; IFS='\n'
tar --no-recursion -cf - $(find . -type d; ${filesByAge('>=')})`

const freezeScript = readShellFile('freeze.sh', import.meta.url)

/** Stops the programs of a machine until its restart. Sessions still work. Throws ViolinError. */
export async function freezePrograms(machine: Machine): Promise<void> {
  await runScript(machine, 'stop its programs', freezeScript)
}

/** Returns whether a folder has files that are not those of the image. Throws ViolinError. */
export async function hasWrittenFiles(machine: Machine, path: string): Promise<boolean> {
  const script = `cd ${quote(path)} || exit 0; ${filesByAge('>=')} | head -n 1`
  return (await runScript(machine, `list ${path}`, script)).length > 0
}

/** Returns the paths of the FIFOs below a folder. Throws ViolinError. */
export async function findFifos(machine: Machine, path: string): Promise<string[]> {
  const output = await runScript(machine, `list ${path}`, `find ${quote(`${path}/`)} -type p -print0 || :`)
  return output.toString().split('\0').slice(0, -1).toSorted()
}

/** No program may write to the folder. Throws ViolinError. */
export async function carryFolder(
  { service, violin }: Omit<Machine, 'entity'>,
  { from, path, isHidden, to, archive }: Carriage
): Promise<void> {
  const pipe = new PassThrough()
  const failed = new AbortController()
  const signal = AbortSignal.any([failed.signal, AbortSignal.timeout(maxFetchMs)])
  const run = async (entity: string, script: string, input: PassThrough | null): Promise<void> => {
    const argv = ['sh', '-ec', `${busyboxFirst}; ${script}`]
    const streams = input === null ? { input, output: pipe, signal } : { input, signal }
    if ((await runSession(service, { violin, entity, argv }, streams)) === 0) return
    const problem =
      input === null ? `${from} cannot read all of ${path}` : `${to} cannot store a copy of ${path}`
    throw new ViolinError('refused', problem, 'check its files and its free space, and update again')
  }
  const pack = isHidden ? packWritten : packAll
  await Promise.all([
    run(from, `cd ${quote(path)}; ${pack}`, null).then(() => pipe.end()),
    run(to, `mkdir -p $(dirname ${archive}); umask 077; cat >${archive}; sync ${archive}`, pipe)
  ]).finally(() => failed.abort())
}
