/** Puts the file sets of VIOLINs into a recovery file as far as they fit, and back into a store. */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises'
import { basename, join } from 'node:path'
import type { Recovery } from '#api/recovery.ts'
import { savedFileName } from '#api/requests.ts'
import { contentBytesOf, type ImageHash } from '#core/spec/image.ts'
import type { Spec } from '#core/spec/spec.ts'
import { fileSetsOf } from '#core/spec/stored-files.ts'
import { fileSetFolder, ImageStore } from '#images/store.ts'
import { imageFolder } from '../local/build.ts'
import { fromBase64, toBase64 } from './stored-state.ts'

/** Limit of the file sets in a recovery file, bytes. */
export const maxSavedFilesBytes: number = 16 * 1024 * 1024

/** Returns the file sets of these VIOLINs, smallest first, and the names of those for which one is missing. */
export async function readFileSets(
  dir: string,
  specs: readonly Spec[]
): Promise<{ readonly fileSets: Record<string, string>[]; readonly withoutFiles: string[] }> {
  const store = new ImageStore(imageFolder(dir))
  const stored = []
  for (const set of new Set(specs.flatMap((spec) => [...fileSetsOf(spec)]))) {
    const manifest = store.isFileSet(set) ? (await store.manifest(set))?.manifest : undefined
    if (manifest?.format === 1)
      stored.push({ set, entries: manifest.entries, bytes: contentBytesOf(manifest.entries) })
  }
  const saved = new Map<ImageHash, Record<string, string>>()
  let room = maxSavedFilesBytes
  for (const { set, entries, bytes } of stored.toSorted((a, b) => a.bytes - b.bytes)) {
    if ((room -= bytes) < 0) break
    const files: [string, string][] = []
    for (const { kind, path } of entries)
      if (kind === 'file')
        files.push([basename(path), toBase64(await readFile(join(store.rootOf(set), path)))])
    // Another owner of a shared VIOLIN may have chosen other names, which would make the recovery file invalid.
    if (files.every(([name]) => savedFileName.test(name))) saved.set(set, Object.fromEntries(files))
  }
  const lacking = specs.filter((spec) => [...fileSetsOf(spec)].some((set) => !saved.has(set)))
  return { fileSets: [...saved.values()], withoutFiles: lacking.map(({ name }) => name).toSorted() }
}

/** Adds the file sets of a recovery file to the store of a host. Can be repeated. */
export async function restoreFileSets(dir: string, { fileSets = [] }: Recovery): Promise<void> {
  const store = new ImageStore(imageFolder(dir))
  for (const files of fileSets) {
    const staging = await store.staging()
    try {
      const folder = join(staging, 'root', fileSetFolder)
      await mkdir(folder, { recursive: true })
      for (const [name, text] of Object.entries(files)) await writeFile(join(folder, name), fromBase64(text))
      await store.seal(staging)
    } finally {
      await rm(staging, { recursive: true, force: true })
    }
  }
}
