/**
 * Decides which hosts save traffic. Nothing fails over in a private network, so its hosts need no quick news of each other.
 * A host without other VIOLINs says so in its record, and is then quiet.
 */
import type { HostId } from '../base/ids.ts'
import { hasCapability } from '../spec/capabilities.ts'
import { isMachine } from '../spec/drivers.ts'
import type { Spec } from '../spec/spec.ts'
import type { MeshView } from './view.ts'

/** Interval of a quiet host's anti-entropy. Gossip and new connections still bring records at once. */
export const quietSyncMs = 120_000

/** Returns whether the vLANs of a VIOLIN stop their beats while they are idle: it has attached hosts only. */
export function mayRest({ entities }: Pick<Spec, 'entities'>): boolean {
  return entities.every((entity) => !isMachine(entity) && entity.kind === 'host')
}

export function mayBeQuiet({ violins }: MeshView, host: HostId): boolean {
  return [...violins.values()].every(
    ({ spec, holders }) => spec === null || !holders.has(host) || mayRest(spec)
  )
}

export function isQuiet({ members }: MeshView, host: HostId): boolean {
  return hasCapability(members.get(host)?.body, 'quiet')
}

/** Skips the rounds of a regular job while this host is quiet, but for one in each period. */
export class QuietRounds {
  readonly #periodMs: number
  #ranAt = -Infinity

  constructor(periodMs: number) {
    this.#periodMs = periodMs
  }

  /** Returns whether to run this round. */
  take(isHostQuiet: boolean, now: number): boolean {
    if (isHostQuiet && now - this.#ranAt < this.#periodMs) return false
    this.#ranAt = now
    return true
  }
}
