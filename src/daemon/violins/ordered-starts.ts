/**
 * Starts entities that wait because of `after:`. The record names the entities for which they wait, so the order continues
 * without the command, and after a restart of the daemon.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { withoutWaiting, waitingIn } from '#core/layout/start-order.ts'
import { entityPart } from '#core/records/sharing/parts.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import type { ViolinEditor } from './editor.ts'
import { awaitedBy } from '../status/show.ts'
import type { Statuses } from '../status/statuses.ts'
import { hostsOf } from '../status/violins.ts'

/** Delay after a version could not be signed, for example on a full disk. */
const retryMs = 5_000

export interface OrderedStartsParts {
  readonly self: HostId
  readonly records: Records
  readonly statuses: Statuses
  readonly changes: ViolinEditor
  readonly eventLog: EventLog
}

/** The wait for the entities of one version. */
interface Watch {
  readonly hash: string
  readonly abort: AbortController
}

export class OrderedStarts {
  readonly #parts: OrderedStartsParts
  readonly #watches = new Map<ViolinId, Watch>()
  readonly #running = new Set<Promise<void>>()
  readonly #unlisten: () => void

  constructor(parts: OrderedStartsParts) {
    this.#parts = parts
    this.#unlisten = parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'violin') || this.#watches.size > 0) this.#update()
    })
    this.#update()
  }

  async close(): Promise<void> {
    this.#unlisten()
    for (const { abort } of this.#watches.values()) abort.abort()
    await Promise.all(this.#running)
  }

  #update(): void {
    const { violins } = this.#parts.records.view
    for (const [id, { hash, abort }] of this.#watches) {
      if (violins.get(id)?.hash === hash) continue
      abort.abort()
      this.#watches.delete(id)
    }
    for (const violin of violins.values()) {
      if (this.#watches.has(violin.id) || this.#waitingIn(violin).length === 0) continue
      const abort = new AbortController()
      this.#watches.set(violin.id, { hash: violin.hash, abort })
      const watch = this.#watch(violin, abort.signal).finally(() => this.#running.delete(watch))
      this.#running.add(watch)
    }
  }

  /** Returns the waiting entities that this host starts. Of several owners, only the one that signed an entity does. */
  #waitingIn({ spec, sharing, ownerHost, ownerHosts }: ViolinView): readonly SpecEntity[] {
    return waitingIn(spec).filter(({ name }) => {
      const signer = sharing?.history.stamps.get(entityPart(name))?.host
      return (ownerHosts.find((host) => host === signer) ?? ownerHost) === this.#parts.self
    })
  }

  /** Runs until `signal` aborts, which the next version causes. Never rejects. */
  async #watch(violin: ViolinView, signal: AbortSignal): Promise<void> {
    let lastProblem = ''
    while (!signal.aborted) {
      try {
        return await this.#startNext(violin, signal)
      } catch (error: unknown) {
        const problem = `waiting machines were not started: ${errorData(error).message}`
        if (problem !== lastProblem && !signal.aborted)
          this.#parts.eventLog.add('step-failed', violin, problem)
        lastProblem = problem
        await sleep(retryMs, undefined, { signal }).catch(() => undefined)
      }
    }
  }

  async #startNext(violin: ViolinView, signal: AbortSignal): Promise<void> {
    const { statuses, changes } = this.#parts
    for await (const latest of statuses.follow(hostsOf(violin), violin.id, signal)) {
      const ready = this.#waitingIn(violin).filter((entity) => awaitedBy(violin, entity, latest).length === 0)
      if (ready.length === 0) continue
      const names = new Set(ready.map(({ name }) => name))
      // A later version may restart the awaited entities.
      const changed = await changes.change(violin.id, (spec, { hash }) =>
        hash === violin.hash ? withoutWaiting(spec, names) : spec
      )
      return void changes.distributeInBackground(changed)
    }
  }
}
