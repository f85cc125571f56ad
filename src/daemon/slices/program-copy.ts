/**
 * Copies the programs that a daemon starts later. An upgrade replaces the installed files while daemons and slices run,
 * but programs of two releases do not always fit together. Each slice gets links to the daemon's copy, so that it also
 * finds its own workers after the next daemon replaced the copy.
 */
import { existsSync } from 'node:fs'
import { chmod, copyFile, link, mkdir, readdir, rm, stat } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { isRuntimeFile } from '#process/native-modules.ts'
import { defaultProgram, type SliceProgram } from './jail.ts'

const modulesFolder = 'node_modules'
/** Most files of a bundle are in these folders, which no slice reads. */
const unusedFolders = /\/dist\/(man|site|types)$/

export interface Programs {
  readonly slice: SliceProgram
  /** The thread of the datagram relay; absent in a source tree. */
  readonly relay?: URL
  /** The same for the tasks of large VIOLINs. */
  readonly tasks?: URL
}

/** Copies the installed programs to `folder` and returns the copies. In a source tree, returns the sources. */
export async function copyPrograms(folder: string): Promise<Programs> {
  const installed = defaultProgram()
  if (import.meta.url.endsWith('.ts')) return { slice: installed }
  await rm(folder, { recursive: true, force: true })
  await copyProgram(installed, folder)
  const parts = [...installed.parts, modulesFolder]
  return {
    slice: { root: folder, parts, main: installed.main, modules: new Map(), isCopy: true },
    relay: pathToFileURL(join(folder, dirname(installed.main), 'relay-worker.js')),
    tasks: pathToFileURL(join(folder, dirname(installed.main), 'task-worker.js'))
  }
}

/** Copies a program with its native modules, so that every user can read it. */
export async function copyProgram(installed: SliceProgram, folder: string): Promise<void> {
  await makeReadableFolder(folder)
  for (const part of installed.parts)
    await recreate(join(installed.root, part), join(folder, part), copyReadable)
  for (const [name, source] of installed.modules)
    await recreate(source, join(folder, modulesFolder, name), async (from, to) => {
      if (isRuntimeFile(from.slice(source.length))) await copyReadable(from, to)
    })
}

/** Links the files of a copied program into `folder`, which must be on the same file system. */
export async function linkProgram(program: SliceProgram, folder: string): Promise<SliceProgram> {
  if (program.isCopy !== true) return program
  await recreate(program.root, folder, link)
  return { ...program, root: folder }
}

/** Recreates a file by `add`, or a folder with all its files. */
async function recreate(
  source: string,
  target: string,
  add: (from: string, to: string) => Promise<void>
): Promise<void> {
  if (!(await stat(source)).isDirectory()) return add(source, target)
  if (unusedFolders.test(source)) return
  await makeReadableFolder(target)
  for (const name of await readdir(source)) await recreate(join(source, name), join(target, name), add)
}

/** Creates a folder and its missing parents. The users of slices must read the copy, whatever the umask. */
export async function makeReadableFolder(path: string): Promise<void> {
  if (!existsSync(dirname(path))) await makeReadableFolder(dirname(path))
  await mkdir(path, { recursive: true })
  await chmod(path, 0o755)
}

async function copyReadable(from: string, to: string): Promise<void> {
  await copyFile(from, to)
  await chmod(to, to.endsWith('.so') ? 0o755 : 0o644)
}
