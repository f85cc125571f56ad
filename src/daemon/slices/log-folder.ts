/** The folder in which a slice stores the logs of its machines. It outlives the slice (files/stored-logs.ts). */
import { lchown, lstat, mkdir, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { ViolinId } from '#core/base/ids.ts'
import { removeDefaultAcl } from '#process/files/default-acl.ts'

/** Creates the folder for a slice that is about to start, and returns its path. `user` null: the daemon is not root. */
export async function openLogFolder(parent: string, violin: ViolinId, user: number | null): Promise<string> {
  const folder = join(parent, violin)
  await mkdir(folder, { recursive: true, mode: 0o700 })
  removeDefaultAcl(folder)
  if (user === null) return folder
  await lchown(folder, user, user)
  for (const name of await readdir(folder)) {
    const path = join(folder, name)
    // A further link could be to a file of another user.
    if ((await lstat(path)).nlink === 1) await lchown(path, user, user)
  }
  return folder
}
