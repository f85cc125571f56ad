/** Asks admins to renew a membership: that of this host, or of another host that sent its request here. */
import type { Chain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { decodeJoinAnswer } from '#core/admission/join.ts'
import { verifyRenewal, encodeRenewRequest, rankRenewers } from '#core/records/renewal.ts'
import { ViolinError, errorData, errorFrom } from '#core/base/errors.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { shuffled } from '#mesh/connections/redial.ts'
import { crypto } from '../local/crypto.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Peers } from '../peers/peers.ts'

/** Maximum number of connected admins to ask in one attempt. */
const maxConnected = 8
/**
 * Maximum number of other admins to dial in one attempt, chosen at random. It is low, because an unreachable admin
 * costs some seconds.
 */
const maxDialled = 2
const answerTimeoutMs = 5_000
const renewalTimeoutMs = 30_000

export interface RenewalClientParts extends HostParts<'records' | 'mesh' | 'log'> {
  readonly peers: Pick<Peers, 'connect' | 'isConnected'>
}

/**
 * Returns the first renewal that an admin grants; null: none was granted before the signal aborted. Asks connected
 * admins first.
 */
export async function requestRenewal(
  parts: RenewalClientParts,
  member: Chain,
  deadline: AbortSignal = AbortSignal.timeout(renewalTimeoutMs)
): Promise<Chain | null> {
  const { records, mesh, peers, log } = parts
  const chains = [...records.view.members.values()].map(({ record }) => record.chain as Chain)
  const admins = rankRenewers(member, chains).map(({ subject }) => hostIdOf(subject))
  const others = admins.filter((admin) => admin !== mesh.self)
  const disconnected = others.filter((admin) => !peers.isConnected(admin))
  const connected = others.filter((admin) => peers.isConnected(admin)).slice(0, maxConnected)
  for (const admin of [...connected, ...shuffled(disconnected).slice(0, maxDialled)]) {
    if (deadline.aborted) return null
    try {
      await peers.connect(admin)
      const signal = AbortSignal.any([deadline, answerTimeout(answerTimeoutMs)])
      const renewed = renewedChain(
        member,
        await mesh.request(admin, 'join', encodeRenewRequest(member), signal)
      )
      if (!records.set.isRevoked(renewed)) return renewed
    } catch (error: unknown) {
      log.debug('renewal by an admin failed', { admin, reason: errorData(error).message })
    }
  }
  return null
}

/** Returns the renewal in an answer. Throws ViolinError with the reason if it has none. */
export function renewedChain(member: Chain, answer: Uint8Array): Chain {
  const decoded = decodeJoinAnswer(answer)
  if (decoded.kind === 'refused') throw errorFrom(decoded.error)
  const chain = verifyRenewal(member, decoded.kind === 'granted' ? decoded.chain : new Uint8Array(), crypto)
  if (chain instanceof ViolinError) throw chain
  return chain
}
