/** Decides when a daemon borrows and fills the reserve on the disk (disk-reserve.ts). */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { errorData } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { borrowReserve, fillReserve, hasRoomForReserve, type Space } from './disk-reserve.ts'

const fillEveryMs = 60_000
/** Interval of the checks for the end of a start. Two in a row must succeed, because names and routes follow the interface. */
const settleMs = 1_500

export class ReserveKeeper {
  readonly #dir: string
  readonly #log: Log
  /** The size of the reserve before this start has borrowed from it. */
  readonly #formerSize: Space | null
  readonly #writes = new SerialQueue()
  #fills: NodeJS.Timeout | undefined
  #checks: NodeJS.Timeout | undefined

  /** Borrows from the reserve if the disk is full. */
  constructor(dir: string, log: Log) {
    this.#dir = dir
    this.#log = log
    this.#formerSize = borrowReserve(dir)
  }

  get hasBorrowed(): boolean {
    return this.#formerSize !== null
  }

  /** Fills the reserve whenever the disk has room, and returns borrowed space once the host is attached. */
  start(isAttached: () => boolean): void {
    const fillIfRoom = async (): Promise<void> => {
      if (hasRoomForReserve(this.#dir)) await fillReserve(this.#dir)
    }
    this.#write(fillIfRoom)
    this.#fills = setInterval(() => this.#write(fillIfRoom), fillEveryMs)
    if (!this.hasBorrowed) return
    let wasAttached = false
    this.#checks = setInterval(() => {
      if (wasAttached && isAttached()) {
        clearInterval(this.#checks)
        this.#write(() => fillReserve(this.#dir))
      }
      wasAttached = isAttached()
    }, settleMs)
  }

  /** Returns only the borrowed space. Another daemon may have locked the store, and need the rest for its start. */
  async cancel(): Promise<void> {
    const size = this.#formerSize
    if (size !== null) this.#write(() => fillReserve(this.#dir, size))
    await this.#writes.settled()
  }

  /** Returns borrowed space, with the files that the daemon has deleted at its end. The store must still be locked. */
  async close(): Promise<void> {
    clearInterval(this.#fills)
    clearInterval(this.#checks)
    if (this.hasBorrowed) this.#write(() => fillReserve(this.#dir))
    await this.#writes.settled()
  }

  #write(work: () => Promise<void>): void {
    this.#writes
      .run(work)
      .catch((error: unknown) =>
        this.#log.warn('no reserve on the disk', { reason: errorData(error).message })
      )
  }
}
