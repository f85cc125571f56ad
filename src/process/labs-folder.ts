import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const labsName = 'violin-labs'

/** Folder of all labs on this machine; only root can write to it. */
export const labsFolder: string = join(tmpdir(), labsName)

/** Returns whether a folder is that of a lab's host. Its daemon can have another TMPDIR than the creator of the lab. */
export function isLabHost(dir: string): boolean {
  return resolve(dir).includes(`/${labsName}/`)
}
