/** Leads the hosts of one checkpoint or rollback through its steps, and renews their leases meanwhile. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Progress } from '#api/results.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { holdLeaseMs } from '#core/files/checkpoints.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { type CheckpointSteps, queueMs, type Step } from '../files/checkpoints/steps.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import { formatSeconds } from '../status/state-waiter.ts'

const renewMs = holdLeaseMs / 5
/** Interval of progress rows. A command that was ended is noticed at the next one. */
const progressMs = 250

export interface CheckpointHostsParts {
  readonly self: HostId
  readonly records: Records
  readonly peers: Peers
  readonly checkpointSteps: CheckpointSteps
}

export class CheckpointHosts implements AsyncDisposable {
  /** Aborts with a ViolinError when a host has failed, or the time is over. */
  readonly signal: AbortSignal
  /** Whether a version may have committed the operation. Until then, disposal deletes what the hosts have prepared. */
  mayBeCommitted = false
  readonly #parts: CheckpointHostsParts
  readonly #violin: ViolinView
  readonly #id: string
  readonly #cancel = new AbortController()
  readonly #timers: NodeJS.Timeout[]
  /** The hosts on which the operation runs. */
  readonly #active = new Set<HostId>()
  readonly #beginning: Promise<unknown>[] = []

  constructor(parts: CheckpointHostsParts, violin: ViolinView, id: string, timeoutMs: number) {
    this.#parts = parts
    this.#violin = violin
    this.#id = id
    this.signal = this.#cancel.signal
    const late = `the hosts of ${violin.name} were not ready after ${formatSeconds(timeoutMs)}`
    this.#timers = [
      setTimeout(
        () => this.#cancel.abort(new ViolinError('timeout', late, 'use a longer --timeout')),
        timeoutMs
      ),
      setInterval(() => this.#renew(), renewMs)
    ]
  }

  /** Begins the operation on hosts, each with the machines whose state it has. Throws ViolinError. */
  async *begin(machinesOn: ReadonlyMap<HostId, readonly string[]>): AsyncGenerator<Progress, void, void> {
    const { self, records, peers } = this.#parts
    const { id, hash, version, holders } = this.#violin
    const hosts = [...machinesOn.keys()]
    const older = [...holders].filter(
      (host) => host !== self && !peers.isFormerMember(host) && records.isOlderHost(host)
    )
    if (older.length > 0)
      throw new ViolinError(
        'refused',
        `a release before ${oldestPeer} runs on ${older.map((host) => peers.nameOf(host)).join(', ')}`,
        'see `violin upgrade --check`'
      )
    const begin = async (host: HostId): Promise<void> => {
      if (peers.isFormerMember(host))
        throw new ViolinError(
          'refused',
          'it is no longer a member',
          'give its machines other hosts, and run `violin up FILE`'
        )
      const signal = AbortSignal.timeout(queueMs + holdLeaseMs)
      if (host !== self) await peers.connect(host).then(() => records.sync.run(host, [id], signal))
      await this.#ask(host, { step: 'begin', hash, version, machines: machinesOn.get(host) ?? [] }, signal)
      this.#active.add(host)
    }
    const beginning = hosts.map((host) => this.#naming(host, begin(host)))
    this.#beginning.push(...beginning)
    yield* this.#waitFor('asking the hosts', beginning)
  }

  /** Runs a step on all hosts at once. Returns the size of each host's part. Throws ViolinError. */
  async *all(step: Step, text: string): AsyncGenerator<Progress, Map<HostId, number>, void> {
    const answers = [...this.#active].map(async (host) => {
      if (step.step === 'finish') this.#active.delete(host)
      return [host, await this.#naming(host, this.#ask(host, step, this.signal))] as const
    })
    return new Map(yield* this.#waitFor(text, answers))
  }

  /** Releases the hosts. The lease releases those that do not answer. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const timer of this.#timers) clearTimeout(timer)
    this.#cancel.abort()
    await Promise.allSettled(this.#beginning)
    const step = this.mayBeCommitted ? 'finish' : 'abort'
    const signal = AbortSignal.timeout(renewMs)
    await Promise.allSettled(Array.from(this.#active, (host) => this.#ask(host, { step }, signal)))
  }

  async *#waitFor<T>(text: string, work: readonly Promise<T>[]): AsyncGenerator<Progress, T[], void> {
    const all = Promise.all(work)
    const settled = all.then(
      () => true,
      () => true
    )
    do {
      this.signal.throwIfAborted()
      yield { kind: 'waiting', text }
    } while (!(await Promise.race([settled, sleep(progressMs, false)])))
    this.signal.throwIfAborted()
    return await all
  }

  #renew(): void {
    for (const host of this.#active)
      this.#naming(host, this.#ask(host, { step: 'renew' }, AbortSignal.timeout(holdLeaseMs))).catch(
        (error: unknown) => this.#active.has(host) && this.#cancel.abort(error)
      )
  }

  #ask(host: HostId, step: Step, signal: AbortSignal): Promise<number> {
    return this.#parts.checkpointSteps.runOn(host, this.#violin.id, { ...step, id: this.#id }, signal)
  }

  /** Adds the name of a host to the error of its work. */
  #naming<T>(host: HostId, work: Promise<T>): Promise<T> {
    return work.catch((error: unknown) => {
      const { code, message, remedy } = errorData(error)
      const name = this.#parts.peers.nameOf(host)
      throw new ViolinError(code, `${name}: ${message.replaceAll(host, name)}`, remedy, { cause: error })
    })
  }
}
