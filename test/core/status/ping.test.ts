import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { findPingFailure, type PingEvidence } from '#core/status/ping.ts'
import type { Spec } from '#core/spec/spec.ts'

const hosts = Array.from({ length: 9 }, (_, index) => `h${index + 1}` as HostId)
const [vswitch, self, peer] = hosts as [HostId, HostId, HostId]
const specOf = (eligible: readonly HostId[]): Spec =>
  ({ name: 'net', lans: [{ name: 'lan1', hosts: eligible }], entities: [] }) as unknown as Spec
const port = (entity: string, isAttached = true) => ({ entity, nic: 'eth0', isAttached })
const reply = { kind: 'reply', rttMs: 1, isSourceDown: false, isDown: false, deniedBy: null } as const

function failureOf(changes: Partial<PingEvidence>): string | null {
  const failure = findPingFailure({
    spec: specOf([vswitch]),
    self,
    peer,
    vswitch,
    remote: null,
    route: { lan: 'lan1', source: port('h2'), destination: port('h3') },
    outcome: { kind: 'no-reply' },
    hasTrunk: () => true,
    nameOf: String,
    ...changes
  })
  return failure && `${failure.step}: ${failure.detail}`
}

test('a ping without a reply names the first step that fails', () => {
  const cases: readonly (readonly [Partial<PingEvidence>, string])[] = [
    [{ outcome: { kind: 'no-port' }, vswitch: null }, 'own-port: this host is not attached'],
    [{ vswitch: null, hasTrunk: () => false }, 'vswitch: lan1 has no vSwitch'],
    [{ hasTrunk: () => false }, 'path: this host has no path to the vSwitch on h1'],
    [
      { vswitch: null, remote: { vswitch, isRunning: true } },
      'path: this host has no path to the vSwitch on h1'
    ],
    [{ vswitch: self, hasTrunk: () => false }, 'path: this host has no path to h3'],
    [{ remote: { vswitch, isRunning: false } }, 'other-port: h3 is not attached'],
    [{ remote: { vswitch: null, isRunning: true } }, 'path: h3 has no path to the vSwitch on h1'],
    [{}, 'path: no reply from h3 through the vSwitch on h1']
  ]
  for (const [evidence, expected] of cases) assert.equal(failureOf(evidence), expected)
})

test('a reply outweighs all reports', () => {
  assert.equal(failureOf({ outcome: reply, vswitch: null, hasTrunk: () => false }), null)
})

test('without a frame, only a known fault fails a ping', () => {
  assert.equal(failureOf({ outcome: null }), null)
  assert.equal(failureOf({ outcome: null, vswitch: null }), 'vswitch: lan1 has no vSwitch')
})

test('the interface of a machine counts only if the ping is for that machine', () => {
  const route = { lan: 'lan1', source: port('a', false), destination: port('b', false) }
  const outcome = { ...reply, isDown: true }
  assert.equal(failureOf({ route, outcome }), null)
  assert.match(failureOf({ route, outcome, entity: 'b' }) ?? '', /^other-port: /)
  assert.match(failureOf({ outcome }) ?? '', /^other-port: /)
})
