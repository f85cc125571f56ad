/** Notices when this host is cut off from one of its private networks, and attaches it again. */
import type { ViolinId } from '#core/base/ids.ts'
import { asJoinedLan } from '#core/networks/joined-subnets.ts'
import type { ViolinView } from '#core/records/view.ts'
import { withoutRetryNotice } from '#core/status/reasons.ts'
import { assertNoOverlap } from '../doors/attached.ts'
import type { Doors } from '../doors/doors.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { Reconciler } from '../runtime/reconciler.ts'

/** This host's entity in a private network. */
export interface Joined {
  readonly violin: ViolinView
  readonly entity: string
  /** The subnets that this host has joined. It installs no other address of the record, except by accepted routes. */
  readonly subnets: readonly string[]
}

interface Parts {
  readonly doors: Doors
  readonly reconciler: Reconciler
}

export class NetworkRepair {
  readonly #parts: Parts
  readonly #joined: () => readonly Joined[]
  /** Why attaching this host last failed. The reason stays during further attempts. */
  readonly #failures = new Map<ViolinId, string>()
  /** Keeps a fight with another program that configures the interface slow. */
  readonly #loop = new ReconcileLoop<ViolinId>(() => this.check())

  constructor(parts: Parts, joined: () => readonly Joined[]) {
    this.#parts = parts
    this.#joined = joined
  }

  close(): void {
    void this.#loop.close()
  }

  hasFailed(id: ViolinId): boolean {
    return this.#failures.has(id)
  }

  /** Returns why this host is not attached to a network of which it is a member; null: it is attached. */
  detachedReason(id: ViolinId, entity: string): string | null {
    const { doors } = this.#parts
    if (doors.deviceOf(id, entity) !== null) return doors.blockedReason(id, entity) || null
    return this.#failures.get(id) ?? 'its interface is not open yet'
  }

  /** Notes the state of all interfaces, and starts the repairs that are due. */
  check(): void {
    const { reconciler, doors } = this.#parts
    const all = this.#joined()
    for (const id of this.#failures.keys())
      if (!all.some(({ violin }) => violin.id === id)) this.#failures.delete(id)
    for (const joined of all) {
      const { id } = joined.violin
      const running = reconciler.violins.get(id)
      const status = running?.entities.get(joined.entity)
      if (running !== null && running.error !== '') this.#failures.set(id, running.error)
      else if (status?.state === 'failed') this.#failures.set(id, withoutRetryNotice(status.reason))
      else if (status?.state === 'running') this.#failures.delete(id)
      const givenUp = reconciler.failureOf(id, joined.entity)
      if (givenUp !== null) this.#failures.set(id, givenUp)
      if (!this.#loop.isDue(id)) continue
      if (givenUp === null && doors.blockedReason(id, joined.entity) === '') {
        this.#loop.succeeded(id)
        continue
      }
      this.#loop.retryLater(id)
      // `detachedReason` reports the cause while it lasts.
      this.repair(joined).catch(() => undefined)
    }
  }

  /** Restores the interface, or opens it again if that has failed. Throws ViolinError while its subnet clashes. */
  async repair({ violin, entity, subnets }: Joined): Promise<void> {
    const { doors, reconciler } = this.#parts
    const device = doors.deviceOf(violin.id, entity)
    if (device !== null) await doors.restore(violin.id, entity)
    else if (!this.#failures.has(violin.id)) return
    const lan = violin.spec?.lans[0]
    if (lan !== undefined) await assertNoOverlap(asJoinedLan(lan, subnets), true, device ?? undefined)
    if (device === null && doors.deviceOf(violin.id, entity) === null) reconciler.retry(violin.id, entity)
  }
}
