import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { topologyOfSpec } from '#core/layout/editable-topology.ts'
import { addNic, removeNic } from '#core/layout/nics.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { maxNicsPerEntity, type Spec, type SpecEntity, type SpecRoute } from '#core/spec/spec.ts'
import { entity, lan, meshes, nobody, router, settle, topologies, topology } from '../topologies.ts'

const of = (spec: Spec, name: string): SpecEntity =>
  spec.entities.find((one) => one.name === name) as SpecEntity
const routes = (spec: Spec, name: string): readonly SpecRoute[] => of(spec, name).routes

const three = resolveTopology(
  topology(
    [lan('a', '10.0.1.0/24'), lan('b', '10.0.2.0/24'), lan('c', '10.0.3.0/24')],
    [
      entity('x', ['a']),
      entity('y', ['c']),
      router('r', ['a', 'b']),
      router('s', ['b']),
      entity('z', ['a'], { driver: 'netns' })
    ]
  ),
  nobody,
  null
)

test('a vLAN added to a router gets routes to and from all others', () => {
  const { spec, nic } = addNic(three, 'r', { lan: 'c' })
  assert.deepEqual(nic, { name: 'eth2', lan: 'c', ips: ['10.0.3.2/24'] })
  assert.deepEqual(routes(spec, 'y'), [{ to: 'default', via: '10.0.3.2' }])
  assert.deepEqual(routes(spec, 's'), [
    { to: '10.0.1.0/24', via: '10.0.2.1' },
    { to: '10.0.3.0/24', via: '10.0.2.1' }
  ])
  assert.deepEqual(of(spec, 'x'), of(three, 'x'))
  assert.deepEqual(removeNic(spec, 'r', 'eth2').entities, three.entities)
})

test('a vLAN without a gateway gets no default route from a later change', () => {
  const lans = [lan('a', '10.0.1.0/24', { gateway: 'none' }), lan('b', '10.0.2.0/24')]
  const spec = resolveTopology(
    topology(lans, [entity('x', ['a']), router('r', ['a']), entity('y', ['b'])]),
    nobody,
    null
  )
  const { spec: changed } = addNic(spec, 'r', { lan: 'b' })
  assert.deepEqual(routes(changed, 'x'), [])
  assert.deepEqual(routes(changed, 'y'), [{ to: 'default', via: '10.0.2.2' }])
})

test('a vHost keeps its default route through its second vLAN if the first has no gateway', () => {
  const lans = [lan('a', '10.0.1.0/24', { gateway: 'none' }), lan('b', '10.0.2.0/24')]
  const spec = resolveTopology(
    topology(lans, [entity('x', ['a', 'b']), router('r', ['a', 'b']), entity('y', [])]),
    nobody,
    null
  )
  assert.deepEqual(routes(spec, 'x'), [{ to: 'default', via: '10.0.2.2' }])
  assert.deepEqual(routes(addNic(spec, 'y', { lan: 'b' }).spec, 'x'), routes(spec, 'x'))
})

test('a new vNIC gets the requested address and the first free name', () => {
  const { spec, nic } = addNic(three, 'x', { lan: 'b', ip: '10.0.2.77' })
  assert.deepEqual(nic, { name: 'eth1', lan: 'b', ips: ['10.0.2.77/24'] })
  const without = removeNic(spec, 'x', 'eth0')
  assert.deepEqual(
    of(without, 'x').nics.map(({ name }) => name),
    ['eth1']
  )
  assert.equal(addNic(without, 'x', { lan: 'a' }).nic.name, 'eth0')
})

test('rejects unknown vLANs and entities, taken addresses, and too many vNICs', () => {
  const refuses = (code: string, work: () => unknown): void =>
    assert.throws(work, (error) => error instanceof ViolinError && error.code === code)
  refuses('unknown-lan', () => addNic(three, 'x', { lan: 'd' }))
  refuses('unknown-entity', () => addNic(three, 'w', { lan: 'a' }))
  refuses('topology-invalid', () => addNic(three, 'x', { lan: 'a', ip: '10.0.9.1' }))
  refuses('topology-invalid', () => addNic(three, 'x', { lan: 'b', ip: '10.0.2.1' }))
  refuses('refused', () => removeNic(three, 'x', 'eth1'))
  let full = three
  for (let count = 1; count < maxNicsPerEntity; count++) full = addNic(full, 'z', { lan: 'a' }).spec
  refuses('refused', () => addNic(full, 'z', { lan: 'a' }))
  full = { ...three, entities: three.entities.map((one) => ({ ...one, driver: 'qemu' })) }
  for (let count = 1; count < 24; count++) full = addNic(full, 'x', { lan: 'a' }).spec
  refuses('topology-invalid', () => addNic(full, 'x', { lan: 'a' }))
})

test('a machine without IPv6 cannot join a vLAN with IPv6', () => {
  const six = lan('six', '10.0.6.0/24', { ipv6: 'fd00:6::/64' })
  const file = topology(
    [lan('a', '10.0.1.0/24'), six],
    [entity('x', ['a'], { driver: 'uml' }), entity('z', ['a'])]
  )
  const spec = resolveTopology(file, nobody, null)
  const wrong = /x runs the image tiny, which does not support the IPv6 of six/
  assert.throws(() => addNic(spec, 'x', { lan: 'six' }), wrong)
  assert.deepEqual(addNic(spec, 'z', { lan: 'six' }).nic.ips, ['10.0.6.1/24', 'fd00:6::1/64'])
  assert.throws(
    () => resolveTopology({ ...file, entities: [entity('x', ['six'], { driver: 'uml' })] }, nobody, spec),
    wrong
  )
})

test('vHosts keep their default route when their vLAN gets another router', () => {
  const { spec } = addNic(three, 's', { lan: 'a' })
  assert.deepEqual(routes(spec, 'x'), routes(three, 'x'))
})

test('adding a vNIC keeps the images of the record', () => {
  const image = { name: 'router', hash: 'ab'.repeat(32) as ImageHash }
  const entities = three.entities.map((one) => (one.name === 'r' ? { ...one, image } : one))
  const { spec } = addNic({ ...three, entities }, 'x', { lan: 'b' })
  assert.deepEqual(of(spec, 'r').image, image)
  assert.deepEqual(of(spec, 'x').image, of(three, 'x').image)
})

test('adding and removing a vNIC keeps the settings of the VIOLIN', () => {
  const settings = { placement: 'fixed', threads: 2 } as const
  const spec = resolveTopology({ ...topologyOfSpec(three), ...settings }, nobody, null)
  const { spec: more, nic } = addNic(spec, 'x', { lan: 'b' })
  for (const { placement, threads, lans } of [more, removeNic(more, 'x', nic.name)]) {
    assert.deepEqual({ placement, threads }, settings)
    assert.deepEqual(lans, spec.lans)
  }
})

test('a spec survives the way through a file, and the addition and removal of a vNIC', async () => {
  await fc.assert(
    fc.property(topologies, meshes, fc.nat(), fc.nat(), (wanted, hosts, at, lanAt) => {
      fc.pre(wanted.entities.length > 0)
      const spec = settle(wanted, hosts)
      const file = topologyOfSpec(spec)
      const placement = placeEntities(file, hosts, spec, () => '')
      const again = resolveTopology(file, placement, spec)
      const wires = ({ entities }: Spec): unknown =>
        entities.map(({ name, nics, routes }) => [name, nics, routes])
      assert.deepEqual(wires(again), wires(spec))
      const one = wanted.entities[at % wanted.entities.length]?.name ?? ''
      const lanName = wanted.lans[lanAt % wanted.lans.length]?.name ?? ''
      const { spec: more, nic } = addNic(spec, one, { lan: lanName })
      for (const name of more.entities.map((entity) => entity.name))
        if (name !== one) assert.deepEqual(of(more, name).nics, of(spec, name).nics)
      assert.deepEqual(of(removeNic(more, one, nic.name), one).nics, of(spec, one).nics)
      for (const { hosts: candidates } of more.lans) assert.equal(new Set(candidates).size, candidates.length)
    })
  )
})
