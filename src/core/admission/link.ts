/**
 * A link of a chain of trust, its encoding, and its signed bytes. In a list, each link comes after the link on which it
 * depends, and refers to that link by its index.
 */
import { ascii } from '../base/derive.ts'
import type { PublicKey, WallTime } from '../base/ids.ts'
import {
  MalformedDataError,
  concatBytes,
  encodeCbor,
  readBytes,
  readInteger,
  readList
} from '../base/cbor.ts'
import { keyBytes, keyFromBytes } from './host-id.ts'
import { maxEndSeconds } from './never.ts'

export type Role = 'member' | 'admin'

/** The root admits the founding host, an admin. */
export interface FoundingLink {
  readonly kind: 'founding'
  readonly subject: PublicKey
  /** This date ends no membership. Stored links can have one that is ten years after the founding. */
  readonly notAfter: WallTime
  readonly signature: Uint8Array
}

/** An admin creates an invite: a key whose private half is in the token. */
export interface TokenLink {
  readonly kind: 'token'
  /** The admin's host key. */
  readonly issuer: PublicKey
  readonly subject: PublicKey
  /** Role of the admitted hosts. */
  readonly role: Role
  /** Expiry of their memberships. */
  readonly notAfter: WallTime
  /** Expiry of the invite itself, by the clock of the member that redeems it. */
  readonly redeemBy: WallTime
  /** Number of hosts that it can admit, one for each slot 0..slots-1. */
  readonly slots: number
  /** Only this host key can use it. */
  readonly for: PublicKey | null
  readonly signature: Uint8Array
}

/** A host admitted by a token. */
export interface JoinedLink {
  readonly kind: 'joined'
  /** The token's key. */
  readonly issuer: PublicKey
  readonly subject: PublicKey
  readonly slot: number
  readonly notAfter: WallTime
  /** Signature of the slot and the subject with the token's key, by the joining host. */
  readonly proof: Uint8Array
  /** The member that confirmed that the slot was free and the invite valid. */
  readonly witness: PublicKey
  /** Signature of the witness. */
  readonly signature: Uint8Array
}

/** An admin confirms a membership with a new, shorter chain. */
export interface RenewedLink {
  readonly kind: 'renewed'
  readonly issuer: PublicKey
  readonly subject: PublicKey
  readonly role: Role
  readonly notAfter: WallTime
  /** The slot with which the host joined, so that it stays used. */
  readonly origin: { readonly token: PublicKey; readonly slot: number } | null
  readonly signature: Uint8Array
}

/** A host confirms the owner key that signs VIOLINs on it. */
export interface OwnerLink {
  readonly kind: 'owner'
  /** The host's key. */
  readonly issuer: PublicKey
  readonly subject: PublicKey
  readonly notAfter: WallTime
  readonly signature: Uint8Array
}

export type HostLink = FoundingLink | JoinedLink | RenewedLink
export type CertLink = HostLink | TokenLink | OwnerLink
/** A link before it is signed. */
export type Unsigned<L extends CertLink> = Omit<L, 'signature'>

/** Maximum slots of one invite, so that members can track them. */
export const maxSlots = 10_000
/** Maximum links of a chain, those of witnesses included. */
export const maxChainLinks = 24

const kinds = ['founding', 'token', 'joined', 'renewed', 'owner'] as const
const roles: readonly Role[] = ['member', 'admin']

/** Returns the signed bytes of a link; they include the mesh root, so a link is valid in one mesh only. */
export function signedLinkBytes(root: PublicKey, link: Unsigned<CertLink>): Uint8Array {
  const rootBytes = keyBytes(root)
  const kind = kinds.indexOf(link.kind)
  return concatBytes(ascii('violin link 1\0'), encodeCbor([rootBytes, kind, ...signedFields(link)]))
}

function signedFields(unsigned: Unsigned<CertLink>): readonly unknown[] {
  const link = unsigned as CertLink
  const subject = keyBytes(link.subject)
  const notAfter = seconds(link.notAfter)
  switch (link.kind) {
    case 'founding':
      return [subject, notAfter]
    case 'owner':
      return [keyBytes(link.issuer), subject, notAfter]
    case 'token': {
      const bound = link.for === null ? null : keyBytes(link.for)
      const role = roles.indexOf(link.role)
      return [keyBytes(link.issuer), subject, role, notAfter, seconds(link.redeemBy), link.slots, bound]
    }
    case 'joined':
      return [keyBytes(link.issuer), subject, link.slot, notAfter, link.proof, keyBytes(link.witness)]
    case 'renewed':
      return [keyBytes(link.issuer), subject, roles.indexOf(link.role), notAfter, ...originFields(link)]
  }
}

function originFields(link: RenewedLink): readonly unknown[] {
  return link.origin === null ? [null, 0] : [keyBytes(link.origin.token), link.origin.slot]
}

/** Returns the bytes that a joining host signs with the token's key to take a slot. */
export function slotProofBytes(
  root: PublicKey,
  token: PublicKey,
  slot: number,
  subject: PublicKey
): Uint8Array {
  const fields = [keyBytes(root), keyBytes(token), slot, keyBytes(subject)]
  return concatBytes(ascii('violin slot 1\0'), encodeCbor(fields))
}

/** Returns the bytes that an owner key signs to prove that a host has it. */
export function ownerProofBytes(root: PublicKey, host: PublicKey): Uint8Array {
  return concatBytes(ascii('violin owner here 1\0'), keyBytes(root), keyBytes(host))
}

/** Times in links are whole seconds. */
export function wholeSeconds(time: number): WallTime {
  return (Math.floor(time / 1000) * 1000) as WallTime
}

function seconds(time: WallTime): number {
  return Math.floor(time / 1000)
}

/**
 * Encodes links in order (plain data for CBOR). Throws RangeError if the issuer or witness of a link does not precede
 * it.
 */
export function linksToWire(links: readonly CertLink[]): readonly unknown[] {
  const indexByKey = new Map<PublicKey, number>()
  const indexOf = (key: PublicKey): number => {
    const place = indexByKey.get(key)
    if (place === undefined) throw new RangeError(`the issuer ${key} of a link does not precede it`)
    return place
  }
  return links.map((link, index) => {
    const wire = [kinds.indexOf(link.kind), ...wireFields(link, indexOf)]
    indexByKey.set(link.subject, index)
    return wire
  })
}

function wireFields(link: CertLink, indexOf: (key: PublicKey) => number): readonly unknown[] {
  const fields = [...signedFields(link)]
  if (link.kind !== 'founding') fields[0] = indexOf(link.issuer)
  if (link.kind === 'joined') fields[fields.length - 1] = indexOf(link.witness)
  return [...fields, link.signature]
}

/**
 * Encodes an invite without its chain. The result includes the issuer's key, which a chain would contain. With `bare`,
 * it omits the invite's own key, because that follows from the private half.
 */
export function tokenLinkToWire(link: TokenLink, bare = false): readonly unknown[] {
  const [issuer, subject, ...fields] = signedFields(link)
  return [issuer, bare ? null : subject, ...fields, link.signature]
}

/**
 * Reverses {@link tokenLinkToWire}: checks shapes and limits only, no signature; `subject`: the key of a bare invite.
 * Throws {@link MalformedDataError}.
 */
export function tokenLinkFromWire(value: unknown, subject?: PublicKey): TokenLink {
  const wire = readList(value, 'invite', 8, 8)
  if (subject !== undefined && wire[1] !== null)
    throw new MalformedDataError('an invite contains a key twice')
  return {
    kind: 'token',
    issuer: readKey(wire[0], 'issuer'),
    subject: subject ?? readKey(wire[1], 'subject'),
    ...tokenFields(['token', ...wire]),
    signature: readBytes(wire[7], 'signature', 64, 64)
  }
}

/** Reverses {@link linksToWire}: checks shapes and limits only, no signature. Throws {@link MalformedDataError}. */
export function linksFromWire(value: unknown): readonly CertLink[] {
  const links: CertLink[] = []
  for (const item of readList(value, 'chain', 1, maxChainLinks)) {
    const link = linkFromWire(item, links)
    if (links.some((other) => other.subject === link.subject))
      throw new MalformedDataError('a chain contains a key twice')
    links.push(link)
  }
  return links
}

/** Number of encoded fields in each kind of link, with the field for the kind. */
const wireLengths = { founding: 4, token: 9, joined: 8, renewed: 8, owner: 5 } as const

function linkFromWire(value: unknown, before: readonly CertLink[]): CertLink {
  const wire = readList(value, 'link', 4, 9)
  const kind = kinds[readInteger(wire[0], 'kind of link', 0, kinds.length - 1)] as CertLink['kind']
  if (wire.length !== wireLengths[kind])
    throw new MalformedDataError(`a ${kind} link has ${wire.length} fields`)
  const signature = readBytes(wire.at(-1), 'signature', 64, 64)
  if (kind === 'founding') {
    return { kind, subject: readKey(wire[1], 'subject'), notAfter: readSeconds(wire[2]), signature }
  }
  const earlier = (index: unknown): PublicKey => {
    const link = before[readInteger(index, 'place of a link', 0, maxChainLinks)]
    if (link === undefined) throw new MalformedDataError('the issuer of a link does not precede it')
    return link.subject
  }
  const common = { issuer: earlier(wire[1]), subject: readKey(wire[2], 'subject'), signature }
  switch (kind) {
    case 'owner':
      return { kind, ...common, notAfter: readSeconds(wire[3]) }
    case 'token':
      return { kind, ...common, ...tokenFields(wire) }
    case 'joined':
      return {
        kind,
        ...common,
        slot: readInteger(wire[3], 'slot', 0, maxSlots - 1),
        notAfter: readSeconds(wire[4]),
        proof: readBytes(wire[5], 'proof', 64, 64),
        witness: earlier(wire[6])
      }
    case 'renewed':
      return {
        kind,
        ...common,
        role: readRole(wire[3]),
        notAfter: readSeconds(wire[4]),
        origin: originOf(wire)
      }
  }
}

function tokenFields(wire: readonly unknown[]): Omit<TokenLink, 'kind' | 'issuer' | 'subject' | 'signature'> {
  return {
    role: readRole(wire[3]),
    notAfter: readSeconds(wire[4]),
    redeemBy: readSeconds(wire[5]),
    slots: readInteger(wire[6], 'slots', 1, maxSlots),
    for: wire[7] === null ? null : readKey(wire[7], 'for')
  }
}

function originOf(wire: readonly unknown[]): RenewedLink['origin'] {
  const slot = readInteger(wire[6], 'slot', 0, wire[5] === null ? 0 : maxSlots - 1)
  return wire[5] === null ? null : { token: readKey(wire[5], 'token'), slot }
}

function readRole(value: unknown): Role {
  return roles[readInteger(value, 'role', 0, 1)] as Role
}

function readSeconds(value: unknown): WallTime {
  return (readInteger(value, 'end of a link', 0, maxEndSeconds) * 1000) as WallTime
}

/** Reads a key of 32 bytes. Throws {@link MalformedDataError}. */
export function readKey(value: unknown, field: string): PublicKey {
  return keyFromBytes(readBytes(value, field, 32, 32))
}
