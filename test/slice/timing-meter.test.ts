import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, LanKey, Mac } from '#core/base/ids.ts'
import { mergeCounters } from '#daemon/status/counters.ts'
import type { PortReport } from '#slice/forwarder/base/contract.ts'
import { TimingMeter } from '#slice/timing-meter.ts'

const idle = { isWorker: false, runMs: 0, waitMs: 0, turns: 1 }
const empty = { ports: [], drops: [], stalledMs: 0 }

/** Returns a port whose frames were each 2 ms late. */
function port(mac: string, frames: number, delayMs: number): PortReport {
  const lateness = { frames, lateMs: 2 * frames, delayMs: delayMs * frames }
  return {
    mac: mac as Mac,
    lan: 1 as LanKey,
    rxFrames: 0,
    txFrames: 0,
    rxBytes: 0,
    txBytes: 0,
    drops: [],
    lateness
  }
}

test('totals keep growing when ports and threads end, and leave out the boot', () => {
  const threads = new Map([[1, { ...idle, waitMs: 900 }]])
  const stolen = [
    [500, 900],
    [530, 910],
    [530, 930]
  ]
  const meter = new TimingMeter(
    () => new Map(threads),
    () => stolen.shift() ?? []
  )
  meter.read({ ports: [port('a', 90, 100), port('b', 10, 5)], drops: [], stalledMs: 700 }, 0)
  threads
    .set(2, { ...idle, waitMs: 203, turns: 10 })
    .set(3, { ...idle, isWorker: true, runMs: 70, waitMs: 30, turns: 30 })
  meter.read({ ports: [port('a', 1, 100)], drops: [], stalledMs: 700 }, 1_000)
  threads.delete(2)
  const drops = [
    { reason: 'link-loss', frames: 9 },
    { reason: 'delay-queue', frames: 4 }
  ] as const
  assert.deepEqual(meter.read({ ports: [], drops, stalledMs: 760 }, 2_000).timing?.total, {
    frames: 101,
    lateMs: 203,
    delayMs: 600,
    drops: 4,
    elapsedMs: 2_000,
    busyMs: 100,
    // The thread that has ended counts for half of the last second.
    waitMs: 300,
    stolenMs: 50,
    stalledMs: 60
  })
})

test('the warning of a host ends after it has caught up', () => {
  const meter = new TimingMeter(
    () => new Map([[1, idle]]),
    () => []
  )
  const warnings = [0, 10_000, 20_000].map((atMs) => {
    const counters = {
      nics: [],
      lans: [],
      trunks: [],
      threadsCpuMs: [],
      ...meter.read({ ...empty, ports: [port('a', 100, 5)] }, atMs)
    }
    return mergeCounters(new Map([['p1' as HostId, [counters]]]), String, '').behind?.length
  })
  assert.deepEqual(warnings, [1, 1, undefined])
})

test('a kernel without statistics has no timing', () => {
  assert.deepEqual(new TimingMeter(() => new Map()).read(empty, 0), {})
})
