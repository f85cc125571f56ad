/** Checks OpenPGP signatures with a library, because Debian 13 and most other systems come without gpgv. */
import { createMessage, readKeys, readSignature, verify } from 'openpgp'

export interface SignedText {
  readonly text: string
  /** One or more signatures, in ASCII armour. */
  readonly signature: string
}

/**
 * Returns whether a key or subkey with one of the fingerprints `signers` has signed a text. The keyring is not trusted.
 * Throws Error if it or the signature is damaged.
 */
export async function isSignedBy(
  signers: readonly string[],
  { text, signature }: SignedText,
  keyring: Uint8Array
): Promise<boolean> {
  const keys = await readKeys({ binaryKeys: keyring })
  const { signatures } = await verify({
    message: await createMessage({ text }),
    signature: await readSignature({ armoredSignature: signature }),
    verificationKeys: keys
  })
  for (const { keyID, verified } of signatures) {
    // A signature names its key by only 64 bits, which another key of the keyring could share.
    const candidates = keys.flatMap((key) => key.getKeys(keyID))
    const isOfSigner = candidates.every((key) => signers.includes(key.getFingerprint().toUpperCase()))
    if (isOfSigner && (await verified.catch(() => false))) return true
  }
  return false
}
