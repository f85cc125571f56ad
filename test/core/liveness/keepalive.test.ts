import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { keepaliveStep, spareHosts } from '#core/liveness/keepalive.ts'

test('a quiet host keeps the connections that it needs, and the oldest others up to a limit', () => {
  const connected = ['a', 'b', 'c', 'd', 'e'] as HostId[]
  const spare = (needed: string, enough: number): string =>
    [...spareHosts(connected, new Set(needed.split('') as HostId[]), enough)].join('')
  assert.equal(spare('', 5), '')
  assert.equal(spare('ez', 3), 'cd')
  assert.equal(spare('bcde', 3), 'a')
})

test('a spare connection ends only after its peer would have pinged it', () => {
  const steps = (isWatched: boolean, isSpare: boolean): string[] =>
    [19, 20, 100, 120].map((silenceMs) =>
      keepaliveStep({ silenceMs, isWatched, isSpare: () => isSpare }, { watchedMs: 20, keptMs: 100 })
    )
  assert.deepEqual(steps(true, true), ['wait', 'ping', 'ping', 'ping'])
  assert.deepEqual(steps(false, false), ['wait', 'wait', 'ping', 'ping'])
  assert.deepEqual(steps(false, true), ['wait', 'wait', 'leave', 'close'])
})
