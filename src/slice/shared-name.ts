/** The names of shared folders among the kept files of a VIOLIN. The slice creates these folders, and the daemon deletes them. */
import { createHash } from 'node:crypto'
import { sharedIdentity } from '#core/run/shared-folders.ts'
import type { SharedFolder } from '#core/spec/spec.ts'

/** Matches a name, and the suffix of a folder that is being created or deleted. */
export const sharedNamePattern: RegExp = /^(_shared-[0-9a-f]{32})(\.new|\.old-[0-9a-f]+)?$/

/** The fraction of a second in the modification times of a new copy. Any other one shows the daemon that a machine has written. */
export const unwrittenFraction = 0.5

const names = new WeakMap<SharedFolder, string>()

/** Returns the name of a host's copy. No name of an entity begins with an underscore. */
export function sharedName(folder: SharedFolder): string {
  const name =
    names.get(folder) ??
    `_shared-${createHash('sha256').update(sharedIdentity(folder)).digest('hex').slice(0, 32)}`
  names.set(folder, name)
  return name
}
