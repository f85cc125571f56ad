/**
 * A key share of a trunk that a third host relays. The host that created the key share signs it. To prevent
 * replays, the signed message contains a nonce from the receiver, bound to the relay that forwards the message.
 */
import * as z from 'zod'
import { randomBytes } from 'node:crypto'
import { isHostId, publicKeyOf } from '#core/admission/host-id.ts'
import { ascii, hex, unhex } from '#core/base/derive.ts'
import { hex256, type HostId, type Signer, type ViolinId } from '#core/base/ids.ts'
import { type KeyShare, keyShare } from '#slice/status.ts'
import { crypto } from '../local/crypto.ts'

/** A nonce is valid this long. */
export const nonceLifetimeMs = 10_000
/** Nonces that a host remembers. */
const maxRemembered = 4_096

interface Content {
  readonly violin: ViolinId
  readonly from: HostId
  readonly to: HostId
  /**
   * Null in a request for a nonce, in a request that asks the receiver to send its key share first, and in the answers to
   * these.
   */
  readonly half: KeyShare | null
  /**
   * In a request: {@link nonceRequest}, or {@link proofOf} a nonce. In an answer: the nonce, or {@link receiptOf} the
   * request. Null proves nothing.
   */
  readonly answers: string | null
}

export interface RelayedKeyShare extends Content {
  readonly signature: string
}

export const relayedHalf: z.ZodType<RelayedKeyShare> = z.strictObject({
  violin: z.custom<ViolinId>((id) => typeof id === 'string' && hex256.test(id)),
  from: z.custom<HostId>((id) => typeof id === 'string' && isHostId(id)),
  to: z.custom<HostId>((id) => typeof id === 'string' && isHostId(id)),
  half: keyShare.nullable(),
  answers: z.string().regex(hex256).nullable(),
  signature: z.string().regex(/^[0-9a-f]{128}$/)
})

/** Requests a nonce. */
export const nonceRequest: string = '0'.repeat(64)

/** Signs a key share with its host's key. */
export function signHalf(content: Content, host: Signer): RelayedKeyShare {
  return { ...content, signature: hex(host.sign(signedBytes(content))) }
}

/** Returns whether a key share is signed by the host that it names as its sender. */
export function isSignedByAuthor({ signature, ...content }: RelayedKeyShare): boolean {
  const key = publicKeyOf(content.from)
  const bytes = unhex(signature)
  return key !== null && bytes !== null && crypto.verify(key, signedBytes(content), bytes)
}

/** Returns the field `answers` of a request that `relay` forwards to the host that issued `nonce`. */
export function proofOf(nonce: string, relay: HostId): string {
  return digest('proof', nonce, relay)
}

/** Returns the field `answers` of the answer to a request. */
export function receiptOf(request: RelayedKeyShare): string {
  return digest('receipt', request.signature)
}

/** Accepts each relayed key share once. */
export class RelayedHalfGuard {
  /** Nonces by VIOLIN, sender and relay, so that no relay can invalidate the nonce of another. */
  readonly #nonces = new Map<string, { readonly nonce: string; readonly untilMs: number }>()

  /** Returns whether a request is new, not a replay; its nonce then becomes invalid. */
  accept(request: RelayedKeyShare, relay: HostId, nowMs: number): boolean {
    const name = nameOf(request, relay)
    const issued = this.#nonces.get(name)
    if (issued === undefined || nowMs >= issued.untilMs || request.answers !== proofOf(issued.nonce, relay))
      return false
    return this.#nonces.delete(name)
  }

  /** Returns a new nonce for the sender of a request. */
  issue(request: RelayedKeyShare, relay: HostId, nowMs: number): string {
    const nonce = randomBytes(32).toString('hex')
    const name = nameOf(request, relay)
    this.#nonces.delete(name)
    const [oldest] = this.#nonces.keys()
    if (this.#nonces.size >= maxRemembered && oldest !== undefined) this.#nonces.delete(oldest)
    this.#nonces.set(name, { nonce, untilMs: nowMs + nonceLifetimeMs })
    return nonce
  }
}

function nameOf({ violin, from }: RelayedKeyShare, relay: HostId): string {
  return `${violin} ${from} ${relay}`
}

function digest(...words: readonly string[]): string {
  return hex(crypto.sha256(ascii(`violin trunk relay\n${words.join('\n')}`)))
}

function signedBytes({ violin, from, to, half, answers }: Content): Uint8Array {
  return ascii(
    `violin trunk half\n${JSON.stringify([violin, from, to, half && signedKeyShare(half), answers])}`
  )
}

function signedKeyShare({ publicKey, index, candidates, kem }: KeyShare): unknown[] {
  const addresses = candidates.map(({ ip, port }) => [ip, port])
  return [publicKey, index, addresses, ...(kem === undefined ? [] : [kem])]
}
