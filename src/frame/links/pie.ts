/**
 * PIE (RFC 8033): drops arriving frames with a probability that follows the delay of the queue. As in Linux, time
 * stamps give the delay, and the optional parts 5.1, 5.4 and 5.5 apply.
 */
import { type Admission, Fifo, fullFrameBytes, type Limit, type QueueActions, type Waiting } from './fifo.ts'

/** Gains of the controller, per second of delay. */
const alpha = 0.125
const beta = 1.25
const maxBurstMs = 150
/** Above this probability, frames are dropped although they allow a mark. */
const maxMarkProbability = 0.1
/** A longer delay raises the probability by a further step. */
const longDelayMs = 250
const maxStep = 0.02
/** After a longer pause, further updates would change nothing. */
const maxLateUpdates = 1_000

export class Pie extends Fifo {
  readonly #targetMs: number
  readonly #intervalMs: number
  readonly #actions: QueueActions
  #probability = 0
  /** Sum of the probabilities since the last drop. */
  #accumulated = 0
  #delayMs = 0
  #formerDelayMs = 0
  #burstMs = maxBurstMs
  #updateAtMs = -Infinity

  constructor(limit: Limit, targetMs: number, intervalMs: number, actions: QueueActions) {
    super(limit)
    this.#targetMs = targetMs
    this.#intervalMs = intervalMs
    this.#actions = actions
  }

  override admit(nowMs: number, bytes: number): Admission {
    this.#catchUp(nowMs)
    const isFull = super.admit(nowMs, bytes) === 'drop'
    if (!isFull && !this.#dropsEarly()) return 'accept'
    this.#accumulated = 0
    return isFull || this.#probability > maxMarkProbability ? 'drop' : 'signal'
  }

  override pop(nowMs: number): Waiting | null {
    this.#catchUp(nowMs)
    const frame = this.shift()
    this.#delayMs = frame === null || this.frames === 0 ? 0 : nowMs - frame.sinceMs
    return frame
  }

  #dropsEarly(): boolean {
    const isLow = this.#formerDelayMs < this.#targetMs / 2 && this.#probability < 0.2
    if (this.#burstMs > 0 || isLow || this.bytes < 2 * fullFrameBytes) return false
    // Keeps drops from coming too close together, or too far apart.
    this.#accumulated = this.#probability === 0 ? 0 : this.#accumulated + this.#probability
    if (this.#accumulated < 0.85) return false
    return this.#accumulated >= 8.5 || this.#actions.random() < this.#probability
  }

  /** Runs the periodic updates that were due, so that the queue needs no timer. */
  #catchUp(nowMs: number): void {
    this.#updateAtMs = Math.max(this.#updateAtMs, nowMs - maxLateUpdates * this.#intervalMs)
    for (; this.#updateAtMs <= nowMs; this.#updateAtMs += this.#intervalMs) this.#update()
  }

  #update(): void {
    const delayMs = this.#delayMs
    const formerMs = this.#formerDelayMs
    const former = this.#probability
    let step = (alpha * (delayMs - this.#targetMs) + beta * (delayMs - formerMs)) / 1_000 / divisorAt(former)
    if (former >= 0.1) step = Math.min(step, maxStep)
    if (delayMs > longDelayMs) step += maxStep
    const decay = delayMs === 0 && formerMs === 0 ? 0.98 : 1
    this.#probability = Math.max(0, Math.min((former + step) * decay, 1))
    this.#formerDelayMs = delayMs
    const isCalm = this.#probability === 0 && Math.max(delayMs, formerMs) < this.#targetMs / 2
    this.#burstMs = isCalm ? maxBurstMs : Math.max(0, this.#burstMs - this.#intervalMs)
  }
}

/** A low probability changes in small steps: by a half below 10 %, down to 1/2048 below 0.0001 %. */
function divisorAt(probability: number): number {
  if (probability >= 0.1) return 1
  let divisor = 2
  for (let bound = 0.01; probability < bound && divisor < 2_048; bound /= 10) divisor *= 4
  return divisor
}
