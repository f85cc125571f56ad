/**
 * The UDP socket of all trunks, which sends and receives in batches. Control datagrams are sent separately, first, and
 * marked CS6 (RFC 4594).
 */
import { datagramHeaderBytes } from '#frame/trunk/datagram.ts'
import { type DropCounters, dropReason } from '#frame/drops.ts'
import { ReceiveBatch, SendBatch } from '#syscalls/sockets/mmsg.ts'
import type { Ip } from '#syscalls/sockets/socket-address.ts'
import { boundPort, supportsSegmentation, enableCoalescing, ErrorQueue } from '#syscalls/sockets/udp.ts'
import {
  batchSlots,
  dataSlots,
  controlSlots,
  type Buffers,
  receiveSlotBytes,
  receiveSlots,
  slotBytes
} from '../base/buffers.ts'
import type { ThreadDescriptors } from '../base/contract.ts'
import { sealing } from '../crypto/datagram-cipher.ts'
import { ThreadLinks } from '../threads/thread-links.ts'

/** IP type of service of control datagrams: class selector 6. */
const tosCs6 = 0xc0

export class TrunkSocket {
  /** The socket that sends. */
  readonly fd: number
  /** All sockets that receive. */
  readonly sockets: readonly number[]
  /** The port of the second socket; null: there is only one. */
  readonly ownPort: number | null
  /** Null: this is the only forwarding thread of the VIOLIN. */
  readonly links: ThreadLinks | null
  readonly received: ReceiveBatch
  readonly errors: ErrorQueue = new ErrorQueue()
  readonly #drops: DropCounters
  readonly #data: SendBatch
  readonly #control: SendBatch
  readonly #relay: SendBatch

  constructor(fd: number, buffers: Buffers, threads?: ThreadDescriptors) {
    const ownSocket = threads?.socket
    this.fd = fd
    this.links = threads === undefined ? null : new ThreadLinks(threads, buffers.memory, buffers.passedAt)
    this.sockets = ownSocket === undefined ? [fd] : [fd, ownSocket]
    this.ownPort = ownSocket === undefined ? null : boundPort(ownSocket)
    this.#drops = buffers.drops
    const segmented = supportsSegmentation(fd)
    this.received = new ReceiveBatch(buffers.memory, buffers.receiveAt, receiveSlots, receiveSlotBytes)
    this.#data = new SendBatch(buffers.memory, buffers.dataAt, dataSlots, slotBytes, { segmented })
    this.#control = new SendBatch(buffers.memory, buffers.controlAt, controlSlots, slotBytes, { tos: tosCs6 })
    this.#relay = new SendBatch(buffers.memory, buffers.relayAt, batchSlots, slotBytes, { segmented })
    if (fd >= 0) for (const socket of this.sockets) enableCoalescing(socket)
  }

  /** Returns a slot for a data datagram, or -1 if none is free: then flush first. */
  acquireData(): number {
    return this.#data.acquire()
  }

  /** Returns the offset of a data slot's datagram. */
  dataAt(slot: number): number {
    return this.#data.at(slot)
  }

  commitData(slot: number, length: number, ip: Ip, port: number, uplink = 0): void {
    this.#data.commit(slot, length, ip, port, uplink)
  }

  /** Returns a slot for a control datagram; sends the queued ones if none is free. */
  acquireControl(): number {
    const slot = this.#control.acquire()
    if (slot >= 0) return slot
    this.flushControl()
    return this.#control.acquire()
  }

  controlAt(slot: number): number {
    return this.#control.at(slot)
  }

  commitControl(slot: number, length: number, ip: Ip, port: number, uplink = 0): void {
    this.#control.commit(slot, length, ip, port, uplink)
  }

  /** Returns a slot for a relay datagram; sends the queued ones if none is free. */
  acquireRelay(): number {
    const slot = this.#relay.acquire()
    if (slot >= 0) return slot
    this.#send(this.#relay)
    return this.#relay.acquire()
  }

  relayAt(slot: number): number {
    return this.#relay.at(slot)
  }

  commitRelay(slot: number, length: number, ip: Ip, port: number, uplink = 0): void {
    this.#relay.commit(slot, length, ip, port, uplink)
  }

  flushControl(): void {
    if (this.#control.used === 0) return
    sealing.run()
    this.#control.flush(this.fd)
  }

  /** Sends the queued datagrams, control first. Close open datagrams before this call. */
  flush(): void {
    this.flushControl()
    for (const batch of [this.#relay, this.#data]) if (batch.used > 0) this.#send(batch)
  }

  #send(batch: SendBatch): void {
    sealing.run()
    const before = batch.dropped
    batch.flush(this.fd)
    if (batch.dropped > before) this.#drops.add(dropReason['send-failed'], batch.dropped - before)
  }
}

/** Returns the offset of a datagram's plaintext. */
export function plaintextAt(datagram: number): number {
  return datagram + datagramHeaderBytes
}
