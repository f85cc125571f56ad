import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, it } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { Topology } from '#core/spec/spec.ts'
import type { LocalFile } from '#topology/local-files.ts'
import { parseTopology } from '#topology/parse.ts'

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

function parse(text: string, files: Readonly<Record<string, LocalFile>> = {}): Topology {
  const readFile = (path: string): LocalFile => {
    const file = files[path]
    if (file === undefined) throw new Error('no such file')
    return file
  }
  return parseTopology(text, { file: 't.yaml', readFile })
}

/** What a file is refused with, as a person reads it. */
function refusal(text: string, files: Readonly<Record<string, LocalFile>> = {}): string {
  try {
    parse(text, files)
  } catch (error: unknown) {
    assert.ok(error instanceof ViolinError, `not a refusal: ${String(error)}`)
    assert.equal(error.code, 'topology-invalid')
    return `${error.message}; ${error.remedy}`
  }
  return 'it was taken'
}

const lines = (...text: readonly string[]): string => `${text.join('\n')}\n`
const head: readonly string[] = ['name: net', 'lans:', '  lan1: { subnet: 10.0.0.0/24 }']

describe('a topology file', () => {
  it('sets the interval of copies for machines that fail over', () => {
    const secondsOf = (...text: readonly string[]): unknown =>
      parse(lines(...head, ...text)).entities.map(({ snapshotSeconds }) => snapshotSeconds)
    const inherited = [
      'defaults: { snapshot: 1h }',
      'hosts:',
      '  a: {}',
      '  b: { snapshot: 90s }',
      '  c: { on: purdue }'
    ]
    assert.deepEqual(secondsOf(...inherited), [3_600, 90, undefined])
    const refusalOf = (words: string): string => refusal(lines(...head, 'hosts:', `  a: { ${words} }`))
    assert.match(refusalOf('snapshot: 10m, on: purdue'), /only for machines that fail over/)
    assert.match(refusalOf('snapshot: 1s'), /"1s" is not an interval from 10s to 7d; write it as 30s/)
  })

  it('keeps the files of machines that do not fail over', () => {
    const keeping = [...head, 'defaults: { keep: true, snapshot: 1h }', 'hosts:']
    const { entities } = parse(lines(...keeping, '  a: {}', '  b: { keep: false }'))
    assert.deepEqual(
      entities.map(({ keep, snapshotSeconds }) => [keep, snapshotSeconds]),
      [
        [true, undefined],
        [undefined, 3_600]
      ]
    )
    assert.match(
      refusal(lines(...keeping, '  a: { restart: failover }')),
      /cannot fail over.*; give it a `snapshot:` of its own, or use `restart: on-failure`/
    )
  })

  it('copies kept files only for a `snapshot:` of the machine itself', () => {
    const machines = ['  a: { keep: true, snapshot: 10m }', '  b: { volumes: { /data: rows } }']
    const { entities } = parse(lines(...head, 'defaults: { snapshot: 1h }', 'hosts:', ...machines))
    assert.deepEqual(
      entities.map(({ snapshotSeconds }) => snapshotSeconds),
      [600, undefined]
    )
  })

  it('contains scripts and files itself, if they have a line break', () => {
    const web = [
      '  web:',
      '    lan: lan1',
      '    run: |',
      '      httpd -h /srv',
      '    files:',
      '      /srv/go: |'
    ]
    const content = ['        #!/bin/sh', '        echo ${HOME}']
    const [entity] = parse(lines(...head, 'hosts:', ...web, ...content)).entities
    assert.equal(entity?.run, 'httpd -h /srv\n')
    assert.deepEqual(entity?.files, [
      { path: '/srv/go', mode: 0o755, data: bytes('#!/bin/sh\necho ${HOME}\n') }
    ])
    const included = { 'parts/web.yaml': { data: bytes(lines('hosts:', ...web, ...content)), mode: 0o644 } }
    assert.deepEqual(parse(lines(...head, 'include: parts/web.yaml'), included).entities, [entity])
  })

  it('defines entities with vNICs, addresses and settings', () => {
    const topology = parse(
      lines(
        'name: net',
        'driver: netns',
        'defaults: { memory: 128M, env: { A: one, B: 2 } }',
        'lans:',
        '  lan1: { subnet: 10.0.0.0/24, vswitch: [princeton, purdue], gateway: r }',
        '  lan2: { subnet: 10.1.0.0/16 }',
        'hosts:',
        '  a: { lan: lan1, ip: 10.0.0.9, on: princeton, driver: uml, memory: 1G, env: { B: true } }',
        '  b: { lan: lan2, count: 2 }',
        '  lonely:',
        'routers:',
        '  r: { nics: [{ lan: lan1, name: uplink }, { lan: lan2, ip: 10.1.0.1 }] }'
      )
    )
    assert.deepEqual(topology.lans, [
      { name: 'lan1', subnet: '10.0.0.0/24', vswitch: ['princeton', 'purdue'], gateway: 'r' },
      { name: 'lan2', subnet: '10.1.0.0/16', vswitch: [] }
    ])
    const [a, b1, b2, lonely, r] = topology.entities
    assert.deepEqual(a, {
      name: 'a',
      kind: 'host',
      driver: 'uml',
      image: 'tiny',
      memoryMiB: 1024,
      on: 'princeton',
      nics: [{ name: 'eth0', lan: 'lan1', ip: '10.0.0.9' }],
      env: { A: 'one', B: 'true' },
      files: []
    })
    assert.deepEqual([b1?.name, b1?.driver, b1?.memoryMiB], ['b1', 'netns', 128])
    assert.deepEqual(b2, { ...b1, name: 'b2' })
    assert.deepEqual(lonely?.nics, [])
    assert.equal(r?.kind, 'router')
    assert.deepEqual(r?.nics, [
      { name: 'uplink', lan: 'lan1' },
      { name: 'eth1', lan: 'lan2', ip: '10.1.0.1' }
    ])
    assert.equal(topology.entities.length, 5)
  })

  it('replaces the program of a container image', () => {
    const text = (...more: readonly string[]): string => lines(...head, 'hosts:', ...more)
    const { entities } = parse(
      text(
        `  a: { lan: lan1, image: nginx:1, entrypoint: sh -c, command: ["a b", c], user: 1000 }`,
        `  b: { lan: lan1, image: router, services: none, files: { /etc/nftables.conf: rules } }`
      ),
      { rules: { data: bytes('x'), mode: 0o644 } }
    )
    assert.deepEqual(
      entities.map(({ container }) => container),
      [{ entrypoint: ['sh', '-c'], command: ['a b', 'c'], user: '1000' }, { services: 'none' }]
    )
    assert.match(
      refusal(text('  a: { lan: lan1, respawn: always }')),
      /^t.yaml:5:\d+: the image tiny has no program/
    )
    assert.match(refusal(text('  a: { lan: lan1, workdir: app }')), /is not an absolute path/)
    assert.match(refusal(text('  a: { lan: lan1, plainImage: true }')), /unknown key/)
    assert.match(refusal(text('  a: { lan: lan1, image: x:1, user: "a;b" }')), /is not a user/)
  })

  it('has more default memory for images other than tiny', () => {
    const text = lines(
      ...head,
      'defaults: { image: router }',
      'hosts:',
      '  a: { image: tiny }',
      '  b:',
      '  c: { memory: 64M }',
      '  d: { image: host }'
    )
    const parsed = parse(text).entities.map(({ image, memoryMiB }) => [image, memoryMiB])
    assert.deepEqual(parsed, [
      ['tiny', 64],
      ['router', 96],
      ['router', 64],
      ['host', 256]
    ])
  })

  it('includes its files and scripts with their modes', () => {
    const files = {
      'motd.txt': { data: bytes('hi\n'), mode: 0o644 },
      'setup.sh': { data: bytes('#!/bin/sh\n'), mode: 0o755 }
    }
    const text = lines(...head, 'hosts:', '  a: { lan: lan1, files: { /etc/motd: motd.txt }, run: setup.sh }')
    const [a] = parse(text, files).entities
    assert.deepEqual(a?.files, [{ path: '/etc/motd', mode: 0o644, data: bytes('hi\n') }])
    assert.equal(a?.run, '#!/bin/sh\n')
  })

  for (const [example, name] of [
    ['hello', 'hello'],
    ['figure2', 'figure2'],
    ['jetway', 'doors'],
    ['vpn', 'vpn']
  ]) {
    it(`is valid in the example ${example}`, () => {
      const text = readFileSync(new URL(`../../examples/${example}.yaml`, import.meta.url), 'utf8')
      assert.equal(parse(text).name, name)
    })
  }

  it('of figure 2 has the topology of the paper', () => {
    const text = readFileSync(new URL('../../examples/figure2.yaml', import.meta.url), 'utf8')
    const { lans, entities } = parse(text)
    const router = entities.find(({ kind }) => kind === 'router')
    assert.deepEqual(
      router?.nics.map(({ lan, ip }) => [lan, ip]),
      [
        ['lan1', '192.168.1.1'],
        ['lan2', '192.168.2.1']
      ]
    )
    assert.equal(entities.find(({ name }) => name === 'vhost3')?.nics[0]?.ip, '192.168.2.3')
    const first = lans.find(({ name }) => name === 'lan1')?.vswitch[0]
    assert.ok(first !== undefined)
    assert.ok(entities.every(({ on }) => on !== undefined && on !== first))
  })
})

const mistakes: readonly (readonly [what: string, text: string, refusal: string])[] = [
  ['an empty file', '', 't.yaml:1:1: is not a topology; start with `name:` and `lans:`'],
  ['a list', '- a\n', 't.yaml:1:1: is not a topology; start with `name:` and `lans:`'],
  ['no name', 'lans: {}\n', 't.yaml:1:1: `name:` is missing; add it'],
  ['no vLANs', 'name: net\n', 't.yaml:1:1: `lans:` is missing; add it'],
  [
    'broken YAML',
    lines('name: net', '\tlans: {}'),
    't.yaml:2:1: a tab indents this line; indent with spaces'
  ],
  ['a duplicate key', lines('name: a', 'name: b'), 't.yaml:2:1: duplicate key `name`; remove or rename one'],
  [
    'two documents',
    lines('name: a', '---', 'name: b'),
    't.yaml:2:1: a second YAML document starts here; remove the `---`, or use one file for each'
  ],
  [
    'an unknown tag',
    'name: !x a\n',
    't.yaml:1:7: a value that begins with `!` is a tag, which is not supported; put the value in quotes'
  ],
  [
    'a key that plain data would lose',
    lines('name: net', 'lans: { __proto__: { subnet: 10.0.0.0/24 } }'),
    't.yaml:2:9: a key that is not a string; use a name as the key'
  ],
  [
    'an unknown key at the top',
    lines('name: net', 'lan: {}', 'lans: {}'),
    't.yaml:2:1: unknown key `lan`; did you mean `lans`?'
  ],
  [
    'an unknown key of a vLAN',
    lines('name: net', 'lans:', '  lan1: { subnett: 10.0.0.0/24 }'),
    't.yaml:3:11: unknown key `subnett`; did you mean `subnet`?'
  ],
  [
    'an unknown key of a vHost',
    lines(...head, 'hosts:', '  a:', '    lan: lan1', '    memry: 64M'),
    't.yaml:7:5: unknown key `memry`; did you mean `memory`?'
  ],
  [
    'an unknown key of a vNIC',
    lines(...head, 'hosts:', '  a:', '    nics:', '      - { lna: lan1 }'),
    't.yaml:7:11: unknown key `lna`; did you mean `lan`?'
  ],
  [
    'an unknown key without a similar one',
    lines(...head, 'defaults: { quux: 1 }'),
    't.yaml:4:13: unknown key `quux`; see the keys in docs/reference/topology.md'
  ],
  [
    'offers, which come later',
    lines(...head, 'offer: { lan1: purdue }'),
    't.yaml:4:1: `offer:` is not yet supported; remove it'
  ],
  [
    'a jetway without its host',
    lines(...head, 'jetways: { out: { lan: lan1, mode: nat } }'),
    't.yaml:4:17: `on:` is missing; add it'
  ],
  [
    'a jetway that translates what its vLAN has not',
    lines(
      'name: net',
      'lans: { six: { ipv6: "fd00::/64" } }',
      'jetways: { out: { lan: six, on: h, mode: nat } }'
    ),
    't.yaml:3:42: mode nat needs IPv4, which the vLAN does not have; add `subnet:` to the vLAN, or use `mode: bridge`'
  ],
  [
    'a jetway to a bridge that is not named',
    lines(...head, 'jetways: { out: { lan: lan1, on: h, mode: bridge } }'),
    't.yaml:4:37: mode bridge needs the name of a bridge; add `bridge: br0`'
  ],
  [
    'a bridge that a shell might take for more',
    lines(...head, 'jetways: { out: { lan: lan1, on: h, mode: bridge, bridge: "br0;reboot" } }'),
    't.yaml:4:59: "br0;reboot" is not a valid interface name; write it as br0'
  ],
  [
    'published ports without a machine of the vLAN',
    lines(
      ...head,
      'hosts: { a: { lan: lan1 } }',
      'jetways: { p: { lan: lan1, mode: ports, ports: ["80:b:80"] } }'
    ),
    't.yaml:5:49: b is not a machine on lan1; choose one of a, or another `lan:`'
  ],
  [
    'a published port without its machine',
    lines(...head, 'jetways: { p: { lan: lan1, mode: ports, ports: ["8080:80"] } }'),
    't.yaml:4:49: "8080:80" is not a published port; write it as 8080:web:80, 127.0.0.1:8080:web:80 or 5300:dns:53/udp'
  ],
  [
    'a port of the host that is published twice',
    lines(
      ...head,
      'hosts: { a: { lan: lan1 } }',
      'jetways: { p: { lan: lan1, mode: ports, ports: ["80:a:80", "127.0.0.1:80:a:81"] } }'
    ),
    't.yaml:5:60: duplicate port 80 of the host; choose another one'
  ],
  [
    'published ports on another host',
    lines(...head, 'jetways: { p: { lan: lan1, on: h, mode: ports, ports: ["80:a:80"] } }'),
    't.yaml:4:28: mode ports opens the ports on the host that applies the file; omit `on:`, and run `violin up FILE` on that host'
  ],
  [
    'two live bridges of one vLAN',
    lines(
      ...head,
      'jetways:',
      '  out: { lan: lan1, on: h, mode: bridge, bridge: br0, enabled: true }',
      '  too: { lan: lan1, on: i, mode: bridge, bridge: br0, enabled: true }'
    ),
    't.yaml:6:64: lan1 already has an open bridge, out; a second one would create a loop; enable only one of them'
  ],
  [
    'a name that a path could misread',
    lines('name: ../net', 'lans: {}'),
    't.yaml:1:7: "../net" is not a valid name for a VIOLIN; use letters a-z, digits and hyphens, at most 40'
  ],
  [
    'a name that a shell could misread',
    lines(...head, 'hosts: { $(id): { lan: lan1 } }'),
    't.yaml:4:10: "$(id)" is not a valid name for a vHost; use letters a-z, digits and hyphens, at most 40'
  ],
  [
    'a name that a command could take for a flag',
    lines(...head, 'routers: { -r: { lan: lan1 } }'),
    't.yaml:4:12: "-r" is not a valid name for a vRouter; use letters a-z, digits and hyphens, at most 40'
  ],
  [
    'a name that is too long once it is numbered',
    lines(...head, 'hosts:', `  ${'a'.repeat(40)}: { lan: lan1, count: 2 }`),
    `t.yaml:5:3: "${'a'.repeat(40)}1" is not a valid name for a vHost; use letters a-z, digits and hyphens, at most 40`
  ],
  [
    'a network with host bits',
    lines('name: net', 'lans:', '  lan1: { subnet: 10.0.0.1/24 }'),
    't.yaml:3:19: 10.0.0.1/24 is not an IPv4 network; write it as 192.168.1.0/24, host bits zero'
  ],
  [
    'a switch host that stands twice',
    lines('name: net', 'lans:', '  lan1: { subnet: 10.0.0.0/24, vswitch: [a, b, a] }'),
    't.yaml:3:41: duplicate host a; list each host once'
  ],
  [
    'a vLAN that is not there',
    lines(...head, 'hosts: { a: { lan: lan2 } }'),
    't.yaml:4:20: no vLAN lan2; did you mean lan1?'
  ],
  [
    'a vLAN named like something of JavaScript',
    lines(...head, 'hosts: { a: { lan: constructor } }'),
    't.yaml:4:20: no vLAN constructor; add it under `lans:`'
  ],
  [
    'an address outside its subnet',
    lines(...head, 'hosts:', '  a: { lan: lan1, ip: 10.0.1.5 }'),
    't.yaml:5:23: 10.0.1.5 is not a host address in 10.0.0.0/24 (lan1); use one such as 10.0.0.1'
  ],
  [
    'the address of the network itself',
    lines(...head, 'hosts:', '  a: { lan: lan1, ip: 10.0.0.0 }'),
    't.yaml:5:23: 10.0.0.0 is not a host address in 10.0.0.0/24 (lan1); use one such as 10.0.0.1'
  ],
  [
    'an address in an ambiguous notation',
    lines(...head, 'hosts:', '  a: { lan: lan1, ip: 010.0.0.7 }'),
    't.yaml:5:23: 010.0.0.7 is not an IPv4 address; write it as 192.168.1.7'
  ],
  [
    'an address that stands twice',
    lines(
      ...head,
      'hosts:',
      '  a: { lan: lan1, ip: 10.0.0.7 }',
      '  b: { nics: [{ lan: lan1, ip: 10.0.0.7 }] }'
    ),
    't.yaml:6:32: 10.0.0.7 is used twice on lan1; a also has it; change or omit one of them'
  ],
  [
    'an address that several entities would share',
    lines(...head, 'hosts:', '  a: { lan: lan1, ip: 10.0.0.7, count: 2 }'),
    't.yaml:5:40: machines made by `count` cannot share one address; omit `ip:` and `ipv6:`; each gets the next free address'
  ],
  [
    'an address without a vLAN',
    lines(...head, 'hosts:', '  a: { ip: 10.0.0.7 }'),
    't.yaml:5:8: an address without a vLAN; add `lan:`'
  ],
  [
    'lan and nics together',
    lines(...head, 'hosts:', '  a: { lan: lan1, nics: [] }'),
    't.yaml:5:19: `nics:` and `lan:` exclude each other; omit one of them'
  ],
  [
    'an entity named like a vLAN',
    lines(...head, 'hosts: { lan1: { lan: lan1 } }'),
    't.yaml:4:10: duplicate name lan1; names of machines, jetways and vLANs must differ: rename one'
  ],
  [
    'a router named like a host that count makes',
    lines(...head, 'hosts: { a: { lan: lan1, count: 2 } }', 'routers: { a2: { lan: lan1 } }'),
    't.yaml:5:12: duplicate name a2; names of machines, jetways and vLANs must differ: rename one'
  ],
  [
    'a vNIC that stands twice',
    lines(...head, 'hosts:', '  a: { nics: [{ lan: lan1 }, { lan: lan1, name: eth0 }] }'),
    't.yaml:5:49: duplicate vNIC eth0; rename one of them'
  ],
  [
    'a vNIC named like the loopback',
    lines(...head, 'hosts:', '  a: { nics: [{ lan: lan1, name: lo }] }'),
    't.yaml:5:34: "lo" is not a valid name for a vNIC; use letters, digits, dots and hyphens, at most 15'
  ],
  [
    'two routers and none chosen',
    lines(...head, 'hosts: { a: { lan: lan1 } }', 'routers: { r1: { lan: lan1 }, r2: { lan: lan1 } }'),
    't.yaml:3:3: lan1 has 2 routers (r1, r2) but no `gateway:`; add `gateway: r1`, or `gateway: none` for no default route'
  ],
  [
    'a gateway that is no router there',
    lines(
      'name: net',
      'lans:',
      '  lan1: { subnet: 10.0.0.0/24, gateway: r2 }',
      'routers: { r1: { lan: lan1 } }'
    ),
    't.yaml:3:41: r2 is not a router on lan1; did you mean r1?'
  ],
  [
    'too little memory for a machine',
    lines(...head, 'hosts:', '  a: { lan: lan1, memory: 8M }'),
    't.yaml:5:27: 8M is not enough for a virtual machine; use 64M or more'
  ],
  [
    'a file that cannot be read',
    lines(...head, 'hosts:', '  a: { lan: lan1, run: gone.sh }'),
    't.yaml:5:24: gone.sh cannot be read: no such file; paths are relative to the topology file; to write the content itself, begin it with `|` and a new line'
  ],
  [
    'a file that would lie outside of the entity',
    lines(...head, 'hosts:', '  a: { lan: lan1, files: { /../etc/passwd: x } }'),
    't.yaml:5:28: "/../etc/passwd" is not an absolute path of a file; write it as /etc/motd'
  ],
  [
    'a variable that a shell could misread',
    lines(...head, 'hosts:', '  a: { lan: lan1, env: { "A;id": x } }'),
    't.yaml:5:26: "A;id" is not a valid variable name; use up to 128 letters, digits, underscores, dots and hyphens, and begin with a letter'
  ]
]

describe('unusual notation', () => {
  it('accepts the explicit tag of a number', () => {
    assert.equal(parse(lines(...head, 'hosts: { h: { count: !!int 2 } }')).entities.length, 2)
  })

  it('keeps text as typed, including numbers with zeros and exponents', () => {
    const { entities, lans } = parse(
      lines(
        'name: 0123',
        'lans: { 0x10: { subnet: 10.0.0.0/24 } }',
        'hosts:',
        '  007: { lan: 0x10, env: { A: 65000.100, B: 0123, C: 1.10, D: 12345678901234567890, E: TRUE } }',
        '  1e3: { lan: 0x10, on: 1.0, count: 0x2 }'
      )
    )
    assert.deepEqual(
      [...lans, ...entities].map(({ name }) => name),
      ['0x10', '007', '1e31', '1e32']
    )
    assert.equal(entities[1]?.on, '1.0')
    assert.deepEqual(entities[0]?.env, {
      A: '65000.100',
      B: '0123',
      C: '1.10',
      D: '12345678901234567890',
      E: 'TRUE'
    })
  })

  it('merges maps with `<<`; own keys and earlier maps win', () => {
    const base = '  a: &a { lan: lan1, memory: 64M }\n  b: &b { memory: 96M, env: { A: 1 } }'
    const { entities } = parse(
      lines(...head, 'hosts:', base, '  c: { <<: *a, memory: 128M }', '  d: { <<: [*a, *b] }')
    )
    assert.deepEqual(
      entities.map(({ memoryMiB, nics, env }) => [memoryMiB, nics.length, env]),
      [
        [64, 1, {}],
        [96, 0, { A: '1' }],
        [128, 1, {}],
        [64, 1, { A: '1' }]
      ]
    )
    assert.match(
      refusal(lines(...head, 'hosts:', '  a: &a { lan: lan9 }', '  b: { <<: *a }')),
      /^t\.yaml:5:16: no vLAN lan9; /
    )
    assert.match(
      refusal(lines(...head, 'hosts:', '  a: { <<: lan1 }')),
      /^t\.yaml:5:12: `<<` merges only maps/
    )
  })

  it('may use hundreds of aliases', () => {
    const others = Array.from({ length: 500 }, (_, index) => `  h${index}: *h`)
    assert.equal(parse(lines(...head, 'hosts:', '  a: &h { lan: lan1 }', ...others)).entities.length, 501)
  })

  it('converts line ends of text files, but not of binary files', () => {
    const mode = 0o644
    const binary = Uint8Array.of(0x7f, 0x45, 0x0d, 0x0a, 0, 0xff, 0x0d, 0x0a)
    const { entities } = parse(
      lines(
        ...head,
        'hosts:',
        '  a: { lan: lan1, run: start.sh, files: { /x.sh: x.sh, /etc/latin: latin, /etc/binary: binary, /srv/latin: latin, /bin/x: x.sh, /y.sh: start.sh } }',
        'routers:',
        '  r: { driver: netns, firewall: rules.nft, frr: frr.conf, nics: [{ lan: lan1 }] }'
      ),
      {
        'start.sh': { data: bytes('\ufeffecho a\r\necho b\r\n'), mode },
        'x.sh': { data: Buffer.from('\ufeff#!/bin/sh\r\necho ü\r\n', 'utf16le'), mode },
        latin: { data: Buffer.from('gr\u00fcezi\r\n', 'latin1'), mode },
        binary: { data: binary, mode },
        'rules.nft': { data: bytes('table inet x {\r\n}\r\n'), mode },
        'frr.conf': { data: bytes('router rip\r\n network eth0\r\n'), mode }
      }
    )
    const [a, r] = entities
    assert.equal(a?.run, 'echo a\necho b\n')
    assert.deepEqual(
      [...(a?.files ?? []), ...(r?.files ?? [])].map(({ data }) => Buffer.from(data).toString('latin1')),
      [
        Buffer.from('#!/bin/sh\necho ü\n').toString('latin1'),
        'gr\u00fcezi\n',
        Buffer.from(binary).toString('latin1'),
        'gr\u00fcezi\r\n',
        Buffer.from('#!/bin/sh\necho ü\n').toString('latin1'),
        'echo a\necho b\n',
        'router rip\n network eth0\n',
        'table inet x {\n}\n'
      ]
    )
  })

  it('rejects scripts that are not Unicode', () => {
    const script = { data: Buffer.from('echo\necho gr\u00fcezi\n', 'latin1'), mode: 0o644 }
    assert.match(
      refusal(lines(...head, 'hosts:', '  a: { lan: lan1, run: x.sh }'), { 'x.sh': script }),
      /^t\.yaml:5:24: x\.sh:2 is not UTF-8, but probably Windows-1252 or another code page; save it as UTF-8$/
    )
  })
})

describe('a topology file is rejected with place and remedy for', () => {
  for (const [what, text, expected] of mistakes) it(what, () => assert.equal(refusal(text), expected))

  it('a driver that does not exist', () => {
    assert.match(
      refusal(lines('name: net', 'driver: uml2', 'lans: {}')),
      /^t\.yaml:2:9: .*is not one of uml, netns/
    )
  })

  it('too many vNICs', () => {
    const nics = Array.from({ length: 65 }, () => '{ lan: lan1 }').join(', ')
    assert.match(refusal(lines(...head, 'hosts:', `  a: { nics: [${nics}] }`)), /^t\.yaml:5:14: /)
  })

  it('millions of entities, and variables that `count` multiplies, before they are expanded', () => {
    const groups = Array.from({ length: 3_000 }, (_, i) => `  h${i}-: { count: 1000 }`)
    assert.match(
      refusal(lines(...head, 'hosts:', ...groups)),
      /: 3000000 machines and jetways exceed the limit of 5000; /
    )
    const env = `defaults: { env: { A: ${'x'.repeat(30_000)} } }`
    assert.match(
      refusal(lines(...head, env, 'hosts: { h: { count: 1000, unchecked: 1 } }')),
      /: the variables and commands of all machines have 30001000 bytes; the limit is 8388608; /
    )
  })

  it('too many written entities, before the rest of the file is parsed', () => {
    const hosts = Array.from({ length: 5_010 }, (_, i) => `  h${i}: *h`)
    for (const section of [['hosts:', ...hosts], [`"hosts": {${hosts.join()}}`]])
      assert.match(refusal(lines(...head, ...section, ']')), /: `hosts:` exceeds the limit of 5000 entries; /)
  })

  it('files that are too large together, before any is read', () => {
    const options = {
      file: 't.yaml',
      readFile: () => assert.fail('read'),
      statFile: (path: string) => ({ path: path.replace('./', ''), bytes: 400 * 2 ** 20 })
    }
    const parseFiles = (last: string) => () =>
      parseTopology(
        lines(
          ...head,
          'defaults: { files: { /a: unused, /b: b } }',
          `hosts: { h: { files: { /a: a, /c: ${last} } } }`
        ),
        options
      )
    assert.throws(parseFiles('c'), /t\.yaml:5:\d+: the files have at least 1200 MiB in total/)
    assert.throws(parseFiles('./a'), /a cannot be read/)
  })

  it('too many entities', () => {
    const text = lines(...head, 'hosts: { a: { count: 5000 }, b: {} }')
    assert.match(refusal(text), /^t\.yaml:1:7: 5001 machines and jetways exceed the limit of 5000; /)
  })

  it('a missing file', () => {
    assert.match(refusal('x'.repeat(1024 * 1024 + 1)), /^t\.yaml is larger than 1048576 bytes; /)
  })

  it('exponential aliases', () => {
    const step = (name: string, of: string): string => `${name}: &${name} [${Array(9).fill(of).join(',')}]`
    const steps = Array.from('bcdefg', (name, index) => step(name, `*${'abcdef'[index]}`))
    assert.match(
      refusal(lines(step('a', 'x'), ...steps)),
      /^t\.yaml:\d:\d+: more than 250000 values after expanding aliases; /
    )
    assert.match(refusal('a: &a { b: *a }\n'), /^t\.yaml:1:12: \*a is part of itself; /)
  })

  it('unclosed brackets', () => {
    assert.match(refusal('['.repeat(20_000)), /^t\.yaml:1:\d+: nested too deeply; /)
  })
})

describe('the link of a vNIC', () => {
  it('has settings, for the single vNIC or for each', () => {
    const { entities } = parse(
      lines(
        ...head,
        'hosts:',
        '  a: { lan: lan1, link: { delay: 20ms, jitter: 1.5ms, loss: 1%, rate: 10mbit, queue: 50 } }',
        '  b: { nics: [{ lan: lan1, link: { duplicate: 0.1%, reorder: 5%, down: true } }, { lan: lan1, link: { loss: 0 } }] }'
      )
    )
    assert.deepEqual(
      entities.map(({ nics }) => nics.map(({ link }) => link)),
      [
        [{ delayUs: 20_000, jitterUs: 1_500, lossPpm: 10_000, rateBps: 10_000_000, queueFrames: 50 }],
        [{ duplicatePpm: 1_000, reorderPpm: 50_000, down: true }, undefined]
      ]
    )
  })

  it('is rejected with its place for invalid keys and values', () => {
    const refuses = (link: string): string =>
      refusal(lines(...head, 'hosts:', `  a: { lan: lan1, link: ${link} }`))
    assert.match(refuses('{ delay: 20 }'), /^t.yaml:5:\d+: `delay`: write it as 20ms, or 0; /)
    assert.match(refuses('{ loss: 200% }'), /`loss`: write it as 1%, or 0/)
    assert.match(refuses('{ dely: 20ms }'), /unknown key `dely`; did you mean `delay`\?/)
    assert.match(refuses('{ down: 1 }'), /`down`: /)
    assert.match(
      refusal(lines(...head, 'hosts:', '  a: { link: { delay: 1ms } }')),
      /a link without a vLAN; add `lan:`/
    )
  })
})

describe('variables of a topology file', () => {
  const text = lines(
    'name: ${site}-net',
    'vars: { site: north, n: 3, delay: 20ms, isDown: false, raw: "${n}" }',
    'lans:',
    '  lan1: { subnet: 10.0.0.0/24 }',
    'hosts:',
    '  pc:',
    '    lan: lan1',
    '    count: ${n}',
    '    link: { delay: "${delay}", down: "${isDown}" }',
    '    env: { SITE: "${site}/${n}", SHELL_VALUE: "${HOME}${n-1}$n", RAW: "${raw}" }',
    '    run: start.sh'
  )
  const script = 'echo ${site}\n'
  const readFile = (): LocalFile => ({ data: bytes(script), mode: 0o755 })
  const read = (given: Readonly<Record<string, string>>): Topology =>
    parseTopology(text, { file: 't.yaml', readFile, variables: new Map(Object.entries(given)) })

  it('replace their names in values, with the type that the value needs', () => {
    const { name, entities } = read({})
    assert.equal(name, 'north-net')
    assert.equal(entities.length, 3)
    assert.deepEqual(entities[0]?.env, { SITE: 'north/3', SHELL_VALUE: '${HOME}${n-1}$n', RAW: '${n}' })
    assert.equal(entities[0]?.run, script)
  })

  it('get other values', () => {
    const { name, entities } = read({ n: '1', site: 'a' })
    assert.equal(name, 'a-net')
    assert.equal(entities.length, 1)
  })

  it('are refused with the known ones if the file does not declare them', () => {
    assert.throws(() => read({ m: '1' }), {
      code: 'usage',
      message: 't.yaml has no variable "m"',
      remedy: 'choose one of site, n, delay, isDown, raw'
    })
  })

  it('are checked at the place that uses them', () => {
    assert.throws(() => read({ n: '5001' }), { message: /^t\.yaml:8:12: `count`: above the limit of 5000/ })
    assert.throws(() => read({ n: 'x'.repeat(257) }), { message: /257 characters; the limit is 256/ })
    assert.match(refusal(lines(...head, 'vars: { a: [1] }')), /`a`: needs a text, not a list/)
    assert.match(refusal(lines(...head, 'vars: { a: }')), /^t\.yaml:4:\d+: `a:` has no value/)
    assert.match(
      refusal(lines(...head, `vars: { a: ${'x'.repeat(257)} }`)),
      /^t\.yaml:4:\d+: `a`: is longer than 256 characters/
    )
  })

  it('are only in files with `vars:`', () => {
    const { entities } = parse(lines(...head, 'hosts: { a: { lan: lan1, env: { A: "${n}" } } }'))
    assert.deepEqual(entities[0]?.env, { A: '${n}' })
  })
})

describe('relations between entities', () => {
  const more = (...hosts: readonly string[]): string => lines(...head, 'hosts:', ...hosts)

  it('`near:` and `apart:` accept the copies of `count`, without the entity itself', () => {
    const { entities } = parse(
      more('  db: { lan: lan1, count: 3, apart: db }', '  web: { lan: lan1, near: db1, apart: [db2] }')
    )
    const found = entities
      .filter(({ name }) => /^(db|web)/.test(name))
      .map(({ near, apart }) => [near, apart])
    assert.deepEqual(found, [
      [undefined, ['db2', 'db3']],
      [undefined, ['db1', 'db3']],
      [undefined, ['db1', 'db2']],
      [['db1'], ['db2']]
    ])
    assert.match(
      refusal(more('  web: { near: bse }', '  base: {}')),
      /web runs near "bse", which does not exist; did you mean base\?/
    )
  })

  it('`after:` names the entities that start first, with all copies of `count`', () => {
    const { entities } = parse(
      more('  db: { lan: lan1, count: 2 }', '  web: { lan: lan1, after: db }', '  log: { after: [web, db1] }')
    )
    assert.deepEqual(
      entities.map(({ name, after }) => [name, after]),
      [
        ['db1', undefined],
        ['db2', undefined],
        ['web', ['db1', 'db2']],
        ['log', ['web', 'db1']]
      ]
    )
  })

  it('`after:` is rejected if it names nothing, or if entities wait for each other', () => {
    assert.match(
      refusal(more('  base: {}', '  web: { after: bse }')),
      /^t\.yaml:6:17: web starts after "bse", which does not exist; did you mean base\?$/
    )
    assert.match(
      refusal(more('  a: {}', '  b: { after: c }', '  c: { after: b }')),
      /^t\.yaml:6:15: b never starts: machines wait for each other; /
    )
  })
})

describe('`include:`', () => {
  const file = (...text: readonly string[]): LocalFile => ({ data: bytes(lines(...text)), mode: 0o644 })
  const base = file(
    'vars: { n: 1 }',
    'driver: netns',
    'lans: { lan1: { subnet: 10.0.0.0/24 }, lan2: { subnet: 10.0.1.0/24 } }',
    'hosts: { a: { lan: lan1, run: start.sh, files: { /x: x } }, b: { lan: lan2 } }'
  )
  const files = { 'parts/base.yaml': base, 'parts/start.sh': file('echo'), 'parts/x': file('x') }

  it('adds the entries of other files, which this one extends and replaces', () => {
    const { entities, lans } = parse(
      lines(
        'name: net',
        'include: parts/base.yaml',
        'vars: { n: 2 }',
        'lans: { lan3: { subnet: 10.0.2.0/24 } }',
        'hosts: { b: { lan: lan3 }, c: { lan: lan1, count: "${n}" } }'
      ),
      files
    )
    assert.deepEqual(
      lans.map(({ name }) => name),
      ['lan1', 'lan2', 'lan3']
    )
    assert.deepEqual(
      entities.map(({ name, driver, nics }) => [name, driver, nics[0]?.lan]),
      [
        ['a', 'netns', 'lan1'],
        ['b', 'netns', 'lan3'],
        ['c1', 'netns', 'lan1'],
        ['c2', 'netns', 'lan1']
      ]
    )
    assert.equal(entities[0]?.run, 'echo\n')
    assert.equal(entities[0]?.files[0]?.path, '/x')
  })

  it('reports a mistake at its place in the included file', () => {
    const wrong = { 'parts/b.yaml': file('lans: {}', 'hosts:', '  a: { lan: nowhere }') }
    assert.match(refusal('name: net\ninclude: [parts/b.yaml]\n', wrong), /^parts\/b\.yaml:3:13: .*nowhere/)
  })

  it('rejects missing files and cycles', () => {
    assert.match(refusal('name: net\ninclude: [a, b]\n'), /^t\.yaml:2:11: a cannot be read: no such file; /)
    const cycle = { 'p/a': file('include: b'), 'p/b': file('include: a') }
    assert.match(refusal('name: net\ninclude: p/a\n', cycle), /^p\/b:1:10: a includes itself; /)
  })
})

it('a file with too many keys and values is refused before it is parsed', () => {
  const keys = Array.from({ length: 50_000 }, (_, index) => `  v${index}: 1`).join('\n')
  // The parser would report the open bracket.
  assert.match(
    refusal(lines(...head, 'vars:', keys, 'hosts: [')),
    /^t\.yaml has more than 100000 keys and values; /
  )
})
