/** Compares the filter with a plain reference, which knows each packet by its description and never reads a byte. */
import assert from 'node:assert/strict'
import { BlockList } from 'node:net'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { Access, AccessRule } from '#core/spec/access/words.ts'
import type { Verdict } from '#frame/filter/policy.ts'
import {
  addressOf,
  ethernet,
  FilteredLan,
  icmp,
  ip,
  macOf,
  type Name,
  names,
  tcp,
  tcpFlags,
  udp
} from './frames.ts'

/** An address, with the port that leads to it. `member`: it is that port's own. */
interface End {
  readonly address: string
  readonly port: Name | null
  readonly kind: 'member' | 'site' | 'internet' | 'unused'
}

const ends: readonly End[] = [
  ...names.flatMap((port) =>
    [false, true].map((isIpv6) => ({ address: addressOf(port, isIpv6), port, kind: 'member' }) as const)
  ),
  { address: '192.168.7.9', port: 'router', kind: 'site' },
  { address: '10.0.1.0', port: 'router', kind: 'site' },
  { address: '198.51.100.7', port: 'exit', kind: 'internet' },
  { address: '2001:db8::7', port: 'exit', kind: 'internet' },
  { address: '10.0.0.99', port: null, kind: 'unused' },
  { address: '172.16.0.1', port: null, kind: 'unused' },
  { address: 'fd00::99', port: null, kind: 'unused' }
]
const isIpv6 = ({ address }: End): boolean => address.includes(':')

interface Connection {
  readonly client: End
  readonly server: End
  readonly protocol: 'tcp' | 'udp' | 'icmp' | 'gre'
  readonly port: number
}

function isNamed({ groups = {} }: Access, word: string, end: End): boolean {
  if (end.kind === 'member') return word === 'members' || (groups[word] ?? [word]).includes(end.port as Name)
  if (!word.includes('/')) return word === 'internet' && end.kind === 'internet'
  const [network = '', length] = word.split('/')
  const family = isIpv6(end) ? 'ipv6' : 'ipv4'
  if (network.includes(':') !== isIpv6(end)) return false
  const list = new BlockList()
  list.addSubnet(network, Number(length), family)
  return list.check(end.address, family)
}

function hasPort(word: string, { protocol, port }: Connection): boolean {
  if (!/\d/.test(word)) return word === protocol
  const [range = '', kind = 'tcp'] = word.split('/')
  const [first = 0, last = first] = range.split('-').map(Number)
  return kind === protocol && first <= port && port <= last
}

function isAllowed(access: Access, connection: Connection): boolean {
  const { client, server } = connection
  const rule = access.rules?.find(
    ({ from, to, ports }) =>
      from.some((word) => isNamed(access, word, client)) &&
      to.some((word) => isNamed(access, word, server)) &&
      (ports?.some((word) => hasPort(word, connection)) ?? true)
  )
  return client.kind === 'member' && rule !== undefined && rule.action !== 'deny'
}

const some = <T>(...values: T[]): fc.Arbitrary<T[]> =>
  fc.uniqueArray(fc.constantFrom(...values), { minLength: 1, maxLength: 3 })
const rule: fc.Arbitrary<AccessRule> = fc.record(
  {
    from: some<string>(...names, 'members', 'team'),
    to: some<string>(
      ...names,
      'members',
      'team',
      'internet',
      '192.168.7.8/31',
      '10.0.0.0/8',
      '0.0.0.0/0',
      '::/0'
    ),
    ports: some('22', '22-80', '81-65535', '22/udp', '23-81/udp', 'tcp', 'udp', 'icmp'),
    action: fc.constant('deny' as const)
  },
  { requiredKeys: ['from', 'to'] }
)
const access: fc.Arbitrary<Access> = fc.record({
  groups: fc.record({ team: some<string>(...names) }),
  rules: fc.array(rule, { maxLength: 6 })
})
const connection: fc.Arbitrary<Connection> = fc
  .record({
    client: fc.constantFrom(...ends),
    server: fc.constantFrom(...ends),
    protocol: fc.constantFrom('tcp', 'udp', 'icmp', 'gre'),
    port: fc.constantFrom(21, 22, 23, 80, 81, 65_535)
  })
  .filter(({ client, server }) => isIpv6(client) === isIpv6(server) && client.port !== server.port)
const form = fc.record({
  extensions: fc.array(fc.constantFrom(0, 60), { maxLength: 3 }),
  isFragmented: fc.boolean()
})
type Form = typeof form extends fc.Arbitrary<infer T> ? T : never

let nextId = 0

/** Passes a packet of a connection, whole or in two fragments, and returns the verdict about its start. */
function pass(
  lan: FilteredLan,
  [sender, receiver]: readonly [Name, Name],
  { client, server, protocol, port }: Connection,
  kind: 'open' | 'request' | 'answer',
  { extensions, isFragmented }: Form
): Verdict {
  const isAnswer = kind === 'answer'
  const [from, to] = isAnswer ? [server, client] : [client, server]
  const [fromPort, toPort] = isAnswer ? [port, 40_000] : [40_000, port]
  const number = { tcp: 6, udp: 17, icmp: isIpv6(from) ? 58 : 1, gre: 47 }[protocol]
  const header = {
    tcp: tcp(fromPort, toPort, kind === 'open' ? tcpFlags.syn : tcpFlags.ack),
    udp: udp(fromPort, toPort),
    icmp: icmp((isIpv6(from) ? [128, 129] : [8, 0])[Number(isAnswer)] as number, port),
    gre: Buffer.alloc(4)
  }[protocol]
  const id = ++nextId % 0x10000
  const part = (payload: Buffer, offset: number): Verdict => {
    const options = isFragmented ? { fragment: { id, offset, hasMore: offset === 0 } } : {}
    return lan.pass(
      sender,
      receiver,
      ip(from.address, to.address, number, payload, { extensions, ...options })
    )
  }
  const verdict = part(Buffer.concat([header], 24), 0)
  if (isFragmented)
    assert.equal(part(Buffer.alloc(8), 24) === 'pass', verdict === 'pass', 'the second fragment')
  return verdict
}

const runs = { numRuns: 1_000 }

test('a first packet passes only from its own port, to its own port, and if the rules allow it', async () => {
  const port = fc.option(fc.constantFrom(...names), { freq: 2 })
  await fc.assert(
    fc.property(access, fc.array(fc.tuple(connection, port, port, form)), (rules, attempts) => {
      for (const [one, otherSender, otherReceiver, shape] of attempts) {
        const sender = otherSender ?? one.client.port ?? 'a'
        const receiver = otherReceiver ?? one.server.port ?? 'b'
        const expected =
          sender !== one.client.port
            ? 'forged'
            : receiver !== one.server.port
              ? 'unsupported'
              : isAllowed(rules, one)
                ? 'pass'
                : 'denied'
        assert.equal(pass(new FilteredLan(rules, 8), [sender, receiver], one, 'open', shape), expected)
      }
    }),
    runs
  )
})

test('answers pass exactly while the current rules allow their connection', async () => {
  const used = connection.filter(({ client, server }) => client.kind === 'member' && server.port !== null)
  const step = fc.oneof(access, fc.record({ kind: fc.constantFrom('request', 'answer'), shape: form }))
  let answers = 0
  await fc.assert(
    fc.property(
      access,
      used,
      fc.array(step, { maxLength: 12 }),
      form,
      ({ groups = {}, rules: drawn = [] }, one, steps, opening) => {
        const first = {
          groups,
          rules: [...drawn, { from: ['members'], to: ['members', '0.0.0.0/0', '::/0'] }]
        }
        const client = one.client.port as Name
        const server = one.server.port as Name
        const reversed = { ...one, client: one.server, server: one.client, port: 40_000 }
        const lan = new FilteredLan(first, 64)
        if (pass(lan, [client, server], one, 'open', opening) !== 'pass') return
        let rules: Access = first
        for (const next of steps) {
          if (!('kind' in next)) {
            rules = next
            lan.change(rules)
            continue
          }
          const allows = isAllowed(rules, one)
          // Without a handshake, packets of the server can be a connection of its own.
          if (!allows && one.protocol !== 'tcp' && isAllowed(rules, reversed)) return
          const ports = next.kind === 'answer' ? ([server, client] as const) : ([client, server] as const)
          assert.equal(pass(lan, ports, one, next.kind, next.shape), allows ? 'pass' : 'denied')
          answers += Number(allows && next.kind === 'answer')
        }
      }
    ),
    runs
  )
  assert.ok(answers > 100, `only ${answers} answers passed`)
})

test('no damaged frame makes the filter read beyond it, or passes to a closed port', async () => {
  const rules: Access = { rules: [{ from: ['a'], to: ['b'], ports: ['80'] }] }
  const lan = new FilteredLan(rules)
  const change = fc.tuple(
    fc.integer({ min: 12, max: 110 }),
    fc.constantFrom(0, 1, 6, 8, 17, 43, 44, 58, 60, 135, 255)
  )
  await fc.assert(
    fc.property(
      fc.boolean(),
      form,
      fc.array(change, { maxLength: 4 }),
      fc.nat(120),
      (inIpv6, { extensions }, changes, cut) => {
        const packet = ip(addressOf('a', inIpv6), addressOf('b', inIpv6), 6, tcp(40_000, 22, tcpFlags.syn), {
          extensions
        })
        const frame = ethernet(macOf('a'), macOf('b'), packet)
        for (const [at, value] of changes) frame[at] = value
        assert.notEqual(lan.passFrame('b', frame.subarray(0, 14 + cut)), 'pass')
      }
    ),
    { numRuns: 10_000 }
  )
})
