import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { distributeLans } from '#core/layout/threads.ts'
import type { SpecLan } from '#core/spec/spec.ts'
import { maxThreads } from '#core/spec/words.ts'
import { lan } from '../topologies.ts'

const lans = (...names: string[]) => names.map((name) => lan(name, '10.0.0.0/24'))
const specLans = (threads: Readonly<Record<string, number>>): SpecLan[] =>
  Object.entries(threads).map(([name, thread]) => ({ name, hosts: [], ...(thread === 0 ? {} : { thread }) }))

test('the vLANs of a new VIOLIN are distributed evenly over its forwarding threads', async () => {
  await fc.assert(
    fc.property(
      fc.integer({ min: 1, max: maxThreads }),
      fc.integer({ min: 1, max: 40 }),
      (threads, count) => {
        const names = Array.from({ length: count }, (_, index) => `lan${index}`)
        const distributed = distributeLans({ name: 'net', lans: lans(...names), threads }, null)
        const counts = Array.from({ length: threads }, () => 0)
        for (const name of names) counts[distributed.get(name) ?? 0]!++
        assert.ok(Math.max(...counts) - Math.min(...counts) <= 1)
      }
    )
  )
})

test('a vLAN keeps its forwarding thread, and a new one gets the thread with the fewest', () => {
  const previous = { threads: 3, lans: specLans({ a: 0, b: 1, c: 2, d: 0 }) }
  const distributed = distributeLans({ name: 'net', lans: lans('new', 'd', 'a', 'c'), threads: 3 }, previous)
  assert.deepEqual(
    [...distributed],
    [
      ['new', 1],
      ['c', 2]
    ]
  )
})

test('the number of forwarding threads of an existing VIOLIN cannot change', () => {
  const previous = { threads: 3, lans: specLans({ a: 0 }) }
  for (const threads of [{}, { threads: 4 }])
    assert.throws(() => distributeLans({ name: 'net', lans: lans('a'), ...threads }, previous), {
      code: 'refused',
      message: 'net runs with `threads: 3`, which cannot change while it exists'
    })
})
