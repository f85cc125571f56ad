/** Unpacks the files of a student's machine. The student controls all of the archive, and the teacher opens the result. */
import { mkdir, writeFile } from 'node:fs/promises'
import { Readable } from 'node:stream'
import { readTar, type TarEntry } from '#archive/tar.ts'
import { listFirst } from '#core/base/list-first.ts'
import { printable } from '#core/base/printable.ts'
import { TreeFolder } from '#process/trees/tree.ts'

/** Most files of one machine. */
export const maxCollectedFiles = 1_000
const maxPathLength = 200
/** Skipped entries that a warning names. */
const maxNamed = 3

/** Errors that the names in an archive cause, unlike those of the disk. */
const nameErrors: ReadonlySet<unknown> = new Set(['EEXIST', 'ENOTDIR', 'EISDIR', 'ENAMETOOLONG', 'EINVAL'])

/**
 * Creates `folder` with the regular files of a tar archive, none of them executable. Returns why the folder is
 * incomplete; null: it is complete but for the entries that `warn` names. Throws errors of the disk.
 */
export async function unpackWork(
  archive: Uint8Array,
  folder: string,
  warn: (text: string) => void
): Promise<string | null> {
  await mkdir(folder)
  using root = TreeFolder.root(folder)
  const skipped: string[] = []
  let count = 0
  try {
    for await (const entry of readTar(Readable.from([archive]))) {
      if (entry.kind === 'folder') continue
      if (++count > maxCollectedFiles) return `it has more than ${maxCollectedFiles} files`
      if (entry.kind !== 'file' || !(await writeWorkFile(root, entry.name, entry.body)))
        skipped.push(printable(entry.name, maxPathLength))
    }
  } catch (error: unknown) {
    // Only the errors of the reader have no code.
    if (error instanceof Error && !('code' in error)) return `its archive is invalid: ${error.message}`
    throw error
  }
  if (skipped.length > 0) warn(`skipped links, devices and unsafe names: ${listFirst(skipped, maxNamed)}`)
  return null
}

/** Returns the parts of a path; null: it is not safe on a teacher's computer. */
export function safeSteps(name: string): string[] | null {
  const steps = name.split('/').filter((step) => step !== '' && step !== '.')
  // Git runs commands from the configuration of a repository, and Windows takes a backslash for a separator.
  const isUnsafe = steps.some((step) => /^(?:\.\.|\.git)$|[\\\p{C}]/iu.test(step))
  return isUnsafe || steps.length === 0 || name.length > maxPathLength ? null : steps
}

/** Returns false if the name prevents it. */
export async function writeWorkFile(
  root: TreeFolder,
  name: string,
  body: TarEntry['body'] | Uint8Array
): Promise<boolean> {
  const steps = safeSteps(name)
  if (steps === null) return false
  try {
    using parent = root.below(steps.slice(0, -1).join('/'), true)
    await writeFile(parent.pathOf(steps.at(-1) as string), body, { flag: 'wx' })
    return true
  } catch (error: unknown) {
    if (nameErrors.has((error as NodeJS.ErrnoException).code)) return false
    throw error
  }
}
