import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LanKey } from '#core/base/ids.ts'
import { ClockJumps, restoreMs, suspendMs } from '#slice/forwarder/crypto/clock-jumps.ts'
import { bootClockMs } from '#syscalls/clock.ts'
import { needs } from '../../support/abilities.ts'
import { World } from '../../slice/forwarder/world.ts'

/** A machine whose clocks run together until one of them jumps. */
class Machine {
  readonly #jumps = new ClockJumps()
  now = 1_000
  bootAheadMs = 5
  wallAheadMs = 1e12

  /** Reads the clocks, with a delay before the last one. */
  check(delayMs = 0): boolean {
    const before = this.now
    this.now += delayMs
    return this.#jumps.check(before, before + this.bootAheadMs, before + this.wallAheadMs, this.now)
  }
}

test('a suspend and a restored snapshot are detected, once each', () => {
  const machine = new Machine()
  assert.equal(machine.check(), false)
  machine.bootAheadMs += suspendMs + 1
  assert.deepEqual([machine.check(), machine.check()], [true, false])
  machine.wallAheadMs += restoreMs + 1
  assert.deepEqual([machine.check(), machine.check()], [true, false])
})

test('delays of the thread and corrections of the wall clock are no jumps', () => {
  const machine = new Machine()
  for (const delayMs of [0, 40, 0, 60_000, 0]) assert.equal(machine.check(delayMs), false)
  for (const stepMs of [restoreMs, -3_600_000, 500]) {
    machine.wallAheadMs += stepMs
    assert.equal(machine.check(), false)
  }
  machine.bootAheadMs += suspendMs + 1
  assert.deepEqual([machine.check(60_000), machine.check()], [false, true])
})

test('the boot clock runs with the monotonic one', () => {
  const aheadMs = bootClockMs() - performance.now()
  for (let i = 0; i < 1_000; i++) assert.ok(Math.abs(bootClockMs() - performance.now() - aheadMs) < suspendMs)
})

test('trunks get new sessions after a suspend', { ...needs('TAP devices'), timeout: 60_000 }, async () => {
  await using world = new World('vj-', new URL('./suspending-worker.ts', import.meta.url))
  const first = world.add()
  const second = world.add()
  world.connect(first, second)
  world.configure()
  const ups = (): boolean[] => first.reports.flatMap((report) => (report.kind === 'trunk' ? [report.up] : []))
  const wanted = (): boolean => first.reports.some(({ kind }) => kind === 'trunk-wanted')
  await world.until('the trunk', () => ups().at(-1) === true)
  assert.equal(wanted(), false)
  first.forwarder.post({ kind: 'lan-remove', lan: 0 as LanKey })
  await world.until('its end', wanted)
  assert.deepEqual(ups(), [true, false])
  world.connect(first, second)
  await world.until('a new trunk', () => ups().at(-1) === true)
})
