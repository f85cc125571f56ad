/**
 * Chains of trust from the mesh's root key down to a host, a token or an owner key: root → founding host → token → host
 * → … A chain can be verified by its bytes alone, because they include the links of the members that witnessed a join.
 * A renewal attaches a host to an admin directly; an owner key is attached to its host.
 *
 * Invariant: every link is signed by the key of a link on which it depends, only admins invite and renew, a path has at
 * most {@link maxPathLinks} links, and a chain has no unnecessary links.
 */
import { ViolinError } from '../base/errors.ts'
import type { Crypto, HostId, PublicKey, Signer, WallTime } from '../base/ids.ts'
import { MalformedDataError, decodeCbor, encodeCbor } from '../base/cbor.ts'
import { hostIdOf } from './host-id.ts'
import {
  type HostLink,
  type JoinedLink,
  type CertLink,
  type OwnerLink,
  type RenewedLink,
  type Role,
  type TokenLink,
  type Unsigned,
  signedLinkBytes,
  linksFromWire,
  linksToWire,
  maxChainLinks,
  slotProofBytes,
  wholeSeconds
} from './link.ts'
import { never } from './never.ts'

/** Maximum number of links from the root to a key: enough for three generations of invites and an owner key. */
export const maxPathLinks = 8
/** Longest chain, bytes: {@link maxChainLinks} of the largest links. */
export const maxChainBytes: number = 6 * 1024
/** Longest membership by an invite, ms. */
export const membershipLifetimeMs: number = 365 * 24 * 3600 * 1000

/** A chain whose signatures were all verified. Only created in this file. */
export interface Chain {
  readonly root: PublicKey
  /** The key at its end. */
  readonly subject: PublicKey
  readonly kind: 'host' | 'token' | 'owner'
  /** Role of the host, of the hosts that a token admits, or of the owner's host. */
  readonly role: Role
  /** The host itself, or the owner key's host; null for a token. */
  readonly host: HostId | null
  /** The earliest expiry below the founding link; {@link never} for a permanent membership. */
  readonly endsAt: WallTime
  /** From the root down to the subject. */
  readonly path: readonly CertLink[]
  /** The path and the links of witnesses, in wire order; the last is the subject's. */
  readonly links: readonly CertLink[]
  /** Canonical encoding. */
  readonly bytes: Uint8Array
}

/** One line that says why bytes or links are not a chain of this mesh. */
export interface InvalidChain {
  readonly reason: string
}

export function isInvalidChain(result: object): result is InvalidChain {
  return 'reason' in result
}

/** Verifies a received chain. Never throws for hostile bytes. */
export function verifyChain(
  source: Uint8Array | readonly CertLink[],
  root: PublicKey,
  crypto: Crypto
): Chain | InvalidChain {
  try {
    const links = source instanceof Uint8Array ? linksFromWire(decodeCbor(source, maxChainBytes)) : source
    return walk(links, root, crypto)
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return { reason: error.message }
    throw error
  }
}

function walk(links: readonly CertLink[], root: PublicKey, crypto: Crypto): Chain {
  if (links.length === 0 || links.length > maxChainLinks)
    throw new MalformedDataError(`a chain of ${links.length} links`)
  const paths = new Map<PublicKey, readonly CertLink[]>()
  const needed = new Set<PublicKey>()
  for (const link of links) {
    const above = link.kind === 'founding' ? [] : paths.get(link.issuer)
    if (above === undefined) throw new MalformedDataError('the issuer of a link is not in the chain')
    if (link.kind !== 'founding') needed.add(link.issuer)
    if (link.kind === 'joined') needed.add(link.witness)
    checkRules(link, above.at(-1), paths)
    checkSignatures(link, root, crypto)
    if (paths.has(link.subject) || link.subject === root)
      throw new MalformedDataError('a chain contains a key twice')
    if (above.length === maxPathLinks)
      throw new MalformedDataError(`a chain is longer than ${maxPathLinks} links`)
    paths.set(link.subject, [...above, link])
  }
  const last = links.at(-1) as CertLink
  if (links.some((link) => link !== last && !needed.has(link.subject))) {
    throw new MalformedDataError('a chain contains an unused link')
  }
  return chainOf(links, paths.get(last.subject) as readonly CertLink[], root)
}

function checkRules(
  link: CertLink,
  issuer: CertLink | undefined,
  paths: ReadonlyMap<PublicKey, readonly CertLink[]>
): void {
  switch (link.kind) {
    case 'founding':
      return
    case 'token':
    case 'renewed':
      if (!isHostLink(issuer) || roleIn(paths.get(issuer.subject)) !== 'admin') {
        throw new MalformedDataError(`a ${link.kind} link is not signed by an admin`)
      }
      return
    case 'owner':
      if (!isHostLink(issuer)) throw new MalformedDataError('the issuer of an owner key is not a host')
      return
    case 'joined':
      if (issuer?.kind !== 'token') throw new MalformedDataError('the issuer of a join is not an invite')
      if (link.slot >= issuer.slots) throw new MalformedDataError(`slot ${link.slot} of ${issuer.slots}`)
      if (issuer.for !== null && issuer.for !== link.subject)
        throw new MalformedDataError('the invite is for another host')
      if (!isHostLink(paths.get(link.witness)?.at(-1)))
        throw new MalformedDataError('the witness of a join is not a host')
  }
}

function checkSignatures(link: CertLink, root: PublicKey, crypto: Crypto): void {
  if (link.kind === 'joined') {
    const proven = slotProofBytes(root, link.issuer, link.slot, link.subject)
    if (!crypto.verify(link.issuer, proven, link.proof))
      throw new MalformedDataError('the proof of a join does not verify')
  }
  const signer = link.kind === 'founding' ? root : link.kind === 'joined' ? link.witness : link.issuer
  if (!crypto.verify(signer, signedLinkBytes(root, link), link.signature)) {
    throw new MalformedDataError(`the signature of a ${link.kind} link does not verify`)
  }
}

function isHostLink(link: CertLink | undefined): link is HostLink {
  return link?.kind === 'founding' || link?.kind === 'joined' || link?.kind === 'renewed'
}

/** Returns the role at the end of a path, which is the role of the last link that has one. */
function roleIn(path: readonly CertLink[] | undefined): Role {
  for (const link of path?.toReversed() ?? []) {
    if (link.kind === 'founding') return 'admin'
    if (link.kind === 'token' || link.kind === 'renewed') return link.role
  }
  return 'member'
}

function chainOf(links: readonly CertLink[], path: readonly CertLink[], root: PublicKey): Chain {
  const last = links.at(-1) as CertLink
  const kind = last.kind === 'token' || last.kind === 'owner' ? last.kind : 'host'
  const hostKey = last.kind === 'owner' ? last.issuer : last.subject
  return {
    root,
    subject: last.subject,
    kind,
    role: roleIn(path),
    host: kind === 'token' ? null : hostIdOf(hostKey),
    endsAt: Math.min(never, ...path.slice(1).map((link) => link.notAfter)) as WallTime,
    path,
    links,
    bytes: encodeCbor(linksToWire(links))
  }
}

/** Returns whether a chain is valid until it is revoked. */
export function isPermanent(chain: Chain): boolean {
  return chain.endsAt === never
}

/** Returns the earliest date in a chain. Unlike `endsAt`, it includes the date of the founding link. */
export function earliestDate({ path }: Chain): WallTime {
  return Math.min(...path.map((link) => link.notAfter)) as WallTime
}

/** Returns whether `key` is a strict ancestor in the chain: the root, or a host above the subject. */
export function hasAncestor(chain: Chain, key: PublicKey): boolean {
  if (key === chain.root) return true
  return chain.path.slice(0, -1).some((link) => link.subject === key && isHostLink(link))
}

/**
 * Returns whether `key` is above the key `below`, which can be the subject, a host on the path or a witness. The root
 * is above all other keys.
 */
export function isAncestorWithin(chain: Chain, key: PublicKey, below: PublicKey): boolean {
  if (key === chain.root) return true
  const linkOf = (subject: PublicKey): CertLink | undefined =>
    chain.links.find((link) => link.subject === subject)
  let link = linkOf(below)
  while (link !== undefined && link.kind !== 'founding') {
    if (link.issuer === key) return isHostLink(linkOf(key))
    link = linkOf(link.issuer)
  }
  return false
}

/** Returns the slot with which the chain's host joined (from its own link, or from a renewal); null: none. */
export function slotOf(chain: Chain): { readonly token: PublicKey; readonly slot: number } | null {
  const link = chain.kind === 'owner' ? chain.path.at(-2) : chain.path.at(-1)
  if (link?.kind === 'joined') return { token: link.issuer, slot: link.slot }
  return link?.kind === 'renewed' ? link.origin : null
}

/**
 * Returns the invite if a host is a member only by that invite; null: its membership was renewed, or it founded the
 * mesh.
 */
export function inviteOf(chain: Chain): TokenLink | null {
  const joined = chain.path.at(chain.kind === 'owner' ? -2 : -1)
  const invite = chain.path.at(chain.kind === 'owner' ? -3 : -2)
  return joined?.kind === 'joined' && invite?.kind === 'token' ? invite : null
}

/** Issues the first chain of a mesh: the root admits the founding host. */
export function issueFoundingChain(root: Signer, host: PublicKey, notAfter: WallTime, crypto: Crypto): Chain {
  const unsigned = { kind: 'founding', subject: host, notAfter: wholeSeconds(notAfter) } as const
  const signature = root.sign(signedLinkBytes(root.publicKey, unsigned))
  return checked([{ ...unsigned, signature }], root.publicKey, crypto)
}

/** Issues the chain of an owner key below its host. Throws ViolinError if the host's chain is too long. */
export function issueOwnerChain(
  host: Chain,
  hostSigner: Signer,
  owner: PublicKey,
  notAfter: WallTime,
  crypto: Crypto
): Chain {
  const link: Unsigned<OwnerLink> = {
    kind: 'owner',
    issuer: host.subject,
    subject: owner,
    notAfter: wholeSeconds(notAfter)
  }
  return extend(host, null, link, hostSigner, crypto)
}

/**
 * Issues a new chain for a member, directly below an admin. The member keeps its slot.
 */
export function issueRenewedChain(
  admin: Chain,
  adminSigner: Signer,
  member: Chain,
  renewal: { readonly role: Role; readonly notAfter: WallTime },
  crypto: Crypto
): Chain {
  const link: Unsigned<RenewedLink> = {
    kind: 'renewed',
    issuer: admin.subject,
    subject: member.subject,
    role: renewal.role,
    notAfter: wholeSeconds(renewal.notAfter),
    origin: slotOf(member)
  }
  return extend(admin, null, link, adminSigner, crypto)
}

/** Issues an invite below an admin's host. */
export function issueTokenChain(
  inviter: Chain,
  signer: Signer,
  link: Unsigned<TokenLink>,
  crypto: Crypto
): Chain {
  // The path needs room for the token, the host that it admits, and that host's owner key.
  if (inviter.path.length + 3 > maxPathLinks) {
    throw new ViolinError(
      'refused',
      'this host cannot invite: its chain of invites is too long',
      'ask an admin with a shorter chain to invite, or to renew this host'
    )
  }
  return extend(inviter, null, link, signer, crypto)
}

/** Combines a separate invite with its inviter's chain, which the asked member knows. */
export function verifyInviteChain(inviter: Chain, link: TokenLink, crypto: Crypto): Chain | InvalidChain {
  return verifyChain([...inviter.links, link], inviter.root, crypto)
}

/** Returns whether an invite is signed by its issuer; the issuer's chain shows that it may invite. */
export function isInviteSigned(root: PublicKey, link: TokenLink, crypto: Crypto): boolean {
  return crypto.verify(link.issuer, signedLinkBytes(root, link), link.signature)
}

/** Issues the chain of a host below the token that admits it; `witness` countersigns, and its links are included. */
export function issueJoinedChain(
  token: Chain,
  witness: Chain,
  witnessSigner: Signer,
  link: Unsigned<JoinedLink>,
  crypto: Crypto
): Chain {
  return extend(token, witness, link, witnessSigner, crypto)
}

function extend(
  parent: Chain,
  witness: Chain | null,
  unsigned: Unsigned<CertLink>,
  signer: Signer,
  crypto: Crypto
): Chain {
  const link = { ...unsigned, signature: signer.sign(signedLinkBytes(parent.root, unsigned)) } as CertLink
  // If both chains have a link for the same key, the parent's link is used. The parent's links depend only on each
  // other, so there can be no cycle.
  const linksByKey = new Map<PublicKey, CertLink>()
  for (const chainLink of [...parent.links, ...(witness?.links ?? [])]) {
    if (!linksByKey.has(chainLink.subject)) linksByKey.set(chainLink.subject, chainLink)
  }
  return checked(closure(linksByKey, link), parent.root, crypto)
}

/** Returns the links that `last` needs, each after those on which it depends. */
function closure(linksByKey: ReadonlyMap<PublicKey, CertLink>, last: CertLink): readonly CertLink[] {
  const ordered = new Set<CertLink>()
  const visit = (link: CertLink): void => {
    if (ordered.has(link)) return
    if (link.kind !== 'founding') need(link.issuer)
    if (link.kind === 'joined') need(link.witness)
    ordered.add(link)
  }
  const need = (key: PublicKey): void => {
    const link = linksByKey.get(key)
    if (link !== undefined) visit(link)
  }
  visit(last)
  return [...ordered]
}

function checked(links: readonly CertLink[], root: PublicKey, crypto: Crypto): Chain {
  const chain = verifyChain(links, root, crypto)
  if (!isInvalidChain(chain)) return chain
  throw new ViolinError(
    'refused',
    `cannot issue this membership: ${chain.reason}`,
    'ask another admin of the mesh'
  )
}
