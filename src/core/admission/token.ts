/**
 * Invites as text: the mesh's root key, the link signed by the inviter, the private seed of the token's key, and
 * addresses of members. Everybody with the text can take a slot until the invite expires. The text omits the inviter's
 * chain, because members know it. So it fits into a QR code even if that chain is long.
 */
import { ascii, hex } from '../base/derive.ts'
import { formatDuration } from '../base/duration.ts'
import { ViolinError } from '../base/errors.ts'
import type { Crypto, HostId, PublicKey, Signer, WallTime } from '../base/ids.ts'
import {
  MalformedDataError,
  decodeCbor,
  concatBytes,
  encodeCbor,
  readBytes,
  readInteger,
  readList,
  readText,
  sameBytes
} from '../base/cbor.ts'
import { type Chain, isInviteSigned, issueTokenChain } from './chain.ts'
import { absenceOfInvite, maxAbsenceMs, minAbsenceMs } from './ephemeral.ts'
import { hostIdOf, keyBytes, publicKeyOf } from './host-id.ts'
import {
  type Role,
  type TokenLink,
  maxSlots,
  readKey,
  tokenLinkFromWire,
  tokenLinkToWire,
  wholeSeconds
} from './link.ts'
import { armour, unarmour } from './text.ts'

/** Maximum addresses in a token: each takes some 30 characters, and the QR code must fit a terminal. */
export const maxTokenAddresses = 3
/** Longest lifetime of an invite, ms. */
export const maxInviteMs: number = 366 * 24 * 3600 * 1000
/**
 * Memberships from an invite expire this long after the invite unless an admin renews them, ms. After that, members can
 * no longer determine whether a host joined in time. Two weeks cover an admin's holiday.
 */
export const inviteGraceMs: number = 14 * 24 * 3600 * 1000
const maxAddress = 256
const maxTokenBytes = 2048
export const tokenFormat = 1
/** The same fields. A host that does not know the format must not join as an ordinary member. */
const ephemeralFormat = 2

/** A parsed invite whose link was verified. */
export interface Token {
  readonly root: PublicKey
  readonly invite: TokenLink
  /** Private half of the token's key, 32 bytes. */
  readonly seed: Uint8Array
  /** Multiaddrs of members, with `/p2p/…` if it was given. */
  readonly addresses: readonly string[]
  /**
   * For a closed network: its key, or the key's fingerprint if the joining host gets the key elsewhere; null: an open
   * network.
   */
  readonly network: Uint8Array | null
}

/** Bytes of a network's key, and of its fingerprint. */
export const networkKeyBytes = 32
const fingerprintBytes = 8

/** Returns a fingerprint, which distinguishes network keys without revealing them. */
export function networkFingerprint(key: Uint8Array, crypto: Pick<Crypto, 'sha256'>): Uint8Array {
  return crypto.sha256(concatBytes(ascii('violin network key 1\0'), key)).slice(0, fingerprintBytes)
}

/**
 * Returns the network key with which a host joins; null: the network is open. It is in the invite, or is given
 * separately and matches the invite. The key is checked here, because a connection with a wrong key would only time
 * out.
 */
export function resolveNetworkKey(
  token: Token,
  givenKey: Uint8Array | null,
  crypto: Pick<Crypto, 'sha256'>
): Uint8Array | null | ViolinError {
  const { network } = token
  const refuse = (why: string, remedy: string): ViolinError => new ViolinError('refused', why, remedy)
  if (network === null)
    return givenKey === null
      ? null
      : refuse('the mesh of the invite has no network key', 'omit --network-key')
  if (givenKey === null)
    return network.length === networkKeyBytes
      ? network
      : refuse(
          `the mesh has a network key (${hex(network)}), which the invite does not contain`,
          'get the key from the inviter, and pass it with --network-key FILE'
        )
  const givenFingerprint = networkFingerprint(givenKey, crypto)
  const expectedFingerprint =
    network.length === networkKeyBytes ? networkFingerprint(network, crypto) : network
  return sameBytes(givenFingerprint, expectedFingerprint)
    ? givenKey
    : refuse(
        `the network key (${hex(givenFingerprint)}) is not the one of the mesh (${hex(expectedFingerprint)})`,
        'get the right key from the inviter'
      )
}

/** The settings of a new invite. */
export interface InviteOptions {
  readonly role: Role
  readonly redeemBy: WallTime
  readonly slots: number
  /** Only this host can use it. */
  readonly for?: HostId
  /** Its members leave after this absence, in whole seconds (ephemeral.ts). */
  readonly absenceMs?: number
  readonly addresses: readonly string[]
  /** As in {@link Token}; default: an open network. */
  readonly network?: Uint8Array | null
}

/**
 * Creates an invite. `key` is a new Ed25519 pair, `inviter` and `signer` belong to the admin's host. Throws ViolinError
 * if the admin's chain permits no invite, or a setting exceeds its limits.
 */
export function mintToken(
  inviter: Chain,
  signer: Signer,
  key: { readonly seed: Uint8Array; readonly publicKey: PublicKey },
  options: InviteOptions,
  now: WallTime,
  crypto: Crypto
): { readonly text: string; readonly token: Token } {
  checkInviteOptions(inviter, options, now)
  const bound = options.for === undefined ? null : publicKeyOf(options.for)
  const link = {
    kind: 'token',
    issuer: inviter.subject,
    subject: key.publicKey,
    role: options.role,
    notAfter: wholeSeconds(options.redeemBy + (options.absenceMs ?? inviteGraceMs)),
    redeemBy: wholeSeconds(options.redeemBy),
    slots: options.slots,
    for: bound
  } as const
  const chain = issueTokenChain(inviter, signer, link, crypto)
  const addresses = options.addresses.slice(0, maxTokenAddresses)
  const invite = chain.path.at(-1) as TokenLink
  const token = { root: chain.root, invite, seed: key.seed, addresses, network: options.network ?? null }
  return { text: encodeToken(token), token }
}

function checkInviteOptions(inviter: Chain, options: InviteOptions, now: WallTime): void {
  const refusal = (why: string, remedy: string): ViolinError => new ViolinError('refused', why, remedy)
  if (inviter.kind !== 'host' || inviter.role !== 'admin') {
    throw refusal(
      'only admins can invite, and this host is a plain member',
      'ask an admin of the mesh to invite'
    )
  }
  if (options.redeemBy <= now || options.redeemBy > now + maxInviteMs) {
    throw refusal('an invite must expire within 366 days', 'choose another --expires')
  }
  const { absenceMs = minAbsenceMs } = options
  if (!(absenceMs >= minAbsenceMs && absenceMs <= maxAbsenceMs && absenceMs % 1000 === 0)) {
    const range = `${formatDuration(minAbsenceMs)} to ${formatDuration(maxAbsenceMs)}`
    throw refusal(`the absence must be ${range}, in whole seconds`, 'choose another --ephemeral')
  }
  if (options.absenceMs !== undefined && options.role === 'admin') {
    throw refusal('an admin cannot be ephemeral', 'omit --ephemeral or --role')
  }
  if (!Number.isInteger(options.slots) || options.slots < 1 || options.slots > maxSlots) {
    throw refusal(`an invite has 1 to ${maxSlots} slots`, 'choose another --uses')
  }
  if (options.for !== undefined && publicKeyOf(options.for) === null) {
    throw refusal(
      `${options.for} is not a host id`,
      'use the id that `violin join --id` prints on the joining host'
    )
  }
}

/** Encodes a token as text. */
export function encodeToken(token: Token): string {
  return armour(
    encodeCbor([
      formatOf(token.invite),
      keyBytes(token.root),
      tokenLinkToWire(token.invite, true),
      token.seed,
      token.addresses.map((address) => addressToWire(address, token.invite.issuer)),
      token.network
    ])
  )
}

function formatOf(invite: TokenLink): number {
  return absenceOfInvite(invite) === null ? tokenFormat : ephemeralFormat
}

/**
 * Parses a token and verifies its link; returns what is wrong with an invalid text. Does not check the expiry. `keyOf`
 * returns the public half of a seed.
 */
export function parseToken(
  text: string,
  crypto: Crypto,
  keyOf: (seed: Uint8Array) => PublicKey
): Token | ViolinError {
  const payload = unarmour(text)
  if (payload === 'foreign') return malformed('not an invite: it does not start with violin1-')
  if (payload === 'cut-short') return malformed('the invite is incomplete: its end is missing')
  if (payload === 'altered') return malformed('the invite is damaged: its checksum does not match')
  try {
    return tokenFrom(payload, crypto, keyOf)
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return malformed(`the invite is not valid: ${error.message}`)
    throw error
  }
}

function malformed(why: string): ViolinError {
  return new ViolinError('token-malformed', why, 'copy the complete output of `violin invite`')
}

function tokenFrom(payload: Uint8Array, crypto: Crypto, keyOf: (seed: Uint8Array) => PublicKey): Token {
  const wire = readList(decodeCbor(payload, maxTokenBytes), 'token', 6, 6)
  const format = readInteger(wire[0], 'format', tokenFormat, ephemeralFormat)
  const root = readKey(wire[1], 'root')
  const seed = readBytes(wire[3], 'seed', 32, 32)
  const invite = tokenLinkFromWire(wire[2], keyOf(seed))
  if (format !== formatOf(invite)) throw new MalformedDataError('the format does not match the invite')
  if (!isInviteSigned(root, invite, crypto))
    throw new MalformedDataError("the inviter's signature does not verify")
  const addresses = readList(wire[4], 'addresses', 0, maxTokenAddresses).map((item) =>
    addressFromWire(item, invite.issuer)
  )
  return { root, invite, seed, addresses, network: networkFrom(wire[5]) }
}

function networkFrom(value: unknown): Uint8Array | null {
  if (value === null) return null
  const bytes = readBytes(value, 'network key', fingerprintBytes, networkKeyBytes)
  if (bytes.length === fingerprintBytes || bytes.length === networkKeyBytes) return bytes
  throw new MalformedDataError('a network key of another length')
}

const peerPart = '/p2p/'

/**
 * Encodes an address; as `[text before /p2p/]` if its peer is the inviter, whose id then takes 1 byte instead of 57.
 */
function addressToWire(address: string, inviter: PublicKey): unknown {
  const peerSuffix = peerPart + hostIdOf(inviter)
  return address.endsWith(peerSuffix) ? [address.slice(0, -peerSuffix.length)] : address
}

function addressFromWire(value: unknown, inviter: PublicKey): string {
  if (!Array.isArray(value)) return readMultiaddr(value)
  return readMultiaddr(readList(value, 'address', 1, 1)[0]) + peerPart + hostIdOf(inviter)
}

function readMultiaddr(value: unknown): string {
  const text = readText(value, 'address', maxAddress)
  if (!/^\/[\x21-\x7e]+$/.test(text)) throw new MalformedDataError('an address is not a multiaddr')
  return text
}
