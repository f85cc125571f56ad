/** Worker of packet-stream.ts: sends or receives packets until it is stopped, then reports their number. */
import { parentPort, workerData } from 'node:worker_threads'
import { sleepMicroseconds } from '#syscalls/clock.ts'
import { Epoll, epollEvents } from '#syscalls/epoll.ts'
import { allocate } from '#syscalls/libc.ts'
import { ReceiveBatch, SendBatch } from '#syscalls/sockets/mmsg.ts'
import type { PacketCount, PacketEnd } from './packet-stream.ts'

const { fd, target, bytes, stop } = workerData as PacketEnd
const slots = 64
const slotBytes = 64
/** Pause between two bursts of packets. */
const pauseMicroseconds = 200

const memory = allocate(slots * slotBytes)
const isStopped = (): boolean => Atomics.load(stop, 0) === 1

function send({ ip, port, perSecond }: NonNullable<PacketEnd['target']>): PacketCount {
  const batch = new SendBatch(memory, 0, slots, slotBytes)
  const startMs = performance.now()
  let sent = 0
  while (!isStopped()) {
    const due = ((performance.now() - startMs) / 1_000) * perSecond
    while (sent < due) {
      const count = Math.min(slots, Math.ceil(due - sent))
      for (let packet = 0; packet < count; packet++) batch.commit(batch.acquire(), bytes, ip, port)
      batch.flush(fd)
      sent += count
    }
    sleepMicroseconds(pauseMicroseconds)
  }
  return { packets: sent, seconds: (performance.now() - startMs) / 1_000 }
}

function receive(): PacketCount {
  const batch = new ReceiveBatch(memory, 0, slots, slotBytes)
  const epoll = new Epoll()
  epoll.add(fd, epollEvents.in)
  const startMs = performance.now()
  let received = 0
  while (!isStopped()) {
    epoll.wait(10)
    for (let count = slots; count === slots; received += count) count = batch.receive(fd)
  }
  epoll.close()
  return { packets: received, seconds: (performance.now() - startMs) / 1_000 }
}

// oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
parentPort?.postMessage(target === null ? receive() : send(target))
