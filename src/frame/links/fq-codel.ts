/** FQ-CoDel (RFC 8290): flows take turns, and CoDel limits the delay of each. */
import type { Codel } from '../queues/codel.ts'
import { longestOf, type Member, Rotation } from '../queues/rotation.ts'
import { type Discipline, FrameList, type Limit, type QueueActions, type Waiting } from './fifo.ts'

/** Flows with the same hash share a queue. */
const buckets = 1_024
/** A full queue drops half of its longest flow, but at most this many frames (RFC 8290, 4.1). */
const maxDroppedAtOnce = 64

class Flow extends FrameList implements Member {
  credit = 0
  isInRotation = false
  readonly codel: Codel

  constructor(codel: Codel) {
    super()
    this.codel = codel
  }
}

export class FqCodel implements Discipline {
  frames = 0
  bytes = 0
  readonly #limit: Limit
  readonly #createCodel: () => Codel
  readonly #actions: QueueActions
  /** An empty flow stays, because CoDel continues with its recent rate of drops. */
  readonly #flows = new Map<number, Flow>()
  readonly #rotation = new Rotation<Flow>((flow) => {
    flow.isInRotation = false
    flow.codel.rest()
  })

  constructor(limit: Limit, createCodel: () => Codel, actions: QueueActions) {
    this.#limit = limit
    this.#createCodel = createCodel
    this.#actions = actions
  }

  admit(): 'accept' {
    return 'accept'
  }

  push(frame: Waiting): void {
    const bucket = (this.#actions.flowOf(frame) >>> 0) % buckets
    let flow = this.#flows.get(bucket)
    if (flow === undefined) this.#flows.set(bucket, (flow = new Flow(this.#createCodel())))
    if (!flow.isInRotation) this.#rotation.add(flow)
    flow.isInRotation = true
    flow.push(frame)
    this.frames++
    this.bytes += frame.bytes
    while (this.frames > this.#limit.frames || (this.bytes > this.#limit.bytes && this.frames > 1))
      this.#shorten(longestOf(this.#flows.values()))
  }

  pop(nowMs: number): Waiting | null {
    for (;;) {
      const flow = this.#rotation.next()
      if (flow === null) return null
      const frame = this.#shift(flow)
      if (!flow.codel.drops(nowMs, nowMs - frame.sinceMs, this.bytes) || this.#actions.mark(frame)) {
        flow.credit -= frame.bytes
        return frame
      }
      this.#actions.drop(frame)
    }
  }

  drain(): Waiting[] {
    this.frames = this.bytes = 0
    return [...this.#flows.values()].flatMap((flow) => flow.drain()).toSorted((a, b) => a.sinceMs - b.sinceMs)
  }

  #shorten(flow: Flow): void {
    const half = flow.bytes / 2
    for (let count = 0; count < maxDroppedAtOnce && flow.bytes > half; count++)
      this.#actions.drop(this.#shift(flow))
  }

  #shift(flow: Flow): Waiting {
    const frame = flow.shift() as Waiting
    this.frames--
    this.bytes -= frame.bytes
    return frame
  }
}
