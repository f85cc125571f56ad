/**
 * The owner keys of this host. The first is the host's own, and signs new VIOLINs. Further keys come from the recovery
 * files of other hosts.
 */
import { type Chain, issueOwnerChain } from '#core/admission/chain.ts'
import type { PublicKey, Signer } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { crypto } from '../local/crypto.ts'
import type { Identity } from '../local/identity.ts'

export interface OwnerKey {
  readonly signer: Signer
  /** The chain from the root through this host to the key. */
  readonly chain: Chain
}

export type OwnerKeys = readonly [own: OwnerKey, ...further: OwnerKey[]]

/** Issues the chains of the host's own key and of further keys below a membership. */
export function issueOwnerKeys(identity: Identity, further: readonly Signer[], membership: Chain): OwnerKeys {
  const issue = (signer: Signer): OwnerKey => ({
    signer,
    chain: issueOwnerChain(membership, identity.host, signer.publicKey, membership.endsAt, crypto)
  })
  return [issue(identity.owner), ...further.map(issue)]
}

/** Returns the owner key with this public key; null: this host does not have it. */
export function findOwnerKey(keys: OwnerKeys, publicKey: PublicKey): OwnerKey | null {
  return keys.find(({ signer }) => signer.publicKey === publicKey) ?? null
}

/**
 * Returns the key with which this host acts as the owner of a VIOLIN; null: it has none. Prefers the key that signed the
 * current version.
 */
export function ownerKeyFor(
  keys: OwnerKeys,
  { owner, founding }: Pick<ViolinView, 'owner' | 'founding'>
): OwnerKey | null {
  return (
    findOwnerKey(keys, owner) ?? keys.find(({ signer }) => founding.owners.includes(signer.publicKey)) ?? null
  )
}

/**
 * Returns the key that signs a version of a VIOLIN, or a request about it. For a new VIOLIN, and for that of another
 * owner, this is the host's own key.
 */
export function signingKeyFor(keys: OwnerKeys, violin: ViolinView | null | undefined): OwnerKey {
  return (violin == null ? null : ownerKeyFor(keys, violin)) ?? keys[0]
}
