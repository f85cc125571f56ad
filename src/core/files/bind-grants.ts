/** Decides which machines may mount the folders of this host. A record alone never gives that right. */
import { ascii, hex } from '../base/derive.ts'
import { ViolinError } from '../base/errors.ts'
import type { Crypto } from '../base/ids.ts'
import { type BoundFolder, boundFoldersOf } from '../spec/binds.ts'
import type { SpecEntity } from '../spec/spec.ts'
import { canonical } from './checkpoints.ts'

/** What this host's own `up` has permitted in one VIOLIN. */
export interface BindGrant {
  readonly folders: readonly Pick<BoundFolder, 'folder' | 'isReadOnly'>[]
  /** The digests of the machines that may mount them. */
  readonly machines: readonly string[]
}

export const noGrant: BindGrant = { folders: [], machines: [] }

/**
 * Returns the grant for the machines that this host applies. Without `grantsBinds`, as for an edit in the dashboard, they get
 * only folders of the former grant. Throws ViolinError `refused`.
 */
export function nextGrant(
  former: BindGrant,
  entities: readonly SpecEntity[],
  grantsBinds: boolean,
  crypto: Crypto
): BindGrant {
  const machines = entities.filter(({ binds }) => binds !== undefined)
  const folders = machines.flatMap(boundFoldersOf).map(({ folder, isReadOnly }) => ({ folder, isReadOnly }))
  const isPermitted = ({ folder, isReadOnly }: BindGrant['folders'][number]): boolean =>
    grantsBinds || former.folders.some((one) => one.folder === folder && (isReadOnly || !one.isReadOnly))
  const added = folders.find((one) => !isPermitted(one))
  if (added !== undefined)
    throw new ViolinError(
      'refused',
      `only \`violin up\` of a Compose file on its host can mount ${added.folder}`,
      'use `shared:` for a copy of the folder'
    )
  return { folders, machines: machines.map((machine) => digestOf(machine, crypto)) }
}

/** Returns false also after another owner has changed what the machine runs or mounts. */
export function isGranted({ machines }: BindGrant, machine: SpecEntity, crypto: Crypto): boolean {
  return machines.includes(digestOf(machine, crypto))
}

function digestOf(machine: SpecEntity, crypto: Crypto): string {
  const { name, binds, image, container, env, files, run, shared, volumes } = machine
  const mounts = volumes?.map(({ path, name }) => [path, name])
  const text = JSON.stringify(
    [name, binds, image.hash, container, env, files, run, shared, mounts],
    canonical
  )
  return hex(crypto.sha256(ascii(encodeURIComponent(text))))
}
