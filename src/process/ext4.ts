/** Creates the disks of virtual machines, and reads their files without mounting them. */
import { once } from 'node:events'
import { join } from 'node:path'
import { ViolinError } from '#core/base/errors.ts'
import { printable } from '#core/base/printable.ts'
import { reservedDiskMiB } from '#core/files/kept-files.ts'
import { freeBytes, inFolder, runInFolder } from './folder-jail.ts'
import { outputOf } from './jailed-tar.ts'
import { programPath } from './programs.ts'
import { run, spawn } from './spawn.ts'
import { removeGuestFiles } from './trees/guest-files.ts'

const unpacked = 'unpacked'
const spaceCheckMs = 50
const maxUnpackMs = 600_000
const maxProblemLength = 200

/** Creates a file system in a file that consists of holes. */
export async function formatDisk(path: string): Promise<void> {
  // The holes read as zeros, so the journal needs no initialisation.
  await run(programPath('mke2fs'), ['-q', '-F', '-t', 'ext4', '-m', '0', '-E', 'lazy_journal_init=1', path])
}

/** Returns the files of an unused disk as a tar archive. It needs a folder of its own, with space for them. Throws ViolinError. */
export async function* packDisk(folder: string, disk: string): AsyncGenerator<Buffer> {
  await removeGuestFiles(join(folder, unpacked))
  try {
    await runInFolder(folder, ['mkdir', unpacked])
    // A machine can end without a shutdown. Its last changes are then only in the journal.
    await runDebugfs(folder, disk, ['-w', '-R', 'journal_run'])
    await runDebugfs(folder, disk, ['-R', `rdump / ${unpacked}`])
    yield* outputOf(folder, ['tar', '-c', '-f', '-', '-C', unpacked, '.'])
  } finally {
    await removeGuestFiles(join(folder, unpacked))
  }
}

/** A guest has written the disk, so its files can be of any size. debugfs reports errors only by its messages. */
async function runDebugfs(folder: string, disk: string, args: readonly string[]): Promise<void> {
  const command = inFolder(folder, [...args, disk], { program: programPath('debugfs'), needsLibraries: true })
  const child = spawn(...command, { stdio: ['ignore', 'ignore', 'pipe'], cwd: '/' })
  let problem = ''
  let partialLine = ''
  const fail = (reason: string): void => {
    problem ||= reason
    child.kill('SIGKILL')
  }
  child.stderr?.on('data', (chunk: Buffer) => {
    const lines = (partialLine + chunk.toString()).split('\n')
    partialLine = (lines.pop() ?? '').slice(0, maxProblemLength)
    for (const line of lines) if (!/^debugfs \d|while changing ownership/.test(line)) fail(line)
  })
  const checkSpace = async (): Promise<void> => {
    if ((await freeBytes(folder).catch(() => 0)) < reservedDiskMiB * 2 ** 20)
      fail('its host has no space for them')
  }
  using _space = setInterval(() => void checkSpace(), spaceCheckMs)
  using _limit = setTimeout(() => fail('that took too long'), maxUnpackMs)
  const [status] = (await once(child, 'close')) as [number | null]
  if (status === 0 && problem === '') return
  throw new ViolinError(
    'refused',
    `the files of the disk were not unpacked: ${printable(problem || 'debugfs failed', maxProblemLength)}`,
    `try again, or read ${join(folder, disk)} on its host with debugfs`
  )
}
