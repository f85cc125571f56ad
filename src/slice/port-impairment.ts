/** Converts the link settings of a record, which are integers, to those of the forwarder. */
import type { LinkSettings } from '#core/spec/link.ts'
import { seedFor } from '#frame/link-random.ts'
import type { PortImpairment } from './forwarder/base/contract.ts'

/** Returns null for a link without impairments. `name` distinguishes links with the same seed. */
export function toPortImpairment(link: LinkSettings | null, name: string): PortImpairment | null {
  if (link === null || Object.keys(link).length === 0) return null
  const { delayUs, jitterUs, lossPpm, duplicatePpm, reorderPpm, rateBps, queueFrames, seed, down } = link
  return {
    delayMs: (delayUs ?? 0) / 1_000,
    jitterMs: (jitterUs ?? 0) / 1_000,
    loss: (lossPpm ?? 0) / 1e6,
    duplicate: (duplicatePpm ?? 0) / 1e6,
    reorder: (reorderPpm ?? 0) / 1e6,
    ...(rateBps === undefined ? {} : { rateBps }),
    ...(queueFrames === undefined ? {} : { queueFrames }),
    ...(seed === undefined ? {} : { seed: seedFor(seed, name) }),
    down: down === true,
    ...(link.carrier === false ? { carrier: false } : {})
  }
}
