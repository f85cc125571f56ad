/** What honest admins and owners do, with the production code of joins, renewals and revocations. */
import { type Chain, isInvalidChain, issueOwnerChain, verifyChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { answerJoinRequest, encodeJoinRequest, type JoinAnswer } from '#core/admission/join.ts'
import { mintToken, type Token } from '#core/admission/token.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { violinIdOf } from '#core/records/format/bodies.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import { checkRenewRequest, encodeRenewRequest, grantRenewal } from '#core/records/renewal.ts'
import { draftHostRevocation } from '#core/records/revocation/drafts.ts'
import { signerFromSeed, signerNamed, virtualCrypto } from '../keys.ts'
import { dayMs, type Host, type Mesh } from './mesh.ts'

export function invite(mesh: Mesh, admin: Host, slots: number): Token {
  const options = { role: 'member', redeemBy: (mesh.now + dayMs) as WallTime, slots, addresses: [] } as const
  const key = signerNamed(`invite ${mesh.day} ${admin.name}`)
  return mintToken(admin.chain, admin.signer, key, options, mesh.now, virtualCrypto).token
}

/** Returns the chain of a host that joins at an admin, which renews it at once; null: the admin refuses. */
export function admit(mesh: Mesh, admin: Host, token: Token, slot: number, name: string): Chain | null {
  const { publicKey } = signerNamed(name)
  const request = encodeJoinRequest(token, signerFromSeed(token.seed), publicKey, slot, name)
  const witness = {
    ...admin,
    chainOf: () => admin.chain,
    usedSlots: () => new Map(),
    usedNames: () => new Set<string>(),
    isRevoked: isRevokedAt(admin)
  }
  const joined = grantedChain(
    mesh,
    answerJoinRequest(request, hostIdOf(publicKey), witness, mesh.now, virtualCrypto)
  )
  return joined === null ? null : renew(mesh, admin, joined)
}

/** Returns the renewal of a membership by an admin that knows nothing against the host but its records. */
export function renew(mesh: Mesh, admin: Host, chain: Chain): Chain | null {
  const unknown = {
    slotHolder: () => null,
    isCancelled: () => false,
    isLate: () => false,
    isMember: () => false
  }
  const renewer = { ...admin, ...unknown, isRevoked: isRevokedAt(admin) }
  const request = encodeRenewRequest(chain)
  const member = checkRenewRequest(request, hostIdOf(chain.subject), renewer, mesh.now, virtualCrypto)
  return 'path' in member ? grantedChain(mesh, grantRenewal(member, renewer, mesh.now, virtualCrypto)) : null
}

function isRevokedAt({ set }: Host): (chain: Chain) => boolean {
  return (chain) => set.isRevoked(chain)
}

function grantedChain(mesh: Mesh, answer: JoinAnswer): Chain | null {
  const chain =
    answer.kind === 'granted' ? verifyChain(answer.chain, mesh.root.publicKey, virtualCrypto) : null
  return chain === null || isInvalidChain(chain) ? null : chain
}

export interface RevokeOptions {
  readonly withRoot?: boolean
  /** How far the clock of the revoking host is ahead. */
  readonly aheadMs?: number
  readonly withHandover?: boolean
}

export function revoke(mesh: Mesh, by: Host, target: Host, options: RevokeOptions = {}): void {
  const { withRoot = false, aheadMs = 0, withHandover = true } = options
  const signer = withRoot ? mesh.root : by.signer
  const now = (mesh.now + aheadMs) as WallTime
  const revoker = { set: by.set, signer, chain: withRoot ? null : by.chain, self: by.chain.subject, now }
  const known = { chains: mesh.hosts.map(({ chain }) => chain), keys: [] }
  const { chain } = target
  for (const draft of draftHostRevocation({ key: chain.subject, chain, andBelow: false }, revoker, known))
    if (withHandover || draft.kind !== 'handover') mesh.publish(by.set, draft, signer)
}

/** Signs a version of the VIOLIN of the owner key `owner` on a host, as at its creation or after a restore. */
export function signViolin(mesh: Mesh, host: Host, owner: string, version: number): ViolinId {
  const signer = signerNamed(`owner ${owner}`)
  const chain = issueOwnerChain(host.chain, host.signer, signer.publicKey, host.chain.endsAt, virtualCrypto)
  const founding = { nonce: new Uint8Array(16), owners: [signer.publicKey] }
  const lans = [{ name: 'lan', subnet: '10.0.0.0/24', hosts: mesh.hosts.slice(0, 4).map(({ id }) => id) }]
  const body = { founding, spec: { name: owner, lans, entities: [] }, ended: null }
  const times = { issuedAt: mesh.now, expiresAt: (mesh.now + maxLifetimeMs.violin) as WallTime }
  mesh.publish(host.set, { kind: 'violin', version, ...times, body, chain }, signer)
  return violinIdOf(founding, virtualCrypto)
}
