/** Keeps the records of this owner's private networks true, without a command. */
import type { ViolinId } from '#core/base/ids.ts'
import { withoutAttachedHosts } from '#core/layout/networks.ts'
import type { Spec } from '#core/spec/spec.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import type { NetworkMemberships } from './network-memberships.ts'

interface Parts extends HostParts<'records' | 'peers' | 'eventLog'> {
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly memberships: NetworkMemberships
}

export class NetworkUpkeep {
  readonly #parts: Parts
  readonly #unlisten: () => void
  readonly #loop = new ReconcileLoop<ViolinId>(
    () => this.#signDue(),
    (failure) => this.#parts.eventLog.add('network-failed', null, failure)
  )

  constructor(parts: Parts) {
    this.#parts = parts
    this.#unlisten = parts.records.onChange((changed) => {
      // No record changes when an ephemeral host leaves.
      if (changed.length === 0 || changed.some(({ kind }) => kind !== 'runs')) this.check()
    })
  }

  close(): void {
    void this.#loop.close()
    this.#unlisten()
  }

  /** Signs the versions that are due. */
  check(): void {
    void this.#loop.update()
  }

  async #signDue(): Promise<void> {
    const { records, violins } = this.#parts
    const signing: Promise<void>[] = []
    for (const violin of records.view.violins.values()) {
      const { id, spec } = violin
      if (spec === null || !violins.isMine(violin)) continue
      // The effective spec also has the entries that members stated themselves.
      if (this.#corrected(id, spec) === violin.signedSpec || !this.#loop.isDue(id)) continue
      // Another host with the owner's key may have signed a later version while this one was off.
      const isCurrent =
        violin.ownerHosts.length === 1 ||
        [...violin.holders].some((host) => records.sync.lastStartedAt(host, id) !== null)
      if (isCurrent) signing.push(this.#loop.run(id, () => this.#sign(id)))
      else this.#loop.retryLater(id)
    }
    await Promise.allSettled(signing)
  }

  /** Returns a spec that says who may join, without the names and addresses of former members. */
  #corrected(id: ViolinId, spec: Spec): Spec {
    const { memberships, peers } = this.#parts
    return withoutAttachedHosts(memberships.withAdmission(id, spec), (host) => peers.isFormerMember(host))
  }

  async #sign(id: ViolinId): Promise<void> {
    const { changes } = this.#parts
    void changes.distributeInBackground(await changes.change(id, (spec) => this.#corrected(id, spec)))
  }
}
