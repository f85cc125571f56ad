/** Reports the frames of probes (`violin trace`). Callers check {@link WorkerProbes.isActive} first, once per frame. */
import type { HostKey, LanKey } from '#core/base/ids.ts'
import { decodeFrame, type Mark } from '#core/trace/packet.ts'
import { isReported, maxSightings, type Place } from '#core/trace/sighting.ts'
import type { Report } from '../base/contract.ts'

export class WorkerProbes {
  isActive = false
  readonly #bytes: Uint8Array
  readonly #env: { now(): number; report(report: Report): void }
  readonly #watches = new Map<number, { readonly mark: Mark; count: number }>()

  constructor(bytes: Uint8Array, env: { now(): number; report(report: Report): void }) {
    this.#bytes = bytes
    this.#env = env
  }

  /** Starts watching for a mark; null ends the watch. */
  set(id: number, mark: Mark | null): void {
    if (mark === null) this.#watches.delete(id)
    else this.#watches.set(id, { mark, count: 0 })
    this.isActive = this.#watches.size > 0
  }

  /** Reports the frame at `at` to the watches that it concerns. */
  see(lan: LanKey, place: Place<HostKey>, at: number, length: number): void {
    const bytes = this.#bytes.subarray(at, at + length)
    for (const [id, watch] of this.#watches) {
      const frame = decodeFrame(bytes, watch.mark)
      if (frame === null || !isReported(frame, place)) continue
      this.#env.report({ kind: 'sighting', id, lan, place, frame, atMs: this.#env.now() })
      // One more than the limit shows the reader that some are missing.
      if (++watch.count > maxSightings) this.set(id, null)
    }
  }
}
