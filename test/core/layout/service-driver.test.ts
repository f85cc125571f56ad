import assert from 'node:assert/strict'
import { test } from 'node:test'
import { canKeepRoot, serviceDriver } from '#core/layout/service-driver.ts'

const ofRoot = { hasUsers: true }
const ofUser = { hasUsers: true, hasOnlyOwnNetns: true } as const

test('a new service is a namespace if all of its hosts have users for it', () => {
  assert.equal(serviceDriver(undefined, [ofRoot, ofUser], false), 'netns')
  assert.equal(serviceDriver(undefined, [ofUser, { hasUsers: false }], false), 'uml')
  assert.equal(serviceDriver(undefined, [], false), 'uml')
})

test('a new service of a shared project is a namespace only where other owners get one', () => {
  assert.equal(serviceDriver(undefined, [ofUser], true), 'uml')
  assert.equal(serviceDriver(undefined, [ofRoot], true), 'netns')
})

test('an existing service keeps its driver', () => {
  assert.equal(serviceDriver({ driver: 'uml' }, [ofUser], false), 'uml')
  assert.equal(serviceDriver({ driver: 'netns' }, [{ hasUsers: false }], false), 'netns')
})

test('the root of a service is in memory if one of its hosts cannot keep it', () => {
  const inContainer = { ...ofRoot, cannotKeep: ['netns'] }
  assert.equal(canKeepRoot('netns', [ofRoot, inContainer]), false)
  assert.equal(canKeepRoot('uml', [ofRoot, inContainer]), true)
  assert.equal(canKeepRoot('uml', [{ hasUsers: false, withoutJail: true }]), false)
})
