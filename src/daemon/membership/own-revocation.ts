/** Handles the revocation of this host: warns the operator and stops dialling. */
import { hostIdOf } from '#core/admission/host-id.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { RevocationRecord } from '#core/records/record.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { EventKind } from '../events/event-kinds.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Host } from '../peers/host.ts'
import type { Records } from '../records/records.ts'

interface OwnRevocationParts {
  readonly host: Host
  readonly records: Records
  readonly mesh: Mesh
  readonly eventLog: EventLog
}

/**
 * Warns once when this host or its owner key is revoked, and then stops dialling members. Runs until the returned
 * function is called.
 */
export function watchOwnRevocation({ host, records, mesh, eventLog }: OwnRevocationParts): () => void {
  const reported = new Set<string>()
  const reportOnce = (kind: EventKind, text: string): boolean => {
    if (reported.has(kind)) return false
    reported.add(kind)
    eventLog.add(kind, null, text)
    return true
  }
  const check = (): void => {
    const revocation = records.set.revocationOf(host.chain)
    const ownerError = revocation === null ? ownerRevocationError(host, records) : null
    if (ownerError !== null) reportOnce('owner-shut-out', `${ownerError.message}: ${ownerError.remedy}`)
    if (revocation === null) return
    const text = `this host was revoked ${formatRevoker(revocation, records)}; ask for a new invite and join in a new folder`
    if (reportOnce('shut-out', text)) mesh.stopDialling()
  }
  check()
  return records.onChange(check)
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
