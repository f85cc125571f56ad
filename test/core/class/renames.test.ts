import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findRenames } from '#core/class/renames.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'

const machine = (name: string, lan: string, image = 'tiny'): TopologyEntity => ({
  name,
  image,
  kind: 'host',
  driver: 'netns',
  memoryMiB: 64,
  nics: [{ name: 'eth0', lan }],
  env: {},
  files: []
})

test('vNICs decide among renamed machines, and another image makes a new one', () => {
  const former = [machine('a', 'left'), machine('b', 'right'), machine('c', 'far')]
  const next = [machine('z', 'far', 'router'), machine('y', 'right'), machine('x', 'left')]
  assert.deepEqual(Object.fromEntries(findRenames(former, next)), { x: 'a', y: 'b' })
})

test('renumbered machines are refused, and keep their work by way of unused names', () => {
  const row = (...names: string[]) => names.map((name, at) => machine(name, `lan${at}`))
  const former = row('pc0', 'pc1', 'pc2')
  const between = row('a', 'b', 'c')
  const next = row('pc1', 'pc2', 'pc3')
  assert.throws(() => findRenames(former, next), /renames pc0 to pc1/)
  assert.deepEqual(Object.fromEntries(findRenames(former, between)), { a: 'pc0', b: 'pc1', c: 'pc2' })
  assert.deepEqual(Object.fromEntries(findRenames(between, next)), { pc1: 'a', pc2: 'b', pc3: 'c' })
})
