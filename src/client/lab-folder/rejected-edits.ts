/** Names the edits that did not reach a machine. They count until the user deletes them, whichever process has rejected them. */
import { readdirSync } from 'node:fs'
import { join, relative, sep } from 'node:path'
import { ignoring } from '#core/base/errors.ts'
import { asideFolder } from '#core/files/lab-paths.ts'
import { databaseOf } from '#core/files/edit-conflicts.ts'

/** Has a folder for each pass. */
export const rejectedFolder: string = `${asideFolder}/rejected`
/** An empty file with this suffix stands for a rejected deletion. */
export const deletionSuffix = '.deleted'

/** Returns paths in the lab's folder. A journal counts as its database. */
export function listRejectedEdits(lab: string): string[] {
  const folder = join(lab, rejectedFolder)
  const files = filesBelow(folder)
  const pathOf = (file: string): string => relative(folder, file).split(sep).slice(1).join(sep)
  const paths = files
    .toSorted()
    .map(pathOf)
    .map((path) => (path.endsWith(deletionSuffix) ? path.slice(0, -deletionSuffix.length) : path))
  return [...new Set(paths.map(databaseOf))]
}

/** Node's recursive listing would follow the links that machines have made. */
function filesBelow(folder: string): string[] {
  const list = () => readdirSync(folder, { withFileTypes: true })
  return (ignoring(['ENOENT', 'ENOTDIR', 'EACCES'], list) ?? []).flatMap((entry) =>
    entry.isDirectory() ? filesBelow(join(folder, entry.name)) : join(folder, entry.name)
  )
}

export function describeRejectedEdit(path: string): string {
  return `your edit of ${path}, which is in ${rejectedFolder}`
}
