/** Creates the queue of a link from its settings. The defaults are those of Linux. */
import { Codel, intervalMs as codelIntervalMs, targetMs as codelTargetMs } from '../queues/codel.ts'
import { type Discipline, Fifo, type Limit, type QueueActions, type Waiting } from './fifo.ts'
import { FqCodel } from './fq-codel.ts'
import { Pie } from './pie.ts'
import { Red } from './red.ts'
import type { LinkImpairment } from './settings.ts'

/** Longest queue in any unit. */
export const maxQueueFrames = 65_536
const defaultFrames = { droptail: 100, managed: 1_000 }
const pieDefaultMs = 15

/** The settings on which the queue depends, besides the rate. */
export const queueSettings = [
  'discipline',
  'queueFrames',
  'queueBytes',
  'queueMs',
  'ecn',
  'targetMs',
  'intervalMs'
] as const

export function createDiscipline(
  settings: Pick<LinkImpairment, (typeof queueSettings)[number]>,
  rateBps: number,
  actions: QueueActions
): Discipline {
  const { discipline, queueFrames, queueBytes, queueMs, ecn, targetMs, intervalMs } = settings
  const bytes = queueBytes || (queueMs * rateBps) / 8_000 || Infinity
  const frames = queueFrames || defaultFrames[discipline === 'droptail' ? discipline : 'managed']
  const limit = { bytes, frames: bytes === Infinity ? Math.min(frames, maxQueueFrames) : maxQueueFrames }
  const codel = (): Codel => new Codel(targetMs || codelTargetMs, intervalMs || codelIntervalMs)
  switch (discipline) {
    case 'droptail':
      return ecn ? new MarkingFifo(limit, targetMs || codelTargetMs, actions) : new Fifo(limit)
    case 'codel':
      return new CodelFifo(limit, codel(), actions)
    case 'fq_codel':
      return new FqCodel(limit, codel, actions)
    case 'pie':
      return new Pie(limit, targetMs || pieDefaultMs, intervalMs || pieDefaultMs, actions)
    case 'red':
      return new Red(limit, rateBps, actions)
  }
}

/** Marks each frame that waited longer than a threshold, as DCTCP expects (RFC 8257, 3.1). It drops none early. */
class MarkingFifo extends Fifo {
  readonly #thresholdMs: number
  readonly #actions: QueueActions

  constructor(limit: Limit, thresholdMs: number, actions: QueueActions) {
    super(limit)
    this.#thresholdMs = thresholdMs
    this.#actions = actions
  }

  override pop(nowMs: number): Waiting | null {
    const frame = this.shift()
    if (frame !== null && nowMs - frame.sinceMs > this.#thresholdMs) this.#actions.mark(frame)
    return frame
  }
}

class CodelFifo extends Fifo {
  readonly #codel: Codel
  readonly #actions: QueueActions

  constructor(limit: Limit, codel: Codel, actions: QueueActions) {
    super(limit)
    this.#codel = codel
    this.#actions = actions
  }

  override pop(nowMs: number): Waiting | null {
    for (;;) {
      const frame = this.shift()
      if (frame === null) return null
      if (!this.#codel.drops(nowMs, nowMs - frame.sinceMs, this.bytes) || this.#actions.mark(frame))
        return frame
      this.#actions.drop(frame)
    }
  }
}
