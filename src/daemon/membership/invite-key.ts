/** Draws the key of a new invite. */
import { setImmediate } from 'node:timers/promises'
import { hasNetworkMark, seedForNetwork } from '#core/admission/network-invite.ts'
import type { PublicKey, ViolinId } from '#core/base/ids.ts'
import { freshSeed, publicKeyOfSeed } from '../local/crypto.ts'

/** Keys that are drawn before the daemon does other work. */
const drawsPerTurn = 128

/** Returns a key for an invite to a private network; with null, for one to the mesh. */
export async function drawInviteKey(
  network: ViolinId | null
): Promise<{ readonly seed: Uint8Array; readonly publicKey: PublicKey }> {
  for (let draws = 1; ; draws++) {
    const seed = network === null ? freshSeed() : seedForNetwork(network, freshSeed())
    const publicKey = publicKeyOfSeed(seed)
    if (hasNetworkMark(publicKey) === (network !== null)) return { seed, publicKey }
    if (draws % drawsPerTurn === 0) await setImmediate()
  }
}
