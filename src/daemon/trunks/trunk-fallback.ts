/** Agrees on trunk keys with hosts of earlier releases, which refuse a key share with an ML-KEM part. */
import { ViolinError } from '#core/base/errors.ts'
import type { KeyShare } from '#slice/contract.ts'

/** Returns whether a host refused a message because of a field that its release does not know. */
export function isUnknownField(error: unknown): boolean {
  // Earlier releases send this text: it must stay the same when the current message changes.
  return error instanceof ViolinError && error.message.endsWith(' sent what is not understood here')
}

/** Returns a key share without the field that earlier releases do not know. */
export function withoutKem(half: KeyShare): KeyShare {
  const { publicKey, index, candidates } = half
  return { publicKey, index, candidates }
}

/** Sends a key share. If the peer does not know the ML-KEM part, sends the key share again without it. */
export async function sendHalf<T>(
  half: KeyShare | null,
  send: (half: KeyShare | null) => Promise<T>
): Promise<T> {
  try {
    return await send(half)
  } catch (error: unknown) {
    if (half?.kem === undefined || !isUnknownField(error)) throw error
    return send(withoutKem(half))
  }
}
