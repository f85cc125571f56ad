/**
 * Sends a numbered datagram every few milliseconds from each of two network namespaces to the other and records
 * arrivals. It is a separate thread, so that both ends have one clock and the benchmark cannot delay it.
 */
import { parentPort, receiveMessageOnPort, workerData } from 'node:worker_threads'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { Epoll, epollEvents } from '#syscalls/epoll.ts'
import { allocate, close } from '#syscalls/libc.ts'
import { ReceiveBatch, SendBatch } from '#syscalls/sockets/mmsg.ts'
import { inNetworkNamespace } from '#syscalls/netns.ts'
import { openUdp } from '#syscalls/sockets/udp.ts'
import type { FlowAnswer, FlowOrder, FlowPlan, OneWay } from './flow.ts'

/** Datagrams in a row in each direction, sent after a mark, that prove a working path. */
const throughFrames = 30
/** Frames that arrive later count as lost. */
const restMs = 300
const slots = 32
const slotBytes = 64

const plan = workerData as FlowPlan
const port = parentPort
if (port === null) throw new Error('runs in a worker thread')

/** One end: its socket, and its sent and received datagrams. */
class End {
  readonly fd: number
  readonly port: number
  readonly sentMs: number[] = []
  /** First arrival by number. */
  readonly arrivedMs = new Map<number, number>()
  doubled = 0
  /** The newest received number, and the length of the gapless run up to it since the mark. */
  newest = -1
  inRow = 0
  readonly #ip: number
  readonly #memory = allocate(2 * slots * slotBytes)
  readonly #received = new ReceiveBatch(this.#memory, 0, slots, slotBytes)
  readonly #batch = new SendBatch(this.#memory, slots * slotBytes, slots, slotBytes)

  constructor(namespace: string, ip: string) {
    const socket = inNetworkNamespace(namespace, () => openUdp(0, 0))
    this.fd = socket.fd
    this.port = socket.port
    this.#ip = parseIpv4(ip) as number
  }

  send(to: End): void {
    const slot = this.#batch.acquire()
    this.#memory.view.setUint32(this.#batch.at(slot), this.sentMs.length)
    this.sentMs.push(now())
    this.#batch.commit(slot, 4, to.#ip, to.port)
    this.#batch.flush(this.fd)
  }

  /** Receives queued datagrams; numbers from `mark` on count for the run. */
  receive(mark: number): void {
    for (let count = this.#received.receive(this.fd); count > 0; count = this.#received.receive(this.fd)) {
      for (let slot = 0; slot < count; slot++)
        this.#take(this.#memory.view.getUint32(this.#received.at(slot)), mark)
    }
  }

  #take(number: number, mark: number): void {
    if (this.arrivedMs.has(number)) {
      this.doubled++
      return
    }
    this.arrivedMs.set(number, now())
    this.inRow = number < mark ? 0 : number === this.newest + 1 ? this.inRow + 1 : 1
    this.newest = number
  }
}

const ends = plan.ends.map(({ namespace, ip }) => new End(namespace, ip)) as [End, End]
const [left, right] = ends
const epoll = new Epoll()
for (const end of ends) epoll.add(end.fd, epollEvents.in)
let mark = Infinity
/** Lower numbers belong to the start, in which addresses are resolved. */
let first = Infinity
let endMs = Infinity
let nextMs = now()
while (now() < endMs) {
  epoll.wait(Math.max(0, nextMs - now()))
  for (const end of ends) end.receive(mark)
  if (now() >= nextMs && endMs === Infinity) {
    left.send(right)
    right.send(left)
    nextMs = Math.max(nextMs + plan.everyMs, now())
  } else if (now() >= nextMs) nextMs += plan.everyMs
  if (ends.every((end) => end.inRow >= throughFrames)) {
    post({ kind: 'flowing' })
    first = Math.min(first, left.sentMs.length - throughFrames)
    mark = Infinity
    for (const end of ends) end.inRow = 0
  }
  for (let order = take(); order !== null; order = take()) {
    if (order.kind === 'stop') endMs = now() + restMs
    else {
      mark = left.sentMs.length
      for (const end of ends) end.inRow = 0
    }
  }
}
post({ kind: 'done', ways: [oneWay(left, right), oneWay(right, left)] })
for (const end of ends) close(end.fd)
epoll.close()

/** Returns milliseconds that are comparable between threads. */
function now(): number {
  return performance.timeOrigin + performance.now()
}

function oneWay(from: End, to: End): OneWay {
  return {
    sentMs: from.sentMs.slice(first),
    arrivedMs: from.sentMs.map((_, number) => to.arrivedMs.get(number) ?? null).slice(first),
    doubled: to.doubled
  }
}

function take(): FlowOrder | null {
  return (receiveMessageOnPort(port as NonNullable<typeof port>)?.message as FlowOrder | undefined) ?? null
}

function post(answer: FlowAnswer): void {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- a thread, not a window
  port?.postMessage(answer)
}
