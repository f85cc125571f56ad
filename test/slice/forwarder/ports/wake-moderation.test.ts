import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hostKeyOf } from '#core/base/derive.ts'
import type { HostId, LanKey, Mac } from '#core/base/ids.ts'
import { Election } from '#core/election/election.ts'
import { decodeMessage, encodeMessage } from '#core/election/message.ts'
import { offloadHeaderBytes } from '#frame/offload.ts'
import type { Command } from '#slice/forwarder/base/contract.ts'
import { ForwarderLoop } from '#slice/forwarder/loop.ts'
import type { OpenPort } from '#slice/forwarder/ports/ports.ts'
import { pauseMicroseconds, WakeModeration } from '#slice/forwarder/ports/wake-moderation.ts'
import { openEventfd, wake } from '#syscalls/eventfd.ts'
import { close } from '#syscalls/libc.ts'
import { recordTime } from '../../../support/time-limits.ts'

const self = hostKeyOf({ sha256: () => new Uint8Array(32) }, 'host' as HostId)
/** Frames in each turn of the loop. */
const frames = 10
/** Turns until the rate counts as high and the code is compiled, and turns that are measured. */
const firstTurns = 500
const measuredTurns = 100

/**
 * Runs a forwarder whose machine always has more frames of `bytes`. Returns the time between two turns of the loop, µs:
 * the lower quartile, because other processes can delay any turn.
 */
function turnInterval(bytes: number): number {
  const wakeFd = openEventfd()
  const portFd = openEventfd()
  for (const fd of [wakeFd, portFd]) wake(fd)
  const mac = '02:00:00:00:00:01' as Mac
  const source = { kind: 'tap', fd: portFd } as const
  const lan = 7 as LanKey
  const commands: Command[] = [
    { kind: 'lan', lan, candidates: [self], members: [self] },
    { kind: 'port', port: 1, lan, mac, source, link: null }
  ]
  const times: number[] = []
  const openPort: OpenPort = (_source, _mac, watcher, events) => {
    watcher.watch(portFd, 1, () => events.readable())
    return {
      takesOffload: false,
      receive: (arena) => {
        if (times.push(performance.now()) === firstTurns + measuredTurns) {
          commands.push({ kind: 'stop' })
          wake(wakeFd)
        }
        arena.bytes.fill(0, arena.end, arena.end + offloadHeaderBytes + bytes)
        arena.offset.fill(arena.end, 0, frames)
        arena.length.fill(offloadHeaderBytes + bytes, 0, frames)
        return frames
      },
      send: () => true,
      flush: () => undefined,
      close: () => watcher.unwatch(portFd)
    }
  }
  // The forwarder's clock does not depend on other processes.
  let nowMs = 0
  new ForwarderLoop(
    { self, udpFd: -1, wakeFd, seed: 1 },
    {
      nextCommand: () => commands.shift() ?? null,
      report: (report) => {
        if (report.kind === 'port' && !report.up) throw new Error(report.reason)
      },
      now: () => (nowMs += 0.01),
      openPort,
      election: { create: (options) => new Election(options), encode: encodeMessage, decode: decodeMessage }
    }
  ).run()
  for (const fd of [wakeFd, portFd]) close(fd)
  const last = times.slice(firstTurns)
  const intervals = last.slice(1).map((time, index) => 1_000 * (time - (last[index] as number)))
  return intervals.toSorted((a, b) => a - b)[intervals.length >> 2] as number
}

test('the forwarder pauses between small frames at a high rate', () => {
  const small = turnInterval(60)
  const long = turnInterval(1_500)
  assert.ok(small >= pauseMicroseconds, `${small} µs between turns with small frames`)
  recordTime('turn of the forwarder with long frames', long / 1_000, pauseMicroseconds / 1_000)
})

test('long frames at a high rate cause no pause', () => {
  const moderation = new WakeModeration()
  for (let ms = 0; ms < 100; ms++) moderation.add(80, 80 * 1_500)
  assert.ok(!moderation.isNeeded(100))
})

test('a frame after a burst is not delayed', () => {
  const moderation = new WakeModeration()
  for (let ms = 0; ms < 100; ms++) moderation.add(80, 80 * 60)
  assert.ok(moderation.isNeeded(100))
  assert.ok(moderation.isNeeded(103))
  moderation.add(80, 80 * 60)
  assert.ok(!moderation.isNeeded(120))
})
