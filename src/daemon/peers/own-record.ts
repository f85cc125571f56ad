/** Keeps this host's record current, in the mesh and in the DHT. */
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

interface Parts {
  readonly host: Host
  readonly records: Records
  readonly mesh: Mesh
  readonly peers: Peers
  readonly departure: Pick<HostState, 'draining' | 'left'>
  readonly log: Log
}

export class OwnRecord {
  readonly #parts: Parts
  readonly #startedAt = performance.now()
  readonly #announcements = new QuietRounds(quietAnnounceMs)
  readonly close: () => void

  constructor(parts: Parts) {
    this.#parts = parts
    const { host, records, log } = parts
    // The watchers of this host must know at once that it runs something which can fail over.
    this.close = records.onChange((changed) => {
      if (!changed.some(({ kind }) => kind === 'violin')) return
      if (records.isQuiet && !mayBeQuiet(records.view, host.identity.id))
        this.publish().catch((error: unknown) =>
          log.warn('host record not published', { reason: errorData(error).message })
        )
    })
  }

  /** Publishes the record if it changed, and stores it in the DHT; returns whether it changed. */
  async publish(): Promise<boolean> {
    const { host, records, mesh, peers, departure } = this.#parts
    const { id, host: signer } = host.identity
    const now = performance.now()
    const isSettled = now - this.#startedAt >= quietAfterMs
    const hasChanged = await publishHostRecord(host, records, {
      addresses: mesh.addresses(),
      draining: departure.draining,
      left: departure.left,
      isQuiet: (isSettled || records.isQuiet) && mayBeQuiet(records.view, id)
    })
    const record = records.set.get('host', signer.publicKey, '')
    // Just after the start, this host may have no peers yet that could store the record.
    const isEarly = now - this.#startedAt < 2 * quietAfterMs
    if (record !== null && this.#announcements.take(records.isQuiet && !hasChanged && !isEarly, now))
      void peers.announce(record.bytes, signer.publicKey)
    return hasChanged
  }
}
