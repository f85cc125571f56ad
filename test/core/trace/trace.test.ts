import assert from 'node:assert/strict'
import { describe, it } from 'node:test'
import { describeResult, describeWay, hostsOf, namesOnPath, rowsOf } from '#core/trace/describe.ts'
import { chooseTarget } from '#core/trace/probe.ts'
import type { TraceHop } from '#core/trace/result.ts'
import { isFinal, type Sighting } from '#core/trace/sighting.ts'
import type { Observation } from '#core/trace/trace.ts'
import {
  answeredTrace,
  back,
  hop,
  icmp,
  networkWith,
  reply,
  request,
  Seen,
  toB,
  toR1,
  toR2,
  traceOf
} from './traces.ts'

const way = (hops: readonly TraceHop[]): string =>
  hops.map(({ from, to }) => `${from.entity}>${to?.entity}`).join(' ')
const toCore = new Seen(request(63), 'r1:eth1', 'r2:eth0')
const loop = Array.from({ length: 63 }, (_, index) =>
  index % 2 === 0
    ? hop(request(63 - index), 'r1:eth1', 'r2:eth0')
    : hop(request(63 - index), 'r2:eth0', 'r1:eth1')
).flat()

describe('the hops of a probe', () => {
  it('include a reply that takes other routers, and the round trip by one clock', () => {
    assert.deepEqual(
      [way(answeredTrace.request), way(answeredTrace.reply)],
      ['a>r1 r1>r2 r2>b', 'b>r3 r3>r1 r1>a']
    )
    assert.equal(describeResult(answeredTrace), 'b answered in 1.50 ms')
    assert.equal(namesOnPath(answeredTrace).join(' '), 'a left r1 core r2 right b right r3 core r1 left a')
  })

  it('do not depend on the order in which the hosts report', () => {
    const byHost = [...toB, ...back].toSorted((one, other) => other.host.localeCompare(one.host))
    assert.deepEqual(traceOf(byHost, { isAnswered: true }), answeredTrace)
  })

  it('ignore the copies of a link, and another probe with the same mark', () => {
    const other = hop(request(64, { stamp: 'other' }), 'r3:eth0', 'r1:eth1')
    assert.deepEqual(traceOf([...other, ...toB, ...toB, ...back], { isAnswered: true }), answeredTrace)
  })

  it('pass a bridge, and leave out machines that only got a flooded copy', () => {
    const [inCore, inRight] = ['core', 'right'].map(
      (lan) => new Seen(request(63), 'r1:eth1', 'b:eth0', lan)
    ) as [Seen, Seen]
    const flooded = [inCore.sent(), inCore.received('r3:eth0'), inCore.received('r2:eth0')]
    const bridged = [inRight.sent('r2:eth1'), inRight.received('r3:eth1'), inRight.received()]
    assert.equal(way(traceOf([...toR1, ...flooded, ...bridged]).request), 'a>r1 r1>r2 r2>b')
  })

  it('continue after a part that no host has seen', () => {
    const { request: hops } = traceOf([...toR1, ...hop(request(62), 'r2:eth1', 'b:eth0')])
    assert.deepEqual(rowsOf(hops)[1], { text: 'not seen again until r2' })
  })

  it('pass a router whose host was not watched', () => {
    const sightings = [...toB, ...back].filter(({ host }) => host !== 'p3')
    const trace = traceOf(sightings, { isAnswered: true, network: networkWith({}, ['p3']) })
    assert.equal(way(trace.reply), 'b>r3 r3>r1 r1>a')
    assert.deepEqual(
      trace.reply.map(({ arrived, followsGap }) => arrived === true && !followsGap),
      [true, true, true]
    )
    assert.equal(describeWay(trace.reply[0] as TraceHop), 'not watched')
  })

  it('name translated addresses', () => {
    const [, row] = rowsOf(
      traceOf([...toR1, ...hop(request(63, { source: '10.0.2.1' }), 'r1:eth1', 'r2:eth0')]).request
    )
    assert.deepEqual(row !== undefined && 'notes' in row && row.notes, ['NAT: the source is now 10.0.2.1'])
  })

  it('list a loop once', () => {
    const rows = rowsOf(traceOf([...toR1, ...loop]).request)
    assert.deepEqual(
      rows.map((row) => ('text' in row ? row.text : row.number)),
      [1, 2, 3, '60 more hops in this loop', 64]
    )
  })

  const ways: readonly (readonly [Sighting[], string, string])[] = [
    [toCore.crossed('p1', 'p2', 'shortcut'), 'p1 p2', 'shortcut'],
    [toCore.crossed('p1', 'p2', 'to-vswitch'), 'p1 p2', 'vSwitch on p2'],
    [toCore.crossed('p1', 'p2', 'from-vswitch'), 'p1 p2', 'vSwitch on p1'],
    [
      [...toCore.crossed('p3', 'p2', 'from-vswitch'), ...toCore.crossed('p1', 'p3', 'to-vswitch')],
      'p1 p3 p2',
      'vSwitch on p3, p1 to p3 relayed by p4'
    ]
  ]
  for (const [crossings, hosts, text] of ways)
    it(`have the hosts ${hosts} below them: ${text}`, () => {
      const [local, remote] = traceOf([...toR1, toCore.sent(), ...crossings, toCore.received()]).request as [
        TraceHop,
        TraceHop
      ]
      assert.deepEqual(
        [describeWay(local), hostsOf(remote).join(' '), describeWay(remote)],
        ['local', hosts, text]
      )
    })
})

describe('the end of a probe', () => {
  const asks = (port: string, address: string): Seen =>
    new Seen({ kind: 'solicitation', address }, port, 'all')
  const forB = asks('r2:eth1', '10.0.3.1')
  const error = (...parts: Parameters<typeof icmp>): Sighting[] => hop(icmp(...parts), 'r2:eth0', 'r1:eth1')
  const answer = new Seen({ kind: 'advertisement', address: '10.0.3.1' }, 'b:eth0', 'r2:eth1')
  const leftP1 = [...toR1, toCore.sent(), toCore.at('p1', { point: 'to-trunk', peer: 'p2' })]
  const stoppedB = { network: networkWith({ 'b:eth0': { state: 'stopped' } }) }
  const withoutP2 = { network: networkWith({}, ['p2']) }
  const cases: readonly (readonly [place: string, text: string, Sighting[], Partial<Observation>?])[] = [
    [
      'request link-down r1',
      'the cut link of r1:eth1 dropped it',
      [...toR1, toCore.sent(), toCore.dropped('r1:eth1', 'link-down')]
    ],
    [
      'request link-loss r2',
      'the configured loss of r2:eth0 dropped it',
      [...leftP1, toCore.dropped('r2:eth0', 'link-loss')]
    ],
    [
      'request link-down b',
      'the cut link of b:eth0 dropped the ARP of r2 for 10.0.3.1',
      [...toR2, forB.sent(), forB.dropped('b:eth0', 'link-down')]
    ],
    [
      'request no-neighbour r2',
      'r2 got no answer to ARP for 10.0.3.1 on right',
      [...toR2, forB.sent(), forB.dropped('r3:eth1', 'link-down')]
    ],
    [
      'request no-neighbour a',
      'a got no answer to neighbour discovery for fd01::9 on left',
      [asks('a:eth0', 'fd01::9').sent()]
    ],
    [
      'request no-neighbour r2',
      'r2 got no answer to ARP for 10.0.3.7 on right',
      [...toR2, asks('r2:eth1', '10.0.3.7').sent(), ...error('unreachable')]
    ],
    [
      'request stopped b',
      'r2 got no answer to ARP for 10.0.3.1 on right, and b does not run (stopped)',
      [...toR2, forB.sent()],
      stoppedB
    ],
    [
      'request stopped b',
      'b does not run (stopped)',
      [...toR2, new Seen(request(62), 'r2:eth1', 'b:eth0').sent()],
      stoppedB
    ],
    ['request no-route r2', 'r2 has no route (ICMP network unreachable)', [...toR2, ...error('no-route')]],
    [
      'request no-route a',
      'a has no route to 10.0.3.1',
      [],
      { complaint: 'ping: sendto: Network is unreachable' }
    ],
    [
      'request unreachable r2',
      'r2 reported ICMP host unreachable, and the link of r2:eth1 is cut',
      [...toR2, ...error('unreachable')],
      { network: networkWith({ 'r2:eth1': { isCut: true } }) }
    ],
    ['request rejected r2', 'r2 rejected it with an ICMP error', [...toR2, ...error('rejected')]],
    [
      'request too-big r2',
      'r2 reported that it is too big for an MTU of 1300',
      [...toR2, ...error('too-big', { mtu: 1300 })]
    ],
    [
      'request ttl-exceeded r2',
      'r2 reported that the TTL was exceeded',
      [...toR1, ...loop, ...error('ttl-exceeded')]
    ],
    ['request not-forwarded r2', 'it entered r2 with TTL 1 and did not leave', [...toR1, ...loop]],
    [
      'request not-forwarded r2',
      'it entered r2 and did not leave',
      [...toR2, asks('r2:eth1', '10.0.3.7').sent(), forB.sent(), answer.received()]
    ],
    ['request not-forwarded b', 'it entered b, and no reply left', toB],
    ['request not-sent a', 'it did not leave a', []],
    [
      'request not-sent a',
      'it did not leave a (ping: not permitted)',
      [],
      { complaint: 'ping: not permitted' }
    ],
    [
      'request dropped-by-host r2',
      'the host p2 dropped it at r2:eth0 (interface-down)',
      [...leftP1, toCore.dropped('r2:eth0', 'interface-down')]
    ],
    [
      'request dropped-by-host null',
      'the host p1 dropped it on core (no-trunk)',
      [...toR1, toCore.sent(), toCore.at('p1', { point: 'dropped', port: null, reason: 'no-trunk' })]
    ],
    ['request lost null', 'it left the host p1 and did not reach p2', leftP1],
    [
      'request lost null',
      'it left r1:eth1 and did not reach r2:eth0 in time',
      [...toR1, toCore.sent(), toCore.dropped('r3:eth0', 'link-down')]
    ],
    ['request not-watched null', 'it was last seen on core, on its way to the host p2', leftP1, withoutP2],
    [
      'request no-route null',
      '10.0.2.2 has no route (ICMP network unreachable)',
      [...leftP1, ...error('no-route').slice(2)],
      withoutP2
    ],
    [
      'reply not-forwarded r3',
      'it entered r3 and did not leave',
      [...toB, ...hop(reply(64), 'b:eth0', 'r3:eth1')]
    ],
    [
      'reply no-route r2',
      'r2 has no route (ICMP network unreachable)',
      [
        ...toB,
        ...hop(reply(64), 'b:eth0', 'r2:eth1'),
        ...hop(icmp('no-route', { about: 'reply' }), 'r2:eth1', 'b:eth0')
      ]
    ],
    ['reply not-accepted a', 'it entered a, but ping did not receive it', [...toB, ...back]]
  ]
  for (const [place, text, sightings, changes] of cases)
    it(`${place}: ${text}`, () => {
      const { drop } = traceOf(sightings, changes)
      assert.deepEqual([`${drop?.direction} ${drop?.reason} ${drop?.entity}`, drop?.text], [place, text])
    })

  it('advises to restore a cut link of the machine in which the probe ended', () => {
    const { drop } = traceOf(toR2, { network: networkWith({ 'r2:eth1': { isCut: true } }) })
    assert.match(drop?.remedy ?? '', /^restore it: violin link up \w+\/r2:eth1; or check/)
  })

  it('is certain before the time-out only after an error at the sender, or at a cut link on the way', () => {
    const told = new Seen(icmp('no-route'), 'r1:eth0', 'a:eth0')
    const sightings = [
      told.received(),
      toCore.dropped('r2:eth0', 'link-down'),
      told.sent(),
      toCore.dropped('r3:eth0', 'link-down')
    ]
    assert.deepEqual(
      sightings.map((one) => isFinal(one, new Set(['a:eth0']))),
      [true, true, false, false]
    )
  })
})

describe('the target of a probe', () => {
  const network = networkWith({ 'r3:eth0': { addresses: [] }, 'r3:eth1': { addresses: ['fd03::3'] } })
  for (const [from, text, ipv6, address] of [
    ['a', 'b', false, '10.0.3.1'],
    ['a', 'b', true, 'fd03::1'],
    ['r3', 'b', false, 'fd03::1'],
    ['a', 'r3', false, 'fd03::3'],
    ['a', 'r2:eth1', false, '10.0.3.254'],
    ['a', 'FD00:0::9', false, 'fd00::9']
  ] as const)
    it(`${text} from ${from}${ipv6 ? ' with IPv6' : ''} is ${address}`, () => {
      assert.equal(chooseTarget(network, from, text, ipv6).address, address)
    })
  for (const [text, ipv6, message] of [
    ['a', false, /both ends/],
    ['-f', false, /no connected machine -f/],
    ['b:eth7', false, /no vNIC b:eth7/],
    ['r3:eth0', false, /gives r3:eth0 no address/],
    ['r1', true, /no IPv6 address/],
    ['10.0.3.1', true, /not an IPv6 address/]
  ] as const)
    it(`${text}${ipv6 ? ' with IPv6' : ''} is refused`, () => {
      assert.throws(() => chooseTarget(network, 'a', text, ipv6), message)
    })
})
