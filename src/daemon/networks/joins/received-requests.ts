/** Stores which hosts ask to join this owner's private networks. The owner approves a host with an offer. */
import * as z from 'zod'
import type { Request } from '#api/methods.ts'
import type { JoinRequestRow } from '#api/results.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import {
  type ReceivedRequest,
  requestLifeMs,
  type RequestState,
  requestState,
  requestStates
} from '#core/networks/join-requests.ts'
import { asJson } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import { type JsonProtocol, jsonProtocol } from '../../local/wire.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import { findMember } from '../../peers/peers.ts'
import type { Violins } from '../../status/violins.ts'
import type { NetworkAdmission } from './network-admission.ts'

/** A repeated request is stored again only if its end has moved by more than this. */
const endToleranceMs = 60_000

/** `remainingMs` is relative, because the clocks of the hosts can differ. 0 withdraws the request. */
export const requestProtocol: JsonProtocol<
  { readonly violin: string; readonly remainingMs: number },
  { readonly state: RequestState }
> = jsonProtocol(
  'network-request',
  z.strictObject({ violin: z.string().regex(hex256), remainingMs: z.number().min(0) }),
  z.object({ state: z.enum(requestStates) })
)

const stored = z.object({ until: z.number(), isRefused: z.boolean() })

interface Parts extends HostParts<'records' | 'peers' | 'mesh' | 'store'> {
  readonly violins: Violins
  readonly admission: Pick<NetworkAdmission, 'ownNetwork'>
}

type Key = `${ViolinId} ${HostId}`

export class ReceivedRequests {
  readonly #parts: Parts
  readonly #table: Table<Key, ReceivedRequest>
  readonly #unlisten: () => void

  constructor(parts: Parts) {
    this.#parts = parts
    this.#table = new Table(parts.store, 'received-join-requests', asJson(stored))
    requestProtocol.serve(parts.mesh, async ({ violin, remainingMs }, from) => ({
      state: await this.#receive(`${violin as ViolinId} ${from}`, remainingMs)
    }))
    this.#unlisten = parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'violin')) this.#dropEnded()
    })
  }

  close(): void {
    this.#unlisten()
  }

  /** Returns the members that wait for the approval of a network. */
  waitingFor(id: ViolinId): JoinRequestRow[] {
    const { records, peers } = this.#parts
    const lan = records.view.violins.get(id)?.spec?.lans[0]?.name ?? ''
    return this.#table.all().flatMap(([key, { until }]) => {
      const [violin, host] = partsOf(key)
      if (violin !== id || until <= records.now || this.#stateOf(key) !== 'waiting') return []
      if (!records.view.members.has(host) || peers.isFormerMember(host)) return []
      return { name: peers.nameOf(host), id: host, lan, expiresAt: new Date(until).toISOString() }
    })
  }

  /** Refuses the request of a host. Returns a line for the user; null: the host does not wait. Throws ViolinError. */
  async refuse({ violin, lan, to }: Request<'offer'>): Promise<string | null> {
    const { records, violins } = this.#parts
    const host = findMember(to, records)
    const { id, name } = violins.find(violin)
    if (!this.waitingFor(id).some((one) => one.id === host.id && one.lan === lan)) return null
    await this.#table.set(`${id} ${host.id}`, { until: records.now + requestLifeMs, isRefused: true })
    return `refused the request of ${host.name} to join ${name}; that host can ask again in a day`
  }

  async #receive(key: Key, remainingMs: number): Promise<RequestState> {
    const state = this.#stateOf(key)
    if (state !== 'waiting') return state
    const until = this.#parts.records.now + Math.min(remainingMs, requestLifeMs)
    if (remainingMs === 0) await this.#table.set(key, undefined)
    else if (Math.abs(until - (this.#table.get(key)?.until ?? 0)) > endToleranceMs)
      await this.#table.set(key, { until, isRefused: false })
    return state
  }

  #stateOf(key: Key): RequestState {
    const { records, admission } = this.#parts
    const [violin, host] = partsOf(key)
    const spec = admission.ownNetwork(records.view.violins.get(violin))
    return requestState(spec, host, this.#table.get(key), records.now)
  }

  /** An approved request must not wait again when its offer is withdrawn. */
  #dropEnded(): void {
    for (const [key, { until }] of this.#table.all())
      if (until <= this.#parts.records.now || this.#stateOf(key) === 'approved')
        // After a failure, the next change tries again.
        this.#table.set(key, undefined).catch(() => undefined)
  }
}

function partsOf(key: Key): [ViolinId, HostId] {
  return key.split(' ') as [ViolinId, HostId]
}
