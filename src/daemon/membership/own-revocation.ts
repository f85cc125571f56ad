/** Handles the revocation of this host: warns the operator and stops dialling, until the revocation is overruled. */
import { hostIdOf } from '#core/admission/host-id.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { RevocationRecord } from '#core/records/record.ts'
import { decodeJoinAnswer } from '#core/admission/join.ts'
import type { HostId } from '#core/base/ids.ts'
import { encodeAppeal } from '#core/records/revocation/appeal.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { EventKind } from '../events/event-kinds.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Host } from '../peers/host.ts'
import type { Records } from '../records/records.ts'
import { knownPeers } from '../peers/known-peers.ts'
import { requestAsNonMember } from './join-client.ts'

/** Appeals at a time. One that succeeds spreads to the other members. */
const maxAppeals = 2
const connectTimeoutMs = 5_000

type OwnRevocationParts = HostParts<'host' | 'records' | 'store' | 'mesh' | 'eventLog' | 'log'>

/**
 * Warns once when this host or its owner key is revoked, and then stops dialling members. `publish` publishes the host's
 * record. Runs until the returned function is called.
 */
export function watchOwnRevocation(parts: OwnRevocationParts, publish: () => Promise<unknown>): () => void {
  const { host, records, mesh, eventLog, log } = parts
  const reported = new Set<EventKind>()
  const reportOnce = (kind: EventKind, text: string): boolean => {
    if (reported.has(kind)) return false
    reported.add(kind)
    eventLog.add(kind, null, text)
    return true
  }
  const logFailure = (error: unknown): void =>
    log.warn('returning to the mesh failed', { reason: errorData(error).message })
  const check = (): void => {
    const revocation = records.set.revocationOf(host.chain)
    const ownerError = revocation === null ? ownerRevocationError(host, records) : null
    if (ownerError !== null) reportOnce('owner-shut-out', `${ownerError.message}: ${ownerError.remedy}`)
    if (revocation !== null) {
      const text = `this host was revoked ${formatRevoker(revocation, records)}; ask for a new invite and join in a new folder`
      if (reportOnce('shut-out', text)) mesh.stopDialling()
    } else if (reported.delete('shut-out')) {
      eventLog.add('overruled', null, 'the revocation of this host is overruled; it is a member again')
      mesh.startDialling()
      publish().catch(logFailure)
    }
  }
  const appealing = new Set<HostId>()
  records.onRefusal((peer, revocation) => {
    if (appealing.has(peer) || appealing.size === maxAppeals || records.set.isRevoked(host.chain)) return
    appealing.add(peer)
    appeal(parts, peer, revocation)
      .catch(logFailure)
      .finally(() => appealing.delete(peer))
  })
  check()
  return records.onChange(check)
}

/** Proves to a member that the revocation for which it refuses this host is overruled, and connects to it. */
async function appeal(
  { host, records, store, mesh }: OwnRevocationParts,
  peer: HostId,
  revocation: RevocationRecord
): Promise<void> {
  const { revocations } = records.set
  const { identity } = host
  const requester = { meshId: identity.mesh, hostSeed: identity.hostSeed, networkKey: identity.networkKey }
  const addresses = knownPeers(host, records, store).find(({ id }) => id === peer)?.addresses ?? []
  if (!revocations.isOverruled(revocation) || addresses.length === 0) return
  const body = encodeAppeal(host.chain, revocations.proofAgainst(revocation))
  const { answer } = await requestAsNonMember(requester, addresses, async (request) =>
    decodeJoinAnswer(await request(body))
  )
  if (answer.kind === 'granted') await mesh.connect(peer, addresses, answerTimeout(connectTimeoutMs))
}

/**
 * Returns the error if this host's owner can no longer create or change VIOLINs because of a revocation; null: it can.
 */
export function ownerRevocationError(
  { ownerChain }: Pick<Host, 'ownerChain'>,
  records: Records
): ViolinError | null {
  const revocation = records.set.revocationOf(ownerChain)
  if (revocation === null) return null
  const revokedText = revocation.body.key === ownerChain.subject ? "this host's owner key" : 'this host'
  return new ViolinError(
    'revoked',
    `${revokedText} was revoked ${formatRevoker(revocation, records)}; its VIOLINs end, and it cannot create others`,
    'a revocation is permanent: ask an admin of the mesh for a new invite, and join in a new folder'
  )
}

function formatRevoker({ author, issuedAt }: RevocationRecord, records: Records): string {
  const on = `on ${new Date(issuedAt).toISOString()}`
  if (author === records.set.root) return `by the root key of the mesh ${on}`
  const id = hostIdOf(author)
  return `by ${records.view.members.get(id)?.body.name ?? id} ${on}`
}
