import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AddressChanges } from '#core/run/address-changes.ts'

const ip = '10.0.0.1'

test('an address is announced once when it passes to another name, and not for an alias or a new address', () => {
  const changes = new AddressChanges()
  const configure = (version: number, ...names: string[]): void =>
    changes.configure({ version, names: names.map((name) => ({ name, ip })) })
  configure(1)
  configure(2, 'db')
  configure(3, 'db', 'alias')
  assert.equal(changes.takeAnnouncement('db', ip), false)
  configure(4)
  configure(5, 'alias', 'db')
  assert.deepEqual(
    ['db', 'alias', 'alias'].map((name) => changes.takeAnnouncement(name, ip)),
    [false, true, false]
  )
})

test('a slice that has missed versions announces each address', () => {
  for (const version of [1, 2]) {
    const changes = new AddressChanges()
    changes.configure({ version, names: [{ name: 'db', ip }] })
    assert.equal(changes.takeAnnouncement('db', ip), version === 2)
  }
})
