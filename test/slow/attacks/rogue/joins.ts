/** A member that keeps the text of an invite: it replays the join of another host, and joins after the invite's end. */
import { setTimeout } from 'node:timers/promises'
import { decodeJoinAnswer, encodeJoinRequest } from '#core/admission/join.ts'
import { parseToken, type Token } from '#core/admission/token.ts'
import type { PublicKey } from '#core/base/ids.ts'
import { crypto, freshSeed, publicKeyOfSeed, signerOf } from '#daemon/local/crypto.ts'
import { type Attack, ask } from './records.ts'

/** Replays of each request. */
const times = 20

/** `words` has the invite, which must end soon. */
export async function replayJoins({ self, rogue, words }: Attack): Promise<Record<string, number>> {
  const token = parseToken(words[0] ?? '', crypto, publicKeyOfSeed) as Token
  const refusals = async (host: PublicKey, code: string): Promise<number> => {
    const request = encodeJoinRequest(token, signerOf(token.seed), host, 0, 'replayed')
    let refused = 0
    for (let i = 0; i < times; i++) {
      const answer = decodeJoinAnswer(await ask(rogue, 'join', request))
      if (answer.kind === 'refused' && answer.error.code === code) refused++
    }
    return refused
  }
  const ofOthers = await refusals(signerOf(freshSeed()).publicKey, 'refused')
  await setTimeout(Math.max(0, token.invite.redeemBy - Date.now()) + 100)
  const late = await refusals(self.identity.host.publicKey, 'token-expired')
  return { replayed: 2 * times, refused: ofOthers + late }
}
