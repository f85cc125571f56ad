/**
 * Keeps the rates of the paths to other hosts. One VIOLIN's slice measures the path to a host for all VIOLINs, one path
 * after the other, so that measurements do not slow each other down.
 */
import { setTimeout as wait } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import type { TrunkStatus } from '#slice/status.ts'
import type { Slices } from '../slices/slices.ts'

/** Time after which a path is measured again, which takes up to 500 kB. */
const renewalMs = 10 * 60_000
const quietRenewalMs = 24 * 3600_000
const checkMs = 60_000
/** Time from a new path to its measurement, in which its slice finds the best address. */
const settleMs = 2_000
/** Duration of a measurement (frame/paths/path-rate.ts). */
const measurementMs = 3_000

export class PathRates {
  readonly #slices: Pick<Slices, 'all'>
  readonly #isQuiet: () => boolean
  /** Bits per second. */
  readonly #rates = new Map<HostId, number>()
  readonly #measuredAt = new Map<HostId, number>()
  readonly #ended = new AbortController()
  readonly #timer: NodeJS.Timeout
  #isMeasuring = false

  constructor(slices: Pick<Slices, 'all'>, isQuiet: () => boolean) {
    this.#isQuiet = isQuiet
    this.#slices = slices
    this.#timer = setInterval(() => this.#measureAll(), checkMs)
    this.#timer.unref()
  }

  /** Starts to measure the paths that were not measured for some time. Call it when a path was found. */
  pathFound(): void {
    this.#measureAll()
  }

  /** Adds the rates to the statuses of a slice's trunks, and notes those that the slice has measured. */
  share(trunks: readonly TrunkStatus[]): TrunkStatus[] {
    for (const { peer, rate } of trunks) if (rate != null) this.#rates.set(peer, rate)
    return trunks.map((trunk) => ({ ...trunk, rate: this.#rates.get(trunk.peer) ?? null }))
  }

  close(): void {
    clearInterval(this.#timer)
    this.#ended.abort()
  }

  #measureAll(): void {
    if (this.#isMeasuring) return
    this.#isMeasuring = true
    this.#measureDue()
      // A slice that ended is not measured, and the daemon may stop at any time.
      .catch(() => undefined)
      .finally(() => {
        this.#isMeasuring = false
      })
  }

  async #measureDue(): Promise<void> {
    const { signal } = this.#ended
    await wait(settleMs, undefined, { signal, ref: false })
    for (const slice of this.#slices.all()) {
      const { trunks } = await slice.call('status', {})
      for (const { peer, up } of trunks) {
        const now = performance.now()
        const ageMs = now - (this.#measuredAt.get(peer) ?? -Infinity)
        if (!up || ageMs < (this.#isQuiet() ? quietRenewalMs : renewalMs)) continue
        this.#measuredAt.set(peer, now)
        await slice.call('measureRate', { peer })
        await wait(measurementMs, undefined, { signal, ref: false })
        this.share((await slice.call('status', {})).trunks)
      }
    }
  }
}
