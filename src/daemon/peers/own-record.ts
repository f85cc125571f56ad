/** Keeps this host's record current, in the mesh and in the DHT. */
import { absenceOf, leaseFor } from '#core/admission/ephemeral.ts'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { mayBeQuiet, QuietRounds } from '#core/records/quiet.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Records } from '../records/records.ts'
import { type Host, type HostState, publishHostRecord } from './host.ts'
import type { Peers } from './peers.ts'

/** A new host does not become quiet sooner. Most get their first VIOLIN in this time, which would undo it. */
const quietAfterMs = 55_000
/** Interval at which a quiet host stores an unchanged record in the DHT again. */
const quietAnnounceMs = 6 * 3600_000
/** Attempts of a quiet host to store a new record there. A dead host in the DHT can make all of them fail. */
const maxAttempts = 5

interface Parts {
  readonly host: Host
  readonly records: Records
  readonly mesh: Mesh
  readonly peers: Peers
  readonly departure: Pick<HostState, 'draining' | 'left'>
  readonly slices: { all(): readonly { supports(capability: 'livingCandidates'): boolean | null }[] }
  readonly log: Log
}

export class OwnRecord {
  readonly #parts: Parts
  readonly #startedAt = performance.now()
  readonly #announcements = new QuietRounds(quietAnnounceMs)
  #attemptsLeft = maxAttempts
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

  /** Publishes the record if it changed, and stores it in the DHT; returns whether it changed. */
  async publish(): Promise<boolean> {
    const { host, records, mesh, departure, slices } = this.#parts
    const { id, host: signer } = host.identity
    const now = performance.now()
    const isSettled = now - this.#startedAt >= quietAfterMs
    // Null: the slice has not answered yet.
    const support = slices.all().map((slice) => slice.supports('livingCandidates'))
    const hasChanged = await publishHostRecord(host, records, {
      addresses: mesh.addresses(),
      draining: departure.draining,
      left: departure.left,
      ...(support.includes(null) ? {} : { hasOlderSlices: support.includes(false) }),
      isQuiet: (isSettled || records.isQuiet) && mayBeQuiet(records.view, id)
    })
    const record = records.set.get('host', signer.publicKey, '')
    if (hasChanged) this.#attemptsLeft = maxAttempts
    if (record !== null && this.#announcements.take(records.isQuiet && this.#attemptsLeft === 0, now))
      void this.#announce(record.bytes)
    return hasChanged
  }

  async #announce(record: Uint8Array): Promise<void> {
    const { peers, host, mesh } = this.#parts
    const isAlone = mesh.members().length === 0
    const isStored = await peers.announce(record, host.identity.host.publicKey)
    if (!isAlone) this.#attemptsLeft = isStored ? 0 : Math.max(0, this.#attemptsLeft - 1)
  }
}
