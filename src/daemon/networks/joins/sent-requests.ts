/** Asks the owners of private networks to approve this host, until one decides or the request expires. */
import * as z from 'zod'
import type { JoinNetworkRequest } from '#api/contract.ts'
import { isHostId } from '#core/admission/host-id.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { mayJoin } from '#core/layout/networks.ts'
import { combinedState, requestLifeMs, type RequestState } from '#core/networks/join-requests.ts'
import type { SentRequestFacts } from '#core/status/problems/facts.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { asJson } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import { joinNetworkRequest } from '../../local/pending-joins-file.ts'
import { ReconcileLoop } from '../../local/reconcile-loop.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import type { OfferedNetwork } from './network-admission.ts'
import { requestProtocol } from './received-requests.ts'

/** An approval arrives at once, as a record. Only a refusal waits for the next question. */
const askAgainMs = 30_000
const askTimeoutMs = 5_000

type SentRequest = z.infer<typeof stored>
const stored = z.object({
  name: z.string(),
  ownerName: z.string(),
  owners: z.array(z.custom<HostId>((id) => isHostId(String(id)))).readonly(),
  /** The join that follows the approval. */
  join: joinNetworkRequest,
  /** When the request expires, ms since 1970. */
  until: z.number()
})

type Parts = HostParts<'host' | 'records' | 'peers' | 'mesh' | 'store' | 'eventLog'>

/** Continues a join; returns false if it cannot begin yet. */
type Resume = (join: JoinNetworkRequest) => Promise<boolean>

/** Ends a command whose join the daemon finishes after the approval. */
export class AwaitsApprovalError extends ViolinError {}

export class SentRequests {
  readonly #parts: Parts
  readonly #table: Table<ViolinId, SentRequest>
  readonly #loop: ReconcileLoop<ViolinId> = new ReconcileLoop(() => this.#askAll())
  #resume: Resume = () => Promise.resolve(false)
  #unlisten: () => void = () => undefined

  constructor(parts: Parts) {
    this.#parts = parts
    this.#table = new Table(parts.store, 'sent-join-requests', asJson(stored))
  }

  start(resume: Resume): void {
    this.#resume = resume
    const { mesh, records } = this.#parts
    mesh.on(({ kind, peer }) => {
      if (kind !== 'member-connected' || this.#loop.isClosed) return
      if (this.#table.all().some(([, { owners }]) => owners.includes(peer))) void this.#loop.update()
    })
    this.#unlisten = records.onChange((changed) => {
      if (changed.some(({ kind, key }) => kind === 'violin' && this.#table.has(key as ViolinId)))
        void this.#loop.update()
    })
    void this.#loop.update()
  }

  close(): void {
    this.#unlisten()
    void this.#loop.close()
  }

  list(): (SentRequestFacts & { readonly id: ViolinId })[] {
    return this.#table.all().map(([id, { name, ownerName, until }]) => ({
      id,
      name,
      owner: ownerName,
      expiresAt: new Date(until).toISOString()
    }))
  }

  /**
   * Returns if this host may join a network. Otherwise it sends or renews a request, and throws AwaitsApprovalError, or
   * ViolinError `refused` after a refusal.
   */
  async assertApproved(network: OfferedNetwork, join: JoinNetworkRequest): Promise<void> {
    const { id, name, ownerName, owners, open } = network
    if (open && !this.#table.has(id)) return
    const { identity } = this.#parts.host
    const request = { name, ownerName, owners, join, until: Date.now() + requestLifeMs }
    const state = await this.#loop.queue.run(async () => {
      const answer = open ? 'approved' : await this.#ask(id, request, false)
      if (answer === 'waiting') await this.#table.set(id, request)
      else if (this.#table.has(id)) await this.#end(id, request)
      return answer
    })
    if (state === 'approved') return
    if (state !== 'waiting') throw endError(state, request)
    this.#loop.repeat(askAgainMs)
    throw new AwaitsApprovalError(
      'refused',
      `${name} admits only hosts that its owner approves, so this host has asked ${ownerName} with the key ${identity.id}`,
      `the daemon joins by itself if ${ownerName} runs this within a day: violin offer ${name}/lan --to ${identity.name}`
    )
  }

  /** Withdraws the requests for a network, given by name or id. Returns whether there was one. */
  async withdraw(wanted: string): Promise<boolean> {
    return this.#loop.queue.run(async () => {
      const named = this.#table
        .all()
        .filter(([id, { name, ownerName }]) => [id, name, `${name}@${ownerName}`].includes(wanted))
      for (const [id, request] of named) await this.#end(id, request)
      return named.length > 0
    })
  }

  async #askAll(): Promise<void> {
    for (const [id, request] of this.#table.all())
      await this.#loop.attempt(id, () => this.#followUp(id, request))
    if (!this.#loop.isClosed) this.#loop.repeat(this.#table.all().length === 0 ? null : askAgainMs)
  }

  async #followUp(id: ViolinId, request: SentRequest): Promise<void> {
    const state = await this.#ask(id, request, this.#hasOffer(id))
    if (state === 'waiting' && Date.now() < request.until) return
    if (state === 'approved') {
      // With the id, another owner's network of this name cannot take the place of the approved one.
      if (await this.#resume({ ...request.join, invitedTo: id })) await this.#table.set(id, undefined)
      return
    }
    await this.#end(id, request)
    const { message, remedy } = endError(state, request)
    this.#parts.eventLog.add('network-not-joined', null, `${message}; ${remedy}`)
  }

  #hasOffer(id: ViolinId): boolean {
    const { records, mesh } = this.#parts
    const spec = records.view.violins.get(id)?.spec
    return spec != null && mayJoin(spec, mesh.self)
  }

  /** Forgets a request, and withdraws it from the owners that are on. */
  async #end(id: ViolinId, request: SentRequest): Promise<void> {
    await this.#table.set(id, undefined)
    await this.#ask(id, { ...request, until: 0 }, false)
  }

  async #ask(violin: ViolinId, { owners, until }: SentRequest, hasOffer: boolean): Promise<RequestState> {
    const { mesh, peers } = this.#parts
    const question = { violin, remainingMs: Math.max(0, until - Date.now()) }
    const askOwner = async (owner: HostId): Promise<RequestState | null> => {
      if (peers.stateOf(owner) === 'dead') return null
      await peers.connect(owner)
      return (await requestProtocol.ask(mesh, owner, question, answerTimeout(askTimeoutMs))).state
    }
    const answers = await Promise.all(owners.map((owner) => askOwner(owner).catch(() => null)))
    return combinedState(answers, hasOffer)
  }
}

/** Returns why a request has ended without a join. One that still waits has expired. */
function endError(state: Exclude<RequestState, 'approved'>, { name, ownerName }: SentRequest): ViolinError {
  switch (state) {
    case 'refused':
      return new ViolinError(
        'refused',
        `the owner of ${name} has refused this host`,
        `ask the operator of ${ownerName}`
      )
    case 'unknown':
      return new ViolinError(
        'unknown-violin',
        `${ownerName} no longer has the private network ${name}`,
        'see `violin network list`'
      )
    case 'waiting':
      return new ViolinError(
        'refused',
        `the request to join ${name} has expired`,
        `ask again: violin network join ${name}`
      )
  }
}
