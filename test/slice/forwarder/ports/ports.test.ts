import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { LanKey, Mac } from '#core/base/ids.ts'
import { allocateBuffers } from '#slice/forwarder/base/buffers.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { type Arena, type Port, type PortEvents } from '#slice/forwarder/base/port.ts'
import { noProbes } from '../no-probes.ts'
import { MachinePorts, type MachinePortsEvents } from '#slice/forwarder/ports/ports.ts'
import { free } from '#syscalls/libc.ts'

const buffers = allocateBuffers()
after(() => free(buffers.memory))

/** A machine that sends numbered frames and records when it receives each. */
class Machine implements Port {
  readonly takesOffload = false
  isPolled = false
  readonly #events: PortEvents
  readonly #bytes: Uint8Array
  #given: number[] = []
  readonly got: (readonly [number: number, atMs: number])[] = []
  readonly #now: () => number

  constructor(events: PortEvents, now: () => number) {
    this.#events = events
    this.#bytes = buffers.memory.bytes
    this.#now = now
  }

  give(number: number): void {
    this.#given.push(number)
    if (!this.isPolled) this.#events.readable()
  }

  receive(arena: Arena): number {
    const given = this.#given
    this.#given = []
    for (const number of given) {
      const length = offloadHeaderBytes + 60
      this.#bytes.fill(0, arena.end, arena.end + length)
      this.#bytes[arena.end + length - 1] = number
      arena.offset[arena.count] = arena.end
      arena.length[arena.count++] = length
      arena.end += length
    }
    return given.length
  }

  send(_arena: Arena, offset: number, length: number): boolean {
    this.got.push([this.#bytes[offset + length - 1] as number, this.#now()])
    return true
  }

  flush(): void {
    // Every frame was recorded on arrival.
  }

  close(): void {
    // The machine keeps no frames.
  }
}

test('counts the frames of a closed port', () => {
  const unused = (): never => assert.fail('not used')
  const watcher = { watch: unused, change: unused, unwatch: unused }
  const ports = new MachinePorts(buffers, watcher, unused, unused, {
    frame: unused,
    state: unused,
    probes: noProbes,
    carrier: unused,
    readerWanted: unused,
    captured: unused
  })
  const before = buffers.drops.of('port-closed')
  ports.send(3, buffers.arenaAt + offloadHeaderBytes, 60, 0)
  assert.equal(buffers.drops.of('port-closed') - before, 1)
})

test('delays each frame by exactly the sum of both links', () => {
  let nowMs = 0
  const machines: Machine[] = []
  const unused = (): never => assert.fail('not used')
  const watcher = { watch: unused, change: unused, unwatch: unused }
  const open = (_source: unknown, _mac: unknown, _watcher: unknown, events: PortEvents): Port => {
    const machine = new Machine(events, () => nowMs)
    machines.push(machine)
    return machine
  }
  const ports = new MachinePorts(buffers, watcher, open, unused, {
    frame: (entry, at, length) => ports.send(1 - entry.index, at, length, nowMs),
    state: () => undefined,
    probes: noProbes,
    carrier: unused,
    readerWanted: unused,
    captured: unused
  })
  for (const [port, delayMs] of [10, 5].entries()) {
    const mac = `02:00:00:00:00:0${port}` as Mac
    ports.add(
      {
        kind: 'port',
        port,
        lan: 7 as LanKey,
        mac,
        source: { kind: 'tap', fd: -1 },
        link: { delayMs }
      },
      0
    )
  }
  const [first, second] = machines as [Machine, Machine]
  const sent = Array.from({ length: 50 }, (_, number) => [number, number * 4] as const)
  let next = 0
  // Waits for the next deadline, as the forwarder's loop does.
  while (next < sent.length || ports.deadlineMs < Infinity) {
    const [number, atMs] = sent[next] ?? [0, Infinity]
    nowMs = Math.min(atMs, ports.deadlineMs)
    if (nowMs === atMs) {
      first.give(number)
      second.give(number)
      next++
    }
    ports.receive(nowMs)
    ports.release(nowMs)
  }
  const expected = sent.map(([number, atMs]) => [number, atMs + 15])
  assert.deepEqual(second.got, expected)
  assert.deepEqual(first.got, expected)
})

/** Returns ports that pass the frames of their machines to `frame`. */
function portsOfMachines(frame: MachinePortsEvents['frame']): { ports: MachinePorts; machines: Machine[] } {
  const machines: Machine[] = []
  const unused = (): never => assert.fail('not used')
  const watcher = { watch: unused, change: unused, unwatch: unused }
  const open = (_source: unknown, _mac: unknown, _watcher: unknown, events: PortEvents): Port => {
    const machine = new Machine(events, () => 0)
    machines.push(machine)
    return machine
  }
  const events = {
    frame,
    state: () => undefined,
    carrier: unused,
    readerWanted: unused,
    captured: unused,
    probes: noProbes
  }
  return { ports: new MachinePorts(buffers, watcher, open, unused, events), machines }
}

test('receives from polled ports twice per millisecond', () => {
  const received: number[] = []
  const { ports, machines } = portsOfMachines((_entry, at, length) =>
    received.push(buffers.memory.bytes[at + length - 1] as number)
  )
  const mac = '02:00:00:00:00:01' as Mac
  ports.add({ kind: 'port', port: 1, lan: 7 as LanKey, mac, source: { kind: 'tap', fd: -1 }, link: null }, 0)
  const [machine] = machines as [Machine]
  machine.give(1)
  machine.isPolled = true
  ports.receive(10)
  machine.give(2)
  assert.equal(ports.deadlineMs, 10.5)
  ports.receive(10.4)
  assert.deepEqual(received, [1])
  ports.receive(10.5)
  assert.deepEqual(received, [1, 2])
  assert.equal(ports.deadlineMs, 11)
  machine.isPolled = false
  ports.receive(11)
  assert.equal(ports.deadlineMs, Infinity)
})

test('counts the frames, bytes and drops of each port', () => {
  const { ports, machines } = portsOfMachines((entry, at, length) =>
    ports.send(1 - entry.index, at, length, 0)
  )
  const before = buffers.drops.of('link-down')
  for (const [port, link] of [null, { down: true }].entries()) {
    const mac = `02:00:00:00:00:0${port}` as Mac
    ports.add({ kind: 'port', port, lan: 7 as LanKey, mac, source: { kind: 'tap', fd: -1 }, link: null }, 0)
    ports.setLink(port, link, 0)
  }
  machines[0]?.give(1)
  machines[0]?.give(2)
  ports.receive(0)
  ports.setLink(1, null, 0)
  machines[0]?.give(3)
  ports.receive(0)
  assert.deepEqual(
    ports
      .reports(0)
      .map(({ txFrames, txBytes, rxFrames, rxBytes }) => [txFrames, txBytes, rxFrames, rxBytes]),
    [
      [3, 180, 0, 0],
      [0, 0, 1, 60]
    ]
  )
  assert.deepEqual(ports.reports(0)[1]?.drops, [{ reason: 'link-down', frames: 2 }])
  assert.equal(buffers.drops.of('link-down') - before, 2)
})

test('reports how late the frames of a link left', () => {
  const { ports, machines } = portsOfMachines(() => undefined)
  const mac = '02:00:00:00:00:01' as Mac
  const link = { delayMs: 10 }
  ports.add({ kind: 'port', port: 1, lan: 7 as LanKey, mac, source: { kind: 'tap', fd: -1 }, link }, 0)
  for (const atMs of [0, 3]) {
    machines[0]?.give(1)
    ports.receive(atMs)
  }
  ports.release(14)
  assert.deepEqual(ports.reports(14)[0]?.lateness, { frames: 2, lateMs: 5, delayMs: 20 })
})
