/**
 * Hashes and signatures for virtual hosts, a hundred times as fast as Ed25519. They are not secure: a
 * signature is a hash of public key and bytes, and only code that holds a `Signer` creates one. All hosts
 * share decoded records.
 */
import { hex } from '#core/base/derive.ts'
import type { Crypto, PublicKey, Signer } from '#core/base/ids.ts'
import { type InvalidRecord, type SignedRecord, verifyRecord } from '#core/records/record.ts'

/** A key pair with the seed that tokens carry. */
export interface VirtualSigner extends Signer {
  readonly seed: Uint8Array
}

export const virtualCrypto: Crypto = {
  sha256: (bytes) => digest(bytes),
  verify(key, bytes, signature) {
    if (signature.length !== 64) return false
    const expected = digest(bytes, key)
    return expected.every((byte, index) => signature[index] === byte)
  }
}

/** Accepts every signature, for forged records and the planted bug `signatures-unchecked`. */
export const unverifiedCrypto: Crypto = { ...virtualCrypto, verify: () => true }

export function signerFromSeed(seed: Uint8Array): VirtualSigner {
  const publicKey = hex(digest(seed, 'public key')) as PublicKey
  return {
    seed,
    publicKey,
    sign(bytes) {
      const signature = new Uint8Array(64)
      signature.set(digest(bytes, publicKey))
      return signature
    }
  }
}

/** Returns the key pair derived from a name, equal in every run. */
export function signerNamed(name: string): VirtualSigner {
  return signerFromSeed(digest(new Uint8Array(0), `seed ${name}`))
}

/** Decodes and verifies each record once; equal bytes return the same object. */
export class RecordCache {
  readonly #opened = new Map<
    number,
    { readonly bytes: Uint8Array; readonly record: SignedRecord | InvalidRecord }[]
  >()
  /** By identity of the stored bytes, which hosts usually pass on unchanged. */
  readonly #own = new WeakMap<Uint8Array, SignedRecord | InvalidRecord>()
  readonly #root: PublicKey
  readonly #crypto: Crypto

  constructor(root: PublicKey, crypto: Crypto) {
    this.#root = root
    this.#crypto = crypto
  }

  open(bytes: Uint8Array): SignedRecord | InvalidRecord {
    const own = this.#own.get(bytes)
    if (own !== undefined) return own
    const index = shortHash(bytes)
    const known = this.#opened.get(index)
    for (const one of known ?? []) if (same(one.bytes, bytes)) return one.record
    // Copies the bytes: the argument may be a view into a larger message.
    const kept = bytes.slice()
    const record = verifyRecord(kept, this.#root, this.#crypto)
    this.#own.set(kept, record)
    if ('bytes' in record) this.#own.set(record.bytes, record)
    if (known === undefined) this.#opened.set(index, [{ bytes: kept, record }])
    else known.push({ bytes: kept, record })
    return record
  }
}

function same(a: Uint8Array, b: Uint8Array): boolean {
  if (a === b) return true
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

/** Hashes the last 64 bytes, which are a signature and so differ between records. */
function shortHash(bytes: Uint8Array): number {
  let mixed = bytes.length
  for (let i = Math.max(0, bytes.length - 64); i < bytes.length; i++) {
    mixed = Math.imul(mixed ^ (bytes[i] as number), 0x01000193)
  }
  return mixed | 0
}

/** Returns a 256-bit digest without cryptographic strength, but with negligible accidental collisions. */
function digest(bytes: Uint8Array, salt = ''): Uint8Array {
  const lanes = Uint32Array.of(
    0x6a09e667,
    0xbb67ae85,
    0x3c6ef372,
    0xa54ff53a,
    0x510e527f,
    0x9b05688c,
    0x1f83d9ab,
    0x5be0cd19
  )
  for (let i = 0; i < salt.length; i++) absorb(lanes, salt.charCodeAt(i) ^ (i << 16))
  absorb(lanes, salt.length ^ 0x5a5a0000)
  const words = bytes.length >>> 2
  for (let i = 0; i < words; i++) {
    const at = 4 * i
    absorb(
      lanes,
      (bytes[at] as number) |
        ((bytes[at + 1] as number) << 8) |
        ((bytes[at + 2] as number) << 16) |
        ((bytes[at + 3] as number) << 24)
    )
  }
  for (let i = 4 * words; i < bytes.length; i++) absorb(lanes, (bytes[i] as number) | 0x1000000)
  absorb(lanes, bytes.length)
  for (let round = 0; round < 8; round++) absorb(lanes, round)
  const out = new Uint8Array(32)
  const view = new DataView(out.buffer)
  for (let lane = 0; lane < 8; lane++) view.setUint32(4 * lane, lanes[lane] as number)
  return out
}

/** Mixes one word into all lanes; each lane feeds the next, so every word soon affects all of them. */
function absorb(lanes: Uint32Array, word: number): void {
  let carry = word
  for (let lane = 0; lane < 8; lane++) {
    const mixed = Math.imul((lanes[lane] as number) ^ carry, 0x9e3779b1 + 2 * lane)
    carry = (mixed ^ (mixed >>> 15)) + word
    lanes[lane] = carry
  }
}
