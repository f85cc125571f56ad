/**
 * Simulates one direction of a link. A frame can be lost, waits in the queue, is transmitted at the link's rate, and
 * is then delayed. Time and random numbers are inputs.
 *
 * The queue runs on its own clock: `advance` calculates each transmission for the time at which it was due. So a late
 * call changes neither the rate nor the decisions of the discipline.
 */
import { type DropIndex, dropReason } from '../drops.ts'
import { ethernetHeaderBytes } from '../ethernet.ts'
import { offloadHeaderBytes } from '../offload.ts'
import type { DelayQueue } from '../queues/delay-queue.ts'
import { flowOf } from '../queues/flow.ts'
import { frameSlotBytes } from '../queues/frame-store.ts'
import { type Capacity, capacityOf, rowAt } from './capacity.ts'
import { createDiscipline, queueSettings } from './disciplines.ts'
import { markCongestion } from './ecn.ts'
import type { Discipline, QueueActions, Waiting } from './fifo.ts'
import { deviationOf } from './jitter.ts'
import { LinkRandom, seedFor } from './random.ts'
import { isTransparent, type LinkImpairment, noImpairment } from './settings.ts'

/** What the links of a forwarder share. */
export interface LinkEnvironment {
  readonly memory: { readonly bytes: Uint8Array; readonly view: DataView }
  /** Stores the waiting frames, and gets each of them with the time of its arrival. */
  readonly delayed: DelayQueue
  readonly random: () => number
}

/** The present length of a queue, and its counters. */
export interface QueueReport {
  readonly frames: number
  readonly bytes: number
  /** Frames that left the queue for transmission, and the sum of their times in it. */
  readonly sentFrames: number
  readonly sentBytes: number
  readonly sojournUs: number
  readonly drops: number
  readonly marks: number
}

/** The frames that a link has held, with the sums of their lateness and of the link's `delay`. */
export interface Lateness {
  frames: number
  lateMs: number
  delayMs: number
}

/** Counts a dropped frame. Its offload header is at `at`. */
export type DropListener = (reason: DropIndex, at: number, length: number) => void

export class LinkDirection {
  /** Whether frames pass without any impairment. */
  isTransparent = true
  /** Whether its owner has it in the list of links with waiting frames. A flag costs each frame less than a set. */
  isListed = false
  /** The configured delay without jitter, or the shortest one of a trace. */
  delayMs = 0
  /** The part of the delay that frames spend between two real hosts, and therefore not here. */
  pathMs = 0
  readonly #environment: LinkEnvironment
  readonly #target: number
  readonly #dropped: DropListener
  #settings: LinkImpairment = noImpairment
  #seeded: LinkRandom | null = null
  /** The draws of a discipline depend on timing, and must not shift the other decisions. */
  #queueRandom: LinkRandom | null = null
  #isInBurst = false
  #traceStartMs = 0
  /** Both are null while the rate is unlimited. */
  #capacity: Capacity | null = null
  #queue: Discipline | null = null
  /** End of the last transmission. */
  #busyUntilMs = 0
  /** Arrival time of the last frame that was not reordered. Later frames do not arrive before it. */
  #lastDueMs = 0
  /** Arrival time of the last frame that went into the delay queue. */
  #lastDelayedMs = -Infinity
  readonly #counts = { sentFrames: 0, sentBytes: 0, sojournMs: 0, drops: 0, marks: 0 }
  readonly #random = (): number => (this.#seeded === null ? this.#environment.random() : this.#seeded.next())

  /** Stores its frames with `target`, see `FrameStore.add`. */
  constructor(environment: LinkEnvironment, target: number, dropped: DropListener) {
    this.#environment = environment
    this.#target = target
    this.#dropped = dropped
  }

  /** Changes the settings. Waiting frames stay in the queue if they fit, and an unchanged trace continues. */
  set(settings: LinkImpairment, nowMs: number): void {
    this.advance(nowMs)
    const former = this.#settings
    this.#settings = settings
    this.isTransparent = isTransparent(settings)
    const { seed, trace, rateBps } = settings
    this.delayMs =
      trace?.delaysUs === undefined
        ? settings.delayMs
        : Array.from(trace.delaysUs).reduce((a, b) => Math.min(a, b)) / 1_000
    // The sequences continue while the seed stays, so that a change does not repeat earlier decisions.
    if (seed !== former.seed) {
      this.#seeded = seed === null ? null : new LinkRandom(seed)
      this.#queueRandom = seed === null ? null : new LinkRandom(seedFor(seed, 'queue'))
    }
    if (settings.bursts === null || seed !== former.seed) this.#isInBurst = false
    this.#lastDueMs = 0
    const isNewTrace = trace?.key !== former.trace?.key
    if (isNewTrace) this.#traceStartMs = nowMs
    const isNewRate = isNewTrace || rateBps !== former.rateBps
    if (isNewRate) {
      this.#capacity = capacityOf(rateBps, trace, this.#traceStartMs)
      this.#busyUntilMs = nowMs
    }
    if (isNewRate || queueSettings.some((name) => settings[name] !== former[name])) this.#replaceQueue(nowMs)
  }

  /** Time by which {@link advance} must be called, so that no frame is late; Infinity: no frame waits. */
  get deadlineMs(): number {
    if (this.#queue === null || this.#queue.frames === 0) return Infinity
    return this.#settings.reorder > 0 ? this.#busyUntilMs : Math.max(this.#busyUntilMs, this.#lastDueMs)
  }

  /** Takes the frame whose offload header is at `at`. Returns true if it passes now, and the caller must forward it. */
  send(nowMs: number, at: number, length: number): boolean {
    const { down, duplicate, corrupt } = this.#settings
    const bytes = length - offloadHeaderBytes
    this.#seeded?.select(this.#environment.memory.bytes, at + offloadHeaderBytes, bytes)
    if (down) return this.#drop(dropReason['link-down'], at, length)
    if (this.#isLost(nowMs)) return this.#drop(dropReason['link-loss'], at, length)
    if (this.#busyUntilMs <= nowMs) this.advance(nowMs)
    const verdict = this.#queue?.admit(nowMs, bytes) ?? 'accept'
    if (verdict === 'drop') return this.#drop(dropReason['link-queue'], at, length)
    const jitterMs = this.#drawJitter()
    const hasTwin = this.#occurs(duplicate)
    const isCorrupt = this.#occurs(corrupt) && bytes > ethernetHeaderBytes
    const mayPass = this.#queue === null && !hasTwin && !isCorrupt && !this.#mayHaveOverdueFrame(nowMs)
    if (mayPass && this.#arrivalMs(nowMs, jitterMs) <= nowMs) return true
    // Other ports may get the same bytes, so only a copy is changed.
    const { frames } = this.#environment.delayed
    const slot = frames.add(this.#target, at, length)
    if (slot < 0) return this.#drop(dropReason['delay-queue'], at, length)
    const twin = hasTwin ? frames.add(this.#target, at, length) : -1
    if (hasTwin && twin < 0) this.#drop(dropReason['delay-queue'], at, length)
    if (isCorrupt) {
      const bit = Math.floor(this.#random() * (bytes - ethernetHeaderBytes) * 8)
      frames.flip(slot, (offloadHeaderBytes + ethernetHeaderBytes) * 8 + bit)
    }
    if (this.#queue === null) this.#delay(slot, twin, this.#arrivalMs(nowMs, jitterMs))
    else this.#enqueue(this.#queue, { slot, twin, bytes, sinceMs: nowMs, jitterMs, next: null }, verdict)
    return false
  }

  /** Starts the transmissions that were due until now. */
  advance(nowMs: number): void {
    const queue = this.#queue
    if (queue === null) return
    while (queue.frames > 0 && this.#busyUntilMs <= nowMs) {
      const startMs = this.#busyUntilMs
      const frame = queue.pop(startMs)
      if (frame === null) return
      this.#counts.sentFrames++
      this.#counts.sentBytes += frame.bytes
      this.#counts.sojournMs += startMs - frame.sinceMs
      this.#busyUntilMs = (this.#capacity as Capacity).transmit(startMs, frame.bytes)
      this.#delay(frame.slot, frame.twin, this.#arrivalMs(this.#busyUntilMs, frame.jitterMs))
    }
  }

  /** Returns null if the link has no queue. */
  report(nowMs: number): QueueReport | null {
    if (this.#queue === null) return null
    this.advance(nowMs)
    const { sojournMs, ...counts } = this.#counts
    const { frames, bytes } = this.#queue
    return { frames, bytes, ...counts, sojournUs: Math.round(sojournMs * 1_000) }
  }

  /** Hands all waiting frames to the delay queue, whose reader frees them. */
  close(): void {
    for (const { slot, twin } of this.#queue?.drain() ?? []) this.#delay(slot, twin, 0)
  }

  #enqueue(queue: Discipline, frame: Waiting, verdict: 'accept' | 'signal' | 'drop'): void {
    if (verdict === 'drop' || (verdict === 'signal' && !this.#mark(frame))) return this.#discard(frame)
    queue.push(frame)
    if (this.#busyUntilMs > frame.sinceMs) return
    this.#busyUntilMs = frame.sinceMs
    this.advance(frame.sinceMs)
  }

  #replaceQueue(nowMs: number): void {
    const waiting = this.#queue?.drain() ?? []
    const queue = this.#capacity && createDiscipline(this.#settings, this.#capacity.rateBps, this.#actions())
    this.#queue = queue
    for (const frame of waiting)
      if (queue === null) this.#delay(frame.slot, frame.twin, this.#arrivalMs(nowMs, frame.jitterMs))
      else this.#enqueue(queue, frame, queue.admit(nowMs, frame.bytes))
  }

  #actions(): QueueActions {
    const { memory, delayed, random } = this.#environment
    return {
      mark: (frame) => this.#mark(frame),
      drop: (frame) => this.#discard(frame),
      flowOf: ({ slot, bytes }) => flowOf(memory.view, delayed.frames.head(slot) + offloadHeaderBytes, bytes),
      random: () => this.#queueRandom?.next() ?? random()
    }
  }

  #isLost(nowMs: number): boolean {
    const { loss, bursts, trace } = this.#settings
    if (bursts !== null && this.#occurs(this.#isInBurst ? bursts.end : bursts.start))
      this.#isInBurst = !this.#isInBurst
    if (bursts !== null && this.#isInBurst) return this.#occurs(bursts.loss)
    if (trace?.lossesPpm === undefined) return this.#occurs(loss)
    return this.#occurs((trace.lossesPpm[rowAt(trace, nowMs - this.#traceStartMs)] as number) / 1e6)
  }

  /** Returns null for a frame that skips the delay. */
  #drawJitter(): number | null {
    const { reorder, jitterMs, distribution } = this.#settings
    if (this.#occurs(reorder)) return null
    return jitterMs === 0 ? 0 : deviationOf(distribution, this.#random) * jitterMs
  }

  /** Returns the arrival time of a frame whose transmission ends at `sentMs`. */
  #arrivalMs(sentMs: number, jitterMs: number | null): number {
    if (jitterMs === null) return sentMs
    const { trace } = this.#settings
    const delayMs =
      trace?.delaysUs === undefined
        ? this.#settings.delayMs
        : (trace.delaysUs[rowAt(trace, sentMs - this.#traceStartMs)] as number) / 1_000
    this.#lastDueMs = Math.max(sentMs, this.#lastDueMs, sentMs + delayMs - this.pathMs + jitterMs)
    return this.#lastDueMs
  }

  /** Returns whether a frame that passes at once could overtake one that is due, but not yet released. */
  #mayHaveOverdueFrame(nowMs: number): boolean {
    return this.#environment.delayed.nextDueMs <= Math.min(nowMs, this.#lastDelayedMs)
  }

  #delay(slot: number, twin: number, dueMs: number): void {
    this.#lastDelayedMs = dueMs
    this.#environment.delayed.push(dueMs, slot)
    if (twin >= 0) this.#environment.delayed.push(dueMs, twin)
  }

  #occurs(probability: number): boolean {
    return probability > 0 && this.#random() < probability
  }

  #mark({ slot, bytes }: Waiting): boolean {
    const { memory, delayed } = this.#environment
    const at = delayed.frames.head(slot) + offloadHeaderBytes
    if (!this.#settings.ecn || !markCongestion(memory.view, at, bytes)) return false
    this.#counts.marks++
    return true
  }

  #discard({ slot, twin }: Waiting): void {
    const { frames } = this.#environment.delayed
    this.#drop(dropReason['link-queue'], frames.head(slot), Math.min(frames.length(slot), frameSlotBytes))
    frames.release(slot)
    if (twin >= 0) frames.release(twin)
  }

  #drop(reason: DropIndex, at: number, length: number): false {
    if (reason === dropReason['link-queue']) this.#counts.drops++
    this.#dropped(reason, at, length)
    return false
  }
}
