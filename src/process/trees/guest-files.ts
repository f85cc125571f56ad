/**
 * Measures and removes the files of guests. If their modes or owners keep this process out, a child repeats the task as
 * root of the machines' user namespace.
 */
import { randomBytes } from 'node:crypto'
import { realpath, rename } from 'node:fs/promises'
import { basename, dirname } from 'node:path'
import { fileURLToPath } from 'node:url'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { codeOf } from '#core/base/errors.ts'
import { withRightsOfMachines } from '../folder-jail.ts'
import { run } from '../spawn.ts'
import { type Measurement, measureTree, removeTree } from './tasks.ts'

/** Returns the disk space of an entry of the folder. `except`: as for {@link measureTree}. Throws Error. */
export function measureGuestFiles(folder: string, name: string, except: string = ''): Promise<Measurement> {
  return measureTree(folder, name, except).catch(async (error: unknown) => {
    if (!lacksRights(error)) throw error
    return JSON.parse(await runAsMachines('measure', folder, name, except)) as Measurement
  })
}

/** Removes a file or folder if it exists. A guest can still write to it. Throws Error. */
export function removeGuestFiles(path: string): Promise<void> {
  return removeTree(dirname(path), basename(path)).catch(async (error: unknown) => {
    if (!lacksRights(error)) throw error
    await runAsMachines('remove', dirname(path), basename(path))
  })
}

/** As {@link removeGuestFiles}. A user who has lost the ids of their owners cannot remove them, so they get another name. */
export async function discardGuestFiles(path: string): Promise<void> {
  await removeGuestFiles(path).catch(async (error: unknown) => {
    if (process.getuid?.() === 0) throw error
    const rest = `${path}.undeleted-${randomBytes(3).toString('hex')}`
    await rename(path, rest)
    process.stderr.write(`${rest} has files of other users; only root can delete it\n`)
  })
}

function lacksRights(error: unknown): boolean {
  return ['EACCES', 'EPERM'].includes(codeOf(error))
}

/** Each child takes the memory of a Node process, so they run one at a time. */
const children = new SerialQueue()

function runAsMachines(task: 'measure' | 'remove', folder: string, ...names: string[]): Promise<string> {
  const main = new URL(import.meta.url.endsWith('.ts') ? './main.ts' : './guest-tree.js', import.meta.url)
  const node = [process.execPath, '--max-semi-space-size=1', '--v8-pool-size=1', '--', fileURLToPath(main)]
  const child = children.run(async () => {
    const real = await realpath(folder)
    return run(...withRightsOfMachines(real, [...node, task, real, ...names]))
  })
  return child.catch((error: unknown) => {
    const { stderr = '' } = error as { readonly stderr?: string }
    throw new Error(stderr.trim().split('\n').at(-1) || `the process for this ended early`, { cause: error })
  })
}
