import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import { isHostAddress, parseIpv4, parseSubnet } from '#core/ip/ipv4.ts'
import { addressOf, namesOf } from '#core/layout/addresses.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { entity, host, id, lan, meshes, nobody, router, settle, topologies, topology } from '../topologies.ts'
import type { Subnet } from '#core/ip/ipv4.ts'
import type { Spec, SpecEntity, SpecNic, Topology, TopologyLan } from '#core/spec/spec.ts'

const resolve = (wanted: Topology, previous: Spec | null = null): Spec =>
  resolveTopology(wanted, nobody, previous)
const bareAddress = (nic: SpecNic): string => addressOf(nic, false) ?? ''
const of = (spec: Spec, name: string): SpecEntity =>
  spec.entities.find((candidate) => candidate.name === name) as SpecEntity
const addressesOf = (spec: Spec): Map<string, string> =>
  new Map(
    spec.entities.flatMap(({ name, nics }) => nics.map((nic) => [`${name}:${nic.name}`, bareAddress(nic)]))
  )
const refusal = (message: RegExp) => (error: unknown) =>
  error instanceof ViolinError && error.code === 'topology-invalid' && message.test(error.message)

test('vNICs without an address get the first free ones in the order of the file', () => {
  const spec = resolve(
    topology(
      [lan('a', '10.0.0.0/24')],
      [entity('x', ['a']), entity('y', [['a', '10.0.0.2']]), entity('z', ['a', 'a'])]
    )
  )
  assert.deepEqual([...addressesOf(spec).values()], ['10.0.0.1', '10.0.0.2', '10.0.0.3', '10.0.0.4'])
  assert.deepEqual(of(spec, 'x').nics[0]?.ips, ['10.0.0.1/24'])
})

test('each vNIC gets one unique address of its vLAN, or the one in the file', async () => {
  await fc.assert(
    fc.property(topologies, (wanted) => {
      const spec = resolve(wanted)
      const taken = new Set<string>()
      for (const { name, nics } of wanted.entities)
        for (const [i, nic] of nics.entries()) {
          const settled = of(spec, name).nics[i]
          assert.equal(settled?.ips.length, 1)
          const [bare, prefix] = (settled?.ips[0] ?? '').split('/')
          const subnet = parseSubnet(
            wanted.lans.find((candidate) => candidate.name === nic.lan)?.subnet ?? ''
          )
          assert.ok(isHostAddress(subnet as Subnet, parseIpv4(bare as string) as number))
          assert.equal(prefix, '24')
          assert.ok(!taken.has(bare as string))
          taken.add(bare as string)
          if (nic.ip !== undefined) assert.equal(bare, nic.ip)
        }
    })
  )
})

test('equal files resolve to equal specs on every host, also when applied again', async () => {
  await fc.assert(
    fc.property(topologies, meshes, (wanted, hosts) => {
      const spec = settle(wanted, hosts)
      assert.deepEqual(settle(wanted, hosts), spec)
      assert.deepEqual(settle(wanted, hosts, spec), spec)
    })
  )
})

test('adding or removing a machine changes no other address', async () => {
  await fc.assert(
    fc.property(topologies, fc.nat(), (wanted, at) => {
      const before = resolve(wanted)
      const entities = wanted.entities.toSpliced(
        at % (wanted.entities.length + 1),
        0,
        entity('new', ['lan0'])
      )
      const more = addressesOf(resolve({ ...wanted, entities }, before))
      for (const [nic, address] of addressesOf(before)) assert.equal(more.get(nic), address)
      const fewer = wanted.entities.toSpliced(at % (wanted.entities.length + 1), 1)
      for (const [nic, address] of addressesOf(resolve({ ...wanted, entities: fewer }, before)))
        assert.equal(address, addressesOf(before).get(nic))
    })
  )
})

test('a vNIC loses its address if the file gives it to another or changes the subnet', () => {
  const before = resolve(topology([lan('a', '10.0.0.0/24')], [entity('x', ['a'])]))
  const given = topology([lan('a', '10.0.0.0/24')], [entity('x', ['a']), entity('y', [['a', '10.0.0.1']])])
  assert.deepEqual([...addressesOf(resolve(given, before)).values()], ['10.0.0.2', '10.0.0.1'])
  const moved = topology([lan('a', '10.9.0.0/24')], [entity('x', ['a'])])
  assert.deepEqual([...addressesOf(resolve(moved, before)).values()], ['10.9.0.1'])
})

test('a /30 subnet has two addresses, and an error names the vNIC for which none is left', () => {
  const two = [entity('x', ['a']), entity('y', ['a'])]
  assert.equal(addressesOf(resolve(topology([lan('a', '10.0.0.0/30')], two))).size, 2)
  assert.throws(
    () => resolve(topology([lan('a', '10.0.0.0/30')], [...two, entity('z', ['a'])])),
    refusal(/^no free address for z:eth0 in a$/)
  )
})

test('rejects addresses outside the subnet, duplicate addresses, and vNICs on unknown vLANs', () => {
  const lans = [lan('a', '10.0.0.0/24')]
  for (const ip of ['10.0.1.1', '10.0.0.0', '10.0.0.255', 'x'])
    assert.throws(
      () => resolve(topology(lans, [entity('x', [['a', ip]])])),
      refusal(/of x:eth0 is outside a/)
    )
  assert.throws(
    () => resolve(topology(lans, [entity('x', [['a', '10.0.0.1']]), entity('y', [['a', '10.0.0.1']])])),
    refusal(/^10\.0\.0\.1 of y:eth0 is outside a or already in use$/)
  )
  assert.throws(
    () => resolve(topology(lans, [entity('x', ['b'])])),
    refusal(/^x:eth0 is on b, which does not exist$/)
  )
  assert.throws(
    () => resolve(topology([lan('a', '10.0.0.1/24')], [])),
    refusal(/^10\.0\.0\.1\/24 of a is not a subnet$/)
  )
})

test('the default route of a vHost leads to the first router on its vLANs, or to the named gateway', () => {
  const lans = [lan('a', '10.0.0.0/24'), lan('b', '10.0.1.0/24')]
  const routers = [router('r1', [['b', '10.0.1.1']]), router('r2', [['b', '10.0.1.2']])]
  const hosts = [entity('x', ['a', 'b']), entity('y', ['a'])]
  const spec = resolve(topology(lans, [...hosts, ...routers]))
  assert.deepEqual(of(spec, 'x').routes, [{ to: 'default', via: '10.0.1.1' }])
  assert.deepEqual(of(spec, 'y').routes, [])
  const named = [lans[0] as (typeof lans)[0], lan('b', '10.0.1.0/24', { gateway: 'r2' })]
  assert.deepEqual(of(resolve(topology(named, [...hosts, ...routers])), 'x').routes, [
    { to: 'default', via: '10.0.1.2' }
  ])
  const none = [lans[0] as (typeof lans)[0], lan('b', '10.0.1.0/24', { gateway: 'none' })]
  assert.deepEqual(of(resolve(topology(none, [...hosts, ...routers])), 'x').routes, [])
})

test('a router has the shortest route to every reachable vLAN', () => {
  // a ─ r1 ─ b ─ r2 ─ c ─ r3 ─ d, and r4 from b straight to d; e is alone.
  const lans = ['a', 'b', 'c', 'd', 'e'].map((name, i) => lan(name, `10.0.${i}.0/24`))
  const spec = resolve(
    topology(lans, [
      router('r1', [
        ['a', '10.0.0.1'],
        ['b', '10.0.1.1']
      ]),
      router('r2', [
        ['b', '10.0.1.2'],
        ['c', '10.0.2.2']
      ]),
      router('r3', [
        ['c', '10.0.2.3'],
        ['d', '10.0.3.3']
      ]),
      router('r4', [
        ['b', '10.0.1.4'],
        ['d', '10.0.3.4']
      ])
    ])
  )
  assert.deepEqual(of(spec, 'r1').routes, [
    { to: '10.0.2.0/24', via: '10.0.1.2' },
    { to: '10.0.3.0/24', via: '10.0.1.4' }
  ])
  assert.deepEqual(of(spec, 'r3').routes, [
    { to: '10.0.0.0/24', via: '10.0.2.2' },
    { to: '10.0.1.0/24', via: '10.0.2.2' }
  ])
})

test('the routes of all routers lead to every reachable vLAN without loops', async () => {
  await fc.assert(
    fc.property(topologies, (wanted) => {
      const spec = resolve(wanted)
      const routers = spec.entities.filter(({ kind }) => kind === 'router')
      const owner = new Map(routers.flatMap((each) => each.nics.map((nic) => [bareAddress(nic), each])))
      for (const from of routers)
        for (const target of reachable(from, routers)) {
          let at = from
          for (let hops = 0; !at.nics.some((nic) => nic.lan === target); hops++) {
            assert.ok(hops < routers.length, `${from.name} to ${target} loops`)
            const subnet = wanted.lans.find(({ name }) => name === target)?.subnet
            const via = at.routes.find(({ to }) => to === subnet)?.via
            const next = owner.get(via ?? '')
            assert.ok(next !== undefined, `${at.name} knows no way to ${target}`)
            // The next hop is on a vLAN of this router.
            assert.ok(
              next.nics.some((nic) => bareAddress(nic) === via && at.nics.some((own) => own.lan === nic.lan))
            )
            at = next
          }
        }
    })
  )
})

/** Returns the vLANs that are reachable from a router, by flooding. */
function reachable(from: SpecEntity, routers: readonly SpecEntity[]): Set<string> {
  const lans = new Set(from.nics.map((nic) => nic.lan))
  for (let before = -1; before !== lans.size;) {
    before = lans.size
    for (const { nics } of routers)
      if (nics.some((nic) => lans.has(nic.lan))) for (const nic of nics) lans.add(nic.lan)
  }
  return lans
}

test('the name of an entity resolves to its first vNIC', () => {
  const spec = settle(
    topology(
      [lan('a', '10.0.0.0/24'), lan('b', '10.0.1.0/24')],
      [router('r', ['b', 'a']), entity('x', ['a'], { on: 'h', run: 'echo hello' })]
    ),
    [host('h')]
  )
  assert.deepEqual(namesOf(spec), [
    { name: 'r', ip: '10.0.1.1' },
    { name: 'x', ip: '10.0.0.2' }
  ])
  assert.deepEqual(of(spec, 'x').hosts, [id('h')])
  assert.deepEqual([of(spec, 'x').pinned, of(spec, 'r').pinned], [true, false])
  assert.deepEqual([of(spec, 'x').run, of(spec, 'r').run], ['echo hello', ''])
})

test('a vLAN has IPv4, IPv6 or both, with separate addresses, routes and names', () => {
  const six = (name: string, ipv6: string): TopologyLan => ({ name, ipv6, vswitch: [] })
  const lans = [
    lan('a', '10.0.0.0/24', { ipv6: 'fd00:a::/64' }),
    six('b', 'fd00:b::/64'),
    lan('c', '10.0.2.0/24')
  ]
  const spec = resolve(
    topology(lans, [
      entity('x', ['a']),
      { ...entity('y', []), nics: [{ name: 'eth0', lan: 'b', ipv6: 'fd00:b::1' }] },
      entity('z', ['c']),
      router('r', ['a', 'b']),
      router('s', ['a', 'c'])
    ])
  )
  assert.deepEqual(of(spec, 'x').nics[0]?.ips, ['10.0.0.1/24', 'fd00:a::1/64'])
  assert.deepEqual(of(spec, 'y').nics[0]?.ips, ['fd00:b::1/64'])
  assert.deepEqual(of(spec, 'r').nics[1]?.ips, ['fd00:b::2/64'])
  assert.deepEqual(of(spec, 'x').routes, [
    { to: 'default', via: '10.0.0.2' },
    { to: 'default', via: 'fd00:a::2' }
  ])
  assert.deepEqual(of(spec, 'y').routes, [{ to: 'default', via: 'fd00:b::2' }])
  // IPv4 routes do not lead over vLANs without IPv4, nor IPv6 routes over vLANs without IPv6.
  assert.deepEqual(of(spec, 'r').routes, [{ to: '10.0.2.0/24', via: '10.0.0.3' }])
  assert.deepEqual(of(spec, 's').routes, [{ to: 'fd00:b::/64', via: 'fd00:a::2' }])
  assert.deepEqual(
    namesOf(spec).filter(({ name }) => name === 'x' || name === 'y'),
    [
      { name: 'x', ip: '10.0.0.1' },
      { name: 'x', ip: 'fd00:a::1' },
      { name: 'y', ip: 'fd00:b::1' }
    ]
  )
  assert.throws(
    () => resolve(topology([six('b', 'fd00:b::1/64')], [])),
    refusal(/^fd00:b::1\/64 of b is not a subnet$/)
  )
})

test('IPv6 addresses stay when a machine is added, and a full prefix is reported', () => {
  const lans = [{ name: 'a', ipv6: 'fd00::/126', vswitch: [] }]
  const before = resolve(topology(lans, [entity('x', ['a']), entity('y', ['a'])]))
  const after = resolve(
    topology(lans, [entity('new', ['a']), entity('x', ['a']), entity('y', ['a'])]),
    before
  )
  assert.deepEqual(
    after.entities.map(({ nics }) => nics[0]?.ips[0]),
    ['fd00::3/126', 'fd00::1/126', 'fd00::2/126']
  )
  const four = ['w', 'x', 'y', 'z'].map((name) => entity(name, ['a']))
  assert.throws(() => resolve(topology(lans, four)), refusal(/^no free address for z:eth0 in a$/))
})

test('only routers with `routing: static` get static routes', () => {
  const lans = [lan('a', '10.0.0.0/24'), lan('b', '10.0.1.0/24'), lan('c', '10.0.2.0/24')]
  for (const routing of ['none', 'ospf', 'static'] as const) {
    const spec = resolve(topology(lans, [router('r', ['a', 'b'], { routing }), router('s', ['b', 'c'])]))
    const routes = routing === 'static' ? [{ to: '10.0.2.0/24', via: '10.0.1.2' }] : []
    assert.deepEqual(of(spec, 'r').routes, routes)
    assert.equal(of(spec, 'r').routing, routing)
  }
})

test('by default the gateway serves a vLAN, and the first multicast router is the rendezvous point', () => {
  const lans = [
    lan('a', '10.0.0.0/24', { services: { dhcp: '', dns: 'x' }, gateway: 's' }),
    lan('b', '10.0.1.0/24', { services: { dhcp: '' } })
  ]
  const wanted = topology(lans, [
    entity('x', ['a']),
    router('r', ['a']),
    router('s', ['a'], { multicast: 'pim' }),
    router('t', ['b'], { multicast: 'pim' })
  ])
  const spec = resolve(wanted)
  assert.deepEqual(
    spec.lans.map(({ services }) => services),
    [{ dhcp: 's', dns: 'x' }, { dhcp: 't' }]
  )
  assert.equal(spec.rendezvous, 's')
  assert.equal(resolve({ ...wanted, rendezvous: 't' }).rendezvous, 't')
})
