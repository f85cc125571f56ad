/** Measures the files of classes, and copies them to and from a recovery file. */
import { existsSync } from 'node:fs'
import { mkdir, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import { classFilePath } from '#api/classes/requests.ts'
import type { Recovery } from '#api/recovery.ts'
import { nullOn } from '#core/base/errors.ts'
import { makeFolder, placeFolder, replaceFile } from '#process/durable.ts'
import { classesFolder, classFileName, listClasses } from '#store/classes/class-file.ts'

export type SavedClasses = Pick<Recovery, 'classFiles'>

/** A small file counts as this much, for its name in a recovery file. */
const minFileBytes = 512

export function countedBytes(bytes: number): number {
  return Math.max(bytes, minFileBytes)
}

export async function storedBytes(folder: string, paths: readonly string[]): Promise<number> {
  let bytes = 0
  for (const path of paths)
    bytes += countedBytes((await stat(join(folder, path)).catch(nullOn('ENOENT')))?.size ?? 0)
  return bytes
}

/** Returns relative paths, without those of unfinished files. */
export async function filesBelow(folder: string): Promise<string[]> {
  if (!existsSync(folder)) return []
  return (await readdir(folder, { recursive: true, withFileTypes: true }))
    .flatMap((entry) => (entry.isFile() ? relative(folder, join(entry.parentPath, entry.name)) : []))
    .filter((path) => classFilePath.test(path))
}

/** Reads the rosters before it lists the rest, so that every version which they name is there. */
export async function saveClasses(dir: string): Promise<SavedClasses> {
  const root = classesFolder(dir)
  const files = new Map<string, string>()
  const add = async (path: string): Promise<void> => {
    const text = files.get(path) ?? (await readFile(join(root, path), 'base64').catch(nullOn('ENOENT')))
    if (text !== null) files.set(path, text)
  }
  for (const name of await listClasses(dir)) await add(join(name, classFileName))
  for (const path of await filesBelow(root)) await add(path)
  return files.size === 0 ? {} : { classFiles: Object.fromEntries(files) }
}

export function savedClassNames({ classFiles = {} }: SavedClasses): string[] {
  return Object.keys(classFiles).flatMap((path) =>
    path === join(firstStep(path), classFileName) ? firstStep(path) : []
  )
}

/** Adds each class whole. Returns the names that this host has already, whose classes stay. Can be repeated. */
export async function restoreClasses(dir: string, saved: SavedClasses): Promise<string[]> {
  const root = classesFolder(dir)
  const present = await listClasses(dir)
  const names = savedClassNames(saved)
  const staging = join(root, '.restoring')
  for (const [name, files] of Map.groupBy(Object.entries(saved.classFiles ?? {}), ([path]) =>
    firstStep(path)
  )) {
    await makeFolder(root, 0o700)
    const target = join(root, name)
    const certificate = new Map(files).get(name)
    if (certificate !== undefined && !existsSync(target))
      await replaceFile(target, Buffer.from(certificate, 'base64'), 0o600)
    if (!names.includes(name) || present.includes(name)) continue
    for (const folder of [staging, target]) await rm(folder, { recursive: true, force: true })
    for (const [path, text] of files) {
      const file = join(staging, relative(name, path))
      await mkdir(dirname(file), { recursive: true, mode: 0o700 })
      await writeFile(file, text, { encoding: 'base64', mode: 0o600 })
    }
    await placeFolder(staging, target)
  }
  return names.filter((name) => present.includes(name))
}

function firstStep(path: string): string {
  return path.split('/', 1)[0] as string
}
