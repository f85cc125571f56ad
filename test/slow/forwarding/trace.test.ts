/** Tests `violin trace` across two hosts, with virtual machines and namespaces. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Trace, TraceHop } from '#core/trace/result.ts'
import { vmDriver } from '../../support/drivers.ts'
import { apply, inside, sharedMesh, refused, until } from '../../support/world.ts'

const lab = await sharedMesh()
const user = lab.host('p1')

await apply(
  user,
  `
name: net
driver: netns
lans:
  left: { subnet: 10.0.1.0/24, ipv6: 'fd01::/64', vswitch: [p1] }
  core: { subnet: 10.0.2.0/24, ipv6: 'fd02::/64', vswitch: [p2] }
  right: { subnet: 10.0.3.0/24, ipv6: 'fd03::/64', vswitch: [p2], mtu: 1300 }
  side: { subnet: 10.0.4.0/24, vswitch: [p2] }
hosts:
  a: { lan: left, on: p1, ip: 10.0.1.1 }
  b: { lan: right, on: p2, ip: 10.0.3.1 }
  c: { lan: right, on: p2, ip: 10.0.3.2 }
  vm: { lan: side, on: p2, ip: 10.0.4.1, driver: ${vmDriver} }
routers:
  r1: { on: p1, nics: [{ lan: left }, { lan: core, ip: 10.0.2.1 }] }
  r2: { on: p2, image: router, nics: [{ lan: core, ip: 10.0.2.2 }, { lan: right }, { lan: side }] }
`
)

/** Traces, and checks that the exit status agrees with the result. */
async function trace(from: string, ...rest: string[]): Promise<Trace> {
  // Each of these traces ends with an observation, long before this time.
  const { status, stdout, stderr } = await user.runViolin([
    'trace',
    '--json',
    '--timeout=30s',
    `net/${from}`,
    ...rest
  ])
  assert.notEqual(stdout, '', stderr)
  const result = JSON.parse(stdout) as Trace
  assert.equal(status, result.answered ? 0 : 1)
  return result
}

const sh = (machine: string, script: string): Promise<string> =>
  inside(user, `net/${machine}`, 'sh', '-ec', script)
const way = (hops: readonly TraceHop[]): string =>
  [hops[0]?.from.entity, ...hops.map(({ to }) => to?.entity)].join(' ')
const dropOf = ({ drop }: Trace): string => `${drop?.direction} ${drop?.reason} ${drop?.entity} ${drop?.nic}`

test('shows the hops to a virtual machine and back, with their hosts', async () => {
  const output = await user.violin('trace', '--timeout=30s', 'net/a', 'vm')
  assert.equal(
    output.trimEnd().replace(/[\d.]+ ms$/, 'N ms'),
    [
      'probe from a to vm (10.0.4.1)',
      'HOP      FROM     TO       VLAN  TTL  HOSTS    WAY',
      '1        a:eth0   r1:eth0  left  64   p1       local',
      '2        r1:eth1  r2:eth0  core  63   p1 > p2  vSwitch on p2',
      '3        r2:eth2  vm:eth0  side  62   p2       local',
      'reply 1  vm:eth0  r2:eth2  side  64   p2       local',
      'reply 2  r2:eth0  r1:eth1  core  63   p2 > p1  vSwitch on p2',
      'reply 3  r1:eth0  a:eth0   left  62   p1       local',
      'vm answered in N ms'
    ].join('\n')
  )
})

test('a virtual machine on another host sends a probe, and so does a machine with an image', async () => {
  const traces = await Promise.all([trace('vm', 'a'), trace('r2', 'net/a')])
  assert.deepEqual(
    traces.map(({ request }) => way(request)),
    ['vm r2 r1 a', 'r2 r1 a']
  )
})

test('follows IPv6', async () => {
  // Addresses are tentative at first.
  const { address, request, reply } = await until(
    'IPv6',
    () => trace('a', 'b', '--ipv6'),
    ({ answered }) => answered
  )
  assert.deepEqual([address.slice(0, 6), way(request), way(reply)], ['fd03::', 'a r1 r2 b', 'b r2 r1 a'])
})

test('shows NAT that was configured inside a router', async () => {
  const rule = 'ip daddr 10.0.3.99 dnat to 10.0.3.2'
  await sh('r2', `nft 'table ip t { chain c { type nat hook prerouting priority -100; ${rule}; }; }'`)
  const { request, reply } = await trace('a', '10.0.3.99')
  assert.equal(way(request), 'a r1 r2 c')
  assert.deepEqual(
    reply.map(({ source }) => source),
    ['10.0.3.2', '10.0.3.99', '10.0.3.99']
  )
})

test('shows a routing loop, a missing route, a small MTU and a missing neighbour', async () => {
  await sh('r1', 'ip route add 10.9.0.0/16 via 10.0.2.2')
  await sh('r2', 'ip route add 10.9.0.0/16 via 10.0.2.1')
  // Linux limits the rate of ICMP errors to one address, so the senders differ.
  const [loop, noRoute, tooBig, nobody] = await Promise.all([
    trace('b', '10.9.0.1'),
    trace('c', '10.8.0.1'),
    trace('a', 'c', '--size=1400'),
    trace('vm', '10.0.3.77')
  ])
  assert.deepEqual([loop.request.length, dropOf(loop)], [64, 'request ttl-exceeded r1 null'])
  assert.equal(dropOf(noRoute), 'request no-route r2 null')
  assert.equal(tooBig.drop?.text, 'r2 reported that it is too big for an MTU of 1300')
  assert.equal(nobody.drop?.text, 'r2 got no answer to ARP for 10.0.3.77 on right')
})

test('names the router whose firewall drops a reply', async () => {
  const rule = 'ip saddr 10.0.3.1 icmp type echo-reply drop'
  await sh('r2', `nft 'table ip f { chain c { type filter hook forward priority 0; ${rule}; }; }'`)
  // Only the time-out ends this trace, and on a busy computer it can come before the reply.
  const { request, reply, drop } = await until(
    'the reply in r2',
    () =>
      user
        .runViolin(['trace', '--json', '--timeout=1s', 'net/a', 'b'])
        .then(({ stdout }) => JSON.parse(stdout) as Trace),
    (result) => result.reply[0]?.arrived === true
  )
  assert.deepEqual(
    [way(request), way(reply), drop?.text],
    ['a r1 r2 b', 'b r2', 'it entered r2 and did not leave']
  )
})

test('names a cut link and a stopped machine', async () => {
  await user.violin('stop', 'net/c')
  const stopped = await until(
    'the probe at the vLAN of c',
    () => user.runViolin(['trace', '--timeout=1s', 'net/r2', 'c']),
    ({ stderr }) => !stderr.includes('did not leave')
  )
  refused(stopped, /c does not run \(stopped\); start it: violin start net\/c/)
  refused(await user.runViolin(['trace', 'net/c', 'a']), /c is stopped, and cannot send a probe/)
  await user.violin('link', 'down', 'net/r2:eth0')
  assert.equal(dropOf(await trace('a', 'vm')), 'request link-down r2 eth0')
})
