/** Measures the connection to another member, for `violin ping`. */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostPing } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Records } from '../records/records.ts'
import { findMember, type Peers } from './peers.ts'

const timeoutMs = 5_000

interface Parts {
  readonly mesh: Mesh
  readonly records: Records
  readonly peers: Peers
}

/** Connects to a member if necessary, and pings it. Throws ViolinError `unknown-host`, `ambiguous-name`, `usage`. */
export async function pingHost({ mesh, records, peers }: Parts, nameOrId: string): Promise<HostPing> {
  const { id, name } = findMember(nameOrId, records)
  if (id === mesh.self)
    throw new ViolinError('usage', `${name} is this host`, 'name another one: violin hosts')
  try {
    await peers.connect(id)
    const rttMs = await mesh.ping(id, answerTimeout(timeoutMs))
    const relay = mesh.relayOf(id)
    const via = relay === null ? null : peers.nameOf(relay)
    return { id, name, path: via === null ? 'direct' : 'relayed', via, rttMs, reason: null }
  } catch (error: unknown) {
    return { id, name, path: 'none', via: null, rttMs: null, reason: errorData(error).message }
  }
}
