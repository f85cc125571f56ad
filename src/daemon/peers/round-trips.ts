/**
 * Measures the round trips between hosts before a placement. Network coordinates do not suffice: a host has none for
 * ten seconds or more after its start.
 */
import * as z from 'zod'
import { isHostId } from '#core/admission/host-id.ts'
import type { HostId } from '#core/base/ids.ts'
import { maxRoundTripMs } from '#core/layout/placement/coordinate.ts'
import type { Located } from '#core/layout/placement/distances.ts'
import { nextToPing, pathRoundTripMs } from '#core/layout/placement/pings.ts'
import type { Mesh } from '#mesh/contract.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { jsonProtocol } from '../local/wire.ts'

/** Maximum number of hosts that measure. Up to this number, all members are connected to each other. */
const maxHosts = 64
/** Longest time for the pings of one host. */
const pingsTimeoutMs = 1_000
/** Time for an answer. It is far above that of the pings, because a busy host answers late. */
const answerTimeoutMs = 12_000

const hostId = z.custom<HostId>((id) => typeof id === 'string' && isHostId(id))
const question = z.strictObject({ hosts: z.array(hostId).max(maxHosts) })
const answer = z
  .array(z.strictObject({ host: hostId, ms: z.number().min(0).max(maxRoundTripMs) }))
  .max(maxHosts)
type Answer = Readonly<z.infer<typeof answer>>

const protocol = jsonProtocol('round-trips', question, answer)

export class RoundTrips {
  readonly #mesh: Mesh

  constructor(mesh: Mesh) {
    this.#mesh = mesh
    protocol.serve(mesh, ({ hosts }) => this.#measure(hosts))
  }

  /** Returns the hosts with the round trips that the available ones measure to each other now. */
  async addTo<Host extends Located>(hosts: readonly Host[]): Promise<Host[]> {
    const self = this.#mesh.self
    // Hosts with few measurements come first, because their coordinates say least.
    const measurements = ({ coordinate }: Host): number => coordinate?.measurements ?? 0
    const others = hosts
      .filter(({ id, available }) => available && id !== self)
      .toSorted((a, b) => measurements(a) - measurements(b))
    const asked = [self, ...others.map(({ id }) => id)].slice(0, maxHosts)
    return Promise.all(
      hosts.map(async (host) => {
        if (!asked.includes(host.id)) return host
        const rows = await this.#request(host.id, asked)
        return { ...host, roundTrips: new Map(rows.map((row) => [row.host, row.ms])) }
      })
    )
  }

  #request(host: HostId, hosts: readonly HostId[]): Promise<Answer> {
    if (host === this.#mesh.self) return this.#measure(hosts)
    // If a host does not answer, the others still measure their round trips to it.
    return protocol.ask(this.#mesh, host, { hosts }, answerTimeout(answerTimeoutMs)).catch(() => [])
  }

  /** Returns the round trips to the connected ones of the hosts. Pings one at a time, so that none delays another. */
  async #measure(hosts: readonly HostId[]): Promise<Answer> {
    const mesh = this.#mesh
    const connected = mesh.members().filter((host) => hosts.includes(host))
    // The last ping of a connection is enough for most near hosts.
    const all = new Map(connected.map((host) => [host, [mesh.rttMs(host) ?? []].flat()]))
    const answering = new Map(all)
    const signal = answerTimeout(pingsTimeoutMs)
    for (let host = nextToPing(answering); host !== null && !signal.aborted; host = nextToPing(answering)) {
      const ms = await mesh.ping(host, signal).catch(() => null)
      if (ms === null) answering.delete(host)
      // A ping uses the wall clock, which can be set back.
      else if (ms >= 0) all.get(host)?.push(ms)
    }
    return [...all].flatMap(([host, times]) =>
      times.length === 0 ? [] : [{ host, ms: Math.min(maxRoundTripMs, pathRoundTripMs(times)) }]
    )
  }
}
