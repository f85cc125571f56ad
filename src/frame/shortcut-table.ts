/** The shortcuts of one vLAN on one host, for the fabric. core/shortcuts decides them. */
import { formatMac, parseMac } from './ethernet.ts'

/** Each destination is reported once in this time, and at most so many are. */
const detourRepeatMs = 100
const maxDetours = 256

export interface ShortcutRoute {
  readonly trunk: number
  readonly receiveTag: number
  /** Null: frames pass the vSwitch. */
  readonly sendTag: number | null
  /** Whether a port has sent a frame to a MAC of the peer, or has received one on the shortcut. */
  isUsed: boolean
}

interface Entry extends ShortcutRoute {
  readonly keys: readonly number[]
}

export class ShortcutTable {
  /** Called with the destinations of {@link noteDetour}; null: the vLAN has no shortcuts. */
  onDetour: ((mac: string) => void) | null = null
  /** The lower bits of the destinations that were reported lately. */
  readonly #detours = new Set<number>()
  #detoursEndMs = 0
  readonly #byTrunk = new Map<number, Entry>()
  readonly #byMac = new Map<number, Entry>()

  /** Sets the shortcut to the peer of a trunk; null removes it. */
  set(
    trunk: number,
    shortcut: {
      readonly macs: readonly string[]
      readonly receiveTag: number
      readonly sendTag: number | null
    } | null
  ): void {
    const former = this.#byTrunk.get(trunk)
    for (const key of former?.keys ?? []) if (this.#byMac.get(key) === former) this.#byMac.delete(key)
    if (shortcut === null) return void this.#byTrunk.delete(trunk)
    const { macs, receiveTag, sendTag } = shortcut
    const keys = macs.flatMap((mac) => parseMac(mac) ?? []).map(({ high, low }) => keyOf(high, low))
    const entry = { trunk, receiveTag, sendTag, keys, isUsed: former?.isUsed ?? false }
    this.#byTrunk.set(trunk, entry)
    for (const key of keys) this.#byMac.set(key, entry)
  }

  /** Returns the shortcut behind which a MAC is. */
  find(high: number, low: number): ShortcutRoute | undefined {
    return this.#byMac.size === 0 ? undefined : this.#byMac.get(keyOf(high, low))
  }

  /** Returns the tag under which frames go directly to the peer of a trunk; null: they pass the vSwitch. */
  sendTagOf(trunk: number): number | null {
    return this.#byTrunk.get(trunk)?.sendTag ?? null
  }

  /** Handles a frame to the vSwitch whose destination no shortcut has. */
  noteDetour(high: number, low: number, nowMs: number): void {
    if (nowMs >= this.#detoursEndMs) {
      this.#detours.clear()
      this.#detoursEndMs = nowMs + detourRepeatMs
    }
    if (this.#detours.has(low | 0) || this.#detours.size === maxDetours) return
    this.#detours.add(low | 0)
    this.onDetour?.(formatMac(high, low))
  }

  /** Returns whether a frame with this tag came on a shortcut. */
  receives(trunk: number, tag: number): boolean {
    return this.#byTrunk.get(trunk)?.receiveTag === tag
  }

  takeUse(trunk: number): boolean {
    const entry = this.#byTrunk.get(trunk)
    if (entry?.isUsed !== true) return false
    entry.isUsed = false
    return true
  }
}

function keyOf(high: number, low: number): number {
  return high * 2 ** 32 + low
}
