import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxOutputBytes } from '#process/sessions/program-result.ts'
import { queryOf } from '#core/checks/queries.ts'
import type { HasRoute, Runs } from '#core/spec/check.ts'

const port = { nic: 'eth0', lan: 'l', isCut: false, state: 'running', host: null }
const ports = new Map(
  [
    { ...port, entity: 'r2', mac: '02:00:00:00:00:02', addresses: ['10.0.0.2', 'fd00::2'] },
    { ...port, entity: 'bare', mac: '02:00:00:00:00:03', addresses: [] }
  ].map((one) => [one.mac, one])
)

function judged(check: Parameters<typeof queryOf>[0], stdout: string, status = 0): string {
  const { isPassed, detail } = queryOf(check, '/bin', { ports }).judge({ status, stdout, stderr: '' })
  return isPassed ? 'pass' : detail
}

test('a route must have the prefix, a next hop and the origin', () => {
  const table = `default via 10.0.0.20 dev eth0
10.0.0.0/24 dev eth0 scope link  src 10.0.0.1
10.1.0.0/16 nhid 9 proto ospf metric 20
\tnexthop via 10.0.0.9 dev eth0 weight 1
\tnexthop via 10.0.0.2 dev eth0 weight 1
blackhole 10.2.0.0/16
10.2.0.0/16 via 10.0.0.2 dev eth0 metric 20
10.3.0.1 via inet6 fe80::ff:fe00:2 dev eth0 proto bgp
10.4.0.0/16 via 10.0.0.2 dev eth0 linkdown
`
  const route = (prefix: string, more: Partial<HasRoute> = {}): string =>
    judged({ kind: 'route', prefix, ...more }, table)
  assert.equal(route('10.1.0.0/16', { via: 'r2', protocol: 'ospf' }), 'pass')
  assert.equal(route('10.3.0.1/32', { via: 'r2:eth0', protocol: 'bgp' }), 'pass')
  assert.equal(route('10.0.0.0/24', { protocol: 'connected' }), 'pass')
  assert.equal(route('0.0.0.0/0', { protocol: 'static' }), 'pass')
  assert.match(route('0.0.0.0/0', { via: 'r2' }), /another next hop/)
  assert.match(route('10.1.0.0/16', { protocol: 'static' }), /another origin/)
  assert.equal(route('10.1.0.0/24'), 'no route to 10.1.0.0/24')
  for (const prefix of ['10.2.0.0/16', '10.4.0.0/16']) assert.match(route(prefix), /forwards nothing/)
})

test('a neighbour must be established or full', () => {
  const bgp = (peers: object): string => judged({ kind: 'bgp', neighbour: 'r2' }, JSON.stringify(peers))
  assert.equal(
    bgp({ '10.0.0.2': { bgpState: 'Active' }, '10.0.0.3': { bgpState: 'Established' } }),
    'r2 is Active'
  )
  assert.equal(bgp({ eth0: { bgpNeighborAddr: 'fe80::ff:fe00:2', bgpState: 'Established' } }), 'pass')
  assert.equal(bgp({ '10.0.0.2': null, other: [[1]] }), 'r2 is no BGP neighbour')
  const ospf = (fields: object): string =>
    judged({ kind: 'ospf', neighbour: 'r2' }, JSON.stringify({ neighbors: { '2.2.2.2': [fields] } }))
  assert.equal(ospf({ address: '10.0.0.2', state: 'Full/DR' }), 'pass')
  assert.equal(ospf({ ifaceAddress: '10.0.0.2', nbrState: 'ExStart/DR' }), 'r2 is ExStart/DR')
  assert.match(judged({ kind: 'ospf', neighbour: 'r2' }, 'ospfd is not running'), /^FRR lists no OSPF/)
})

test('the address of a DNS server is no answer', () => {
  const check = { kind: 'dns', query: 'www', answer: 'r2' } as const
  const server = 'Server:\t\t10.0.0.2\nAddress: 10.0.0.2\n\n'
  assert.equal(judged(check, `${server}Name:\twww\nAddress: 10.0.0.2\n`), 'pass')
  assert.equal(judged(check, `${server}Name:\twww\nAddress: 10.0.0.22\n`), 'another answer: "10.0.0.22"')
  assert.equal(judged(check, `${server}** NXDOMAIN\n`), 'no answer: "** NXDOMAIN"')
  assert.throws(() => judged({ ...check, server: 'bare' }, ''), /gives bare no address/)
})

const run = (fields: Partial<Runs>, stdout: string, status = 0): string =>
  judged({ kind: 'run', command: 'c', ...fields }, stdout, status)

test('a command must meet all of its conditions, and details keep them secret', () => {
  assert.equal(run({ contains: 'secret' }, 'secret', 1), 'exit status 1: "secret"')
  assert.equal(run({ status: 'any', contains: 'b', matches: '^b+$' }, 'a\nbb\n', 7), 'pass')
  assert.equal(run({ contains: 'secret' }, 'a'), 'the output lacks the expected text: "a"')
  assert.equal(run({ contains: 'a', matches: 'secret' }, 'a'), 'the output does not match: "a"')
})

test('JSON must have the expected part', () => {
  const output = '{"up":true,"mtu":1500,"name":"1.0","none":null,"peers":[{"as":1,"x":2},{"as":2}]}'
  const json = (expected: unknown): string => run({ json: expected }, output)
  assert.equal(json({ up: 'true', mtu: '1.5e3', none: null, peers: [{ as: '2' }, { as: 1 }] }), 'pass')
  assert.equal(json({ name: '1' }), '.name is "1.0"')
  assert.equal(json({ peers: [{ as: '2', x: '2' }] }), '.peers lacks an expected entry')
  assert.equal(json({ peers: [] }), '.peers is not empty')
  assert.equal(json({ constructor: 'x' }), '.constructor is missing')
  assert.match(run({ json: null }, 'text'), /is not JSON/)
})

test('output that makes other engines backtrack or recurse gets a verdict', () => {
  assert.match(
    run({ matches: '^(a+)+$' }, `${'a'.repeat(maxOutputBytes - 1)}!`),
    /^the output does not match/
  )
  const half = maxOutputBytes / 2
  assert.match(run({ json: [['1']] }, `${'['.repeat(half)}${']'.repeat(half)}`), /lacks an expected entry/)
})
