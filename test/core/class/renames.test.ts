import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findRenames } from '#core/class/renames.ts'
import type { TopologyEntity } from '#core/spec/spec.ts'

const machine = (name: string, lan: string, image = 'tiny'): TopologyEntity => ({
  ...{ name, image, kind: 'host', driver: 'netns', memoryMiB: 64 },
  ...{ nics: [{ name: 'eth0', lan }], env: {}, files: [] }
})

test('vNICs decide among renamed machines, and another image makes a new one', () => {
  const former = [machine('a', 'left'), machine('b', 'right'), machine('c', 'far')]
  const next = [machine('z', 'far', 'router'), machine('y', 'right'), machine('x', 'left')]
  assert.deepEqual(Object.fromEntries(findRenames(former, next)), { x: 'a', y: 'b' })
})
