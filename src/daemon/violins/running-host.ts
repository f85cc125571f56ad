/** Finds the host on which a session reaches a machine. */
import { setTimeout as sleep } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { isPinnedMove } from '#core/files/carried-files.ts'
import { isHandedOver } from '#core/files/move-reports.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import { entityState } from '../status/show.ts'
import type { Statuses } from '../status/statuses.ts'

/** Time for which a session waits for a machine that moves. */
const moveWaitMs = 60_000
const askEveryMs = 250

interface Parts {
  readonly records: Records
  readonly peers: Peers
  readonly statuses: Statuses
}

/**
 * Returns the host that runs or will run an entity. Waits while its files move. Throws `not-running-here` if the entity
 * has no host yet, or its move takes too long.
 */
export async function findRunningHost(parts: Parts, known: ViolinView, name: string): Promise<HostId> {
  const { records, peers, statuses } = parts
  const current = (): ViolinView => records.view.violins.get(known.id) ?? known
  const notRunning = (why: string): ViolinError =>
    new ViolinError('not-running-here', `${name} ${why}`, `see \`violin show ${known.name}\``)
  for (
    const deadline = performance.now() + moveWaitMs;
    performance.now() < deadline;
    await sleep(askEveryMs)
  ) {
    const violin = current()
    const entity = findByName(violin.spec?.entities ?? [], name)
    if (entity === undefined) throw notRunning('was removed')
    // With a single host, no request is necessary.
    if (entity.hosts.length === 1) return entity.hosts[0] as HostId
    const connected = entity.hosts.filter((host) => peers.isConnected(host))
    const answers = await statuses.ofAll(connected, violin.id)
    const reports = [...answers.values()].flatMap((status) => findByName(status?.entities ?? [], name) ?? [])
    const hasNewMove = findByName(current().spec?.entities ?? [], name)?.generation !== entity.generation
    if (hasNewMove || isHandedOver(reports)) continue
    // A former host runs the machine with an earlier version, which `entityState` ignores.
    const runs = (host: HostId): boolean =>
      findByName(answers.get(host)?.entities ?? [], name)?.state === 'running'
    const runner = isPinnedMove(entity) ? entity.hosts.find(runs) : undefined
    if (runner !== undefined) return runner
    const all = new Map(entity.hosts.map((host) => [host, answers.get(host) ?? null]))
    const { host } = entityState(violin, entity, all)
    if (host === null) throw notRunning('has no host yet')
    return host
  }
  throw notRunning('is still moving to another host')
}
