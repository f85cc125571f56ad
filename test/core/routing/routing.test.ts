import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { hostIdOf } from '#core/admission/host-id.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Mac, PublicKey } from '#core/base/ids.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { withJetwayEnabled } from '#core/layout/nics.ts'
import { specFromWire, specToWire } from '#core/records/format/spec-body.ts'
import { withEntity } from '#core/layout/doors.ts'
import { addNic } from '#core/layout/nics.ts'
import { attachedEntity } from '#core/layout/attached-entity.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import { frrDaemons } from '#core/routing/frr.ts'
import { protocolOf } from '#core/routing/routed-nics.ts'
import { servicesOf } from '#core/routing/services.ts'
import { machineSpecOf } from '#core/run/reconcile.ts'
import { startScript } from '#process/services/start-script.ts'
import type { TopologyEntity, Spec, SpecEntity, Topology } from '#core/spec/spec.ts'
import type { RoutingMode } from '#core/spec/words.ts'
import { entity, lan, nobody, router, specEntity, topologies, topology } from '../topologies.ts'

const macOf = (name: string): Mac => `02:00:00:00:00:0${name.length}` as Mac
const images = new Map([['router', 'ab'.repeat(32) as ImageHash]])
const resolve = (wanted: Topology): Spec => resolveTopology(wanted, nobody, null, images)
const of = (spec: Spec, name: string): SpecEntity =>
  spec.entities.find((candidate) => candidate.name === name) as SpecEntity

/** Adds the host that a record needs for each entity. */
function placed(spec: Spec): Spec {
  const hosts = [hostIdOf('11'.repeat(32) as PublicKey)]
  return { ...spec, entities: spec.entities.map((one) => ({ ...one, hosts })) }
}

/** Returns the generated files of an entity by path, and its start script as `start`. */
function given(spec: Spec, name: string): Record<string, string> {
  const { files } = servicesOf(spec, of(spec, name), macOf)
  const start = startScript(machineSpecOf(spec, of(spec, name), macOf))
  const texts = files.map(({ path, data }) => [path, new TextDecoder().decode(data)] as const)
  return { ...Object.fromEntries(texts), start }
}

/** Returns two vLANs with vHosts, and a third one between their routers. */
function chain(routing: RoutingMode, more: Partial<Topology> = {}): Topology {
  const lans = [
    lan('a', '10.0.1.0/24', { ipv6: 'fd00:1::/64' }),
    lan('b', '10.0.2.0/24', { ipv6: 'fd00:2::/64' }),
    lan('c', '10.0.3.0/24')
  ]
  const entities = [
    entity('h', ['a']),
    router(
      'r',
      [
        ['a', '10.0.1.1'],
        ['b', '10.0.2.1']
      ],
      { routing }
    ),
    router(
      's',
      [
        ['b', '10.0.2.2'],
        ['c', '10.0.3.1']
      ],
      { routing }
    )
  ]
  return { ...topology(lans, entities), ...more }
}

const head = [
  'frr defaults traditional',
  'hostname r',
  'service integrated-vtysh-config',
  '!',
  'bfd',
  ' profile violin'
].concat(['  detect-multiplier 3', '  receive-interval 200', '  transmit-interval 200', ' exit', 'exit', '!'])

const golden: Readonly<Record<'ospf' | 'bgp' | 'isis', readonly string[]>> = {
  ospf: [
    ...head,
    'interface eth0',
    ' ip ospf area 0.0.0.0',
    ' ip ospf passive',
    ' ipv6 ospf6 area 0.0.0.0',
    ' ipv6 ospf6 passive',
    'exit',
    '!',
    'interface eth1',
    ...['ip ospf', 'ipv6 ospf6'].flatMap((word) => [
      ` ${word} hello-interval 1`,
      ` ${word} dead-interval 4`,
      ` ${word} network point-to-point`,
      ` ${word} retransmit-interval 1`,
      ` ${word} bfd`,
      ` ${word} bfd profile violin`,
      ` ${word} area 0.0.0.0`
    ]),
    'exit',
    '!',
    'router ospf',
    ' ospf router-id 10.0.1.1',
    ' timers throttle spf 10 50 500',
    ' timers throttle lsa all 100',
    ' timers lsa min-arrival 50',
    'exit',
    '!',
    'router ospf6',
    ' ospf6 router-id 10.0.1.1',
    ' timers throttle spf 10 50 500',
    ' timers lsa min-arrival 50',
    'exit'
  ],
  bgp: [
    ...head,
    'router bgp 64512',
    ' bgp router-id 10.0.1.1',
    ' no bgp ebgp-requires-policy',
    ' no bgp default ipv4-unicast',
    ' bgp bestpath as-path multipath-relax',
    ' timers bgp 3 9',
    ...['10.0.2.2', 'fd00:2::2'].flatMap((address) => [
      ` neighbor ${address} remote-as 64513`,
      ` neighbor ${address} description s`,
      ` neighbor ${address} timers connect 1`,
      ` neighbor ${address} advertisement-interval 0`,
      ` neighbor ${address} bfd`,
      ` neighbor ${address} bfd profile violin`
    ]),
    ...['4 10.0.2.2', '6 fd00:2::2'].flatMap((family) => [
      ` address-family ipv${family[0]} unicast`,
      '  redistribute connected',
      `  neighbor ${family.slice(2)} activate`,
      '  maximum-paths 8',
      ' exit-address-family'
    ]),
    'exit'
  ],
  isis: [
    ...head,
    'interface eth0',
    ' ip router isis violin',
    ' ipv6 router isis violin',
    ' isis passive',
    'exit',
    '!',
    'interface eth1',
    ' ip router isis violin',
    ' ipv6 router isis violin',
    ' isis circuit-type level-2-only',
    ' isis network point-to-point',
    ' isis hello-interval 1',
    ' isis hello-multiplier 4',
    ' isis bfd',
    ' isis bfd profile violin',
    'exit',
    '!',
    'router isis violin',
    ' lsp-gen-interval 1',
    'exit',
    '!',
    'hostname r',
    '!',
    'router isis violin',
    ' net 49.0001.0000.0000.0001.00',
    ' is-type level-2-only',
    ' metric-style wide',
    ' topology ipv6-unicast',
    ' spf-delay-ietf init-delay 10 short-delay 50 long-delay 500 holddown 1000 time-to-learn 500',
    'exit'
  ]
}

for (const routing of ['ospf', 'bgp', 'isis'] as const)
  test(`configures FRR for ${routing} with one neighbour`, () => {
    const conf = given(resolve(chain(routing)), 'r')['/etc/frr/frr.conf']
    assert.deepEqual(conf?.trimEnd().split('\n'), golden[routing])
  })

test('configures RIP without BFD, and passively on vLANs without other routers', () => {
  const conf = given(resolve(chain('rip')), 'r')['/etc/frr/frr.conf'] ?? ''
  assert.deepEqual(conf.trimEnd().split('\n').slice(4), [
    'router rip',
    ' version 2',
    ' timers basic 5 15 10',
    ' network eth0',
    ' network eth1',
    ' passive-interface eth0',
    'exit',
    '!',
    'router ripng',
    ' timers basic 5 15 10',
    ' network eth0',
    ' network eth1',
    ' passive-interface eth0',
    'exit'
  ])
})

test('starts exactly the FRR daemons that the configuration needs, before loading it', () => {
  const daemonsOf = (routing: RoutingMode): string[] =>
    frrDaemons(given(resolve(chain(routing)), 'r')['/etc/frr/frr.conf'] ?? '')
  assert.deepEqual(daemonsOf('ospf'), ['zebra', 'bfdd', 'ospfd', 'ospf6d'])
  assert.deepEqual(daemonsOf('bgp'), ['zebra', 'bfdd', 'bgpd'])
  assert.deepEqual(daemonsOf('rip'), ['zebra', 'ripd', 'ripngd'])
  assert.deepEqual(daemonsOf('isis'), ['zebra', 'bfdd', 'isisd'])
  const start = given(resolve(chain('isis')), 'r')['start'] ?? ''
  assert.match(
    start,
    /^set -e\n(.*\n)*for daemon in \$\(.*mgmtd\) zebra bfdd isisd; do .*; done\n(.*\n)*\{ vtysh \$load /
  )
})

test("finds the daemons that a user's own FRR configuration needs", () => {
  for (const [conf, ...wanted] of [
    ['router bgp 65001\n neighbor 10.0.0.2 bfd\n neighbor 10.0.0.2 description bfd\n', 'bfdd', 'bgpd'],
    ['router bgp 65001\n neighbor 10.0.0.2 description no bfd\n', 'bgpd'],
    ['interface eth0\n ip ospf bfd profile fast\n', 'bfdd'],
    ['interface eth0\n isis bfd\n', 'bfdd'],
    ['interface eth0\n ip pim\n ip pim bfd\n', 'bfdd', 'pimd'],
    ['router rip \n network eth0\n', 'ripd'],
    ['router ripng\t\r\n', 'ripngd'],
    ['vrf red\n ip route 10.0.0.0/8 10.0.1.1\nexit-vrf\n', 'staticd'],
    ['router openfabric 1\n', 'fabricd'],
    ['interface gre1\n ip nhrp network-id 1\n', 'nhrpd'],
    ['router isis a\n segment-routing on\n', 'isisd'],
    ['segment-routing\n traffic-eng\n', 'pathd'],
    ['! router rip\n# router bgp 1\n']
  ] as const)
    assert.deepEqual(frrDaemons(conf), ['zebra', ...wanted], conf)
})

test('vHosts and routers with static or no routing start no services', () => {
  for (const routing of ['static', 'none'] as const)
    assert.deepEqual(given(resolve(chain(routing)), 'r'), { start: '' })
  assert.deepEqual(given(resolve(chain('ospf')), 'h'), { start: '' })
})

/** Returns a topology with a jetway on the outer vLAN of the first router. */
function doored(routing: RoutingMode, mode: 'nat' | 'bridge', enabled = false): Topology {
  const { lans, entities, ...rest } = chain(routing)
  const jetway = { mode, bridge: mode === 'nat' ? '' : 'br0', enabled }
  return {
    ...rest,
    lans,
    entities: [...entities, entity('out', ['a'], { kind: 'jetway', driver: 'tap', jetway })]
  }
}

for (const [routing, line] of [
  ['ospf', /^router ospf\n( .*\n)* default-information originate$/m],
  ['rip', /^router rip\n( .*\n)* default-information originate$/m],
  ['isis', /^ default-information originate ipv4 level-2$/m],
  ['bgp', /^ address-family ipv4 unicast\n( .*\n)*? {2}network 0\.0\.0\.0\/0$/m]
] as const)
  test(`only the router next to an open NAT jetway announces a default route by ${routing}`, () => {
    const spec = resolve(doored(routing, 'nat', true))
    assert.deepEqual(of(spec, 'r').routes, [{ to: 'default', via: '10.0.1.3' }])
    assert.deepEqual(of(spec, 's').routes, [])
    const countDefaults = (name: string): number =>
      given(spec, name)['/etc/frr/frr.conf']?.match(/default-information|network 0\.0\.0\.0/g)?.length ?? 0
    assert.match(given(spec, 'r')['/etc/frr/frr.conf'] ?? '', line)
    assert.deepEqual([countDefaults('r'), countDefaults('s')], [1, 0])
    // Opening the jetway changes nothing else in the running router.
    const [shut, open] = [withJetwayEnabled(spec, 'out', false), spec].map((one) => given(one, 'r'))
    assert.doesNotMatch(shut?.['/etc/frr/frr.conf'] ?? '', line)
    assert.equal(shut?.['start'], open?.['start'])
  })

test('routing protocols are active on vLANs with a bridge', () => {
  const confOf = (routing: RoutingMode): string =>
    given(resolve(doored(routing, 'bridge')), 'r')['/etc/frr/frr.conf'] ?? ''
  for (const routing of ['ospf', 'isis', 'rip'] as const) {
    assert.doesNotMatch(confOf(routing), /passive/)
    const shut = given(resolve(chain(routing)), 'r')['/etc/frr/frr.conf'] ?? ''
    const open = confOf(routing)
    const direct = (text: string): number => text.match(/network point-to-point/g)?.length ?? 0
    assert.equal(direct(open), direct(shut))
  }
})

test('routing protocols are active towards a router with its own FRR configuration', () => {
  const data = new TextEncoder().encode('router ospf\n')
  const files = [{ path: '/etc/frr/frr.conf', mode: 0o644, data }]
  for (const routing of ['ospf', 'isis', 'rip'] as const) {
    const { entities, ...rest } = chain(routing)
    const alone = entities.map((one) =>
      one.name === 's' ? { ...one, routing: 'none' as const, files } : one
    )
    const third = router('t', [['b', '10.0.2.3']], { routing })
    for (const among of [alone, [...alone, third]]) {
      const conf = given(resolve({ ...rest, entities: among }), 'r')['/etc/frr/frr.conf'] ?? ''
      assert.doesNotMatch(conf, /point-to-point|passive-interface eth1/)
      assert.doesNotMatch(conf, /^interface eth1\n( .*\n)* .*passive/m)
      // Routing is passive on vLANs without other routers.
      assert.match(conf, /passive-interface eth0|^interface eth0\n( .*\n)* .*passive/m)
    }
  }
})

test('files start no service of an entity whose image does that', () => {
  const data = new TextEncoder().encode('router ospf\n')
  const files = ['/etc/frr/frr.conf', '/etc/dnsmasq.conf'].map((path) => ({ path, mode: 0o644, data }))
  const started = (more: Partial<TopologyEntity>): Record<string, string> =>
    given(resolve(topology([lan('a', '10.0.1.0/24')], [entity('h', ['a'], { files, ...more })])), 'h')
  assert.match(started({})['start'] ?? '', /ospfd[^]*dnsmasq/)
  assert.deepEqual(started({ container: { services: 'none' } }), { start: '' })
})

test('adding a vHost changes no AS number or router id', () => {
  for (const routing of ['bgp', 'isis'] as const) {
    const { entities, ...rest } = chain(routing)
    const more = resolve({ ...rest, entities: [entity('first', ['a']), ...entities] })
    assert.equal(
      given(more, 's')['/etc/frr/frr.conf'],
      given(resolve(chain(routing)), 's')['/etc/frr/frr.conf']
    )
  }
})

test('a configuration file in the topology replaces the generated one, and its daemons start', () => {
  const data = new TextEncoder().encode('router bgp 65000\nip route 10.9.0.0/16 10.0.2.2\n')
  const own = { path: '/etc/frr/frr.conf', mode: 0o644, data }
  const wanted = chain('ospf')
  const entities = wanted.entities.map((one) => (one.name === 'r' ? { ...one, files: [own] } : one))
  const made = given(resolve({ ...wanted, entities }), 'r')
  assert.deepEqual(Object.keys(made).toSorted(), ['/etc/frr/vtysh.conf', 'start'])
  assert.match(
    made['start'] ?? '',
    /mgmtd\) zebra staticd bgpd; do \/usr\/lib\/frr\/\$daemon -d \$profile -u root -g root --log file:\/run\/violin\/output\.service --log-level informational >\/run\/frr\/start\.log 2>&1/
  )
})

test('a vHost with an anycast address uses the protocol of its router and forwards no traffic', () => {
  const wanted = chain('ospf')
  const entities = wanted.entities.map((one) => (one.name === 'h' ? { ...one, anycast: ['10.99.0.1'] } : one))
  const spec = resolve({ ...wanted, entities })
  assert.equal(protocolOf(spec, of(spec, 'h')), 'ospf')
  const conf = given(spec, 'h')['/etc/frr/frr.conf'] ?? ''
  assert.match(conf, /interface lo\n ip ospf area 0\.0\.0\.0\nexit/)
  assert.match(conf, /max-metric router-lsa administrative/)
  // The router has a neighbour on this vLAN now.
  assert.match(
    given(spec, 'r')['/etc/frr/frr.conf'] ?? '',
    /interface eth0\n(?! ip ospf passive)( .*\n)*? ip ospf bfd\n/
  )
})

test('with BGP and RIP, a vHost announces its anycast addresses only', () => {
  const of = (routing: RoutingMode): string => {
    const { entities, ...rest } = chain(routing)
    const both = entity('h', ['a', 'b'], { anycast: ['10.99.0.1', '10.99.0.2'] })
    const spec = resolve({ ...rest, entities: entities.map((one) => (one.name === 'h' ? both : one)) })
    assert.doesNotMatch(given(spec, 'r')['/etc/frr/frr.conf'] ?? '', /prefix-list/)
    return given(spec, 'h')['/etc/frr/frr.conf'] ?? ''
  }
  const four = 'ip prefix-list own seq 1 permit 10.99.0.1/32\nip prefix-list own seq 2 permit 10.99.0.2/32\n'
  const six = 'ipv6 prefix-list own seq 1 deny any\n'
  const bgp = of('bgp')
  const rip = of('rip')
  for (const conf of [bgp, rip]) assert.ok(conf.includes(four) && conf.includes(six), conf)
  const neighbours = [...bgp.matchAll(/^ {2}neighbor (\S+) activate$/gm)].map(([, address]) => address)
  // There are two routers in both address families, and one of them is on both vLANs.
  assert.equal(neighbours.length, 6)
  for (const one of neighbours) assert.ok(bgp.includes(`  neighbor ${one} prefix-list own out\n`), one)
  assert.match(rip, /^router rip\n( .*\n)* distribute-list prefix own out\n/m)
  assert.match(rip, /^router ripng\n( .*\n)* ipv6 distribute-list prefix own out\n/m)
})

test('with RIPng, a vHost announces its anycast address as a connected route', () => {
  const wanted = chain('rip')
  const anycast = ['10.99.0.1', 'fd99::1']
  const entities = wanted.entities.map((one) => (one.name === 'h' ? { ...one, anycast } : one))
  const spec = resolve({ ...wanted, entities })
  const conf = given(spec, 'h')['/etc/frr/frr.conf'] ?? ''
  assert.match(conf, /router rip\n( .*\n)* network lo\n/)
  assert.match(conf, /router ripng\n( .*\n)* redistribute connected\n/)
  assert.doesNotMatch(given(spec, 'r')['/etc/frr/frr.conf'] ?? '', /redistribute/)
})

test('multicast routers use the same rendezvous point, and IGMP on every vLAN', () => {
  const wanted = chain('ospf')
  const entities = wanted.entities.map((one) =>
    one.kind === 'router' ? { ...one, multicast: 'pim' as const } : one
  )
  const spec = resolve({ ...wanted, entities, rendezvous: 's' })
  for (const name of ['r', 's']) {
    const conf = given(spec, name)['/etc/frr/frr.conf'] ?? ''
    assert.match(conf, /^ip pim rp 10\.0\.2\.2 224\.0\.0\.0\/4$/m)
    assert.equal(conf.match(/^ ip pim$/gm)?.length, 2)
    assert.equal(conf.match(/^ ip igmp$/gm)?.length, 2)
    assert.equal(conf.match(/^ ip pim bfd$/gm)?.length, 1)
    assert.ok(frrDaemons(conf).includes('pimd'))
  }
})

test('a NAT router translates only traffic to its outer vLAN', () => {
  const wanted = chain('static')
  const entities = wanted.entities.map((one) => (one.name === 'r' ? { ...one, nat: 'b' } : one))
  const made = given(resolve({ ...wanted, entities }), 'r')
  assert.match(made['/etc/violin/nat.nft'] ?? '', /oifname \{ "eth1" \} masquerade/)
  assert.match(made['start'] ?? '', /nft -f \/etc\/violin\/nat\.nft/)
  const words = { driver: 'uml', image: 'router' } as const
  const machine = entities.map((one) => (one.name === 'r' ? { ...one, ...words } : one))
  const commands = (given(resolve({ ...wanted, entities: machine }), 'r')['start'] ?? '').split('\n')
  for (const program of ['iptables', 'ip6tables'])
    assert.ok(commands.includes(`${program} -t nat -A POSTROUTING -o eth1 -j MASQUERADE`), program)
})

test('writes policy rules for the address families of both source and next hop', () => {
  const wanted = chain('static')
  const rules = [
    { from: 'a', proto: 'tcp' as const, port: 80, via: 's' },
    { from: '10.0.1.9/32', to: 'fd00:2::/64', via: 's' },
    { proto: 'icmp' as const, via: 'fd00:2::2' },
    // The router has no vNIC on this vLAN any more, so the kernel would reject the route.
    { to: '10.9.0.0/16', via: '10.0.3.1' }
  ]
  const entities = wanted.entities.map((one) => (one.name === 'r' ? { ...one, rules } : one))
  const spec = resolve({ ...wanted, entities })
  assert.deepEqual(specFromWire(specToWire(placed(spec))), placed(spec))
  const made = given(spec, 'r')
  assert.match(made['start'] ?? '', /^sh -e \/etc\/violin\/rules$/m)
  assert.deepEqual(
    (made['/etc/violin/rules'] ?? '').split('\n').filter((line) => !line.includes('flush')),
    [
      // The first rule excludes traffic of the router itself from all others.
      ...['4', '6'].map((family) => `/sbin/ip -${family} rule add pref 999 iif lo goto 32766 protocol 201`),
      '/sbin/ip -4 route replace default via 10.0.2.2 table 1000',
      '/sbin/ip -4 rule add pref 1000 from 10.0.1.0/24 to all ipproto tcp dport 80 lookup 1000 protocol 201',
      '/sbin/ip -6 route replace default via fd00:2::2 table 1000',
      '/sbin/ip -6 rule add pref 1000 from fd00:1::/64 to all ipproto tcp dport 80 lookup 1000 protocol 201',
      '/sbin/ip -6 route replace default via fd00:2::2 table 1002',
      '/sbin/ip -6 rule add pref 1002 from all to all ipproto ipv6-icmp lookup 1002 protocol 201',
      ''
    ]
  )
})

test("restarts a router's own program when it ends, and accepts a plain path only", () => {
  const wanted = chain('none')
  const withProgram = (click: string): Spec => {
    const entities = wanted.entities.map((one) => (one.name === 'r' ? { ...one, click } : one))
    return placed(resolve({ ...wanted, entities }))
  }
  const spec = withProgram('/usr/local/bin/click')
  assert.deepEqual(specFromWire(specToWire(spec)), spec)
  const start = given(spec, 'r')['start'] ?? ''
  assert.match(start, /^program='\/usr\/local\/bin\/click'\nconfiguration='\/etc\/click\.conf'$/m)
  for (const wrong of ['click', '/bin/click; reboot', '/bin/../click', '/bin/click -f'])
    assert.throws(() => specFromWire(specToWire(withProgram(wrong))), /path of a program is not valid/, wrong)
})

test('a router serves DHCP leases, names and router advertisements on its vLAN', () => {
  const wanted = chain('static')
  const lans = wanted.lans.map((one) =>
    one.name === 'a' ? { ...one, services: { dhcp: '', dns: '', ra: '' } } : one
  )
  const spec = resolve({ ...wanted, lans })
  const made = given(spec, 'r')
  const conf = (made['/etc/dnsmasq.conf'] ?? '').split('\n')
  for (const line of [
    'interface=eth0',
    'port=53',
    'local=/net/',
    'dhcp-range=set:a,10.0.1.155,10.0.1.254,255.255.255.0,1h',
    'dhcp-hostsfile=/etc/violin/dhcp-hosts',
    'dhcp-optsfile=/etc/violin/dhcp-options',
    'enable-ra',
    'dhcp-range=::,constructor:eth0,ra-only,64'
  ])
    assert.ok(conf.includes(line), line)
  assert.equal(made['/etc/violin/dhcp-hosts'], '02:00:00:00:00:01,10.0.1.2,h\n02:00:00:00:00:01,10.0.1.1,r\n')
  assert.equal(made['/etc/violin/dhcp-options'], 'tag:a,option:router,10.0.1.1\n')
  assert.deepEqual(given(spec, 's'), { start: '' })
  // Records and files order their keys differently.
  const turned = spec.lans.map((one) =>
    one.services === undefined
      ? one
      : { ...one, services: Object.fromEntries(Object.entries(one.services).toReversed()) }
  )
  assert.deepEqual(given({ ...spec, lans: turned }, 'r'), given(spec, 'r'))
})

test('machines use the DNS servers of their vLANs unless they have their own resolv.conf', () => {
  const lans = [
    lan('a', '10.0.1.0/24', { services: { dns: 'r' }, ipv6: 'fd00:1::/64' }),
    lan('b', '10.0.2.0/24', { services: { dns: 's' } }),
    lan('c', '10.0.3.0/24')
  ]
  const file = { path: '/etc/resolv.conf', mode: 0o644, data: new Uint8Array([10]) }
  const machines = [entity('x', ['a', 'b', 'c']), entity('y', ['c']), entity('own', ['a'], { files: [file] })]
  const spec = resolve(topology(lans, [...machines, router('r', ['a', 'c']), router('s', ['b'])]))
  const resolvConf = (name: string): string | undefined => given(spec, name)['/etc/resolv.conf']
  const [r4, r6, s4] = ['10.0.1.3', 'fd00:1::3', '10.0.2.2'].map((one) => `nameserver ${one}\n`)
  assert.equal(resolvConf('x'), `search net\n${r4}${r6}${s4}`)
  assert.equal(resolvConf('y'), undefined)
  assert.equal(resolvConf('own'), undefined)
  assert.equal(resolvConf('r'), `search net\n${r4}${r6}`)
})

test('adding a machine changes only the DHCP hosts and options of the server', () => {
  const lans = [lan('a', '10.0.1.0/28', { services: { dhcp: '', dns: '' } }), lan('b', '10.0.2.0/24')]
  const spec = resolve(topology(lans, [entity('x', ['b']), router('r', ['a'])]))
  const before = given(spec, 'r')
  const host = hostIdOf('11'.repeat(32) as PublicKey)
  const guest = { name: 'me', host, lan: 'a' }
  for (const [changed, line] of [
    [addNic(spec, 'x', { lan: 'a', ip: '10.0.1.14' }).spec, '10.0.1.14,x'],
    [withEntity(spec, attachedEntity(spec, guest)), '10.0.1.2,me'],
    [withEntity(spec, attachedEntity(spec, { ...guest, ip: 'dhcp' })), '02,me']
  ] as const) {
    const {
      '/etc/violin/dhcp-hosts': hosts = '',
      '/etc/violin/dhcp-options': _,
      ...rest
    } = given(changed, 'r')
    const { '/etc/violin/dhcp-hosts': __, '/etc/violin/dhcp-options': ___, ...former } = before
    assert.deepEqual(rest, former)
    assert.ok(hosts.includes(`${line}\n`), hosts)
  }
})

test('neighbouring routers are configured for the same protocol in both directions', async () => {
  const routings = fc.constantFrom<RoutingMode>('ospf', 'bgp', 'rip', 'isis', 'static')
  await fc.assert(
    fc.property(topologies, fc.array(routings, { minLength: 12, maxLength: 12 }), (wanted, words) => {
      const entities = wanted.entities.map((one, index) =>
        one.kind === 'router' ? { ...one, routing: words[index] as RoutingMode } : one
      )
      const spec = resolve({ ...wanted, entities })
      const conf = new Map(
        spec.entities.map(({ name }) => [name, given(spec, name)['/etc/frr/frr.conf'] ?? ''])
      )
      const seen = new Set<string>()
      for (const { name, nics } of spec.entities) {
        const text = conf.get(name) ?? ''
        const own = /^router bgp (\d+)$/m.exec(text)?.[1]
        if (own !== undefined) assert.ok(!seen.has(own), `${own} is two systems`)
        seen.add(own ?? '')
        for (const [, address, as] of text.matchAll(/^ neighbor (\S+) remote-as (\d+)$/gm)) {
          const there = spec.entities.find((one) =>
            one.nics.some(({ ips }) =>
              ips.some((ip) => parseIpv4(ip.split('/')[0] ?? '') === parseIpv4(address ?? ''))
            )
          )
          const back = conf.get(there?.name ?? '') ?? ''
          assert.match(back, new RegExp(`^router bgp ${as}$`, 'm'))
          const mine = nics.map(({ ips }) => ips[0]?.split('/')[0] ?? '')
          assert.ok(mine.some((ip) => back.includes(` neighbor ${ip} remote-as ${own}\n`)))
        }
        // OSPF is point-to-point at both ends of a link or at neither.
        const ends = (word: string, one: string): number =>
          (conf.get(one) ?? '').split(`${word} network point-to-point`).length - 1
        if (protocolOf(spec, of(spec, name)) === 'ospf') {
          const others = spec.entities.filter((one) => one.name !== name && protocolOf(spec, one) === 'ospf')
          const alone = nics.filter(
            ({ lan: on }) => others.flatMap((one) => one.nics).filter((nic) => nic.lan === on).length === 1
          )
          assert.equal(ends(' ip ospf', name), alone.length)
        }
      }
    })
  )
})

test('the names of services do not change, since hosts compare them to decide on restarts', () => {
  const { lans, ...rest } = chain('ospf')
  const served = lans.map((one) =>
    one.name === 'a' ? { ...one, services: { dhcp: 'r', dns: 'r', ra: 'r' } } : one
  )
  const entities = rest.entities.map((one) =>
    one.name === 'r'
      ? { ...one, nat: 'b', rules: [{ to: '10.9.0.0/16', via: 's' }], multicast: 'pim' as const }
      : one
  )
  const spec = resolve({ ...rest, lans: served, entities })
  assert.deepEqual(servicesOf(spec, of(spec, 'r'), macOf).services, [
    'frr zebra bfdd ospfd ospf6d pimd',
    'rules',
    'multicast6',
    'dnsmasq a eth0 dhcp dns ra 10.0.1.0/24',
    'nat eth1'
  ])
  const machine = entities.map((one) =>
    one.name === 'r' ? { ...one, driver: 'uml' as const, image: 'router' } : one
  )
  const uml = resolve({ ...rest, lans: served, entities: machine })
  assert.ok(servicesOf(uml, of(uml, 'r'), macOf).services.includes('nat eth1 4 6'))
})

test('the blocks `router pim` and `router pim6` of FRR 10 start their daemons', () => {
  assert.deepEqual(frrDaemons('router pim\n rp 10.0.0.1\nexit\n'), ['zebra', 'pimd'])
  assert.deepEqual(frrDaemons('router pim6\n rp fd00::1\nexit\n'), ['zebra', 'pim6d'])
})

test("a router adds the log files of its own FRR configuration to the machine's log", () => {
  const files = [
    {
      path: '/etc/frr/bgpd.conf',
      mode: 0o644,
      data: Buffer.from('log file /var/log/bgpd.log\r\nlog file /dev/null\n')
    }
  ]
  assert.match(
    startScript(specEntity('r', { files })),
    /^tail .* -F '?\/var\/log\/bgpd\.log'? .*>>\/run\/violin\/output\.service /m
  )
})
