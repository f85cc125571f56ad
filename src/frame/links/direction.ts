/**
 * Simulates one direction of a link. A frame can be lost, waits in the queue, is transmitted at the link's rate, and
 * is then delayed. Time and random numbers are inputs.
 *
 * The queue runs on its own clock: `advance` calculates each transmission for the time at which it was due. So a late
 * call changes neither the rate nor the decisions of the discipline.
 */
import { type DropIndex, dropReason } from '../drops.ts'
import { ethernetHeaderBytes } from '../ethernet.ts'
import {
  countSegments,
  type FrameSplitter,
  headersLength,
  offloadAt,
  offloadHeaderBytes
} from '../offload.ts'
import type { DelayQueue } from '../queues/delay-queue.ts'
import { flowOf } from '../queues/flow.ts'
import { frameSlotBytes } from '../queues/frame-store.ts'
import { burstWaitMs, carriesBursts, maxBurstMs, suitsBursts } from './burst.ts'
import type { BurstStore } from './burst-store.ts'
import { type Capacity, capacityOf, rowAt } from './capacity.ts'
import { createDiscipline, queueSettings } from './disciplines.ts'
import { isEcnCapable, markCongestion } from './ecn.ts'
import { type Admission, type Discipline, FrameList, type QueueActions, Waiting, wholeFrame } from './fifo.ts'
import { deviationOf } from './jitter.ts'
import { LinkRandom, seedFor } from './random.ts'
import { isTransparent, type LinkImpairment, noImpairment } from './settings.ts'

/** What the links of a forwarder share. */
export interface LinkEnvironment {
  readonly memory: { readonly bytes: Uint8Array; readonly view: DataView }
  /** Stores the waiting frames, and gets each of them with the time of its arrival. */
  readonly delayed: DelayQueue
  readonly bursts: BurstStore
  readonly splitter: FrameSplitter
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

/** Entries of sent frames that a link keeps for later frames. Only a queue that grows by more allocates new ones. */
const maxSpareEntries = 512

export class LinkDirection {
  /** Whether frames pass without any impairment. */
  isTransparent = true
  /** Whether the segments of a long TCP frame may arrive together. */
  carriesBursts = false
  /** Whether it has a delay or a rate, so that its frames can be late. */
  takesTime = false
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
  readonly #spare = new FrameList()
  /** End of the last transmission. */
  #busyUntilMs = 0
  /** Arrival time of the last frame that was not reordered. Later frames do not arrive before it. */
  #lastDueMs = 0
  /** Arrival time of the last frame that went into the delay queue. */
  #lastDelayedMs = -Infinity
  /** Slot of that frame if it is a burst, or -1. */
  #lastBurst = -1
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
    // A shorter delay applies at once, but no frame overtakes a burst that only waits for its last segment.
    const hasWaitingBurst =
      this.carriesBursts && this.#lastDueMs <= this.#busyUntilMs + this.delayMs + maxBurstMs
    if (!hasWaitingBurst) this.#lastDueMs = 0
    const isNewTrace = trace?.key !== former.trace?.key
    if (isNewTrace) this.#traceStartMs = nowMs
    const isNewRate = isNewTrace || rateBps !== former.rateBps
    if (isNewRate) {
      this.#capacity = capacityOf(rateBps, trace, this.#traceStartMs)
      this.#busyUntilMs = nowMs
    }
    if (isNewRate || queueSettings.some((name) => settings[name] !== former[name])) this.#replaceQueue(nowMs)
    this.carriesBursts = carriesBursts(settings, this.#capacity?.rateBps ?? Infinity)
    this.takesTime =
      this.#capacity !== null || settings.delayMs + settings.jitterMs > 0 || trace?.delaysUs !== undefined
  }

  /** Time by which {@link advance} must be called, so that no frame is late; Infinity: no frame waits. */
  get deadlineMs(): number {
    if (this.#queue === null || this.#queue.frames === 0) return Infinity
    return this.#settings.reorder > 0 ? this.#busyUntilMs : Math.max(this.#busyUntilMs, this.#lastDueMs)
  }

  /** Takes the frame whose offload header is at `at`. Returns true if it passes now, and the caller must forward it. */
  send(nowMs: number, at: number, length: number): boolean {
    const bytes = length - offloadHeaderBytes
    this.#seeded?.select(this.#environment.memory.bytes, at + offloadHeaderBytes, bytes)
    const verdict = this.#admit(nowMs, bytes, at, length)
    if (verdict === 'drop') return false
    const jitterMs = this.#drawJitter()
    const hasTwin = this.#occurs(this.#settings.duplicate)
    const isCorrupt = this.#occurs(this.#settings.corrupt) && bytes > ethernetHeaderBytes
    const mayPass = this.#queue === null && !hasTwin && !isCorrupt && !this.#mayHaveOverdueFrame(nowMs)
    if (mayPass && this.#arrivalMs(nowMs, jitterMs) <= nowMs) return true
    const frame = this.#store(at, length, hasTwin, isCorrupt)
    if (frame !== null) this.#accept(frame, nowMs, jitterMs, verdict)
    return false
  }

  /** Returns whether the frame whose offload header is at `at` is one for {@link sendSegments}. */
  takesSegments(at: number): boolean {
    return this.carriesBursts && suitsBursts(this.#environment.memory, at)
  }

  /** Takes a long TCP frame. Draws the same decisions for its segments as {@link send}, but stores them together. */
  sendSegments(nowMs: number, at: number, length: number): void {
    const { memory, delayed, splitter } = this.#environment
    this.#seeded?.select(memory.bytes, at + offloadHeaderBytes, length - offloadHeaderBytes)
    const count = countSegments(memory.view, at, length)
    const headerBytes = headersLength(memory.view, at)
    const fullBytes = headerBytes + memory.view.getUint16(at + offloadAt.segment, true)
    let followingBytes = length - offloadHeaderBytes + (count - 1) * headerBytes
    const slot = delayed.frames.add(this.#target, at, length)
    for (let segment = 0; segment < count; segment++) {
      const bytes = Math.min(fullBytes, followingBytes)
      followingBytes -= bytes
      const verdict = this.#admit(nowMs, bytes, at, length)
      if (verdict === 'drop') continue
      const hasTwin = this.#occurs(this.#settings.duplicate)
      const isCorrupt = this.#occurs(this.#settings.corrupt)
      let frame: Waiting | null = null
      if (hasTwin || isCorrupt) {
        splitter.start(at, length)
        splitter.skip(segment)
        splitter.next()
        frame = this.#store(splitter.at, splitter.length, hasTwin, isCorrupt)
      } else if (slot < 0) this.#drop(dropReason['delay-queue'], at, length)
      else {
        delayed.frames.hold(slot)
        frame = this.#entryFor(slot, bytes, segment)
        frame.followingBytes = followingBytes
      }
      if (frame !== null) this.#accept(frame, nowMs, 0, verdict)
    }
    if (slot >= 0) delayed.frames.release(slot)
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
      this.#transmit(this.#capacity as Capacity, frame)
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
    for (const frame of this.#queue?.drain() ?? []) this.#delay(frame, 0)
  }

  /** Decides whether `bytes` of the frame at `at` enter the link, and counts them if they are dropped. */
  #admit(nowMs: number, bytes: number, at: number, length: number): Admission {
    const { down } = this.#settings
    if (down || this.#isLost(nowMs)) {
      this.#drop(down ? dropReason['link-down'] : dropReason['link-loss'], at, length)
      return 'drop'
    }
    if (this.#busyUntilMs <= nowMs) this.advance(nowMs)
    const verdict = this.#queue?.admit(nowMs, bytes) ?? 'accept'
    if (verdict === 'drop') this.#drop(dropReason['link-queue'], at, length)
    return verdict
  }

  /** Stores a copy, because other ports may get the same bytes. Returns null if there is no room. */
  #store(at: number, length: number, hasTwin: boolean, isCorrupt: boolean): Waiting | null {
    const { frames } = this.#environment.delayed
    const slot = frames.add(this.#target, at, length)
    const twin = hasTwin && slot >= 0 ? frames.add(this.#target, at, length) : -1
    if (slot < 0 || (hasTwin && twin < 0)) this.#drop(dropReason['delay-queue'], at, length)
    if (slot < 0) return null
    const frame = this.#entryFor(slot, length - offloadHeaderBytes, wholeFrame)
    frame.twin = twin
    if (isCorrupt) {
      const bit = Math.floor(this.#random() * (frame.bytes - ethernetHeaderBytes) * 8)
      frames.flip(slot, (offloadHeaderBytes + ethernetHeaderBytes) * 8 + bit)
    }
    return frame
  }

  #entryFor(slot: number, bytes: number, segment: number): Waiting {
    const frame = this.#spare.shift() ?? new Waiting()
    frame.slot = slot
    frame.twin = -1
    frame.bytes = bytes
    frame.segment = segment
    frame.followingBytes = 0
    frame.isMarked = false
    return frame
  }

  #accept(frame: Waiting, nowMs: number, jitterMs: number | null, verdict: Admission): void {
    frame.sinceMs = nowMs
    frame.jitterMs = jitterMs
    if (this.#queue === null) this.#delay(frame, this.#arrivalMs(nowMs, jitterMs))
    else this.#enqueue(this.#queue, frame, verdict)
  }

  #transmit(capacity: Capacity, frame: Waiting): void {
    const formerDueMs = this.#lastDueMs
    this.#busyUntilMs = capacity.transmit(this.#busyUntilMs, frame.bytes)
    let dueMs = this.#arrivalMs(this.#busyUntilMs, frame.jitterMs)
    // The first segment of a burst waits for the last one. The others get the same time, because frames keep their order.
    if (frame.followingBytes > 0 && dueMs > formerDueMs && this.carriesBursts) {
      dueMs += burstWaitMs(capacity.rateBps, frame.bytes, frame.followingBytes)
      this.#lastDueMs = dueMs
    }
    this.#delay(frame, dueMs)
  }

  #enqueue(queue: Discipline, frame: Waiting, verdict: Admission): void {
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
      if (queue === null) this.#delay(frame, this.#arrivalMs(nowMs, frame.jitterMs))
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

  #delay(frame: Waiting, dueMs: number): void {
    const { delayed, bursts } = this.#environment
    if (frame.segment === wholeFrame) {
      this.#lastBurst = -1
      delayed.push(dueMs, frame.slot)
      if (frame.twin >= 0) delayed.push(dueMs, frame.twin)
    } else if (
      this.#lastBurst < 0 ||
      dueMs !== this.#lastDelayedMs ||
      !bursts.extend(this.#lastBurst, frame)
    ) {
      this.#lastBurst = bursts.add(frame)
      if (this.#lastBurst < 0) return this.#discard(frame, dropReason['delay-queue'])
      delayed.push(dueMs, this.#lastBurst)
    }
    this.#lastDelayedMs = dueMs
    this.#recycle(frame)
  }

  #occurs(probability: number): boolean {
    return probability > 0 && this.#random() < probability
  }

  #mark(frame: Waiting): boolean {
    const { memory, delayed } = this.#environment
    const at = delayed.frames.head(frame.slot) + offloadHeaderBytes
    if (!this.#settings.ecn || !isEcnCapable(memory.view, at, frame.bytes)) return false
    if (frame.segment === wholeFrame) markCongestion(memory.view, at, frame.bytes)
    else frame.isMarked = true
    this.#counts.marks++
    return true
  }

  #discard(frame: Waiting, reason: DropIndex = dropReason['link-queue']): void {
    const { frames } = this.#environment.delayed
    const { slot, twin } = frame
    this.#drop(reason, frames.head(slot), Math.min(frames.length(slot), frameSlotBytes))
    frames.release(slot)
    if (twin >= 0) frames.release(twin)
    this.#recycle(frame)
  }

  #recycle(frame: Waiting): void {
    if (this.#spare.frames < maxSpareEntries) this.#spare.push(frame)
  }

  #drop(reason: DropIndex, at: number, length: number): void {
    if (reason === dropReason['link-queue']) this.#counts.drops++
    this.#dropped(reason, at, length)
  }
}
