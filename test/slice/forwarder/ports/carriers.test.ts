/** Tests the notices by which the hosts of a cable agree on its carrier. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostKey, LanKey } from '#core/base/ids.ts'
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
  const receiver = new Carriers([far], () => assert.fail('its end is up'))
  const sender = new Carriers([near], (to, item) => {
    if (to === there) receiver.receive(from, item, nowMs)
  })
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
