import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { GroupSupport } from '#core/run/control-groups.ts'
import { findMemoryLimitGap, unlimitedMemoryWarnings } from '#core/run/unlimited-memory.ts'
import { specEntity } from '../topologies.ts'

const withSystemd: GroupSupport = {
  isRoot: true,
  version1: [],
  version2: ['cpu', 'memory'],
  hasSystemd: true,
  hasQuota: true,
  memoryMiB: 4_096,
  tasks: 32_768
}

test('a limit of a machine needs root and a memory group of its own', () => {
  const gapWith = (changes: Partial<GroupSupport>) => findMemoryLimitGap({ ...withSystemd, ...changes })
  assert.equal(gapWith({}), null)
  assert.equal(gapWith({ version1: ['memory'], version2: null, hasSystemd: false }), null)
  assert.equal(gapWith({ isRoot: false }), 'root')
  assert.equal(gapWith({ hasSystemd: false }), 'groups')
  assert.equal(gapWith({ version2: ['cpu'] }), 'groups')
  assert.equal(gapWith({ version1: ['cpu'], version2: null, hasSystemd: false }), 'groups')
})

test('the warning names only `netns` machines with a written limit', () => {
  const entities = [
    specEntity('limited', { driver: 'netns', memoryMiB: 200 }),
    specEntity('free', { driver: 'netns', memoryMiB: 200, limitsPrograms: false }),
    specEntity('virtual', { driver: 'uml', memoryMiB: 200 })
  ]
  assert.match(unlimitedMemoryWarnings('h', 'root', entities).join(), /^limited: h cannot enforce .* as root/)
  assert.deepEqual(unlimitedMemoryWarnings('h', null, entities), [])
  assert.deepEqual(unlimitedMemoryWarnings('h', 'root', entities.slice(1)), [])
})
