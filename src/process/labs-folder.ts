import { existsSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

const labsName = 'violin-labs'
/** The file that describes a lab, in its folder. */
export const labStateName = 'lab.json'

/** Returns the folder of a user's labs; only that user can write to it. */
export function labsFolderOf(user: number): string {
  return join(tmpdir(), user === 0 ? labsName : `${labsName}-${user}`)
}

/** Returns whether a folder is that of a lab's host. Its daemon can have another TMPDIR than the creator of the lab. */
export function isLabHost(dir: string): boolean {
  const lab = new RegExp(`^.*/${labsName}(-\\d+)?/[^/]+/`).exec(resolve(dir))?.[0]
  return lab !== undefined && existsSync(join(lab, labStateName))
}
