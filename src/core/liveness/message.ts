/**
 * Signed messages about the liveness of hosts: small and never stored.
 *
 *     accusation  [format, 1, accuser, accused, nonce, the accused's last refutation or nothing, signature]
 *     refutation  [format, 0, host, incarnation, signature]
 *
 * An accusation applies to the incarnation in the refutation that it carries, which the accused has signed.
 * So only a host itself can raise its incarnation, and a host that missed a refutation gets it with the next
 * accusation.
 */
import { hostIdOf, keyBytes, publicKeyOf } from '../admission/host-id.ts'
import { readKey } from '../admission/link.ts'
import { ascii } from '../base/derive.ts'
import type { Crypto, HostId, PublicKey, Signer } from '../base/ids.ts'
import {
  concatBytes,
  decodeCbor,
  encodeCbor,
  MalformedDataError,
  readBoolean,
  readBytes,
  readInteger,
  readList,
  unlessMalformed
} from '../base/cbor.ts'
import { maxEvidence, maxIncarnation } from './settings.ts'

/** Maximum size of a message in bytes. */
export const maxMessageBytes = 320

export interface Refutation {
  readonly kind: 'refutation'
  readonly host: HostId
  /** Increases with each refutation; 0 stands for a host that has made none. */
  readonly incarnation: number
  readonly bytes: Uint8Array
}

export interface Accusation {
  readonly kind: 'accusation'
  readonly accuser: HostId
  readonly accused: HostId
  /** Makes repeated accusations differ: gossip drops messages with equal bytes. */
  readonly nonce: number
  /** Last refutation of the accused that the accuser knows; null: none. */
  readonly refutation: Refutation | null
  readonly bytes: Uint8Array
}

export type LivenessMessage = Accusation | Refutation

/** A u32. */
export const maxNonce: number = 2 ** 32 - 1

const format = 1
const refutationKind = 0
const accusationKind = 1

/** Returns whether bytes from the mesh's topic are a liveness message; records are longer lists. */
export function isLivenessMessage(bytes: Uint8Array): boolean {
  return bytes[0] === 0x85 || bytes[0] === 0x87
}

/** Signs this host's statement that it is alive. */
export function signRefutation(signer: Signer, incarnation: number, root: PublicKey): Refutation {
  const fields = [format, refutationKind, keyBytes(signer.publicKey), incarnation]
  const bytes = sign(fields, signer, root)
  return { kind: 'refutation', host: hostIdOf(signer.publicKey), incarnation, bytes }
}

/** Signs this host's statement that it lost contact with another. */
export function signAccusation(
  signer: Signer,
  accused: HostId,
  refutation: Refutation | null,
  nonce: number,
  root: PublicKey
): Accusation {
  const key = publicKeyOf(accused)
  if (key === null) throw new RangeError(`${accused} is not a host id`)
  const fields = [
    format,
    accusationKind,
    keyBytes(signer.publicKey),
    keyBytes(key),
    nonce,
    refutation?.bytes ?? new Uint8Array(0)
  ]
  const bytes = sign(fields, signer, root)
  return { kind: 'accusation', accuser: hostIdOf(signer.publicKey), accused, nonce, refutation, bytes }
}

/**
 * Decodes a message and verifies its signature; returns null if anything is invalid. Never throws on
 * untrusted bytes.
 */
export function openMessage(bytes: Uint8Array, root: PublicKey, crypto: Crypto): LivenessMessage | null {
  return unlessMalformed(() => open(bytes, root, crypto))
}

function open(bytes: Uint8Array, root: PublicKey, crypto: Crypto): LivenessMessage {
  const wire = readList(decodeCbor(bytes, maxMessageBytes), 'message', 5, 7)
  readInteger(wire[0], 'format', format, format)
  const kind = readInteger(wire[1], 'kind', refutationKind, accusationKind)
  readList(wire, 'message', 5 + 2 * kind, 5 + 2 * kind)
  const author = readKey(wire[2], 'author')
  const signature = readBytes(wire.at(-1), 'signature', 64, 64)
  if (!crypto.verify(author, signedBytes(root, wire.slice(0, -1)), signature)) {
    throw new MalformedDataError('the signature does not verify')
  }
  const copy = new Uint8Array(bytes)
  if (kind === refutationKind) {
    const incarnation = readInteger(wire[3], 'incarnation', 1, maxIncarnation)
    return { kind: 'refutation', host: hostIdOf(author), incarnation, bytes: copy }
  }
  const accused = hostIdOf(readKey(wire[3], 'accused'))
  const nonce = readInteger(wire[4], 'nonce', 0, maxNonce)
  const inner = readBytes(wire[5], 'refutation', 0, maxMessageBytes)
  const refutation = inner.length === 0 ? null : open(inner, root, crypto)
  if (refutation !== null && (refutation.kind !== 'refutation' || refutation.host !== accused)) {
    throw new MalformedDataError("not the accused's own refutation")
  }
  return { kind: 'accusation', accuser: hostIdOf(author), accused, nonce, refutation, bytes: copy }
}

function sign(fields: readonly unknown[], signer: Signer, root: PublicKey): Uint8Array {
  return new Uint8Array(encodeCbor([...fields, signer.sign(signedBytes(root, fields))]))
}

function signedBytes(root: PublicKey, fields: readonly unknown[]): Uint8Array {
  return concatBytes(ascii('violin liveness 1\0'), keyBytes(root), encodeCbor(fields))
}

/** Messages that one host sends to another directly. */
export interface MessageBatch {
  /** Whether the messages were published to the whole mesh; then the answer is published too. */
  readonly published: boolean
  readonly messages: readonly Uint8Array[]
}

/** Maximum size of a batch in bytes: a starting host receives all known deaths at once. */
export const maxBatchBytes: number = maxEvidence * (maxMessageBytes + 3) + 16

/** Encodes a batch. */
export function encodeBatch({ published, messages }: MessageBatch): Uint8Array {
  return encodeCbor([published, messages])
}

/** Decodes a batch; returns null if it is invalid. Never throws on untrusted bytes. */
export function decodeBatch(bytes: Uint8Array): MessageBatch | null {
  return unlessMalformed(() => {
    const wire = readList(decodeCbor(bytes, maxBatchBytes), 'batch', 2, 2)
    const messages = readList(wire[1], 'messages', 0, maxEvidence)
    return {
      published: readBoolean(wire[0], 'published'),
      messages: messages.map((message) => readBytes(message, 'message', 1, maxMessageBytes))
    }
  })
}
