/** Provides the platform's hashes and signatures to the core. */
import {
  createPrivateKey,
  createPublicKey,
  hash,
  randomBytes,
  sign,
  verify,
  type KeyObject
} from 'node:crypto'
import { hex, unhex } from '#core/base/derive.ts'
import type { Crypto, PublicKey, Signer } from '#core/base/ids.ts'

/** DER prefixes of raw Ed25519 keys (RFC 8410). */
const privatePrefix = Buffer.from('302e020100300506032b657004220420', 'hex')
const publicPrefix = Buffer.from('302a300506032b6570032100', 'hex')
/** Maximum number of cached public keys. They are cached because importing a key takes longer than a verification. */
const maxCachedKeys = 4096

const importedKeys = new Map<PublicKey, KeyObject>()

function importPublic(key: PublicKey): KeyObject | null {
  const cached = importedKeys.get(key)
  if (cached !== undefined) return cached
  const raw = unhex(key)
  if (raw === null || raw.length !== 32) return null
  const created = createPublicKey({ key: Buffer.concat([publicPrefix, raw]), format: 'der', type: 'spki' })
  if (importedKeys.size >= maxCachedKeys) importedKeys.delete(importedKeys.keys().next().value as PublicKey)
  importedKeys.set(key, created)
  return created
}

export const crypto: Crypto = {
  sha256: (bytes) => hash('sha256', bytes, 'buffer'),
  verify(key, bytes, signature) {
    const object = signature.length === 64 ? importPublic(key) : null
    return object !== null && verify(null, bytes, object, signature)
  }
}

/** Returns a signer for a 32-byte Ed25519 seed. */
export function signerOf(seed: Uint8Array): Signer {
  const key = createPrivateKey({ key: Buffer.concat([privatePrefix, seed]), format: 'der', type: 'pkcs8' })
  const publicKey = hex(
    createPublicKey(key).export({ format: 'der', type: 'spki' }).subarray(-32)
  ) as PublicKey
  return { publicKey, sign: (bytes) => sign(null, bytes, key) }
}

/** Returns the public key of a 32-byte Ed25519 seed. */
export function publicKeyOfSeed(seed: Uint8Array): PublicKey {
  return signerOf(seed).publicKey
}

/** Returns a new Ed25519 seed. */
export function freshSeed(): Uint8Array {
  return randomBytes(32)
}
