import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  expectedEntities,
  openJetways,
  withEntity,
  withGuests,
  withOffer,
  withoutEntity,
  withoutOffer
} from '#core/layout/doors.ts'
import { withPower } from '#core/layout/edits.ts'
import { placeEntities } from '#core/layout/placement/placement.ts'
import { hostsNamedIn } from '#core/records/view.ts'
import {
  attachedRules,
  bridgeRules,
  hostRules,
  lacksOwnedTables,
  namespaceRules,
  hostNetworksCommand,
  transitLink,
  maxTransitLinks
} from '#core/doors/jetway-rules.ts'
import { type ImageHash, tinyImage } from '#core/spec/image.ts'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import { addNic, withJetwayEnabled } from '#core/layout/nics.ts'
import { type Limits, refusals, defaultLimits } from '#core/layout/limits.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { type Placement, resolveTopology } from '#core/layout/resolve.ts'
import type { Spec, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { hostIdOf } from '#core/admission/host-id.ts'

const [here, there] = ['11', '22'].map((byte) => hostIdOf(byte.repeat(32) as PublicKey)) as [HostId, HostId]

const entity = (name: string, kind: 'host' | 'router', ...lans: string[]): TopologyEntity => ({
  name,
  kind,
  driver: 'netns',
  image: 'tiny',
  memoryMiB: 64,
  on: here,
  nics: lans.map((lan, index) => ({ name: `eth${index}`, lan })),
  env: {},
  files: []
})
const jetway = (name: string, lan: string, bridge = '', enabled?: boolean): TopologyEntity => ({
  name,
  kind: 'jetway',
  driver: 'tap',
  image: 'tiny',
  memoryMiB: 1,
  on: there,
  nics: [{ name: 'lan', lan }],
  env: {},
  files: [],
  jetway: { mode: bridge === '' ? 'nat' : 'bridge', bridge, ...(enabled === undefined ? {} : { enabled }) }
})
const topology = (...entities: TopologyEntity[]): Topology => ({
  name: 'net',
  lans: [
    { name: 'lan1', subnet: '10.0.1.0/24', vswitch: [] },
    { name: 'lan2', subnet: '10.0.2.0/24', vswitch: [] }
  ],
  entities
})
function settle(file: Topology, previous: Spec | null = null, lanHosts: HostId[] = [here]): Spec {
  const placement: Placement = {
    entities: new Map(
      file.entities.map(({ name, on }) => [
        name,
        { hosts: [on as HostId], pinned: true, away: false, why: '' }
      ])
    ),
    lans: new Map(file.lans.map(({ name }) => [name, { hosts: lanHosts, why: '' }]))
  }
  return resolveTopology(file, placement, previous)
}
const routesOf = (spec: Spec, name: string): string[] =>
  (spec.entities.find((one) => one.name === name)?.routes ?? []).map(({ to, via }) => `${to} via ${via}`)

test('an open jetway is the default route of its vLAN and of those behind its routers', () => {
  const spec = settle(
    topology(
      entity('a', 'host', 'lan1'),
      entity('b', 'host', 'lan2'),
      entity('r', 'router', 'lan1', 'lan2'),
      jetway('out', 'lan1', '', true)
    )
  )
  const [at] = (spec.entities.find(({ name }) => name === 'out')?.nics[0]?.ips[0] ?? '').split('/')
  assert.deepEqual(routesOf(spec, 'r'), [`default via ${at}`])
  assert.deepEqual(routesOf(spec, 'a'), ['default via 10.0.1.2'])
  assert.deepEqual(routesOf(spec, 'b'), ['default via 10.0.2.2'])
  assert.deepEqual(routesOf(spec, 'out'), ['10.0.2.0/24 via 10.0.1.2'])
  const alone = settle(topology(entity('a', 'host', 'lan1'), jetway('out', 'lan1', '', true)))
  assert.deepEqual(routesOf(alone, 'a'), ['default via 10.0.1.2'])
})

test('routes lead to an open jetway only, and change when another is opened', () => {
  const file = topology(
    entity('a', 'host', 'lan1'),
    entity('r', 'router', 'lan1', 'lan2'),
    jetway('out1', 'lan2'),
    jetway('out2', 'lan2', '', true),
    entity('b', 'host', 'lan2')
  )
  const shut = withJetwayEnabled(settle(file), 'out2', false)
  assert.deepEqual(routesOf(shut, 'r'), [])
  const ways = (spec: Spec): string[][] => ['a', 'b', 'r'].map((name) => routesOf(spec, name))
  assert.deepEqual(ways(settle(file)), [
    ['default via 10.0.1.2'],
    ['default via 10.0.2.1'],
    ['default via 10.0.2.3']
  ])
  const first = withJetwayEnabled(shut, 'out1', true)
  const both = withJetwayEnabled(settle(file), 'out1', true)
  assert.deepEqual([routesOf(first, 'r'), routesOf(both, 'r')], Array(2).fill(['default via 10.0.2.2']))
  assert.deepEqual(withJetwayEnabled(both, 'out1', false), settle(file))
  const b = entity('b', 'host', 'lan2')
  const door = jetway('out1', 'lan2')
  const alone = settle(topology(b, door))
  assert.deepEqual(routesOf(alone, 'b'), [])
  assert.deepEqual(routesOf(withJetwayEnabled(alone, 'out1', true), 'b'), ['default via 10.0.2.2'])
})

test('a stopped entity stays stopped when a jetway is opened or a vNIC is added', () => {
  const settled = settle(
    topology(entity('a', 'host', 'lan1'), jetway('out', 'lan1'), jetway('door', 'lan2', 'br0'))
  )
  const spec = withPower(settled, 'a', false)
  const opened = withJetwayEnabled(spec, 'out', true)
  assert.deepEqual(withJetwayEnabled(opened, 'out', false), spec)
  assert.equal(opened.entities[0]?.stopped, true)
  assert.equal(addNic(spec, 'a', { lan: 'lan2' }).spec.entities[0]?.stopped, true)
})

test('a jetway to a bridge has no address and is no default route', () => {
  const spec = settle(topology(entity('a', 'host', 'lan1'), jetway('out', 'lan1', 'br0')))
  assert.deepEqual(spec.entities.find(({ name }) => name === 'out')?.nics[0]?.ips, [])
  assert.deepEqual(routesOf(spec, 'a'), [])
})

test('a new jetway is closed unless the file opens it, and keeps its state in later versions', () => {
  const file = topology(jetway('out', 'lan1'))
  const first = settle(file)
  assert.equal(first.entities[0]?.jetway?.enabled, false)
  const opened = {
    ...first,
    entities: first.entities.map((one) => ({
      ...one,
      jetway: { mode: 'nat' as const, bridge: '', enabled: true }
    }))
  }
  assert.equal(settle(file, opened).entities[0]?.jetway?.enabled, true)
  assert.equal(settle(topology(jetway('out', 'lan1', '', false)), opened).entities[0]?.jetway?.enabled, false)
})

test('published ports are open at once, and the record accepts only valid ones', () => {
  const ports = ['8080:a:80', '[::1]:53:a:53/udp']
  const jetwayOf = (texts: readonly string[]): TopologyEntity => ({
    ...jetway('web', 'lan1'),
    jetway: { mode: 'ports', bridge: '', ports: texts }
  })
  const spec = settle(topology(entity('a', 'host', 'lan1'), jetwayOf(ports)))
  assert.deepEqual(spec.entities[1]?.jetway, { mode: 'ports', bridge: '', ports, enabled: true })
  assert.deepEqual(specFromWire(specToWire(spec)), spec)
  for (const wrong of [
    [],
    ['80'],
    ['80:a:0'],
    ['70000:a:80'],
    ['80:a b:80'],
    ['1.2.3:80:a:80'],
    ['80:a:80/sctp']
  ]) {
    const invalid = settle(topology(entity('a', 'host', 'lan1'), jetwayOf(wrong)))
    assert.throws(() => specFromWire(specToWire(invalid)), JSON.stringify(wrong))
  }
})

test('of two enabled bridges on one vLAN only the first is open and expected to run', () => {
  const spec = settle(
    topology(
      jetway('one', 'lan1', 'br0', true),
      jetway('two', 'lan1', 'br1', true),
      jetway('three', 'lan2', 'br1', true),
      jetway('four', 'lan1', '', true),
      jetway('five', 'lan1')
    )
  )
  assert.deepEqual([...openJetways(spec)], ['one', 'three', 'four'])
  assert.deepEqual(
    expectedEntities(spec).map(({ name }) => name),
    ['one', 'three', 'four']
  )
})

test('decodes encoded specs with doors, and rejects incomplete doors', () => {
  const spec = settle(topology(entity('a', 'host', 'lan1'), jetway('out', 'lan1', 'br0', true)))
  const attached = withEntity(spec, attachedEntity(spec, { name: 'me', host: there, lan: 'lan1' }))
  assert.deepEqual(specFromWire(specToWire(attached)), attached)
  for (const wrong of [
    { kind: 'host' as const },
    { driver: 'netns' as const },
    { hosts: [here, there] },
    { pinned: false },
    { nics: [] },
    { jetway: { mode: 'bridge' as const, bridge: 'br0; reboot', enabled: true } },
    { jetway: { mode: 'nat' as const, bridge: 'br0', enabled: true } }
  ]) {
    const entities = attached.entities.map((one) => (one.name === 'out' ? { ...one, ...wrong } : one))
    assert.throws(() => specFromWire(specToWire({ ...attached, entities })), JSON.stringify(wrong))
  }
})

test('an attached host gets the next free address and routes to other vLANs, but no default route', () => {
  const spec = settle(
    topology(entity('a', 'host', 'lan1'), entity('r', 'router', 'lan1', 'lan2'), jetway('out', 'lan1'))
  )
  const me = attachedEntity(spec, { name: 'me', host: there, lan: 'lan1' })
  assert.deepEqual(me.nics[0]?.ips, ['10.0.1.4/24'])
  assert.deepEqual(me.routes, [{ to: '10.0.2.0/24', via: '10.0.1.2' }])
  assert.deepEqual(
    attachedEntity(spec, { name: 'me', host: there, lan: 'lan1', ip: '10.0.1.9' }).nics[0]?.ips,
    ['10.0.1.9/24']
  )
  assert.throws(
    () => attachedEntity(spec, { name: 'me', host: there, lan: 'lan1', ip: '10.0.1.1' }),
    /already in use/
  )
  assert.throws(
    () => attachedEntity(spec, { name: 'me', host: there, lan: 'lan1', ip: '10.0.1.9/16' }),
    /\/16/
  )
})

test('an attached host with DHCP has no IPv4 address in the record, also after other changes', () => {
  const wanted = topology(entity('a', 'host', 'lan1'), entity('r', 'router', 'lan1', 'lan2'))
  const me = { name: 'me', host: there, lan: 'lan1', ip: 'dhcp' }
  assert.throws(() => attachedEntity(settle(wanted), me), /lan1 has no DHCP server/)
  const lans = wanted.lans.map((one) =>
    one.name === 'lan1' ? { ...one, ipv6: 'fd00:1::/64', services: { dhcp: '' } } : one
  )
  const spec = settle({ ...wanted, lans })
  assert.throws(() => attachedEntity(spec, { ...me, driver: 'netns' }), /sets the address of a vHost/)
  const attached = withEntity(spec, attachedEntity(spec, me))
  const ofMe = (one: Spec): readonly unknown[] => {
    const found = one.entities.find(({ name }) => name === 'me')
    return [found?.nics[0]?.ips, found?.routes]
  }
  const expected = [['fd00:1::3/64'], [{ to: '10.0.2.0/24', via: '10.0.1.2' }]]
  assert.deepEqual(ofMe(attached), expected)
  const again = settle(withGuests({ ...wanted, lans }, attached), attached)
  assert.deepEqual(ofMe(again), expected)
  assert.deepEqual(ofMe(addNic(attached, 'a', { lan: 'lan2' }).spec), expected)
  // No other host has to avoid its address.
  const more = attachedEntity(attached, { name: 'more', host: here, lan: 'lan1' })
  assert.deepEqual(more.nics[0]?.ips, ['10.0.1.3/24', 'fd00:1::4/64'])
})

test('attached hosts switch a vLAN only if it has no other hosts, and remain when a file is applied', () => {
  const empty = settle(topology(), null, [])
  const one = withEntity(empty, attachedEntity(empty, { name: 'one', host: here, lan: 'lan1' }))
  const both = withEntity(one, attachedEntity(one, { name: 'two', host: there, lan: 'lan1' }))
  assert.deepEqual(
    both.lans.map(({ hosts }) => hosts),
    [[here, there], []]
  )
  assert.deepEqual(
    withoutEntity(both, 'one').lans.map(({ hosts }) => hosts),
    [[there], []]
  )
  assert.deepEqual(withoutEntity(withoutEntity(both, 'one'), 'two'), empty)
  const mixed = settle(topology(entity('a', 'host', 'lan1')))
  const joined = withEntity(mixed, attachedEntity(mixed, { name: 'two', host: there, lan: 'lan1' }))
  assert.deepEqual(joined.lans, mixed.lans)
  assert.deepEqual(withoutEntity(joined, 'two'), mixed)
  const again = withGuests(topology(entity('a', 'host', 'lan1'), entity('b', 'host', 'lan1')), joined)
  assert.deepEqual(
    again.entities.map(({ name }) => name),
    ['a', 'b', 'two']
  )
  const kept = settle(again, joined).entities.find(({ name }) => name === 'two')
  assert.deepEqual(kept?.nics, joined.entities.at(-1)?.nics)
  const taken = { code: 'name-taken', message: /^two is already the name of a host attached to lan1/ }
  assert.throws(() => withGuests(topology(entity('two', 'host', 'lan2')), joined), taken)
  // A guest goes with its vLAN.
  const without = { ...topology(), lans: [{ name: 'lan2', subnet: '10.0.2.0/24', vswitch: [] }] }
  assert.deepEqual(withGuests(without, joined).entities, [])
})

test("a guest's virtual machine gets an image with IPv6 if its vLAN has IPv6, and keeps it", () => {
  const wanted = topology(entity('a', 'host', 'lan1'))
  const lans = wanted.lans.map((one) => (one.name === 'lan1' ? { ...one, ipv6: 'fd00:1::/64' } : one))
  const spec = settle({ ...wanted, lans })
  const guest = { name: 'web', driver: 'uml', host: there, by: there } as const
  const hash = 'ab'.repeat(32) as ImageHash
  const refused = { code: 'image-missing', remedy: /--driver netns/ }
  assert.throws(() => attachedEntity(spec, { ...guest, lan: 'lan1' }), refused)
  assert.equal(attachedEntity(spec, { ...guest, lan: 'lan2', routerImage: hash }).image, tinyImage)
  const web = attachedEntity(spec, { ...guest, lan: 'lan1', routerImage: hash })
  assert.deepEqual([web.image, web.memoryMiB], [{ name: 'router', hash }, 96])
  const joined = withEntity(spec, web)
  const again = settle(withGuests({ ...wanted, lans }, joined), joined)
  assert.deepEqual(again.entities.find(({ name }) => name === 'web')?.image, web.image)
})

test('guests remain when a file is applied, leave with their offer, and never switch a vLAN of the owner', () => {
  const spec = settle(topology(entity('a', 'host', 'lan1')))
  const offered = withOffer(withOffer(spec, { lan: 'lan1', to: there }), { lan: 'lan2', to: there })
  assert.deepEqual(withOffer(offered, { lan: 'lan1', to: there }), offered)
  const guest = { name: 'web', driver: 'netns', host: there, by: there, lan: 'lan1' } as const
  const joined = withEntity(offered, attachedEntity(offered, guest))
  assert.deepEqual(joined.lans, spec.lans)
  assert.deepEqual(specFromWire(specToWire(joined)), joined)
  assert.ok(hostsNamedIn(offered).has(there))
  const again = settle(withGuests(topology(entity('a', 'host', 'lan1')), joined), joined)
  assert.deepEqual(
    [again.entities.map(({ name, by }) => [name, by]), again.offers],
    [
      [
        ['a', undefined],
        ['web', there]
      ],
      joined.offers
    ]
  )
  const hosts = [here, there].map((id) => ({
    id,
    name: id,
    available: id === here,
    unavailableWhy: 'is away',
    left: false,
    drivers: ['netns' as const],
    freeMemoryMiB: 100,
    load: 0
  }))
  const placed = placeEntities(
    withGuests(topology(entity('a', 'host', 'lan1')), joined),
    hosts,
    joined,
    (name) => name
  )
  assert.deepEqual(placed.lans.get('lan1')?.hosts, [here])
  assert.deepEqual(placed.entities.get('web')?.hosts, [there])
  assert.deepEqual(withoutOffer(joined, { lan: 'lan2', to: there }).entities, joined.entities)
  const withdrawn = withoutOffer(withoutOffer(joined, { lan: 'lan1', to: there }), { lan: 'lan2', to: there })
  assert.deepEqual(withdrawn, spec)
})

test('a host runs only jetways whose owner and bridge its operator allows', () => {
  const spec = settle(topology(jetway('nat', 'lan1', '', true), jetway('br', 'lan1', 'br0', true)))
  const key = 'ab'.repeat(32) as PublicKey
  const claim = { violin: 'v' as ViolinId, owners: [key], ownerHost: here, entities: spec.entities }
  const refusedBy = (jetways: Limits['jetways']): string[] => [
    ...(refusals([claim], { ...defaultLimits({ memoryMiB: 100, cpus: 1 }), jetways })
      .get(claim.violin)
      ?.keys() ?? [])
  ]
  assert.deepEqual(refusedBy([]), ['nat', 'br'])
  assert.deepEqual(refusedBy([{ owner: there, bridges: ['br0'], reach: [] }]), ['nat', 'br'])
  assert.deepEqual(refusedBy([{ owner: key, bridges: [], reach: [] }]), ['br'])
  assert.deepEqual(refusedBy([{ owner: here, bridges: ['br0'], reach: [] }]), [])
})

test('the firewall of a jetway admits traffic to the outside, and to own networks only if allowed', () => {
  const side = { table: 't', device: 'vj0', transit: transitLink(0) }
  assert.deepEqual(hostRules({ ...side, reach: [] }), [
    'add table inet t { flags owner; }',
    'add set inet t own { type ipv4_addr; flags interval; auto-merge; }',
    'add chain inet t forward { type filter hook forward priority -10; policy accept; }',
    'add rule inet t forward iifname "vj0" ip saddr != 169.254.0.2 drop',
    'add rule inet t forward iifname "vj0" meta nfproto != ipv4 drop',
    'add rule inet t forward iifname "vj0" ct state invalid drop',
    'add rule inet t forward iifname "vj0" ip daddr @own drop',
    'add rule inet t forward oifname "vj0" ct state established,related accept',
    'add rule inet t forward oifname "vj0" drop',
    'add chain inet t input { type filter hook input priority -10; policy accept; }',
    'add rule inet t input iifname "vj0" drop',
    'add chain inet t postrouting { type nat hook postrouting priority 100; policy accept; }',
    'add rule inet t postrouting ip saddr 169.254.0.2 oifname != "vj0" masquerade'
  ])
  const named = hostRules({ ...side, reach: ['host', '10.1.0.0/16'] })
  assert.ok(
    named.indexOf('add rule inet t forward iifname "vj0" ip daddr 10.1.0.0/16 accept') <
      named.indexOf('add rule inet t forward iifname "vj0" ip daddr @own drop')
  )
  assert.ok(named.includes('add rule inet t input iifname "vj0" ip saddr != 169.254.0.2 drop'))
  assert.equal(
    hostNetworksCommand('t', ['default', '0.0.0.0/1', '128.0.0.0/1', '10.1.0.0/16', '10.1.2.3']),
    'flush set inet t own; add element inet t own { 0.0.0.0/8, 127.0.0.0/8, 169.254.0.0/16, 224.0.0.0/4, 240.0.0.0/4, 10.1.0.0/16, 10.1.2.3 }'
  )
  assert.ok(
    namespaceRules().includes(
      'add chain inet jetway forward { type filter hook forward priority 0; policy drop; }'
    )
  )
  assert.equal(bridgeRules({ table: 't', device: 'd', reach: [] }).length, 5)
  assert.equal(bridgeRules({ table: 't', device: 'd', reach: ['host'] }).length, 3)
  assert.equal(
    attachedRules({ table: 't', device: 'd', reach: [], subnet: '10.0.0.0/24', ownPorts: ['4780'] }).length,
    9
  )
})

test('each link to a jetway has its own addresses, none of them used by cloud metadata services', () => {
  const all = Array.from({ length: maxTransitLinks }, (_, n) => transitLink(n))
  assert.equal(new Set(all.flatMap(({ host, inner }) => [host, inner])).size, 2 * maxTransitLinks)
  assert.deepEqual(all.at(-1), { host: '169.254.127.253', inner: '169.254.127.254' })
  assert.deepEqual(transitLink(maxTransitLinks), transitLink(0))
})

test('networks of either family overlap if they share an address', () => {
  const at = (a: string, b: string): boolean => {
    const one = parseNetwork(a)
    const other = parseNetwork(b)
    assert.ok(one !== null && other !== null)
    return overlaps(one, other)
  }
  assert.ok(at('10.0.0.5/24', '10.0.0.0/8'))
  assert.ok(at('10.0.0.5', '10.0.0.4/30'))
  assert.ok(!at('10.0.0.4/30', '10.0.0.8/30'))
  assert.ok(at('fd00::1', 'fd00::/64'))
  assert.ok(!at('fd00:1::/64', 'fd00::/64'))
  assert.ok(!at('::/0', '0.0.0.0/0'))
  for (const wrong of ['10.0.0.0/33', 'fd00::/129', '10.0.0', 'host', '10.0.0.0/8/8'])
    assert.equal(parseNetwork(wrong), null)
})

test('kernels before Linux 5.12 lack owned tables', () => {
  const releases = ['4.19.0', '5.9.1', '5.10.0-35-amd64', '5.12-rc1', '5.14.0-427.el9.x86_64', '6.1.0']
  assert.deepEqual(releases.filter(lacksOwnedTables), releases.slice(0, 3))
})
