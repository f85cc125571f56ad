/** Converts the link settings of a record, which are integers, to those of the forwarder. */
import { conditionsIn, type LinkSettings } from '#core/spec/link.ts'
import type { LinkConditions } from '#core/spec/link/conditions.ts'
import { seedFor } from '#frame/links/random.ts'
import type { DirectionImpairment, PortImpairment } from './forwarder/base/contract.ts'

/** Returns null for a link without impairments. `name` distinguishes links with the same seed. */
export function toPortImpairment(link: LinkSettings | null, name: string): PortImpairment | null {
  if (link === null || Object.keys(link).length === 0) return null
  const { send, receive, seed, down } = link
  return {
    ...(send === undefined && receive === undefined
      ? toImpairment(link)
      : {
          send: toImpairment(conditionsIn(link, 'send')),
          receive: toImpairment(conditionsIn(link, 'receive'))
        }),
    ...(seed === undefined ? {} : { seed: seedFor(seed, name) }),
    down: down === true,
    ...(link.carrier === false ? { carrier: false } : {})
  }
}

function toImpairment(conditions: LinkConditions): DirectionImpairment {
  const { rateBps, distribution, bursts, trace, discipline } = conditions
  const ms = (us = 0): number => us / 1_000
  const share = (ppm = 0): number => ppm / 1e6
  return {
    delayMs: ms(conditions.delayUs),
    jitterMs: ms(conditions.jitterUs),
    distribution: distribution ?? 'uniform',
    loss: share(conditions.lossPpm),
    bursts:
      bursts === undefined
        ? null
        : { start: share(bursts.startPpm), end: share(bursts.endPpm), loss: share(bursts.lossPpm) },
    corrupt: share(conditions.corruptPpm),
    duplicate: share(conditions.duplicatePpm),
    reorder: share(conditions.reorderPpm),
    ...(rateBps === undefined ? {} : { rateBps }),
    ...(trace === undefined ? {} : { trace: trace.data }),
    queueFrames: conditions.queueFrames ?? 0,
    queueBytes: conditions.queueBytes ?? 0,
    queueMs: ms(conditions.queueUs),
    discipline: discipline ?? 'droptail',
    ecn: conditions.ecn === true,
    targetMs: ms(conditions.targetUs),
    intervalMs: ms(conditions.intervalUs)
  }
}
