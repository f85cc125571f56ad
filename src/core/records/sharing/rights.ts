/** Answers whether a host may do something with a VIOLIN now. Every check of a command or a request asks here. */
import { publicKeyOf } from '../../admission/host-id.ts'
import type { HostId, PublicKey } from '../../base/ids.ts'
import type { ShareRole } from '../format/sharing-body.ts'
import type { MeshView, ViolinView } from '../view.ts'
import { grantedRole } from './access.ts'
import { includesRole } from './grants.ts'

export interface Actor {
  readonly host: HostId
  /** The owner keys that it has shown to have. */
  readonly keys: readonly PublicKey[]
}

type Violin = Pick<ViolinView, 'founding' | 'sharing'>
type Mesh = Pick<MeshView, 'members' | 'revoked'>

export function may(violin: Violin, mesh: Mesh, actor: Actor, needed: ShareRole): boolean {
  return includesRole(roleOf(violin, mesh, actor), needed)
}

/** Returns the role of an actor; null: none. A granted role also ends with the revocation of the host's own owner key. */
export function roleOf(violin: Violin, mesh: Mesh, { host, keys }: Actor): ShareRole | null {
  if (mesh.revoked.has(publicKeyOf(host) as PublicKey)) return null
  if (keys.some((key) => isCreatorKey(violin, mesh, key))) return 'owner'
  const ownKey = mesh.members.get(host)?.body.owner?.key
  return ownKey !== undefined && mesh.revoked.has(ownKey) ? null : grantedRole(violin, host)
}

/** Returns whether a key has the rights of a VIOLIN's creator. */
export function isCreatorKey({ founding, sharing }: Violin, { revoked }: Mesh, key: PublicKey): boolean {
  return founding.owners.includes(key) && !revoked.has(key) && sharing?.retired.has(key) !== true
}
