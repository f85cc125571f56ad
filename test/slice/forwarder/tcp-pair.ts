/** Two ports in virtual time. The machine of the first sends long TCP frames to that of the second. */
import assert from 'node:assert/strict'
import { crc32 } from 'node:zlib'
import type { LanKey, Mac } from '#core/base/ids.ts'
import { checkOffload, FrameSplitter, hasOffload, offloadHeaderBytes } from '#frame/offload.ts'
import { allocateBuffers } from '#slice/forwarder/base/buffers.ts'
import type { PortImpairment } from '#slice/forwarder/base/contract.ts'
import type { Port, PortEvents } from '#slice/forwarder/base/port.ts'
import { MachinePorts, type PortEntry } from '#slice/forwarder/ports/ports.ts'
import { free } from '#syscalls/libc.ts'
import { noProbes } from './no-probes.ts'

export interface LongFrame {
  readonly payloadBytes: number
  readonly segmentBytes?: number
  readonly isIp6?: boolean
  readonly port?: number
  readonly flags?: number
}

/** A segment as the receiver's kernel gets it after the division. */
export interface Segment {
  readonly atMs: number
  readonly bytes: number
  /** Of all its bytes. */
  readonly crc: number
}

export const fullSegmentBytes = 1_448
/** The longest frame that Linux sends. */
export const fullFrame: LongFrame = { payloadBytes: 45 * fullSegmentBytes }

const payloads = Uint8Array.from({ length: 1 << 17 }, (_, at) => (at * 2_654_435_761) >>> 24)
const scratch = new Uint8Array(1 << 18)
const scratchView = new DataView(scratch.buffer)
const splitter = new FrameSplitter(scratch, scratchView, 1 << 17)
const unused = (): never => assert.fail('not used')
const ignore = (): void => undefined

export class TcpPair implements Disposable {
  readonly segments: Segment[] = []
  /** The number of segments in each frame that the receiver got. */
  readonly writes: number[] = []
  readonly ports: MachinePorts
  readonly sender: PortEntry
  readonly receiver: PortEntry
  nowMs = 0
  readonly #buffers = allocateBuffers()
  #next: LongFrame | null = null
  #sequence = 0xffff_0000
  #notify: () => void = unused

  constructor(links: readonly (PortImpairment | null)[], takesOffload = true) {
    const watcher = { watch: unused, change: unused, unwatch: unused }
    const open = (_source: unknown, _mac: Mac, _watcher: unknown, events: PortEvents): Port => {
      if (this.#notify === unused) this.#notify = () => events.readable()
      return this.#openPort(takesOffload)
    }
    this.ports = new MachinePorts(this.#buffers, watcher, open, unused, {
      frame: (_entry, at, length) => this.ports.send(1, at, length, this.nowMs),
      probes: noProbes,
      state: ignore,
      carrier: ignore,
      readerWanted: ignore,
      captured: ignore
    })
    const add = (port: number): PortEntry => {
      const mac = `02:00:00:00:00:0${port}` as Mac
      const source = { kind: 'tap', fd: -1 } as const
      return this.ports.add(
        { kind: 'port', port, lan: 7 as LanKey, mac, source, link: links[port] ?? null },
        0
      )
    }
    this.sender = add(0)
    this.receiver = add(1)
  }

  send(atMs: number, frame: LongFrame = fullFrame): void {
    this.run(atMs)
    this.nowMs = atMs
    this.#next = frame
    this.#notify()
    this.ports.receive(atMs)
  }

  /** Wakes up at each deadline until a time, as the forwarder does. */
  run(untilMs: number = Number.MAX_VALUE): void {
    while (this.ports.deadlineMs <= untilMs) {
      this.nowMs = Math.max(this.nowMs, this.ports.deadlineMs)
      this.ports.release(this.nowMs)
    }
  }

  [Symbol.dispose](): void {
    free(this.#buffers.memory)
  }

  #openPort(takesOffload: boolean): Port {
    return {
      takesOffload,
      receive: (arena) => {
        arena.offset[0] = arena.end
        arena.length[0] = this.#write(arena.end, this.#next ?? unused())
        return (arena.count = 1)
      },
      send: ({ bytes }, at, length) => {
        assert.ok(takesOffload || !hasOffload(bytes, at))
        this.#read(bytes.subarray(at, at + length))
        return true
      },
      flush: ignore,
      close: ignore
    }
  }

  /** Writes a frame whose sender uses ECN, and returns its length. */
  #write(at: number, frame: LongFrame): number {
    const { payloadBytes, segmentBytes = fullSegmentBytes, isIp6 = false, port = 1, flags = 0x18 } = frame
    const { bytes, view } = this.#buffers.memory
    const ip = at + offloadHeaderBytes + 14
    const tcp = ip + (isIp6 ? 40 : 20)
    bytes.fill(0, at, tcp + 32)
    bytes.set([1, isIp6 ? 4 : 1], at)
    view.setUint16(at + 4, segmentBytes, true)
    view.setUint16(at + 6, tcp - ip + 14, true)
    view.setUint16(at + 8, 16, true)
    view.setUint16(ip - 2, isIp6 ? 0x86dd : 0x0800)
    view.setUint16(ip, isIp6 ? 0x6020 : 0x4502)
    view.setUint8(ip + (isIp6 ? 6 : 9), 6)
    bytes.set([10, 0, 0, 1, 10, 0, 0, 2], ip + 12)
    view.setUint16(tcp, port)
    view.setUint32(tcp + 4, this.#sequence)
    bytes.set([0x80, flags], tcp + 12)
    const first = this.#sequence % 0xffff
    bytes.set(payloads.subarray(first, first + payloadBytes), tcp + 32)
    this.#sequence = (this.#sequence + payloadBytes) >>> 0
    return tcp + 32 + payloadBytes - at
  }

  #read(frame: Uint8Array): void {
    const before = this.segments.length
    scratch.set(frame)
    assert.ok(checkOffload(scratch, scratchView, 0, frame.length))
    splitter.start(0, frame.length)
    while (splitter.next()) {
      const bytes = scratch.subarray(splitter.at + offloadHeaderBytes, splitter.at + splitter.length)
      this.segments.push({ atMs: this.nowMs, bytes: bytes.length, crc: crc32(bytes) })
    }
    this.writes.push(this.segments.length - before)
  }
}
