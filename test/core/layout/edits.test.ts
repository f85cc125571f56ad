import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { withLink, withMove, withPower } from '#core/layout/edits.ts'
import { addNic } from '#core/layout/nics.ts'
import { findHost } from '#core/layout/placement/find-host.ts'
import { planChanges } from '#core/plan/plan.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import type { Spec, SpecEntity, SpecLan } from '#core/spec/spec.ts'
import { entity, host, id, lan, rank, settle, topology } from '../topologies.ts'

const hosts = [host('A'), host('B')]
const wanted = topology(
  [lan('a', '10.0.0.0/24')],
  [entity('x', ['a'], { on: 'A' }), entity('y', ['a'], { on: 'B' })]
)
const spec = settle(wanted, hosts)
const linkOf = (of: Spec): unknown => of.entities[0]?.nics[0]?.link

test('changes, clears and cuts a link without losing its other settings', () => {
  const nic = { entity: 'x', nic: 'eth0' }
  const slow = withLink(spec, { ...nic, set: { delayUs: 20_000, lossPpm: 10_000 } })
  assert.deepEqual(linkOf(slow), { delayUs: 20_000, lossPpm: 10_000 })
  const cut = withLink(slow, { ...nic, set: { lossPpm: 0 }, down: true })
  assert.deepEqual(linkOf(cut), { delayUs: 20_000, down: true })
  assert.deepEqual(linkOf(withLink(cut, { ...nic, set: { delayUs: 5 } })), { delayUs: 5, down: true })
  assert.deepEqual(linkOf(withLink(cut, { ...nic, down: false })), { delayUs: 20_000 })
  assert.deepEqual(withLink(cut, { ...nic, reset: true }), spec)
  assert.deepEqual(slow.entities[1], spec.entities[1], 'other entities do not change')
})

test('a stopped entity keeps all its settings and starts unchanged', () => {
  const stopped = withPower(spec, 'x', false)
  assert.deepEqual(stopped.entities[0], { ...spec.entities[0], stopped: true })
  assert.deepEqual(withPower(stopped, 'x', false), stopped)
  assert.deepEqual(withPower(stopped, 'x', true), spec)
  const [, x, y] = planChanges(
    stopped,
    settle(wanted, hosts, stopped),
    placeEntities(wanted, hosts, stopped, rank)
  )
  assert.deepEqual([x?.kind, x?.why, y?.kind], ['restart', 'it was stopped', 'keep'])
})

test('an entity that failed over starts again on the host on which it ran', () => {
  const [entity] = spec.entities
  const [one, two] = ['A', 'B'].map(id) as [HostId, HostId]
  const both = { ...spec, entities: [{ ...(entity as SpecEntity), hosts: [one, two] }] }
  const stopped = withPower(both, 'x', false, two)
  assert.deepEqual(stopped.entities[0]?.hosts, [two, one])
  assert.deepEqual(withPower(stopped, 'x', false, one), stopped, 'it was already stopped')
  assert.deepEqual(withPower(both, 'x', false, id('Z')).entities[0]?.hosts, [one, two])
})

test('an error about an unknown entity or vNIC lists the existing ones', () => {
  assert.throws(() => withPower(spec, 'z', true), /net has no machine z/)
  assert.throws(() => withLink(spec, { entity: 'x', nic: 'eth9' }), { remedy: 'it has eth0' })
})

test('among many machines, vLANs or hosts, an error lists the nearest names and the count', () => {
  const names = Array.from({ length: 450 }, (_, index) => `web${index + 1}`)
  const many = {
    ...spec,
    entities: names.map((name) => ({ ...(spec.entities[0] as SpecEntity), name }))
  }
  const nearest = 'web417, web17, web41, web47, web117 (the nearest of 450)'
  assert.throws(() => withPower(many, 'wbe417', true), { remedy: `choose one of ${nearest}` })
  const known = names.map((name) => ({ id: id('A'), name, left: false }))
  assert.throws(() => findHost('wbe417', known), { remedy: `did you mean web417? known hosts: ${nearest}` })
  const lans = names.map((name) => ({ ...(spec.lans[0] as SpecLan), name }))
  assert.throws(() => addNic({ ...spec, lans }, 'x', { lan: 'wbe417' }), {
    remedy: `choose one of ${nearest}`
  })
})

test('moves leave the first candidate of a vSwitch in place', () => {
  const mesh = ['A', 'B', 'C', 'D', 'E'].map((name) => host(name))
  let moved = settle(topology([lan('a', '10.0.0.0/24')], [entity('x', ['a'])]), mesh)
  const first = moved.lans[0]?.hosts[0]
  for (const { id: to } of mesh.filter((one) => one.id !== first)) {
    const runner = moved.entities[0]?.hosts[0] as HostId
    moved = withMove(moved, 'x', to, runner)
    assert.equal(moved.lans[0]?.hosts[0], first)
    assert.deepEqual(moved.lans[0]?.hosts.toSorted(), moved.entities[0]?.hosts.toSorted())
    assert.ok(moved.entities[0]?.hosts.includes(runner))
  }
})
