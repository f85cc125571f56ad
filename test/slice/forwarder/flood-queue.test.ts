/** Broadcast frames on a large vLAN, in a forwarder whose clock advances only with each copy to a machine. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostKey, LanKey, Mac } from '#core/base/ids.ts'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import { portBatch } from '#slice/forwarder/base/buffers.ts'
import type { Command } from '#slice/forwarder/base/contract.ts'
import type { Arena } from '#slice/forwarder/base/port.ts'
import { ForwarderLoop } from '#slice/forwarder/loop.ts'
import type { OpenPort } from '#slice/forwarder/ports/ports.ts'
import { openEventfd, wake } from '#syscalls/eventfd.ts'
import { close } from '#syscalls/libc.ts'
import { ipv6Frames } from '../../frame/ipv6-frames.ts'

const self = '00112233aabbccdd' as HostKey
/** It does not fit into a signed number of 32 bits. */
const lan = 0xf0000007 as LanKey
const copyMs = 0.005
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i)
const macs = upTo(100).map((i) => `02:00:00:00:00:${String(i).padStart(2, '0')}` as Mac)
const broadcast = 'ff:ff:ff:ff:ff:ff'

interface Frame {
  readonly to: string
  readonly id: number
  /** Its type and payload are those of this frame. */
  readonly like?: Buffer
}

function write(arena: Arena, from: Mac, { to, id, like }: Frame): void {
  const frame = Buffer.alloc(offloadHeaderBytes + 100)
  frame.write(`${to}${from}88b5`.replaceAll(':', ''), offloadHeaderBytes, 'hex')
  like?.copy(frame, offloadHeaderBytes + 12, 12)
  frame.writeUInt32BE(id, frame.length - 4)
  arena.bytes.set(frame, arena.end)
  arena.offset[arena.count] = arena.end
  arena.length[arena.count++] = frame.length
  arena.end += frame.length
}

/** Runs turns of the loop. `sends` returns the frames of a machine in a turn. The commands `setup` follow those for the ports. */
function forward(
  turns: number,
  sends: (machine: number, turn: number) => readonly Frame[],
  setup: readonly Command[] = []
) {
  const wakeFd = openEventfd()
  const commands: Command[] = [{ kind: 'lan', lan, candidates: [self], members: [self] }]
  for (const [port, mac] of macs.entries())
    commands.push({ kind: 'port', port, lan, mac, source: { kind: 'tap', fd: -1 }, link: null })
  commands.push(...setup)
  const received = macs.map(() => [] as { id: number; turn: number }[])
  const wakers: (() => void)[] = []
  let nowMs = 0
  let turn = -1
  let turnBeganMs = 0
  let longestTurnMs = 0
  let dropped = 0
  const openPort: OpenPort = (_source, mac, _watcher, events) => {
    const machine = wakers.push(() => events.readable()) - 1
    return {
      takesOffload: false,
      receive: (arena) => sends(machine, turn).map((frame) => write(arena, mac, frame)).length,
      send: ({ bytes }, offset, length) => {
        nowMs += copyMs
        received[machine]?.push({ id: new DataView(bytes.buffer).getUint32(offset + length - 4), turn })
        return true
      },
      flush: () => undefined,
      close: () => undefined
    }
  }
  const beginTurn = (): null => {
    longestTurnMs = Math.max(longestTurnMs, nowMs - turnBeganMs)
    turnBeganMs = nowMs
    if (++turn === turns) commands.push({ kind: 'status', id: 1 }, { kind: 'stop' })
    for (const waker of wakers) waker()
    wake(wakeFd)
    return null
  }
  wake(wakeFd)
  new ForwarderLoop(
    { self, udpFd: -1, wakeFd, seed: 1 },
    {
      nextCommand: () => commands.shift() ?? beginTurn(),
      report: (report) => {
        if (report.kind === 'status')
          dropped = report.drops.find(({ reason }) => reason === 'flood-queue')?.frames ?? 0
      },
      now: () => nowMs,
      openPort,
      election: { create: (options) => new Election(options), encode: encodeMessage, decode: decodeMessage }
    }
  ).run()
  close(wakeFd)
  return { received, longestTurnMs, dropped }
}

const batch = upTo(portBatch).map((id) => ({ to: broadcast, id }))

test('a burst of broadcast frames reaches every other machine once, and in order', () => {
  const { received } = forward(60, (machine, turn) =>
    machine === 7 && turn < 2 ? batch.slice(turn * 32, turn * 32 + 32) : []
  )
  for (const [machine, frames] of received.entries())
    assert.deepEqual(
      frames.map(({ id }) => id),
      machine === 7 ? [] : upTo(portBatch)
    )
})

test('a broadcast storm delays neither the loop nor other machines, and its lost frames are counted', () => {
  const others = [
    { to: macs[2] as Mac, id: 1_000 },
    { to: broadcast, id: 1_001 }
  ]
  const { received, longestTurnMs, dropped } = forward(60, (machine, turn) => {
    if (machine === 0) return batch
    return machine === 1 && turn === 50 ? others : []
  })
  assert.ok(longestTurnMs < 2, `a turn took ${longestTurnMs} ms`)
  assert.deepEqual(
    received[2]?.filter(({ id }) => id >= 1_000),
    others.map(({ id }) => ({ id, turn: 50 }))
  )
  assert.ok(dropped > 1_000, `${dropped} frames were dropped`)
})

test('a broadcast frame does not wait for the multicast frames of all other machines', () => {
  const { received } = forward(20, (machine, turn) => {
    if (machine === 1) return turn === 1 ? [{ to: broadcast, id: 1_000 }] : []
    return turn === 0 ? upTo(4).map((id) => ({ to: '33:33:00:00:00:16', id })) : []
  })
  assert.ok(received[2]?.some(({ id }) => id === 1_000))
})

/** Returns the frames that reach machine 1, which has another group, machine 2, which has theirs, and machine 3. */
function announce(...setup: Command[]): string[][] {
  const names = Object.keys(ipv6Frames)
  const frames = Object.values(ipv6Frames).map((like, id) => ({ to: '33:33:00:00:00:01', id, like }))
  const { received } = forward(20, (machine, turn) => (machine === 0 && turn === 0 ? frames : []), [
    { kind: 'port-groups', port: 1, groups: [7] },
    { kind: 'port-groups', port: 2, groups: [7, 0x12_3456] },
    ...setup
  ])
  return received.slice(1, 4).map((got) => names.filter((_, id) => got.some((frame) => frame.id === id)))
}

test('a large vLAN sends announcements only to ports that may listen', () => {
  assert.deepEqual(announce(), [
    ['resolution', 'query'],
    ['duplicateProbe', 'resolution', 'reportV1', 'query'],
    Object.keys(ipv6Frames)
  ])
})

test('a hub, a vLAN of 32 vNICs, and a port whose groups become unknown get all announcements', () => {
  const causes: Command[][] = [
    [{ kind: 'lan', lan, candidates: [self], members: [self], isHub: true }],
    upTo(macs.length - 32).map((i) => ({ kind: 'port-remove', port: 32 + i })),
    [{ kind: 'port-groups', port: 1, groups: null }]
  ]
  for (const cause of causes) assert.deepEqual(announce(...cause)[0], Object.keys(ipv6Frames))
})
