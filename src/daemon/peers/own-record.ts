/** Keeps this host's record current. */
import { absenceOf, leaseFor } from '#core/admission/ephemeral.ts'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { mayBeQuiet } from '#core/records/quiet.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Records } from '../records/records.ts'
import { type Host, type HostState, publishHostRecord } from './host.ts'

/** A new host does not become quiet sooner. Most get their first VIOLIN in this time, which would undo it. */
const quietAfterMs = 55_000

interface Parts {
  readonly host: Host
  readonly records: Records
  readonly mesh: Mesh
  readonly departure: Pick<HostState, 'draining' | 'left'>
  readonly log: Log
}

export class OwnRecord {
  readonly #parts: Parts
  readonly #startedAt = performance.now()
  readonly #unlisten: () => void
  readonly #leaseTimer: NodeJS.Timeout | undefined

  constructor(parts: Parts) {
    this.#parts = parts
    const { host, records, log } = parts
    const publish = (): void => {
      this.publish().catch((error: unknown) =>
        log.warn('host record not published', { reason: errorData(error).message })
      )
    }
    // The watchers of this host must know at once that it runs something which can fail over.
    this.#unlisten = records.onChange((changed) => {
      if (!changed.some(({ kind }) => kind === 'violin')) return
      if (records.isQuiet && !mayBeQuiet(records.view, host.identity.id)) publish()
    })
    const absenceMs = absenceOf(host.chain)
    if (absenceMs !== null) this.#leaseTimer = setInterval(publish, leaseFor(absenceMs).checkEveryMs)
  }

  close(): void {
    this.#unlisten()
    clearInterval(this.#leaseTimer)
  }

  /** Publishes the record if it changed; returns whether it changed. */
  publish(): Promise<boolean> {
    const { host, records, mesh, departure } = this.#parts
    const isSettled = performance.now() - this.#startedAt >= quietAfterMs
    return publishHostRecord(host, records, {
      addresses: mesh.addresses(),
      draining: departure.draining,
      left: departure.left,
      isQuiet: (isSettled || records.isQuiet) && mayBeQuiet(records.view, host.identity.id)
    })
  }
}
