/**
 * Reports the connections between other members, for the picture of the mesh. A member answers with what it already
 * knows, so a request causes neither a ping nor a dial.
 */
import * as z from 'zod'
import { type HostConnections, maxConnectionHosts } from '#api/connections.ts'
import { isHostId } from '#core/admission/host-id.ts'
import type { HostId } from '#core/base/ids.ts'
import type { Mesh } from '#mesh/contract.ts'
import { requestTimeout } from '#mesh/limits/request-timeout.ts'
import { jsonProtocol } from '../local/wire.ts'

const answerTimeoutMs = 1_500

const hostId = z.custom<HostId>((id) => typeof id === 'string' && isHostId(id))
const question = z.strictObject({ hosts: z.array(hostId).max(maxConnectionHosts) })
const answer = z
  .array(z.strictObject({ peer: hostId, relay: hostId.nullable(), rttMs: z.number().min(0).nullable() }))
  .max(maxConnectionHosts)

const protocol = jsonProtocol('connections', question, answer)

export class Connections {
  readonly #mesh: Mesh

  constructor(mesh: Mesh) {
    this.#mesh = mesh
    protocol.serve(mesh, ({ hosts }) =>
      Promise.resolve(
        this.#connected(hosts).map((peer) => ({ peer, relay: mesh.relayOf(peer), rttMs: mesh.rttMs(peer) }))
      )
    )
  }

  /** Asks each connected one of the hosts for its connections to the others. */
  async among(ids: readonly string[]): Promise<HostConnections[]> {
    const hosts = ids.filter(isHostId)
    const reports = this.#connected(hosts).map(async (host) => {
      const signal = requestTimeout(this.#mesh, host, answerTimeoutMs)
      // If a host does not answer, its peers still report their connections to it.
      const connections = await protocol.ask(this.#mesh, host, { hosts }, signal).catch(() => null)
      return connections === null ? [] : [{ host, connections }]
    })
    return (await Promise.all(reports)).flat()
  }

  #connected(hosts: readonly HostId[]): HostId[] {
    return this.#mesh.members().filter((host) => hosts.includes(host))
  }
}
