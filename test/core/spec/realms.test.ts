/** Tests what follows from the kind of a NAT: realms, routes, names, targets of probes, and refusals. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { hostsRowsOf, withoutPrefixLength } from '#core/layout/addresses.ts'
import { editableTopology } from '#core/layout/editable-topology.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { multihomedOf, ReachableNames } from '#core/routing/reachable-names.ts'
import { realmsOf } from '#core/spec/realms.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { type Port, portsSeenFrom } from '#core/trace/network.ts'
import { chooseTarget } from '#core/trace/probe.ts'
import { withoutParts } from '#topology/output/remove.ts'
import { withName } from '#topology/output/rename.ts'
import { writeTopologyText } from '#topology/output/write.ts'
import { parseTopology } from '#topology/parse.ts'
import { nobody } from '../topologies.ts'

const text = `name: nats
driver: netns
lans:
  far: { subnet: 198.51.100.0/24 }
  inet: { subnet: 203.0.113.0/24, ipv6: 'fd00:9::/64' }
  access: { subnet: 100.64.0.0/24, dhcp: true }
  lan1: { subnet: 192.168.1.0/24, ipv6: 'fd00:1::/64' }
  attic: { subnet: 192.168.2.0/24 }
  lan2: { subnet: 192.168.1.0/24 }
hosts:
  server: { lan: inet }
  alice: { lan: attic }
  bob: { lan: lan2 }
routers:
  home1: { nics: [lan1, inet], nat: { outside: inet, kind: home } }
  stairs: { nics: [attic, lan1] }
  home2: { nics: [lan2, access], nat: { outside: access, kind: full-cone } }
  carrier: { nics: [access, inet], nat: { outside: inet, kind: symmetric } }
  core: { nics: [inet, far] }
`
const access = { file: 't.yaml', readFile: () => assert.fail() }
const images = new Map([['router', 'ab'.repeat(32) as ImageHash]])
const specOf = (yaml: string): Spec => resolveTopology(parseTopology(yaml, access), nobody, null, images)
const spec = specOf(text)

function entityOf(name: string, of = spec): SpecEntity {
  return of.entities.find((one) => one.name === name) ?? assert.fail(name)
}

function routesOf(name: string, of = spec): string[] {
  return entityOf(name, of).routes.map(({ to, via }) => `${to} ${via}`)
}

test('a vLAN lies in the realm of the innermost NAT with a kind', () => {
  const expected = { lan1: 'home1', attic: 'home1', lan2: 'home2', access: 'carrier' }
  assert.deepEqual(Object.fromEntries(realmsOf(spec)), expected)
  const plain = specOf(
    text.replace('{ outside: inet, kind: symmetric }', 'inet').replace('inet: {', '$& gateway: core,')
  )
  assert.equal(realmsOf(plain).has('access'), false)
})

test('no IPv4 route leads into a realm, and default routes lead outwards', () => {
  assert.deepEqual(routesOf('core'), ['fd00:1::/64 fd00:9::2'])
  assert.deepEqual(routesOf('server'), ['default 203.0.113.4', 'default fd00:9::4'])
  assert.deepEqual(routesOf('carrier').slice(0, 2), ['198.51.100.0/24 203.0.113.4', 'default 203.0.113.4'])
  assert.ok(routesOf('home2').includes('default 100.64.0.2'))
  assert.ok(routesOf('stairs').includes('default 192.168.1.1'))
  const withOspf = specOf(text.replace('[attic, lan1]', '$&, routing: ospf'))
  assert.deepEqual(routesOf('stairs', withOspf), ['default 192.168.1.1'])
  assert.deepEqual(routesOf('server', specOf(text.replace(/ {2}core.*/, ''))), ['fd00:1::/64 fd00:9::2'])
  assert.equal(spec.lans.find(({ name }) => name === 'access')?.services?.dhcp, 'carrier')
})

test('a machine has the names of its realms, and the outside addresses of other NATs', () => {
  const names = new ReachableNames(hostsRowsOf(spec), multihomedOf(spec))
  const namesOf = (asker: string): string[] =>
    names.rowsFor(entityOf(asker)).flatMap(({ name, ip }) => (ip.includes(':') ? [] : [`${name} ${ip}`]))
  const server = 'server 203.0.113.1'
  const home1 = 'home1 203.0.113.2'
  const core = 'core 203.0.113.4'
  assert.deepEqual(namesOf('server'), [server, home1, 'carrier 203.0.113.3', core])
  assert.deepEqual(namesOf('bob'), [
    server,
    'bob 192.168.1.1',
    home1,
    'home2 192.168.1.2',
    'carrier 100.64.0.2',
    core
  ])
})

test('a probe does not go to a neighbour that has the address of its target', () => {
  const all = spec.entities.flatMap(({ name: entity, nics }) =>
    nics.map(({ name: nic, lan, ips }): [string, Port] => {
      const mac = `${entity}:${nic}`
      const addresses = ips.map(withoutPrefixLength)
      return [mac, { entity, nic, lan, mac, addresses, isCut: false, state: 'running', host: null }]
    })
  )
  const addressOf = (from: string, to: string, ipv6 = false): string =>
    chooseTarget({ name: 'nats', ports: portsSeenFrom(spec, from, new Map(all)) }, from, to, ipv6).address
  assert.throws(() => addressOf('alice', 'bob'), /bob is behind the NAT home2, and alice has the same subnet/)
  assert.throws(() => addressOf('bob', 'home1:eth0'), /behind the NAT home1/)
  assert.equal(addressOf('bob', 'home1:eth0', true), 'fd00:1::1')
  assert.equal(addressOf('bob', 'home1'), '203.0.113.2')
  assert.equal(addressOf('bob', 'alice'), '192.168.2.1')
  assert.equal(addressOf('server', 'bob'), '192.168.1.1')
})

test('a written topology keeps its kinds and routes, and edits follow the outside vLAN', () => {
  for (const one of [spec, specOf(text.replace(/ {2}core.*/, ''))])
    assert.deepEqual(specOf(writeTopologyText(editableTopology(one, String), '').yaml).entities, one.entities)
  assert.match(withName(text, access, 'access', 'isp').text, /outside: isp, kind: full-cone/)
  assert.match(
    withoutParts(text.replace('lan2: { subnet: 192.168.1', 'lan2: { subnet: 192.168.3'), access, ['access'])
      .text,
    /home2: \{ nics: \[lan2\] \}/
  )
})

for (const [part, replacement, message] of [
  ['kind: home', 'kind: cone', /15:\d+: `kind`: is not one of home, symmetric, full-cone; /],
  ['kind: home', 'knd: home', /unknown key `knd`; did you mean `kind`/],
  [', kind: home', '', /`kind:` is missing; /],
  ['outside: inet, kind: home', 'outside: far, kind: home', /home1 is not on far; choose one of lan1, inet/],
  ['server: { lan: inet', '$&, nat: { outside: inet, kind: home }', /`nat:` works only for routers/],
  ['[lan2, access]', '$&, driver: uml', /a full cone needs nftables.*; give home2 `driver: netns`/],
  ['[lan1, inet]', '$&, routing: bgp', /would announce the vLANs behind the NAT home1; /],
  ['inet: {', '$& gateway: home1,', /the NAT home1 forwards nothing for its outside vLAN inet; /],
  ['[inet, far]', '[inet, far, lan1]', /inet is both outside and behind home1; /],
  [
    '[access, inet], nat: { outside: inet',
    '[access, lan2], nat: { outside: lan2',
    /access is both outside and behind home2; /
  ],
  ['[lan2, access]', '[lan2, access, lan1]', /lan1 is behind both home1 and home2; /],
  ['100.64.0.0/24', '192.168.0.0/16', /of lan2 and 192.168.0.0\/16 of access overlap; /],
  ['198.51.100.0', '192.168.2.0', /of attic and 192.168.2.0\/24 of far overlap; /],
  ['192.168.2.0', '192.168.1.0', /of attic and 192.168.1.0\/24 of lan1 overlap; /],
  ['lan2: {', "$& ipv6: 'fd00:1::/64',", /of lan2 and fd00:1::\/64 of lan1 overlap; /],
  [
    'bob: { lan: lan2 }',
    'bob: { nics: [lan2, lan1] }',
    /overlap; use different addresses, because bob is on both/
  ]
] as const)
  test(`refuses ${replacement || 'a NAT without its kind'}`, () => {
    const parse = (): unknown =>
      parseTopology(text.replace('lan1: {', '$& gateway: home1,').replace(part, replacement), access)
    assert.throws(parse, (error) => {
      assert.ok(error instanceof ViolinError)
      assert.match(`${error.message}; ${error.remedy}`, message)
      return true
    })
  })
