/** Tests the notices by which the hosts of a cable agree on its carrier. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostKey, LanKey } from '#core/base/ids.ts'
import { controlType } from '#frame/trunk/control.ts'
import { cableCheckMs, cableNoticeMs, Carriers } from '#slice/forwarder/ports/carriers.ts'
import type { PortEntry } from '#slice/forwarder/ports/ports.ts'

const lan = 1 as LanKey
const here = '1' as HostKey
const there = '2' as HostKey
const stranger = '3' as HostKey
const newEnd = (): PortEntry =>
  ({ lan, claim: 1, port: null, hasCarrier: true, isReportedUp: true, isUnplugged: false }) as PortEntry

test('the carrier stays off while notices of a member arrive, and returns when they end', () => {
  const near = newEnd()
  const far = newEnd()
  let nowMs = 0
  let from = here
  const receiver = new Carriers(
    [far],
    () => assert.fail('its end is up'),
    () => 0
  )
  const sender = new Carriers(
    [near],
    (to, item) => {
      if (to === there) receiver.receive(from, item, nowMs)
    },
    () => 0
  )
  const command = { kind: 'lan', lan, candidates: [], members: [here, there], isCable: true } as const
  const run = (ms: number): boolean => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += cableCheckMs)
      for (const one of [sender, receiver]) one.check(nowMs)
    return far.hasCarrier
  }
  for (const one of [sender, receiver]) one.configure(command)
  near.isReportedUp = false
  assert.deepEqual([run(cableCheckMs), run(3 * cableNoticeMs), near.hasCarrier], [false, false, true])
  near.isReportedUp = true
  assert.equal(run(cableCheckMs), true)
  near.isReportedUp = false
  assert.equal(run(cableCheckMs), false)
  from = stranger
  assert.equal(run(cableNoticeMs), true)
  from = here
  assert.equal(run(cableNoticeMs), false)
  receiver.configure({ ...command, isCable: false })
  assert.deepEqual([run(cableCheckMs), receiver.deadlineMs], [true, Infinity])
})

test('the carrier stays off while the host of the other end is silent', () => {
  const end = newEnd()
  let nowMs = 0
  let silenceMs = 0
  const carriers = new Carriers(
    [end],
    () => assert.fail('its end is up'),
    () => silenceMs
  )
  const run = (ms: number, isInContact: boolean): boolean => {
    for (const endMs = nowMs + ms; nowMs < endMs; nowMs += cableCheckMs) {
      silenceMs = isInContact ? 0 : silenceMs + cableCheckMs
      carriers.check(nowMs)
    }
    return end.hasCarrier
  }
  carriers.configure({ kind: 'lan', lan, candidates: [], members: [here, there], isCable: true })
  assert.equal(run(3 * cableNoticeMs, false), true)
  carriers.receive(there, { type: controlType.cableEnd, lan, body: Uint8Array.of(0) }, nowMs)
  silenceMs = 0
  assert.equal(run(3 * cableNoticeMs, false), false)
  assert.equal(run(cableNoticeMs / 2, true), false)
  // The host is back, and does not repeat its notice.
  assert.equal(run(cableNoticeMs, true), true)
})
