/** Serves `GET /metrics` on the address in the host's settings. Without an address, the server does not listen. */
import { once } from 'node:events'
import { createServer, type Server } from 'node:http'
import type { Service } from '#api/contract.ts'
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import type { HostParts } from './peers/host-parts.ts'
import type { Reconciler } from './runtime/reconciler.ts'
import type { Status } from './status/create.ts'
import { softwareVersion } from './peers/host.ts'
import { adminWarning } from './status/mesh-warnings.ts'
import { formatMetrics, type HostMetrics, type ViolinMetrics } from './metrics.ts'
import { RecentProblems } from './recent-problems.ts'

interface Parts
  extends
    HostParts<'host' | 'records' | 'mesh' | 'peers' | 'slices' | 'settings'>,
    Pick<Status, 'violins' | 'frameContacts'>,
    Pick<Service, 'problems'> {
  readonly reconciler: Reconciler
}

export class MetricsServer {
  readonly #parts: Parts
  readonly #problems: RecentProblems
  #server: Server | null = null
  /**
   * The address from the settings that was applied last. If listening fails, it is not retried until the setting
   * changes.
   */
  #address: string | null = null

  constructor(parts: Parts) {
    this.#parts = parts
    this.#problems = new RecentProblems(parts.problems)
  }

  /** Listens on the address that the settings contain now. Throws ViolinError `refused` if this fails. */
  async update(): Promise<void> {
    const address = this.#parts.settings.metrics
    if (address === this.#address) return
    await this.close()
    this.#address = address
    if (address === null) return
    const server = createServer((request, response) => {
      if (request.method !== 'GET' || request.url !== '/metrics') {
        response.writeHead(404).end('see /metrics\n')
        return
      }
      readMetrics(this.#parts, this.#problems).then(
        (metrics) => response.setHeader('content-type', contentType).end(formatMetrics(metrics)),
        () => response.writeHead(500).end()
      )
    })
    const [, host = '', port] = /^(.+):(\d+)$/.exec(address) ?? []
    server.listen(Number(port), host.replaceAll(/[[\]]/g, ''))
    try {
      await once(server, 'listening')
    } catch (error: unknown) {
      throw new ViolinError(
        'refused',
        `no metrics on ${address}: ${reasonOf(error)}`,
        'correct `metrics` in settings.json',
        { cause: error }
      )
    }
    this.#server = server
  }

  async close(): Promise<void> {
    const server = this.#server
    this.#server = null
    if (server === null) return
    server.closeAllConnections()
    await new Promise((resolve) => server.close(resolve))
  }
}

const contentType = 'text/plain; version=0.0.4; charset=utf-8'

async function readMetrics(parts: Parts, recent: RecentProblems): Promise<HostMetrics> {
  const { host, records, mesh, peers } = parts
  const problems = await recent.read()
  const members = new Map<string, number>()
  const ids = [...records.view.members.keys()]
  const framesOnly = await parts.frameContacts.amongLost(ids)
  for (const id of ids) {
    const state = id === host.identity.id ? 'alive' : framesOnly.has(id) ? 'frames-only' : peers.stateOf(id)
    members.set(state, (members.get(state) ?? 0) + 1)
  }
  const names = parts.violins.distinctNames()
  const { user, system } = process.cpuUsage()
  return {
    self: host.identity.id,
    version: softwareVersion,
    members,
    connections: mesh.members().length,
    membershipEndsAt: host.chain.endsAt,
    dependsOnOneHost: adminWarning(parts) !== null,
    problems,
    traffic: mesh.traffic(),
    cpuSeconds: (user + system) / 1e6,
    memoryBytes: process.memoryUsage.rss(),
    violins: await Promise.all(
      Array.from(parts.reconciler.violins.all().keys(), (id) => readViolin(parts, id, names.get(id) ?? id))
    ),
    nameOf: (id) => peers.nameOf(id)
  }
}

async function readViolin(
  { reconciler, slices }: Parts,
  id: ViolinMetrics['id'],
  name: string
): Promise<ViolinMetrics> {
  const slice = slices.get(id)
  const counters = slice === null ? null : await slice.call('counters', {}).catch(() => null)
  const running = reconciler.violins.get(id)
  // An election that has never had a vSwitch has not reported yet.
  const switches = (running?.part?.lans ?? []).map(
    ({ name: lan }) => running?.switches.get(lan) ?? { lan, active: null, standby: null, term: 0 }
  )
  return {
    id,
    name,
    entities: reconciler.violins.entities(id),
    switches,
    counters
  }
}
