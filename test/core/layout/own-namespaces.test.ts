import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import { defaultLimits, type Limits, newOwnerRefusal, type Owners, refusals } from '#core/layout/limits.ts'
import { defaultNetns } from '#core/layout/own-namespaces.ts'
import { specEntity } from '../topologies.ts'

const ownerOf = (host: string): Owners => ({
  owners: [`key of ${host}` as PublicKey],
  ownerHost: host as HostId,
  self: 'me' as HostId
})
const limitsWith = (netns: Limits['netns']): Limits => ({
  ...defaultLimits({ memoryMiB: 4_096, cpus: 2 }),
  netns
})

function refusedOf(owners: Owners, netns: Limits['netns']): string[] {
  const violin = 'a' as ViolinId
  const entities = (['uml', 'netns'] as const).map((driver) => specEntity(driver, { driver }))
  return [
    ...(refusals([{ ...owners, violin, entities }], limitsWith(netns))
      .get(violin)
      ?.keys() ?? [])
  ]
}

test('the default of `netns` depends on the user and its ids', () => {
  assert.equal(defaultNetns({ isRoot: true, hasSubordinateIds: false }), true)
  assert.equal(defaultNetns({ isRoot: false, hasSubordinateIds: true }), 'own')
  assert.equal(defaultNetns({ isRoot: false, hasSubordinateIds: false }), false)
})

test('`netns` machines of another owner and of a shared VIOLIN need the setting', () => {
  const shared = { ...ownerOf('me'), others: [ownerOf('you')] }
  const all = [ownerOf('me'), ownerOf('you'), shared]
  const refusedWith = (netns: Limits['netns']) => all.map((owners) => refusedOf(owners, netns))
  assert.deepEqual(refusedWith('own'), [[], ['netns'], ['netns']])
  assert.deepEqual(refusedWith(true), [[], [], []])
  assert.deepEqual(refusedWith(false), [['netns'], ['netns'], ['netns']])
})

test('a further owner is refused only if it would stop `netns` machines', () => {
  const refusal = (netns: Limits['netns'], hasNamespaces: boolean) =>
    newOwnerRefusal(ownerOf('me'), [ownerOf('you')], [], limitsWith(netns), hasNamespaces)
  assert.match(refusal('own', true) ?? '', /no `netns` machines of other owners/)
  assert.deepEqual([refusal('own', false), refusal(true, true), refusal(false, true)], [null, null, null])
})
