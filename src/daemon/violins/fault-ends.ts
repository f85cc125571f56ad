/**
 * Removes the partitions and delays whose time is up from the record, which also logs their end. Each host stops enforcing them by
 * itself (runtime/slice-specs.ts), so they end even while this host is away.
 */
import { errorData } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { withoutFaults } from '#core/faults/edits.ts'
import type { ViolinView } from '#core/records/view.ts'
import { firstEnd } from '#core/spec/path-rules.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import type { ViolinEditor } from './editor.ts'

/** Longest wait, and the delay after a version could not be signed. */
const checkMs = 60_000

interface Parts {
  readonly self: HostId
  readonly records: Records
  readonly changes: ViolinEditor
  readonly eventLog: EventLog
}

export class FaultEnds {
  readonly #parts: Parts
  readonly #unlisten: () => void
  #timer: NodeJS.Timeout | undefined
  #removals: Promise<void> = Promise.resolve()
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
    this.#unlisten = parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'violin')) this.#schedule(0)
    })
    this.#schedule(0)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#unlisten()
    clearTimeout(this.#timer)
    await this.#removals
  }

  /** Returns the VIOLINs with faults that this host has signed last. */
  #own(): ViolinView[] {
    const { records, self } = this.#parts
    return [...records.view.violins.values()].filter(
      ({ spec, sharing, ownerHost }) =>
        spec?.faults !== undefined && (sharing?.history.stamps.get('faults')?.host ?? ownerHost) === self
    )
  }

  #schedule(leastMs: number): void {
    clearTimeout(this.#timer)
    const inMs = firstEnd(this.#own().flatMap(({ spec }) => spec?.faults ?? [])) - this.#parts.records.now
    if (inMs === Infinity || this.#isClosed) return
    const remove = (): void => void (this.#removals = this.#removals.then(() => this.#removeEnded()))
    this.#timer = setTimeout(remove, Math.min(checkMs, Math.max(leastMs, inMs + 1)))
  }

  async #removeEnded(): Promise<void> {
    const { records, changes, eventLog } = this.#parts
    const { now } = records
    let pauseMs = 0
    for (const violin of this.#own().filter(({ spec }) => firstEnd(spec?.faults ?? []) <= now))
      try {
        const hasEnded = ({ endsAt = Infinity }): boolean => endsAt <= now
        const changed = await changes.change(violin.id, (spec) => withoutFaults(spec, hasEnded), 'operator')
        void changes.distributeInBackground(changed)
      } catch (error: unknown) {
        eventLog.add('step-failed', violin, `an ended fault stays in the record: ${errorData(error).message}`)
        pauseMs = checkMs
      }
    this.#schedule(pauseMs)
  }
}
