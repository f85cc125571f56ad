/**
 * Signs and verifies requests of an owner to a host that runs a part of its VIOLIN. Each request is signed for one
 * host, with an owner key from the VIOLIN's founding block, or by a host with a role. It is valid only once, and only within the clock tolerance.
 */
import { randomBytes } from 'node:crypto'
import * as z from 'zod'
import { ascii, hex, unhex } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type PublicKey, type Signer, type ViolinId } from '#core/base/ids.ts'
import { concatBytes } from '#core/base/cbor.ts'
import type { ShareRole } from '#core/records/format/sharing-body.ts'
import { isCreatorKey, may } from '#core/records/sharing/rights.ts'
import { clockToleranceMs } from '#core/records/set.ts'
import { parseJson } from '#core/base/json.ts'
import { crypto } from '../local/crypto.ts'
import type { Records } from '../records/records.ts'

/**
 * Maximum number of remembered requests per owner, to detect replays. When it is reached, new requests are refused
 * until old ones expire.
 */
const maxNonces = 4_096
const maxBodyLength: number = 200 * 1024

/** A request as sent. */
export interface SignedRequest {
  readonly owner: string
  /** JSON; the signature covers exactly this text. */
  readonly body: string
  readonly signature: string
}

export const signedRequest: z.ZodType<SignedRequest> = z.strictObject({
  owner: z.string().regex(hex256),
  body: z.string().max(maxBodyLength),
  signature: z.string().regex(/^[0-9a-f]{128}$/)
})

const envelope = z.strictObject({
  kind: z.string(),
  to: z.string(),
  violin: z.string().regex(hex256),
  at: z.number(),
  nonce: z.string().regex(/^[0-9a-f]{32}$/),
  request: z.unknown()
})

/** Signs a request for one host. */
export function signRequest(
  kind: string,
  to: HostId,
  violin: ViolinId,
  request: unknown,
  root: PublicKey,
  owner: Signer
): SignedRequest {
  const body = JSON.stringify({
    kind,
    to,
    violin,
    at: Date.now(),
    nonce: randomBytes(16).toString('hex'),
    request
  })
  return { owner: owner.publicKey, body, signature: hex(owner.sign(signedBytes(root, body))) }
}

/** Verifies requests of one kind and accepts each once. */
export class RequestVerifier {
  readonly #self: HostId
  readonly #records: Records
  readonly #nonces = new Map<PublicKey | HostId, Map<string, number>>()

  constructor(self: HostId, records: Records) {
    this.#self = self
    this.#records = records
  }

  /**
   * Returns the VIOLIN and the content of a request. `sender`: the host at the other end of the connection, and the role
   * that it needs. Throws ViolinError `not-owner`, `unknown-violin`, `refused`.
   */
  verify<T>(
    kind: string,
    signed: SignedRequest,
    schema: z.ZodType<T>,
    sender: { readonly host: HostId; readonly needs: ShareRole }
  ): { violin: ViolinId; request: T } {
    const owner = signed.owner as PublicKey
    const signature = unhex(signed.signature) as Uint8Array
    const parsed = envelope.safeParse(parseJson(signed.body))
    if (
      !parsed.success ||
      !crypto.verify(owner, signedBytes(this.#records.set.root, signed.body), signature)
    ) {
      throw new ViolinError(
        'refused',
        'the request has an invalid signature',
        'run the same release of violin on both hosts'
      )
    }
    const { violin, to, at, nonce } = parsed.data
    const current = this.#records.view.violins.get(violin as ViolinId)
    if (current === undefined || current.spec === null) {
      throw new ViolinError('unknown-violin', 'the VIOLIN is unknown on this host', 'see `violin list` there')
    }
    if (!may(current, this.#records.view, { host: sender.host, keys: [owner] }, sender.needs)) {
      throw new ViolinError(
        'not-owner',
        `${current.name} belongs to another owner`,
        `run the command on the owner's host ${this.#records.view.members.get(current.ownerHost)?.body.name ?? current.ownerHost}`
      )
    }
    const request = schema.safeParse(parsed.data.request)
    if (parsed.data.kind !== kind || to !== this.#self || !request.success) {
      throw new ViolinError('refused', 'the request is for another host or of another kind', 'try again')
    }
    // A host can make any number of keys, so its requests count together.
    this.#rejectReplay(isCreatorKey(current, this.#records.view, owner) ? owner : sender.host, nonce, at)
    return { violin: violin as ViolinId, request: request.data }
  }

  #rejectReplay(owner: PublicKey | HostId, nonce: string, at: number): void {
    const now = Date.now()
    if (Math.abs(now - at) > clockToleranceMs) {
      throw new ViolinError(
        'refused',
        'the clocks of the two hosts differ by more than 10 minutes',
        'set the clock: timedatectl set-ntp true'
      )
    }
    const usedNonces = this.#nonces.getOrInsert(owner, new Map())
    for (const [old, until] of usedNonces) {
      if (until > now) break
      usedNonces.delete(old)
    }
    if (usedNonces.has(nonce)) throw new ViolinError('refused', 'the request was already used', 'try again')
    if (usedNonces.size >= maxNonces)
      throw new ViolinError('refused', 'too many requests in the last minutes', 'try again later')
    usedNonces.set(nonce, now + 2 * clockToleranceMs)
  }
}

function signedBytes(root: PublicKey, body: string): Uint8Array {
  return concatBytes(ascii(`violin request 1\0${root}`), new TextEncoder().encode(body))
}
