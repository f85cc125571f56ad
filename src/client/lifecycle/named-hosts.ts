/** Waits for the hosts of a topology that have joined the mesh, but whose daemons have not started. */
import { setTimeout } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import type { HostRow, Progress } from '#api/results.ts'
import type { HostId } from '#core/base/ids.ts'
import { findHost, hostsNamedIn, notStartedError } from '#core/layout/placement/find-host.ts'
import type { Topology } from '#core/spec/spec.ts'

const askAgainMs = 250

/** Throws ViolinError `unknown-host` after the time-out. */
export async function* untilHostsStart(
  service: Pick<Service, 'hosts'>,
  topology: Topology,
  timeoutMs: number
): AsyncGenerator<Progress, void, void> {
  const named = hostsNamedIn(topology)
  if (named.length === 0) return
  const deadline = AbortSignal.timeout(timeoutMs)
  for (;;) {
    const rows = await service.hosts({})
    const awaited = named.filter((name) => hasNotStarted(name, rows))
    if (awaited[0] === undefined) return
    if (deadline.aborted) throw notStartedError(awaited[0])
    yield { kind: 'waiting', text: `waiting for the daemon of ${awaited.join(', ')} to start` }
    await setTimeout(askAgainMs)
  }
}

/** Throws ViolinError if the mesh has no host with a name that the topology uses. */
export async function assertHostsExist(service: Pick<Service, 'hosts'>, topology: Topology): Promise<void> {
  const named = hostsNamedIn(topology)
  if (named.length === 0) return
  const hosts = (await service.hosts({})).map(({ id, name, state }) => ({
    id: id as HostId,
    name,
    left: isGone(state)
  }))
  for (const nameOrId of named) findHost(nameOrId, hosts, topology.name)
}

function isGone(state: HostRow['state']): boolean {
  return state === 'left' || state === 'revoked'
}

/** A new host can have the name of one that has left. */
function hasNotStarted(nameOrId: string, rows: readonly HostRow[]): boolean {
  const present = rows.filter(
    ({ id, name, state }) => (id === nameOrId || name === nameOrId) && !isGone(state)
  )
  return present.length > 0 && present.every((row) => row.hasNotStarted === true)
}
