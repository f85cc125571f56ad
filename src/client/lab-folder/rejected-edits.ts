/** Names the edits that did not reach a machine. They count until the user deletes them, whichever process has rejected them. */
import { readdirSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { ignoring } from '#core/base/errors.ts'
import { asideFolder } from '#core/files/lab-paths.ts'

/** Has a folder for each pass. */
export const rejectedFolder: string = `${asideFolder}/rejected`
/** An empty file with this suffix stands for a rejected deletion. */
export const deletionSuffix = '.deleted'

export interface RejectedEdit {
  /** In the lab's folder. */
  readonly path: string
  /** The file with its newest rejected version. */
  readonly keptAt: string
}

export function listRejectedEdits(lab: string): RejectedEdit[] {
  const folder = join(lab, rejectedFolder)
  const list = () => readdirSync(folder, { recursive: true, withFileTypes: true })
  const files = (ignoring(['ENOENT', 'ENOTDIR', 'EACCES'], list) ?? [])
    .filter((entry) => entry.isFile())
    .map(({ parentPath, name }) => join(parentPath, name))
  const pathOf = (file: string): string => relative(folder, file).split(sep).slice(1).join(sep)
  const newest = new Map(files.toSorted().map((file) => [pathOf(file), file]))
  return Array.from(newest, ([path, keptAt]) => ({ path, keptAt }))
}

export function describeRejectedEdit({ path, keptAt }: RejectedEdit): string {
  return `${path}: a machine was writing there, so your edit is in ${keptAt}`
}
