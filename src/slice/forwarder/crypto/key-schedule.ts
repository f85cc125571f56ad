/**
 * Derives the keys of a trunk from a Diffie-Hellman secret (RFC 7748) by HKDF-SHA256 (RFC 5869). For the first phase,
 * the salt is a transcript of both halves; for later phases, it is the previous phase's chain key. So each phase
 * depends on all earlier ones.
 */
import { createPublicKey, diffieHellman, generateKeyPairSync, hkdfSync, type KeyObject } from 'node:crypto'
import { reseedRandom } from '#syscalls/random.ts'

/** Secrets of one phase: keys of both directions, and the chain key for the next phase. */
export interface PhaseSecrets {
  readonly initiatorKey: Uint8Array
  readonly initiatorIv: Uint8Array
  readonly responderKey: Uint8Array
  readonly responderIv: Uint8Array
  readonly chainKey: Uint8Array
}

/** An X25519 key pair, its public key as 32 raw bytes. */
export interface DhKey {
  readonly publicKey: Uint8Array
  readonly privateKey: KeyObject
}

export function generateDhKey(): DhKey {
  reseedRandom()
  const pair = generateKeyPairSync('x25519')
  const jwk = pair.publicKey.export({ format: 'jwk' })
  return { publicKey: Buffer.from(jwk.x as string, 'base64url'), privateKey: pair.privateKey }
}

/** Computes the shared secret; null for a public key that is not 32 bytes or of small order. */
export function sharedSecret(privateKey: KeyObject, publicKey: Uint8Array): Uint8Array | null {
  if (publicKey.length !== 32) return null
  try {
    const key = createPublicKey({
      key: { kty: 'OKP', crv: 'X25519', x: Buffer.from(publicKey).toString('base64url') },
      format: 'jwk'
    })
    return diffieHellman({ privateKey, publicKey: key })
  } catch (error: unknown) {
    if (error instanceof Error) return null
    throw error
  }
}

/** Expands a secret to keys (16 bytes) and IVs (12 bytes) of both directions and a chain key (32 bytes). */
export function expandPhase(secret: Uint8Array, salt: Uint8Array, info: string): PhaseSecrets {
  const bytes = new Uint8Array(hkdfSync('sha256', secret, salt, info, 88))
  return {
    initiatorKey: bytes.subarray(0, 16),
    initiatorIv: bytes.subarray(16, 28),
    responderKey: bytes.subarray(28, 44),
    responderIv: bytes.subarray(44, 56),
    chainKey: bytes.subarray(56, 88)
  }
}

/** The keys of one phase as one side uses them. */
export interface PhaseKeys {
  readonly sendKey: Uint8Array
  readonly sendIv: Uint8Array
  readonly receiveKey: Uint8Array
  readonly receiveIv: Uint8Array
  readonly chainKey: Uint8Array
}

/** Returns the secrets of a phase as the keys of the initiator or the responder. */
export function keysOfSide(secrets: PhaseSecrets, isInitiator: boolean): PhaseKeys {
  const { initiatorKey, initiatorIv, responderKey, responderIv, chainKey } = secrets
  const [sendKey, sendIv, receiveKey, receiveIv] = isInitiator
    ? [initiatorKey, initiatorIv, responderKey, responderIv]
    : [responderKey, responderIv, initiatorKey, initiatorIv]
  return { sendKey, sendIv, receiveKey, receiveIv, chainKey }
}
