import assert from 'node:assert/strict'
import { test } from 'node:test'
import { correctedName } from '#core/admission/host-name.ts'
import type { HostId } from '#core/base/ids.ts'

const hosts = ['a', 'b', 'c'] as HostId[]
const namesakeOf = (self: HostId): Parameters<typeof correctedName>[0] => ({
  self,
  name: 'worker',
  isNew: false,
  others: hosts.filter((host) => host !== self).map((host) => ({ host, name: 'worker' })),
  networks: []
})

test('only new hosts yield to a namesake, and they choose different names', () => {
  assert.deepEqual(
    hosts.map((self) => correctedName(namesakeOf(self))),
    [null, null, null]
  )
  assert.deepEqual(
    hosts.map((self) => correctedName({ ...namesakeOf(self), isNew: true })),
    ['worker-2', 'worker-3', 'worker-4']
  )
})

test('a host takes the number that it has in a private network, but no other name', () => {
  const listedAs = (name: string): string | null =>
    correctedName({ ...namesakeOf('a' as HostId), networks: [{ name, used: [] }] })
  assert.deepEqual(['worker-7', 'worker', 'printer'].map(listedAs), ['worker-7', null, null])
})
