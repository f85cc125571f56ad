import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'
import { parseTopology } from '#topology/parse.ts'

const files: Readonly<Record<string, string>> = {
  'r.click': 'Idle;\n',
  'rules.nft': 'flush ruleset\n',
  'r.conf': 'router bgp 1\n'
}

function parse(...text: readonly string[]): Topology {
  const readFile = (path: string): { data: Uint8Array; mode: number } => {
    const file = files[path]
    if (file === undefined) throw new Error('no such file')
    return { data: new TextEncoder().encode(file), mode: 0o644 }
  }
  return parseTopology(`${text.join('\n')}\n`, { file: 't.yaml', readFile })
}

function refusal(...text: readonly string[]): string {
  try {
    parse(...text)
  } catch (error: unknown) {
    assert.ok(error instanceof ViolinError, String(error))
    return `${error.message}; ${error.remedy}`
  }
  return 'it was taken'
}

describe('a vLAN', () => {
  it('has IPv4, IPv6 or both, with normalised addresses', () => {
    const { lans, entities } = parse(
      'name: net',
      'driver: netns',
      'lans:',
      '  a: { subnet: 10.0.0.0/24, ipv6: "FD00:0001:0::/64" }',
      '  b: { ipv6: "fd00:2::/64" }',
      'hosts:',
      '  x: { lan: a, ip: 10.0.0.9, ipv6: "fd00:1::9" }',
      '  y: { nics: [{ lan: b, ipv6: "fd00:2::9" }] }'
    )
    assert.deepEqual(lans, [
      { name: 'a', subnet: '10.0.0.0/24', ipv6: 'fd00:1::/64', vswitch: [] },
      { name: 'b', ipv6: 'fd00:2::/64', vswitch: [] }
    ])
    assert.deepEqual(
      entities.map(({ nics }) => nics),
      [
        [{ name: 'eth0', lan: 'a', ip: '10.0.0.9', ipv6: 'fd00:1::9' }],
        [{ name: 'eth0', lan: 'b', ipv6: 'fd00:2::9' }]
      ]
    )
  })

  const wrong: readonly (readonly [what: string, lines: readonly string[], refusal: string])[] = [
    [
      'whose DHCP server has no address',
      ['  a: { subnet: 10.2.0.0/24, dhcp: x }', 'hosts: { x: { lan: a, ip: none } }'],
      't.yaml:4:29: x has no address on a; give it one'
    ],
    [
      'with DHCP in a /31',
      ['  a: { subnet: 10.2.0.0/31, dhcp: x }', 'hosts: { x: { lan: a } }'],
      't.yaml:4:29: 10.2.0.0/31 has no addresses to lease; use a larger subnet'
    ],
    [
      'with host bits in its prefix',
      ['  a: { ipv6: "fd00::1/64" }'],
      't.yaml:4:14: fd00::1/64 is not an IPv6 network; write it as fd00:1::/64, host bits zero'
    ],
    [
      'of one address',
      ['  a: { subnet: 10.2.0.0/32 }'],
      't.yaml:4:16: 10.2.0.0/32 is too small for a vLAN; use a /31 or a larger network: some addresses are reserved'
    ],
    [
      'of two addresses of IPv6',
      ['  a: { ipv6: "fd00::2/127" }'],
      't.yaml:4:14: fd00::2/127 is too small for a vLAN; use a /126 or a larger network: some addresses are reserved'
    ],
    [
      'whose machine has an address of a family that it has not',
      ['  a: { ipv6: "fd00::/64" }', 'hosts: { x: { lan: a, ip: 10.0.0.1 } }'],
      't.yaml:5:27: a has no IPv4 network; add `subnet:` to it'
    ],
    [
      'whose machine has an IPv6 address outside',
      ['  a: { ipv6: "fd00::/64" }', 'hosts: { x: { lan: a, ipv6: "fd00:0:0:1::1" } }'],
      't.yaml:5:29: fd00:0:0:1::1 is not a host address in fd00::/64 (a); use one such as fd00::1'
    ],
    [
      'whose machine has what is not an IPv6 address',
      ['  a: { ipv6: "fd00::/64" }', 'hosts: { x: { lan: a, ipv6: 10.0.0.1 } }'],
      't.yaml:5:29: 10.0.0.1 is not an IPv6 address; write it as fd00:1::7'
    ],
    [
      'where an IPv6 address stands twice, in two ways',
      [
        '  a: { ipv6: "fd00::/64" }',
        'hosts:',
        '  x: { lan: a, ipv6: "fd00::1" }',
        '  y: { lan: a, ipv6: "fd00::0:1" }'
      ],
      't.yaml:7:22: fd00::0:1 is used twice on a; x also has it; change or omit one of them'
    ],
    [
      'whose network is a part of another’s',
      ['  a: { subnet: 10.0.0.0/16 }', '  b: { subnet: 10.1.0.0/16 }', '  c: { subnet: 10.0.7.0/24 }'],
      't.yaml:6:16: 10.0.7.0/24 of c and 10.0.0.0/16 of a overlap; use different addresses for each vLAN'
    ],
    [
      'whose IPv6 network is another’s as well',
      ['  a: { ipv6: "fd00:1::/64" }', '  b: { ipv6: "fd00:1::/64" }'],
      't.yaml:5:14: fd00:1::/64 of b and fd00:1::/64 of a overlap; use different addresses for each vLAN'
    ]
  ]
  for (const [network, what] of [
    ['127.0.0.0/24', '127.0.0.0/8 is loopback'],
    ['224.0.1.0/24', '224.0.0.0/4 is multicast'],
    ['0.0.0.0/1', '0.0.0.0/8 is reserved for hosts without an address'],
    ['255.255.255.0/24', '240.0.0.0/4 is reserved'],
    ['169.254.1.0/24', '169.254.0.0/16 is link-local and not routed'],
    ['fe80::/64', 'fe80::/10 is link-local and not routed'],
    ['ff00::/8', 'ff00::/8 is multicast'],
    ['::/64', '::/8 is reserved (loopback and others)']
  ] as const)
    it(`is rejected in ${network}`, () => {
      const word = network.includes(':') ? 'ipv6' : 'subnet'
      const refused = refusal('name: net', 'lans:', `  a: { ${word}: "${network}" }`)
      assert.equal(
        refused.split('; ')[0],
        `t.yaml:3:${word === 'ipv6' ? 14 : 16}: ${network} cannot be used: ${what}`
      )
    })
  for (const [what, lines, expected] of wrong)
    it(`is rejected ${what}`, () =>
      assert.equal(refusal('name: net', 'driver: netns', 'lans:', ...lines), expected))
})

const lans: readonly string[] = [
  'name: net',
  'driver: netns',
  'lans: { a: { subnet: 10.0.1.0/24 }, b: { subnet: 10.0.2.0/24, ipv6: "fd00:2::/64" } }'
]

describe('the networking of a router', () => {
  it('is its own setting, or the default for routers', () => {
    const { entities } = parse(
      ...lans,
      'defaults: { routing: ospf, multicast: pim }',
      'hosts: { x: { lan: a, anycast: [10.9.0.1, "FD99::1"] } }',
      'routers: { r: { nics: [{ lan: a }, { lan: b }] }, s: { lan: b, routing: static, nat: b }, t: { lan: b, frr: r.conf } }'
    )
    assert.deepEqual(
      entities.map(({ name, image, routing, multicast, nat, anycast }) => [
        name,
        image,
        routing,
        multicast,
        nat,
        anycast
      ]),
      [
        ['x', 'router', undefined, undefined, undefined, ['10.9.0.1', 'fd99::1']],
        ['r', 'router', 'ospf', 'pim', undefined, undefined],
        ['s', 'router', 'static', 'pim', 'b', undefined],
        ['t', 'router', 'none', undefined, undefined, undefined]
      ]
    )
    assert.deepEqual(
      entities[3]?.files.map(({ path }) => path),
      ['/etc/frr/frr.conf']
    )
  })

  it('uses the image router only if it needs its programs', () => {
    const imageOf = (router: string, ...more: readonly string[]): string | undefined =>
      parse(...(more.length > 0 ? more : lans), `routers: { r: ${router} }`).entities[0]?.image
    assert.equal(imageOf('{ lan: a, routing: none }'), 'tiny')
    assert.equal(imageOf('{ lan: a, firewall: rules.nft }'), 'router')
    assert.equal(imageOf('{ lan: a, routing: ospf, image: own }'), 'own')
    assert.equal(imageOf('{ lan: b, driver: uml }'), 'router')
    assert.equal(imageOf('{ lan: a, driver: uml }'), 'tiny')
    assert.equal(
      imageOf('{ lan: a }', 'name: net', 'lans: { a: { subnet: 10.0.0.0/24, dns: true } }'),
      'router'
    )
  })

  const wrong: readonly (readonly [what: string, lines: readonly string[], refusal: RegExp])[] = [
    [
      'a vHost that routes',
      ['hosts: { x: { lan: a, routing: ospf } }'],
      /^t\.yaml:4:23: `routing:` works only for routers; /
    ],
    [
      'a router with anycast',
      ['routers: { r: { lan: a, anycast: 10.9.0.1 } }'],
      /`anycast:` works only for vHosts; /
    ],
    [
      'two ways to say how it routes',
      ['routers: { r: { lan: a, frr: r.conf, routing: bgp } }'],
      /`routing:` and `frr:` exclude/
    ],
    [
      'translation to a vLAN that it is not on',
      ['routers: { r: { lan: a, nat: b } }'],
      /^t\.yaml:4:30: r is not on b; choose one of a$/
    ],
    [
      'rules for a kernel without nftables',
      ['routers: { r: { lan: a, firewall: rules.nft, driver: uml } }'],
      /no nftables; use `driver: netns`/
    ],
    [
      'IPv6 for a machine without',
      ['hosts: { x: { lan: b, driver: uml, image: tiny } }'],
      /^t\.yaml:4:43: .*does not support the IPv6 of b; /
    ],
    [
      'an anycast address of a vLAN',
      ['hosts: { x: { lan: a, anycast: 10.0.2.9 } }'],
      /10\.0\.2\.9 belongs to b; /
    ],
    [
      'an anycast address of no machine',
      ['hosts: { x: { lan: a, anycast: [127.0.0.1, 10.9.0.1] } }'],
      /^t\.yaml:4:32: 127\.0\.0\.1 is not a host address: 127\.0\.0\.0\/8 is loopback; use/
    ],
    [
      'a multicast address for anycast',
      ['hosts: { x: { lan: a, anycast: "ff05::1" } }'],
      /ff05::1 is not a host address: ff00::\/8 is multicast; /
    ],
    [
      'a routing protocol without its programs',
      ['routers: { r: { lan: a, routing: ospf, image: tiny } }'],
      /^t\.yaml:4:47: the image tiny has no programs for `routing: ospf` of r; omit `image:`, or use `image: router`$/
    ],
    [
      'rules without their programs, by what all begin with',
      ['defaults: { image: tiny }', 'routers: { r: { lan: a, rules: [{ via: 10.0.1.9 }] } }'],
      /^t\.yaml:4:20: the image tiny has no programs for `rules:` of r/
    ],
    [
      'an anycast address that is none',
      ['hosts: { x: { lan: a, anycast: nine } }'],
      /nine is not an address; /
    ],
    [
      'anycast where nobody would hear of it',
      ['hosts: { x: { lan: a, anycast: 10.9.0.1 } }', 'routers: { r: { lan: a } }'],
      /no router next to x runs/
    ],
    [
      'a rendezvous that is no router',
      ['rendezvous: s', 'routers: { r: { lan: a, multicast: pim } }'],
      /^t\.yaml:4:13: s is not a router with `multicast:`; did you mean r\?$/
    ],
    [
      'a protocol that is none',
      ['routers: { r: { lan: a, routing: egp } }'],
      /is not one of none, static, ospf, bgp, rip, isis/
    ]
  ]
  for (const [what, more, expected] of wrong)
    it(`is rejected with ${what}`, () => assert.match(refusal(...lans, ...more), expected))

  it('supports IPv6 multicast without IPv4, except in a virtual machine', () => {
    const router = (text: string): string =>
      refusal('name: net', 'lans: { a: { ipv6: "fd00::/64" } }', `routers: { r: ${text} }`)
    assert.match(
      router('{ lan: a, multicast: pim }'),
      /^t\.yaml:3:36: r has only IPv6.*; use `driver: netns`/
    )
    assert.equal(router('{ lan: a, multicast: pim, driver: netns }'), 'it was taken')
    assert.equal(router('{ lan: a }'), 'it was taken')
  })
})

describe('a service of a vLAN', () => {
  const of = (lan: string, ...more: readonly string[]): string =>
    refusal('name: net', 'driver: netns', `lans: { a: ${lan} }`, ...more)

  it('runs on its router, or on the named entity', () => {
    const parsed = parse(
      'name: net',
      'driver: netns',
      'lans: { a: { subnet: 10.0.0.0/24, dhcp: true, dns: x } }',
      'hosts: { x: { lan: a } }',
      'routers: { r: { lan: a } }'
    )
    assert.deepEqual(parsed.lans[0]?.services, { dhcp: '', dns: 'x' })
    assert.deepEqual(
      parsed.entities.map(({ image }) => image),
      ['router', 'router']
    )
  })

  it('is rejected without a router', () => {
    assert.match(of('{ subnet: 10.0.0.0/24, dhcp: true }'), /a has 0 routers; choose one: `dhcp: NAME`/)
    assert.match(
      of('{ ipv6: "fd00::/64", dhcp: true }', 'routers: { r: { lan: a } }'),
      /a has no IPv4 network/
    )
    assert.match(
      of('{ ipv6: "fd00::/80", ra: true }', 'routers: { r: { lan: a } }'),
      /fd00::\/80 is not a \/64/
    )
    assert.match(
      of('{ subnet: 10.0.0.0/24, dns: rr }', 'routers: { r: { lan: a } }'),
      /rr is not on a; did you mean r\?/
    )
  })
})

describe('a rule of a router', () => {
  const head = [
    'name: net',
    'driver: netns',
    'lans: { a: { subnet: 10.0.1.0/24 }, b: { subnet: 10.0.2.0/24, ipv6: "fd00:2::/64" } }'
  ]
  const withRule = (rule: string): string[] => [
    ...head,
    'routers:',
    '  s: { lan: b }',
    `  r: { nics: [{ lan: a }, { lan: b }], rules: [${rule}] }`
  ]

  it('accepts networks, vLANs and neighbours, and normalises them', () => {
    const { entities } = parse(
      ...withRule(
        '{ from: a, proto: tcp, port: 80, via: s }, { to: 10.9.0.1, via: 10.0.2.7 }, { from: "FD00:0::/16", via: s }'
      )
    )
    assert.deepEqual(entities[1]?.rules, [
      { from: 'a', proto: 'tcp', port: 80, via: 's' },
      { to: '10.9.0.1/32', via: '10.0.2.7' },
      { from: 'fd00::/16', via: 's' }
    ])
    assert.equal(entities[1]?.image, 'router')
  })

  const wrong: readonly (readonly [rule: string, refusal: string])[] = [
    ['{ from: c, via: s }', 't.yaml:6:56: no vLAN c; did you mean a?'],
    [
      '{ from: 10.0.1.1/24, via: s }',
      't.yaml:6:56: 10.0.1.1/24 is not a network, address or vLAN; use a network such as 10.0.1.0/24, with host bits zero, or a vLAN'
    ],
    [
      '{ via: 10.0.9.1 }',
      't.yaml:6:55: 10.0.9.1 is not on a vLAN of r; use a neighbour, or an address in 10.0.1.0/24, 10.0.2.0/24, fd00:2::/64'
    ],
    [
      '{ via: 10.0.2.255 }',
      't.yaml:6:55: 10.0.2.255 is not on a vLAN of r; use a neighbour, or an address in 10.0.1.0/24, 10.0.2.0/24, fd00:2::/64'
    ],
    ['{ via: t }', 't.yaml:6:55: t is not on a vLAN of r; did you mean s?'],
    ['{ port: 80, via: s }', 't.yaml:6:50: `port:` needs a protocol; add `proto: tcp` or `proto: udp`'],
    ['{ from: a, over: s }', 't.yaml:6:59: unknown key `over`; allowed keys: from, to, proto, port, via'],
    ['{ from: a }', 't.yaml:6:48: `via:` is missing; add it']
  ]
  for (const [rule, told] of wrong)
    it(`is rejected as ${rule}`, () => assert.equal(refusal(...withRule(rule)), told))

  it('works only for a router', () => {
    assert.match(
      refusal(...head, 'hosts: { x: { lan: a, rules: [{ via: s }] } }'),
      /`rules:` works only for routers/
    )
  })
})

describe('a program that forwards', () => {
  it('has a path inside the entity and a configuration file', () => {
    const of = (click: string): string[] => [
      'name: net',
      'driver: netns',
      'lans: { a: { subnet: 10.0.1.0/24 } }',
      `routers: { r: { lan: a, click: ${click} } }`
    ]
    const [router] = parse(...of('{ program: /usr/local/bin/click, config: r.click }')).entities
    assert.equal(router?.click, '/usr/local/bin/click')
    assert.deepEqual(
      router?.files.map(({ path }) => path),
      ['/etc/click.conf']
    )
    assert.equal(
      refusal(...of('{ program: click, config: r.click }')),
      't.yaml:4:43: "click" is not an absolute path inside the machine; write it as /usr/local/bin/click, and add the program with `files:` or an image'
    )
    assert.match(refusal(...of('{ program: /bin/click, config: none }')), /none cannot be read/)
    assert.match(refusal(...of('{ program: /bin/click }')), /`config:` is missing/)
  })
})
