/** The hosts to which a slice has a trunk only for shortcuts. So trunks grow with the pairs that talk. */
import type { HostId } from '#core/base/ids.ts'

/** A trunk without a shortcut ends after this time. The forwarder repeats its request well within it. */
export const spareTrunkMs = 60_000

export class ShortcutPeers {
  readonly #timers = new Map<HostId, NodeJS.Timeout>()
  readonly #changed: () => void

  constructor(changed: () => void) {
    this.#changed = changed
  }

  get hosts(): HostId[] {
    return [...this.#timers.keys()]
  }

  keep(host: HostId): void {
    const timer = this.#timers.get(host)
    if (timer !== undefined) return void timer.refresh()
    const end = (): void => {
      this.#timers.delete(host)
      this.#changed()
    }
    this.#timers.set(host, setTimeout(end, spareTrunkMs).unref())
    this.#changed()
  }
}
