/**
 * Adds repairs (frame/trunk/repair.ts) to the datagrams of a trunk. Their number follows the loss that the peer reports, within
 * a share of the sent bytes.
 */
import { maxPlaintextBytes } from '#frame/trunk/datagram.ts'
import { maxBlockDatagrams, maxRepairs, RepairDecoder, RepairEncoder } from '#frame/trunk/repair.ts'
import type { NativeMemory } from '#syscalls/libc.ts'

/** Share of datagrams that may be lost in spite of the repairs. */
const targetLoss = 0.0001
/** Loss that is assumed before the peer has measured it. */
const initialLoss = 0.01
/** Time after which the repairs of an incomplete block are sent. */
export const maxBlockMs = 20
/** Share of the sent bytes that repairs may add. */
const extraShare = 0.27
/** Repair bytes that are always permitted each second: interactive traffic has short blocks with many repairs. */
const freeBytesPerSecond = 65_536
const maxCreditBytes = 65_536

export class TrunkFec {
  /** Whether the two hosts share a vLAN with forward error correction. */
  isWanted = false
  /** Time at which the repairs of the current block are due. */
  deadlineMs: number = Infinity
  /** Number of lost datagrams that were computed from repairs. */
  recovered = 0
  readonly #memory: NativeMemory
  #encoder: RepairEncoder | null = null
  #decoder: RepairDecoder | null = null
  #creditBytes = 0
  #creditedMs = 0

  constructor(memory: NativeMemory) {
    this.#memory = memory
  }

  /** Adds a plaintext to the current block; returns whether the block is complete. */
  add(at: number, length: number, nowMs: number): boolean {
    const { bytes, view } = this.#memory
    this.#encoder ??= new RepairEncoder(bytes, view, maxPlaintextBytes)
    this.#encoder.add(at, length)
    this.#creditBytes += extraShare * length
    if (this.#encoder.count === 1) this.deadlineMs = nowMs + maxBlockMs
    return this.#encoder.count === maxBlockDatagrams
  }

  /**
   * Ends the current block. Calls `send` for each of its repairs, to write it and return whether it was sent.
   * `loss`: the share of datagrams that the peer misses; null: it has not measured it.
   */
  endBlock(loss: number | null, nowMs: number, send: (write: (at: number) => number) => boolean): void {
    const encoder = this.#encoder
    this.deadlineMs = Infinity
    if (encoder === null || encoder.count === 0) return
    const free = (freeBytesPerSecond * (nowMs - this.#creditedMs)) / 1_000
    this.#creditBytes = Math.min(this.#creditBytes + free, maxCreditBytes)
    this.#creditedMs = nowMs
    const count = repairsFor(encoder.count, loss ?? initialLoss)
    for (let index = 0; index < count && this.#creditBytes >= encoder.repairBytes; index++) {
      if (!send((at) => encoder.write(index, at))) break
      this.#creditBytes -= encoder.repairBytes
    }
    encoder.clear()
  }

  /** Keeps a received plaintext, once the peer sends repairs; returns false if it is known already. */
  keep(at: number, length: number): boolean {
    return this.#decoder?.keep(at, length) ?? true
  }

  /** Handles a received repair. Calls `unpack` for each plaintext that it makes known, which is then at `at`. */
  repair(at: number, length: number, unpack: (length: number) => void): void {
    const { bytes, view } = this.#memory
    this.#decoder ??= new RepairDecoder(bytes, view, maxPlaintextBytes)
    this.#decoder.repair(at, length, (plain) => {
      this.recovered++
      unpack(plain)
    })
  }

  /** Starts again with a new session, in which the sequence numbers differ. */
  reset(): void {
    this.#encoder?.clear()
    this.#decoder = null
    this.deadlineMs = Infinity
    this.recovered = 0
  }
}

/** Returns the least number of repairs that keeps the expected loss of a block below the target. */
export function repairsFor(count: number, loss: number): number {
  for (let repairs = 0; repairs < maxRepairs; repairs++)
    if (remainingLoss(count + repairs, repairs, loss) <= targetLoss) return repairs
  return maxRepairs
}

/** Returns the share of datagrams that stay lost: those of blocks with more losses than repairs. */
function remainingLoss(total: number, repairs: number, loss: number): number {
  let remaining = 0
  // Probability that exactly `lost` of all datagrams are lost.
  let probability = (1 - loss) ** total
  for (let lost = 0; lost <= total; lost++) {
    if (lost > repairs) remaining += (probability * lost) / total
    probability *= ((total - lost) / (lost + 1)) * (loss / (1 - loss))
  }
  return remaining
}
