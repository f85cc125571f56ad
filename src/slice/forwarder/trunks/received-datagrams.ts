/** Received datagrams that are decrypted in one call, each with its session and source. */
import type { Ip } from '#syscalls/sockets/socket-address.ts'
import { DatagramBatch, maxBatchedDatagrams } from '../crypto/datagram-cipher.ts'
import type { Trunk } from './trunk.ts'
import type { Phase, TrunkSession } from '../crypto/trunk-session.ts'

export class ReceivedDatagrams {
  /** By the index of the datagram: offset and length of the whole datagram, and its source. */
  readonly at: Uint32Array = new Uint32Array(maxBatchedDatagrams)
  readonly length: Uint32Array = new Uint32Array(maxBatchedDatagrams)
  readonly ip: Ip[] = []
  readonly port: Uint16Array = new Uint16Array(maxBatchedDatagrams)
  readonly trunk: Trunk[] = []
  readonly session: TrunkSession[] = []
  readonly #phase: Phase[] = []
  readonly #batch = new DatagramBatch('open')
  #count = 0

  get isFull(): boolean {
    return this.#count === maxBatchedDatagrams
  }

  /** Adds a datagram; returns false if its session has no key for it or has received it before. */
  add(
    trunk: Trunk,
    session: TrunkSession,
    at: number,
    length: number,
    ip: Ip,
    port: number,
    nowMs: number
  ): boolean {
    const phase = session.open(this.#batch, at, length, nowMs)
    if (phase === null) return false
    const index = this.#count++
    this.trunk[index] = trunk
    this.session[index] = session
    this.#phase[index] = phase
    this.at[index] = at
    this.length[index] = length
    this.ip[index] = ip
    this.port[index] = port
    return true
  }

  /** Decrypts the added datagrams and returns their number. The next `add` overwrites them. */
  decrypt(): number {
    const count = this.#count
    this.#count = 0
    this.#batch.run()
    return count
  }

  /** Returns whether a decrypted datagram is authentic and new, and records it. */
  accept(index: number, nowMs: number): boolean {
    const session = this.session[index] as TrunkSession
    return (
      this.#batch.isAuthentic(index) &&
      session.accept(this.#phase[index] as Phase, this.at[index] as number, nowMs)
    )
  }
}
