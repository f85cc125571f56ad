/**
 * The ML-KEM-768 part (FIPS 203) of a trunk's key agreement. With it, recorded traffic stays secret from an attacker
 * who breaks X25519 later. The offered key share contains an encapsulation key; the answering key share contains a ciphertext.
 */
import { decapsulate, encapsulate, generateKeyPairSync, type KeyObject } from 'node:crypto'
import { unhex } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'

/** Number of hex digits of an encapsulation key and of a ciphertext. */
const keyDigits = 2 * 1184
const ciphertextDigits = 2 * 1088
/** A key or ciphertext, in hex. */
export const kemText: RegExp = new RegExp(`^(?:[0-9a-f]{${keyDigits}}|[0-9a-f]{${ciphertextDigits}})$`)

export interface KemPart {
  /** Sent to the peer. */
  readonly text: string
  /** Returns the shared secret; null for an invalid part of the peer. */
  readonly secretWith: (peerText: string) => Uint8Array | null
}

/** Creates the part of an offered key share. */
export function offerKem(): KemPart {
  const { publicKey, privateKey } = generateKeyPairSync('ml-kem-768')
  return {
    text: publicKey.export({ format: 'raw-public' }).toString('hex'),
    secretWith: (ciphertext) => openSecret(privateKey, ciphertext)
  }
}

/** Creates the part that answers an encapsulation key. Throws ViolinError `refused` for an invalid one. */
export function answerKem(offered: string): KemPart {
  const { ciphertext, sharedKey } = encapsulateFor(offered)
  return {
    text: ciphertext.toString('hex'),
    secretWith: (peerText) => (peerText === offered ? sharedKey : null)
  }
}

function encapsulateFor(offered: string): { readonly ciphertext: Buffer; readonly sharedKey: Uint8Array } {
  try {
    const key = Buffer.from(offered, 'hex')
    return encapsulate({ key, format: 'raw-public', asymmetricKeyType: 'ml-kem-768' })
  } catch (error: unknown) {
    throw new ViolinError(
      'refused',
      'the peer offered an invalid ML-KEM key for the trunk',
      'run the same release of violin on both hosts',
      { cause: error }
    )
  }
}

function openSecret(privateKey: KeyObject, ciphertext: string): Uint8Array | null {
  const bytes = unhex(ciphertext)
  if (bytes === null || ciphertext.length !== ciphertextDigits) return null
  return decapsulate(privateKey, bytes)
}
