/** Finishes the joins of private networks that commands began, also after the command or the daemon has ended. */
import { setTimeout } from 'node:timers/promises'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData, isTransient, ViolinError } from '#core/base/errors.ts'
import { entryOf } from '#core/layout/networks.ts'
import type { JoinNetworkRequest } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import { formatOwnRoutes } from '#core/networks/mapped-routes.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { EventLog } from '../../events/event-log.ts'
import {
  joinPatienceMs,
  loadPendingJoins,
  pendingJoin,
  type PendingJoin,
  savePendingJoins
} from '../../local/pending-joins-file.ts'
import { ReconcileLoop } from '../../local/reconcile-loop.ts'
import { finishJoin, type FinishJoinParts } from './finish-join.ts'
import { AwaitsApprovalError, type SentRequests } from './sent-requests.ts'
import type { NetworkMemberships } from '../network-memberships.ts'
import type { Networks } from '../networks.ts'
import type { OwnEntries } from '../own-entries.ts'

/** Longest pause of a command between two attempts. */
const maxPauseMs = 2_000

type Step = Extract<Progress, { kind: 'step' }>

interface Parts extends FinishJoinParts {
  readonly dir: string
  readonly networks: Pick<Networks, 'join' | 'leave' | 'hasJoined'>
  readonly sentRequests: Pick<SentRequests, 'start' | 'withdraw'>
  readonly memberships: NetworkMemberships
  readonly entries: Pick<OwnEntries, 'pending'>
  readonly eventLog: EventLog
}

/** Identifies a join: the name of its network, or empty for the network of an invite. */
const keyOf = ({ name = '' }: JoinNetworkRequest): string => name

export class PendingJoins {
  readonly #parts: Parts
  readonly #joins = new Map<string, PendingJoin>()
  /** The steps of the daemon's last attempt of each join, for the command that waits for it. */
  readonly #steps = new Map<string, Step[]>()
  readonly #loop = new ReconcileLoop<string>(() => this.#resume())
  readonly #started = Promise.withResolvers<void>()
  /** Networks that this ephemeral host has asked for again. Without records it asks once: one may have been deleted. */
  readonly #searched = new Set<string>()
  readonly #writes = new SerialQueue()
  #unlisten: () => void = () => undefined

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Resumes the stored joins. Commands wait for this. */
  async start(): Promise<void> {
    const { dir, host, records, sentRequests } = this.#parts
    for (const join of await loadPendingJoins(dir)) this.#joins.set(keyOf(join.request), join)
    if (isEphemeral(host.chain)) this.#unlisten = records.onChange(() => this.#returnAfterAbsence())
    sentRequests.start((request) => this.#addApproved(request))
    this.#started.resolve()
    this.#resume()
  }

  close(): void {
    this.#unlisten()
    void this.#loop.close()
  }

  /** Joins a network for a command, which waits while members are busy. Throws ViolinError. */
  async *join(request: JoinNetworkRequest): AsyncGenerator<Progress, void, void> {
    const key = keyOf(request)
    const deadline = answerTimeout(joinPatienceMs)
    using _turn = await this.#turn(key)
    const formerSteps = this.#joins.has(key) ? [] : (this.#steps.get(key) ?? [])
    yield* formerSteps
    this.#steps.delete(key)
    if (this.#joins.has(key) || !this.#parts.networks.hasJoined(request))
      await this.#set(key, pendingJoin(request))
    const reported = new Set(formerSteps.map(({ text }) => text))
    for (;;)
      try {
        for await (const row of this.#attempt(request)) {
          if (row.kind !== 'step' || !reported.has(row.text)) yield row
          if (row.kind === 'step') reported.add(row.text)
        }
        return
      } catch (error: unknown) {
        if (!isTransient(error)) throw error
        const { code, message, remedy } = errorData(error)
        // With an invite, a member has just answered. Otherwise those that are needed may be off for long.
        if (deadline.aborted || this.#loop.isClosed || (key !== '' && code !== 'timeout'))
          throw this.#joins.has(key)
            ? new ViolinError(code, message, `${remedy}; the daemon keeps trying`)
            : error
        yield { kind: 'waiting', text: `trying again: ${message}` }
        await setTimeout(Math.random() * maxPauseMs)
      }
  }

  /** Leaves a network, or ends the attempts to join it. Throws ViolinError. */
  async *leave(name: string): AsyncGenerator<Progress, void, void> {
    const { networks, sentRequests } = this.#parts
    await this.#started.promise
    const keys = [name, ''].filter((key) => this.#joins.has(key))
    for (const key of keys) {
      using _turn = await this.#turn(key)
      await this.#set(key, null)
    }
    const wasPending = (await sentRequests.withdraw(name)) || keys.length > 0
    if (!wasPending || networks.hasJoined({ name })) yield* networks.leave(name)
    else yield { kind: 'done', text: `this host no longer tries to join ${name}` }
  }

  /** Continues a join that an owner has approved. Returns false while another one has its key. */
  async #addApproved(request: JoinNetworkRequest): Promise<boolean> {
    if (this.#joins.has(keyOf(request))) return false
    await this.#set(keyOf(request), pendingJoin(request))
    this.#resume()
    return true
  }

  /** Tries once. The join stays pending only after a transient error, or if the caller leaves. */
  async *#attempt(request: JoinNetworkRequest): AsyncGenerator<Progress, void, void> {
    try {
      // The owner gives this host the name in its record, so that must be final.
      await finishJoin(this.#parts)
      for await (const row of this.#parts.networks.join(request)) {
        if (row.kind === 'done') await this.#set(keyOf(request), null)
        yield row
      }
    } catch (error: unknown) {
      // A daemon that stops makes its attempts fail.
      if (!isTransient(error) && !this.#loop.isClosed) await this.#set(keyOf(request), null)
      throw error
    }
  }

  /** Waits until no other attempt of a join runs. After the disposal, the daemon continues a join that is still pending. */
  async #turn(key: string): Promise<Disposable> {
    await this.#started.promise
    const turn = new DisposableStack()
    turn.use(await this.#loop.turn(key))
    turn.defer(() => this.#joins.has(key) && this.#loop.retryLater(key))
    return turn
  }

  #resume(): void {
    for (const key of this.#joins.keys()) if (this.#loop.isDue(key)) void this.#continue(key)
  }

  async #continue(key: string): Promise<void> {
    const { eventLog } = this.#parts
    using _turn = await this.#turn(key)
    const join = this.#joins.get(key)
    if (join === undefined || this.#loop.isClosed) return
    const steps: Step[] = []
    this.#steps.set(key, steps)
    try {
      if (Date.now() > join.until)
        throw new ViolinError('refused', 'no attempt succeeded in a day', 'join again')
      for await (const row of this.#attempt(join.request))
        if (row.kind === 'done') eventLog.add('network-joined', null, row.text)
        else if (row.kind === 'step') steps.push(row)
    } catch (error: unknown) {
      if (isTransient(error) || error instanceof AwaitsApprovalError || this.#loop.isClosed) return
      const { message, remedy } = errorData(error)
      eventLog.add(
        'network-not-joined',
        null,
        `${key || 'the private network'} was not joined: ${message}; ${remedy}`
      )
      // After a failure, the next daemon gives up again.
      await this.#set(key, null).catch(() => undefined)
    }
  }

  /** Joins the networks again that dropped this ephemeral host while it was out of reach. */
  #returnAfterAbsence(): void {
    const { host, records, memberships, entries } = this.#parts
    for (const [id, { entity, version, acceptsRoutes, ip, ...row }] of memberships.all()) {
      const violin = records.view.violins.get(id)
      const isDropped =
        violin === undefined
          ? !this.#searched.has(id)
          : violin.spec !== null &&
            violin.version >= version &&
            entryOf(violin.spec, host.identity.id) === undefined
      if (entity === null || !isDropped || this.#loop.hasTurns || entries.pending(id) !== null) continue
      this.#searched.add(id)
      const request = {
        name: violin?.name ?? id,
        routes: formatOwnRoutes(row),
        ...(row.siteToSite === true && { siteToSite: true }),
        acceptRoutes: acceptsRoutes,
        acceptDomains: memberships.get(id)?.domains ?? [],
        ...(ip === undefined ? {} : { ip })
      }
      if (this.#joins.has(request.name)) continue
      // The join continues in memory.
      this.#set(request.name, pendingJoin(request)).catch(() => undefined)
      this.#loop.retryLater(request.name)
    }
  }

  /** Stores or removes a join. */
  async #set(key: string, join: PendingJoin | null): Promise<void> {
    if (join !== null) this.#joins.set(key, join)
    else if (!this.#joins.delete(key)) return
    await this.#writes.run(() => savePendingJoins(this.#parts.dir, [...this.#joins.values()]))
  }
}
