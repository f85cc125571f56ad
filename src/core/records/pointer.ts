/**
 * Pointers to VIOLINs, which owners publish in the DHT so that any member finds a VIOLIN by id or by name@owner. A
 * pointer names some of the VIOLIN's hosts and nothing of its topology. Its bytes alone prove that an owner key of the
 * VIOLIN signed it.
 */
import { type Chain, isInvalidChain, verifyChain } from '../admission/chain.ts'
import { keyBytes } from '../admission/host-id.ts'
import { linksFromWire, linksToWire, readKey } from '../admission/link.ts'
import { ascii } from '../base/derive.ts'
import type { Crypto, HostId, PublicKey, Signer, ViolinId, WallTime } from '../base/ids.ts'
import { type FoundingBlock, foundingFromWire, foundingToWire, violinIdOf } from './format/bodies.ts'
import {
  concatBytes,
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBytes,
  readInteger,
  readList,
  readName,
  unlessMalformed
} from '../base/cbor.ts'
import { clockToleranceMs } from './set.ts'
import { hostsFromWire, hostsToWire } from './format/host-list.ts'

/** Longest pointer, bytes: the limit of the DHT. */
export const maxPointerBytes = 4096
/** Hosts that a pointer names; they are asked one after another. */
export const maxPointerHosts = 8
/** Lifetime of a pointer, ms; its owner's daemon renews it every hour. */
export const pointerLifeMs: number = 36 * 3600 * 1000
const format = 1
const maxVersion = 2 ** 31
const maxTime = 253_402_300_800_000

/** The content of a pointer. */
export interface PointerBody {
  readonly founding: FoundingBlock
  readonly name: string
  /** Some of the VIOLIN's hosts; null: the VIOLIN was deleted. */
  readonly hosts: readonly HostId[] | null
  /** Version of the VIOLIN's record. */
  readonly version: number
  readonly issuedAt: WallTime
  readonly expiresAt: WallTime
}

/** A pointer whose signatures were all verified. */
export interface Pointer extends PointerBody {
  readonly violin: ViolinId
  readonly author: PublicKey
  readonly chain: Chain
}

/** Returns the DHT key of a VIOLIN by its id. */
export function idPointerKey(violin: ViolinId): string {
  return `id/${violin}`
}

/** Returns the DHT key of a VIOLIN by its name and its owner's host. */
export function namePointerKey(name: string, ownerHost: HostId): string {
  return `name/${ownerHost}/${name}`
}

/** Signs a pointer; null: the owner's chain makes it too long for the DHT. */
export function signPointer(body: PointerBody, owner: Chain, signer: Signer): Uint8Array | null {
  const fields = [
    format,
    keyBytes(signer.publicKey),
    body.version,
    body.issuedAt,
    body.expiresAt,
    foundingToWire(body.founding),
    body.name,
    body.hosts === null ? null : hostsToWire(body.hosts.slice(0, maxPointerHosts)),
    linksToWire(owner.links)
  ]
  const bytes = encodeCbor([...fields, signer.sign(signedBytes(owner.root, fields))])
  return bytes.length > maxPointerBytes ? null : bytes
}

/** Verifies the bytes of a pointer; null: they are invalid. Ignores times. */
export function verifyPointer(bytes: Uint8Array, root: PublicKey, crypto: Crypto): Pointer | null {
  return unlessMalformed(() => open(bytes, root, crypto))
}

function open(bytes: Uint8Array, root: PublicKey, crypto: Crypto): Pointer {
  const wire = readList(decodeCbor(bytes, maxPointerBytes), 'pointer', 10, 10)
  readInteger(wire[0], 'format', format, format)
  const author = readKey(wire[1], 'author')
  const founding = foundingFromWire(wire[5])
  if (!founding.owners.includes(author)) throw new MalformedDataError('not signed by an owner')
  // Verified before the chain, so that a forged pointer costs only one verification.
  const signature = readBytes(wire[9], 'signature', 64, 64)
  if (!crypto.verify(author, signedBytes(root, wire.slice(0, 9)), signature))
    throw new MalformedDataError('the signature does not verify')
  const chain = verifyChain(linksFromWire(wire[8]), root, crypto)
  if (isInvalidChain(chain)) throw new MalformedDataError(chain.reason)
  if (chain.kind !== 'owner' || chain.subject !== author)
    throw new MalformedDataError('the chain belongs to another key')
  const issuedAt = readInteger(wire[3], 'issuedAt', 0, maxTime) as WallTime
  return {
    violin: violinIdOf(founding, crypto),
    author,
    chain,
    founding,
    name: readName(wire[6], 'name of the violin'),
    hosts: wire[7] === null ? null : hostsFromWire(wire[7], 'hosts', maxPointerHosts),
    version: readInteger(wire[2], 'version', 1, maxVersion),
    issuedAt,
    expiresAt: readInteger(wire[4], 'expiresAt', issuedAt + 1, issuedAt + pointerLifeMs) as WallTime
  }
}

/** Returns the pointer in a DHT value if it belongs to the key and is valid now; null otherwise. */
export function verifyPointerAt(
  key: string,
  value: Uint8Array,
  root: PublicKey,
  now: WallTime,
  crypto: Crypto
): Pointer | null {
  const pointer = verifyPointer(value, root, crypto)
  if (pointer === null) return null
  const keys = [idPointerKey(pointer.violin), namePointerKey(pointer.name, pointer.chain.host as HostId)]
  const inTime = pointer.issuedAt <= now + clockToleranceMs && pointer.expiresAt > now
  return keys.includes(key) && inTime && pointer.chain.endsAt > now ? pointer : null
}

/**
 * Returns whether pointer `a` replaces `b` under the same key. For the same VIOLIN, a deletion wins, then the higher
 * version. For different VIOLINs, the later pointer wins, because a name can be reused.
 */
export function pointerSupersedes(a: Pointer, b: Pointer): boolean {
  if (a.violin === b.violin) {
    if ((a.hosts === null) !== (b.hosts === null)) return a.hosts === null
    if (a.version !== b.version) return a.version > b.version
  }
  return a.issuedAt > b.issuedAt
}

function signedBytes(root: PublicKey, fields: readonly unknown[]): Uint8Array {
  return concatBytes(ascii('violin pointer 1\0'), keyBytes(root), encodeCbor(fields))
}
