/**
 * Publishes which entities run here in signed `runs` records. Hosts that were disconnected need them, and so do
 * decisions about claims.
 */
import { errorData } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { RunsBody } from '#core/records/format/bodies.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import { isUpToDate } from '#core/records/republish.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Claims } from './claims.ts'
import { localMembership } from '../peers/host.ts'
import type { Running } from './running-violins.ts'

/** Minimum interval for changes without urgency; live state is requested directly. */
const normalDelayMs = 6_000
/** The same for each entity, if that is longer: every host of the VIOLIN verifies the whole record. */
const delayPerEntityMs = 50
/** Delay for changed claims, so that simultaneous changes go into one record. */
const urgentDelayMs = 50

export interface RunStatePublisherParts extends HostParts<'host' | 'records' | 'eventLog'> {
  readonly claims: Claims
  /** Returns the state of a VIOLIN on this host. */
  readonly running: (violin: ViolinId) => Running | null
}

export class RunStatePublisher {
  readonly #parts: RunStatePublisherParts
  #timer: { readonly timer: NodeJS.Timeout; readonly at: number } | null = null
  #closed = false
  /**
   * Earliest time of the next publication. Publishing hundreds of entities takes long, so it may use at most a tenth of
   * the time.
   */
  #restsUntil = 0
  /** Publishes nothing while the host leaves. */
  isPaused = false

  constructor(parts: RunStatePublisherParts) {
    this.#parts = parts
    const { publicKey } = parts.host.identity.host
    parts.records.onChange((changed) => {
      // After a restore from a backup, peers send this host's newer record from before the restore: supersede it.
      if (changed.some(({ kind, author }) => kind === 'runs' && author === publicKey)) this.publishSoon()
    })
  }

  /** Publishes soon: the state changed, or its record may expire. */
  publishSoon(): void {
    const { records, running } = this.#parts
    let entities = 0
    for (const violin of records.view.violins.keys()) entities += running(violin)?.entities.size ?? 0
    this.#schedule(Math.max(normalDelayMs, entities * delayPerEntityMs))
  }

  /** Publishes at once: claims changed. */
  publishNow(): void {
    this.#schedule(urgentDelayMs)
  }

  /**
   * Signs the record without delay if it lacks one of these claims. A host whose ports a claim closes asks for the record,
   * and takes the entity back if the claim is not in it.
   */
  signClaims(violin: ViolinId, entities: readonly { readonly name: string; readonly claim: number }[]): void {
    const { host, records } = this.#parts
    const signed = records.view.runs.get(violin)?.get(host.identity.id)?.body.entities ?? []
    const isSigned = entities.every(({ name, claim }) => findByName(signed, name)?.claim === claim)
    if (isSigned || this.#closed || this.isPaused) return
    this.#publish(violin).catch(() => this.publishNow())
  }

  /** Publishes the state of all VIOLINs before peers act on records from before the restart. */
  async publishAll(): Promise<void> {
    for (const violin of this.#parts.records.view.runs.keys()) await this.#publish(violin)
  }

  close(): void {
    this.#closed = true
    if (this.#timer !== null) clearTimeout(this.#timer.timer)
  }

  #schedule(inMs: number): void {
    if (this.#closed || this.isPaused) return
    const now = performance.now()
    const at = Math.max(now + inMs, this.#restsUntil)
    if (this.#timer !== null && this.#timer.at <= at) return
    if (this.#timer !== null) clearTimeout(this.#timer.timer)
    const timer = setTimeout(() => {
      this.#timer = null
      const { records, eventLog } = this.#parts
      const startedAt = performance.now()
      const published = Array.from(records.view.violins.values(), ({ id, name }) =>
        this.#publish(id).catch((error: unknown) => {
          eventLog.add('not-told', { id, name }, errorData(error).message)
        })
      )
      void Promise.all(published).then(() => {
        const endedAt = performance.now()
        this.#restsUntil = endedAt + 9 * (endedAt - startedAt)
      })
    }, at - now)
    this.#timer = { timer, at }
  }

  /** Publishes the state of a VIOLIN on this host if the current record differs or expires soon. */
  async #publish(violin: ViolinId): Promise<void> {
    const { host, records, claims } = this.#parts
    // Members reject records of a revoked host.
    if (localMembership(host, records) === 'revoked') return
    const { identity, chain } = host
    const currentRecord = records.view.runs.get(violin)?.get(identity.id)
    const running = this.#parts.running(violin)
    const isEmpty = running === null && currentRecord === undefined && claims.entities(violin).size === 0
    if (isEmpty || !records.isHolder(violin, identity.id)) return
    const body: RunsBody = {
      violin,
      entities: claims.takeRows(violin),
      switches: [...(running?.switches.values() ?? [])]
        .filter(({ active, isWire }) => active === identity.id && isWire !== true)
        .map(({ lan }) => lan)
    }
    const { now } = records
    if (isUpToDate(currentRecord ?? null, 'runs', body, chain, now)) return
    const expiresAt = Math.min(now + maxLifetimeMs.runs, chain.endsAt) as typeof now
    const version = records.nextVersion('runs', identity.host.publicKey, violin)
    claims.setPublishedVersion(violin, version)
    await records.publish({ kind: 'runs', version, issuedAt: now, expiresAt, body, chain }, identity.host)
  }
}
