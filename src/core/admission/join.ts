/**
 * Redeems an invite, on both sides. The joining host requests a slot, and proves with the token's key that the slot is
 * for its own host key. Any member that finds the slot free and the invite valid countersigns. For a used slot the
 * member returns a free one, and the host asks again. With the membership, the host gets a name that no other host has.
 */
import { formatAgo } from '../base/duration.ts'
import { type ErrorCode, type ErrorData, ViolinError, errorCodes, errorFrom } from '../base/errors.ts'
import type { Crypto, HostId, PublicKey, Signer, WallTime } from '../base/ids.ts'
import {
  MalformedDataError,
  decodeCbor,
  encodeCbor,
  readBytes,
  readInteger,
  readList,
  readName,
  readText
} from '../base/cbor.ts'
import { isName, maxNameLength, numberedName } from '../base/name.ts'
import { absenceOfInvite } from './ephemeral.ts'
import {
  type Chain,
  verifyInviteChain,
  isInvalidChain,
  isInviteSigned,
  issueJoinedChain,
  maxChainBytes,
  membershipLifetimeMs,
  verifyChain
} from './chain.ts'
import { hostIdOf, keyBytes } from './host-id.ts'
import {
  type TokenLink,
  maxSlots,
  readKey,
  slotProofBytes,
  tokenLinkFromWire,
  tokenLinkToWire,
  wholeSeconds
} from './link.ts'
import type { Token } from './token.ts'

/** Longest request or answer, bytes: the limit for non-members. */
export const maxJoinBytes: number = maxChainBytes + 1024
/** Format number in the join protocol. */
const format = 5

/** A member's answer to a request. */
export type JoinAnswer =
  /** `name`: the requested one, with a number if another host has it. Absent in the answer to a renewal. */
  | { readonly kind: 'granted'; readonly chain: Uint8Array; readonly name?: string }
  /** Ask again for the slot `free`. */
  | { readonly kind: 'slot-taken'; readonly free: number }
  | { readonly kind: 'refused'; readonly error: ErrorData }

/** What a member needs to answer, from its records and its identity. */
export interface Witness {
  readonly chain: Chain
  readonly signer: Signer
  /** Returns the chain of a member; null: this host does not know the member. */
  readonly chainOf: (host: PublicKey) => Chain | null
  /** Returns all used slots of a token, with the host key in each. */
  readonly usedSlots: (token: PublicKey) => ReadonlyMap<number, PublicKey>
  /** Returns the names of all hosts but one. */
  readonly usedNames: (except: PublicKey) => ReadonlySet<string>
  /** Returns whether a chain is revoked. */
  readonly isRevoked: (chain: Chain) => boolean
}

/**
 * Returns the slot that a host requests first. It depends on the host's key, so that two hosts in different partitions
 * rarely choose the same slot.
 */
export function preferredSlot(token: Token, host: PublicKey, crypto: Pick<Crypto, 'sha256'>): number {
  const digest = crypto.sha256(keyBytes(host))
  return new DataView(digest.buffer, digest.byteOffset).getUint32(0) % token.invite.slots
}

/** Encodes the request for a slot. `tokenSigner` signs with the token's seed. */
export function encodeJoinRequest(
  token: Token,
  tokenSigner: Signer,
  host: PublicKey,
  slot: number,
  name: string
): Uint8Array {
  const proof = tokenSigner.sign(slotProofBytes(token.root, token.invite.subject, slot, host))
  const invite = tokenLinkToWire(token.invite)
  return encodeCbor([format, keyBytes(token.root), invite, slot, keyBytes(host), proof, name])
}

/** A request whose bytes were checked. */
export interface JoinRequest {
  readonly root: PublicKey
  readonly invite: TokenLink
  readonly slot: number
  readonly host: PublicKey
  readonly proof: Uint8Array
  readonly name: string
}

/** Parses the request of a non-member and verifies the invite and the proof. */
export function parseJoinRequest(bytes: Uint8Array, crypto: Crypto): JoinRequest | ViolinError {
  try {
    const wire = readList(decodeCbor(bytes, maxJoinBytes), 'request', 7, 7)
    readInteger(wire[0], 'format', format, format)
    const root = readKey(wire[1], 'root')
    const invite = tokenLinkFromWire(wire[2])
    if (!isInviteSigned(root, invite, crypto))
      throw new MalformedDataError("the inviter's signature does not verify")
    const slot = readInteger(wire[3], 'slot', 0, invite.slots - 1)
    const host = readKey(wire[4], 'host')
    const proof = readBytes(wire[5], 'proof', 64, 64)
    const name = readText(wire[6], 'name', maxNameLength)
    if (!isName(name)) throw new MalformedDataError('the host name is not valid')
    if (!crypto.verify(invite.subject, slotProofBytes(root, invite.subject, slot, host), proof)) {
      throw new MalformedDataError('the proof does not verify')
    }
    return { root, invite, slot, host, proof, name }
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) {
      return new ViolinError(
        'token-malformed',
        `the request to join is not valid: ${error.message}`,
        askAgain
      )
    }
    throw error
  }
}

const askAgain = 'ask an admin of the mesh for a new invite'

/**
 * Decides on a request. `from` is the peer id that the connection proved. The invite must be valid by this member's
 * clock, without tolerance.
 */
export function answerJoinRequest(
  bytes: Uint8Array,
  from: HostId,
  witness: Witness,
  now: WallTime,
  crypto: Crypto
): JoinAnswer {
  const request = parseJoinRequest(bytes, crypto)
  if (request instanceof ViolinError) return { kind: 'refused', error: request.toData() }
  if (request.root !== witness.chain.root) {
    return refuse('token-other-mesh', 'the invite is for another mesh', askAgain)
  }
  const inviter = witness.chainOf(request.invite.issuer)
  if (inviter === null) {
    return refuse('unknown-host', 'the contacted host does not know the inviter', 'ask another member')
  }
  const token = verifyInviteChain(inviter, request.invite, crypto)
  if (isInvalidChain(token))
    return refuse('token-malformed', `the invite is not valid: ${token.reason}`, askAgain)
  const objection = rejectionReason(request, token, from, witness, now)
  if (objection !== null) return objection
  const used = witness.usedSlots(request.invite.subject)
  const holder = used.get(request.slot)
  // A host that repeats its request, because the answer was lost, must not take a second slot.
  const own = holder === request.host ? undefined : [...used].find(([, host]) => host === request.host)
  if (own !== undefined) return { kind: 'slot-taken', free: own[0] }
  if (holder !== undefined && holder !== request.host) {
    const free = freeSlot(request, used)
    if (free !== null) return { kind: 'slot-taken', free }
    const uses = request.invite.slots === 1 ? 'its only slot' : `all ${request.invite.slots} slots`
    const remedy =
      absenceOfInvite(request.invite) === null ? askAgain : `wait for one to leave, or ${askAgain}`
    return refuse('token-used-up', `the invite is used up: other hosts hold ${uses}`, remedy)
  }
  return grant(request, token, witness, now, crypto)
}

function rejectionReason(
  request: JoinRequest,
  token: Chain,
  from: HostId,
  witness: Witness,
  now: WallTime
): JoinAnswer | null {
  const { invite } = request
  if (hostIdOf(request.host) !== from) {
    return refuse(
      'refused',
      'the request does not match the key of the connection',
      'run `violin join` again'
    )
  }
  if (witness.chain.endsAt <= now) {
    return refuse('not-a-member', 'the membership of the contacted host expired', 'ask another member')
  }
  if (witness.isRevoked(token)) return refuse('token-revoked', 'the invite was cancelled', askAgain)
  if (invite.redeemBy <= now)
    return refuse('token-expired', `the invite expired ${formatAgo(now - invite.redeemBy)}`, askAgain)
  if (token.endsAt <= now) return refuse('token-expired', "the inviter's membership expired", askAgain)
  if (invite.for !== null && invite.for !== request.host) {
    return refuse('refused', `the invite is only for ${hostIdOf(invite.for)}`, askAgain)
  }
  return null
}

function refuse(code: ErrorCode, message: string, remedy: string): JoinAnswer {
  return { kind: 'refused', error: { code, message, remedy } }
}

/** Returns a free slot; null: none. It depends on the proof, so that hosts that join together get different ones. */
function freeSlot({ invite, proof }: JoinRequest, used: ReadonlyMap<number, PublicKey>): number | null {
  const free = Array.from({ length: invite.slots }, (_, slot) => slot).filter((slot) => !used.has(slot))
  return free[new DataView(proof.buffer, proof.byteOffset).getUint32(0) % free.length] ?? null
}

function grant(
  request: JoinRequest,
  token: Chain,
  witness: Witness,
  now: WallTime,
  crypto: Crypto
): JoinAnswer {
  const link = {
    kind: 'joined',
    issuer: request.invite.subject,
    subject: request.host,
    slot: request.slot,
    notAfter: wholeSeconds(Math.min(token.endsAt, now + membershipLifetimeMs)),
    proof: request.proof,
    witness: witness.chain.subject
  } as const
  try {
    const chain = issueJoinedChain(token, witness.chain, witness.signer, link, crypto)
    if (witness.isRevoked(chain)) return refuse('revoked', 'this host was revoked', askAgain)
    const name = numberedName(request.name, witness.usedNames(request.host))
    return { kind: 'granted', chain: chain.bytes, name }
  } catch (error: unknown) {
    // The combined chains of witness and inviter may be too long. If the inviter itself is the witness, the chain
    // always fits.
    if (error instanceof ViolinError) return { kind: 'refused', error: error.toData() }
    throw error
  }
}

/** Verifies a granted chain: it must be for this host, through this token. */
export function verifyGrant(
  token: Token,
  host: PublicKey,
  granted: Uint8Array,
  crypto: Crypto
): Chain | ViolinError {
  const chain = verifyChain(granted, token.root, crypto)
  const reason = isInvalidChain(chain)
    ? chain.reason
    : chain.kind !== 'host' || chain.subject !== host || chain.path.at(-2)?.subject !== token.invite.subject
      ? 'it is for another host or invite'
      : null
  if (reason === null) return chain as Chain
  return new ViolinError(
    'refused',
    `the contacted member sent an invalid membership: ${reason}`,
    'join through another member'
  )
}

const answerKinds = ['granted', 'slot-taken', 'refused'] as const

export function encodeJoinAnswer(answer: JoinAnswer): Uint8Array {
  switch (answer.kind) {
    case 'granted':
      return encodeCbor([0, answer.chain, ...(answer.name === undefined ? [] : [answer.name])])
    case 'slot-taken':
      return encodeCbor([1, answer.free])
    case 'refused':
      return encodeCbor([2, answer.error.code, answer.error.message, answer.error.remedy])
  }
}

/** Parses a member's answer; invalid bytes count as a refusal. */
export function decodeJoinAnswer(bytes: Uint8Array): JoinAnswer {
  try {
    const wire = readList(decodeCbor(bytes, maxJoinBytes), 'answer', 2, 4)
    const kind = answerKinds[readInteger(wire[0], 'kind', 0, 2)]
    if (kind === 'refused') {
      const [code, message, remedy] = readList(wire.slice(1), 'refusal', 3, 3).map((item) =>
        readText(item, 'line', 400)
      )
      const knownCode = Object.hasOwn(errorCodes, code as string) ? (code as ErrorCode) : 'refused'
      return {
        kind,
        error: errorFrom({ code: knownCode, message: oneLine(message), remedy: oneLine(remedy) }).toData()
      }
    }
    readList(wire, 'answer', 2, kind === 'granted' ? 3 : 2)
    if (kind === 'granted') {
      const chain = readBytes(wire[1], 'chain', 1, maxChainBytes)
      return wire.length === 2 ? { kind, chain } : { kind, chain, name: readName(wire[2], 'name') }
    }
    return { kind: 'slot-taken', free: readInteger(wire[1], 'slot', 0, maxSlots - 1) }
  } catch (error: unknown) {
    if (!(error instanceof MalformedDataError)) throw error
    return refuse(
      'refused',
      `the contacted member sent an invalid answer: ${error.message}`,
      'join through another member'
    )
  }
}

/** Removes control characters, because the text of another host is shown on a terminal. */
function oneLine(text: string | undefined): string {
  return (text ?? '').replaceAll(/\p{C}/gu, ' ')
}
