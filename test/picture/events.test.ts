import assert from 'node:assert/strict'
import { test } from 'node:test'
import { listEvents, stateAt } from '#picture/events.ts'

const at = (seconds: number): string => new Date(seconds * 1_000).toISOString()

function listed(...rows: (readonly [seconds: number, host: string, kind: string, text: string])[]): string[] {
  return listEvents(
    rows.map(([seconds, host, kind, text]) => ({ at: at(seconds), violin: 'net', host, kind, text }))
  ).map(({ title, cause, hosts }) => `${title}|${cause}|${hosts.join()}`)
}

test('the reports of several hosts about a host or a vSwitch are one event, unless they are far apart', () => {
  assert.deepEqual(
    listed(
      [0, 'a', 'host-lost', 'c is down: no answer: timeout'],
      [1, 'b', 'host-lost', 'c is down: reported by a'],
      [60, 'd', 'host-lost', 'c is down: reported by a'],
      [61, 'a', 'entity-failed', 'x has failed: no image'],
      [61, 'b', 'entity-failed', 'x has failed: no memory']
    ),
    [
      'c is down|no answer: timeout|a,b',
      'c is down|reported by a|d',
      'x has failed|no image|a',
      'x has failed|no memory|b'
    ]
  )
})

test('the list does not end on a report that its host has replaced', () => {
  const active = 'a is the active vSwitch of lan (term 2)'
  const none = 'lan has no active vSwitch'
  assert.deepEqual(
    listed([0, 'a', 'vswitch', active], [1, 'b', 'vswitch', none], [2, 'b', 'vswitch', active]),
    [`${active}||a`, `${none}||b`, `${active}||b`]
  )
})

test('an event has the state with its effect, and none from a time without a connection', () => {
  const states = [10, 20, 30, 40].map((seconds) => ({ at: at(seconds), followsGap: seconds % 30 === 10 }))
  const stateOf = (seconds: number, kind = 'vswitch'): string | undefined =>
    stateAt(states, { at: at(seconds), kind })?.at
  assert.equal(stateOf(9.9), undefined)
  assert.equal(stateOf(19.9), at(20))
  assert.equal(stateOf(27), at(20))
  assert.equal(stateOf(27, 'changed'), at(30))
  assert.equal(stateOf(39.9), undefined)
  assert.equal(stateOf(50), at(40))
})
