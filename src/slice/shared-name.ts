/** The names of shared folders and bind stores among the kept files of a VIOLIN. The slice creates them, and the daemon deletes them. */
import { createHash, randomBytes } from 'node:crypto'
import { sharedIdentity } from '#core/spec/shared-identity.ts'
import type { SharedFolder, SpecEntity } from '#core/spec/spec.ts'
import { keptBindsOf } from '#core/files/kept-binds.ts'
import { driverTraits } from '#core/spec/drivers.ts'

/** Matches a name, and the suffix of a folder that is being created or deleted. */
export const sharedNamePattern: RegExp = /^(_(?:shared|binds)-[0-9a-f]{32})(\.new|\.old-[0-9a-f]+)?$/

/** The fraction of a second in the modification times of a new copy. Any other one shows the daemon that a machine has written. */
export const unwrittenFraction = 0.5

const names = new WeakMap<SharedFolder, string>()

/** Returns the name of a host's copy. No name of an entity begins with an underscore. */
export function sharedName(folder: SharedFolder): string {
  return names.getOrInsertComputed(folder, () => sharedNameOf(sharedIdentity(folder)))
}

export function sharedNameOf(identity: string): string {
  return `_shared-${digestOf(identity)}`
}

const bindStorePrefix = '_binds-'

const storeNames = new WeakMap<SpecEntity, string | null>()

/** Returns the name of a machine's bind store; null: it needs none. A machine that could not read its store gets another one. */
export function bindStoreName(entity: SpecEntity): string | null {
  const known = storeNames.get(entity)
  if (known !== undefined) return known
  const [first] = keptBindsOf(entity)
  const folderFormat = entity.users === true ? 'folder with owners' : 'folder'
  const format = driverTraits[entity.driver].sharesHostKernel ? folderFormat : 'disk'
  const name =
    first === undefined
      ? null
      : `${bindStorePrefix}${digestOf(JSON.stringify([entity.name, first.labMark, format]))}`
  storeNames.set(entity, name)
  return name
}

/** Returns a name or path with the suffix by which the daemon moves a copy to the trash. */
export function retiredName(name: string): string {
  return `${name}.old-${randomBytes(4).toString('hex')}`
}

function digestOf(identity: string): string {
  return createHash('sha256').update(identity).digest('hex').slice(0, 32)
}
