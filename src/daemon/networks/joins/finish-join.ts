/** Completes the join of a mesh: the new host and a member must have each other's records. */
import { setTimeout } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { joinPatienceMs } from '../../local/pending-joins-file.ts'
import { localMembership } from '../../peers/host.ts'
import type { AttachmentsParts } from '../../attach/attachments.ts'
import type { OwnName } from '../own-name.ts'

const exchangeTimeoutMs = 10_000
const checkAgainMs = 100

export interface FinishJoinParts extends Pick<AttachmentsParts, 'host' | 'records' | 'mesh'> {
  readonly ownName: Pick<OwnName, 'correct' | 'isNew'>
}

/** Returns the name of this host once it has the records of the mesh. Throws ViolinError `timeout`, `revoked`. */
export async function finishJoin(parts: FinishJoinParts): Promise<{ readonly name: string }> {
  const { host, records, ownName } = parts
  const deadline = answerTimeout(joinPatienceMs)
  for (;;) {
    if (localMembership(host, records) === 'revoked')
      throw new ViolinError(
        'revoked',
        'this host was revoked',
        'ask for a new invite: violin rejoin TOKEN --name NAME'
      )
    if (!ownName.isNew || (await hasExchanged(parts))) break
    if (deadline.aborted)
      throw new ViolinError(
        'timeout',
        'this host has joined, but its daemon reaches no member',
        'see `violin doctor --network`'
      )
    await setTimeout(checkAgainMs, null, { ref: false })
  }
  await ownName.correct()
  return { name: host.identity.name }
}

/** Returns whether this host has the records of other members, but no connection. */
export function isLostMember({ records, mesh }: Pick<FinishJoinParts, 'records' | 'mesh'>): boolean {
  return records.view.members.size > 1 && mesh.members().length === 0
}

async function hasExchanged({ records, mesh }: FinishJoinParts): Promise<boolean> {
  const [peer] = mesh.members()
  if (peer === undefined || !records.view.members.has(mesh.self)) return false
  return records.sync.run(peer, [], answerTimeout(exchangeTimeoutMs)).then(
    () => true,
    () => false
  )
}
