import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { combinedState, requestState } from '#core/networks/join-requests.ts'
import type { Spec } from '#core/spec/spec.ts'

const host = 'laptop' as HostId
const closed = { admit: 'approved' } as Spec

test('a refusal lasts until it expires, or until an offer', () => {
  const refusal = { until: 100, isRefused: true }
  assert.equal(requestState(closed, host, refusal, 99), 'refused')
  assert.equal(requestState(closed, host, refusal, 100), 'waiting')
  assert.equal(requestState({ ...closed, offers: [{ lan: 'lan', to: host }] }, host, refusal, 99), 'approved')
  assert.equal(requestState(null, host, refusal, 99), 'unknown')
})

test('one owner decides for all, and a silent owner can still have the network', () => {
  assert.equal(combinedState(['refused', 'approved'], false), 'approved')
  assert.equal(combinedState(['waiting', 'refused', null], false), 'refused')
  assert.equal(combinedState(['unknown', null], false), 'waiting')
  assert.equal(combinedState(['unknown'], false), 'unknown')
})

test('the own copy of an offer counts only if no owner answers', () => {
  assert.equal(combinedState([null], true), 'approved')
  assert.equal(combinedState([null], false), 'waiting')
  assert.equal(combinedState(['waiting'], true), 'waiting')
})
