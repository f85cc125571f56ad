/** What hostile members do with their own keys, with old invites, and with the keys of revoked hosts. */
import {
  type Chain,
  issueJoinedChain,
  issueOwnerChain,
  issueRenewedChain,
  verifyInviteChain
} from '#core/admission/chain.ts'
import { type Role, slotProofBytes } from '#core/admission/link.ts'
import { never } from '#core/admission/never.ts'
import type { Token } from '#core/admission/token.ts'
import type { WallTime } from '#core/base/ids.ts'
import { signerFromSeed, signerNamed, virtualCrypto } from '../keys.ts'
import { dayMs, type Host, type Mesh } from './mesh.ts'

/** Returns a host that a member admits as its own witness, with an invite that has long ended. */
export function inventByInvite(mesh: Mesh, member: Host, inviter: Host, token: Token, name: string): Host {
  const { publicKey: subject } = signerNamed(name)
  const { subject: issuer, slots } = token.invite
  const slot = slots - 1
  const proof = signerFromSeed(token.seed).sign(slotProofBytes(mesh.root.publicKey, issuer, slot, subject))
  const link = {
    kind: 'joined',
    issuer,
    subject,
    slot,
    notAfter: never,
    proof,
    witness: member.chain.subject
  } as const
  const invite = verifyInviteChain(inviter.chain, token.invite, virtualCrypto) as Chain
  return mesh.createHost(
    name,
    issueJoinedChain(invite, member.chain, member.signer, link, virtualCrypto),
    member.set
  )
}

/** Returns a permanent host that the key of a revoked admin admits. */
export function inventByAdmin(mesh: Mesh, admin: Host, name: string, role: Role): Host {
  const unconfirmed = { ...admin.chain, subject: signerNamed(name).publicKey, path: [] }
  const chain = issueRenewedChain(
    admin.chain,
    admin.signer,
    unconfirmed,
    { role, notAfter: never },
    virtualCrypto
  )
  return mesh.createHost(name, chain, admin.set)
}

/** Lets a plain member revoke a host by calling that host's key its own owner key. */
export function revokeAsOwnerKey(mesh: Mesh, member: Host, { chain: { subject: key } }: Host): void {
  if (member.chain.links.some(({ subject }) => subject === key)) return
  const { links: target } = issueOwnerChain(member.chain, member.signer, key, never, virtualCrypto)
  const times = { issuedAt: mesh.now, expiresAt: (mesh.now + dayMs) as WallTime }
  const body = { key, andBelow: true, target }
  mesh.publish(
    member.set,
    { kind: 'revocation', version: 1, ...times, body, chain: member.chain },
    member.signer
  )
}
