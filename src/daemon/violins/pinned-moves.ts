/** The part of `up` that carries files through a new `on:` or `keep:` (core/files/carried-files.ts). */
import type { Progress } from '#api/results.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { acceptsSeed, carriedFrom, isPinnedMove, withoutFormerHosts } from '#core/files/carried-files.ts'
import type { ViolinView } from '#core/records/view.ts'
import { renewalNeeded } from '#core/spec/releases.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { upgradeProblem } from '../peers/older-host.ts'
import type { Status } from '../status/create.ts'
import { entityState, type StatusMap } from '../status/show.ts'
import type { ViolinEditor } from './editor.ts'

type Parts = HostParts<'records' | 'peers'> & Pick<Status, 'violins'>

/** Returns why a change would lose files that its plan keeps; null: it loses none. `renews`: slices get this release first. */
export function findCarryProblem(
  { records, peers }: Parts,
  { name: violin, spec, runs }: ViolinView,
  next: Spec,
  statuses: StatusMap,
  renews: boolean
): Diagnosis | null {
  for (const after of next.entities) {
    const { name, hosts } = after
    const before = findByName(spec?.entities ?? [], name)
    if (before === undefined) continue
    // A host withholds the version that adds `keep:` until the machine is copied.
    const runsUnkeptOn = (host: HostId): boolean => {
      const { entities = [], runs: applied = null } = statuses.get(host) ?? {}
      return findByName(entities, name)?.state === 'running' && (applied ?? 0) < (before.keptSince ?? 0)
    }
    const staysKept = acceptsSeed(before) && after.keptSince === before.keptSince
    const dropped = before.hosts.find((host) => staysKept && !hosts.includes(host) && runsUnkeptOn(host))
    if (dropped !== undefined)
      return {
        detail: `${name} cannot leave ${peers.nameOf(dropped)}, because \`keep:\` does not have its files yet`,
        remedy: `see why with \`violin show ${violin}\`, or first run \`violin up\` without \`keep:\``
      }
    const source = carriedFrom(before, after, runs)
    if (source === null) continue
    const lacks = `would lose the files of ${name}`
    for (const host of [source, hosts[0] as HostId]) {
      const problem = upgradeProblem(records, host, lacks)
      if (problem !== null) return problem
      if (!renews && statuses.get(host)?.needsRenewal === true)
        return renewalNeeded(violin, peers.nameOf(host), lacks)
    }
  }
  return null
}

/** Signs a version without the former hosts of the machines that run on the host of their `on:`. Otherwise the next `up` does. */
export async function* endPinnedMoves(
  { violins }: Parts,
  editor: ViolinEditor,
  violin: ViolinView,
  untilRunning: (violin: ViolinView) => AsyncIterable<Progress>
): AsyncGenerator<Progress> {
  if (violin.spec?.entities.some(isPinnedMove) !== true) return
  const next = await editor.change(violin.id, async (spec, current) => {
    const statuses = await violins.statusesOf(current)
    return withoutFormerHosts(spec, (entity) => {
      const { state, host } = entityState(current, entity, statuses)
      return state === 'running' && host === entity.hosts[0]
    })
  })
  yield* editor.distribute(next, violin)
  // The machines have been reported already.
  await Array.fromAsync(untilRunning(next))
}
