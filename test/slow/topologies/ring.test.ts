/** Tests a ring of OSPF routers: convergence, and recovery from a silent cut. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RunningPing } from '#test-mesh/gap.ts'
import type { Outcome } from '#test-mesh/host.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, exec, inside, sharedMesh, remove, until } from '../../support/world.ts'

/** Longest interruption after a cut that is detected only by missing hello packets. */
const maxHealMs = 1_000
/** Time for adjacencies and routes on a busy machine. */
const convergedMs = 60_000

const lab = await sharedMesh()
const home = lab.host('p1')

async function reaches(from: string, address: string): Promise<void> {
  const argv = ['ping', ...(address.includes(':') ? ['-6'] : []), '-c', '1', '-W', '1', address]
  const good = ({ status }: Outcome): boolean => status === 0
  await until(`${from} reaches ${address}`, () => exec(home, from, ...argv), good, convergedMs)
}

/** Returns the addresses of the routers on the path, without the target. */
async function pathTo(from: string, address: string): Promise<string[]> {
  const text = await inside(home, from, 'traceroute', '-n', '-q', '1', '-w', '2', address)
  return [...text.matchAll(/^ *\d+ +(\d\S+)/gm)].map(([, hop]) => hop as string).slice(0, -1)
}

const routers = 12
/** Entities that are virtual machines; the others are namespaces. */
const machines = [2, 6, 10]

/** Routers in a ring, with 10.0.N.0/24 between router N and the next. `a` is at the first router, `b` opposite. */
const ring = `
name: ring
driver: netns
defaults: { routing: ospf }
lans:
  left: { subnet: 10.1.0.0/24, ipv6: 'fd01::/64' }
  right: { subnet: 10.2.0.0/24, ipv6: 'fd02::/64' }
${Array.from({ length: routers }, (_, i) => `  l${i}: { subnet: 10.0.${i}.0/24, ipv6: 'fd00:${i}::/64' }\n`).join('')}
hosts:
  a: { lan: left, on: p1 }
  b: { lan: right, on: p2 }
routers:
${Array.from({ length: routers }, (_, i) => {
  const lans = [
    `l${i}`,
    `l${(i + routers - 1) % routers}`,
    ...(i === 0 ? ['left'] : i === 5 ? ['right'] : [])
  ]
  const nics = lans.map((lan) => `{ lan: ${lan} }`).join(', ')
  return `  r${i}: { nics: [${nics}]${machines.includes(i) ? ', driver: uml' : ''} }\n`
}).join('')}
`

test('a ring of twelve routers, three of them virtual machines, converges in both families', async (t) => {
  await apply(home, ring)
  const startedAt = performance.now()
  await reaches('ring/a', '10.2.0.1')
  await reaches('ring/a', 'fd02::1')
  t.diagnostic(`converged ${Math.round(performance.now() - startedAt)} ms after the last was up`)
  // The long way around the ring can be complete first.
  const shortWay = ['10.1.0.2', ...[0, 1, 2, 3, 4].map((lan) => `10.0.${lan}.2`)]
  const isShort = (way: string[]): boolean => way.join() === shortWay.join()
  await until('the short way', () => pathTo('ring/a', '10.2.0.1'), isShort, convergedMs)
})

test('`show --config` prints the running configuration', async () => {
  const config = await home.violin('show', 'ring/r2', '--config')
  const running = await inside(home, 'ring/r2', 'vtysh', '-c', 'show running-config')
  for (const line of [
    'ospf router-id 10.0.2.1',
    'ip ospf network point-to-point',
    'ip ospf bfd profile violin'
  ]) {
    assert.ok(config.includes(` ${line}\n`), line)
    assert.ok(running.includes(` ${line}\n`), line)
  }
})

test('a ring recovers from a silent cut', async (t) => {
  const pinging = new RunningPing(home, 'ring/a', '10.2.0.1')
  await pinging.waitForReplies(100)
  // One direction of a link fails, while both interfaces stay up.
  const drop =
    'add table netdev cut; add chain netdev cut in { type filter hook ingress device eth1 priority 0; policy drop; }'
  await inside(home, 'ring/r3', 'nft', drop)
  const { gapMs, lost } = await pinging.finish()
  t.diagnostic(`silent for ${gapMs} ms, ${lost} pings lost`)
  assert.ok(lost > 0, 'no ping took the link that was cut')
  recordTime('silent cut in a ring of OSPF routers', gapMs, maxHealMs)
  assert.equal((await pathTo('ring/a', '10.2.0.1'))[1], '10.0.11.2')
  await reaches('ring/a', 'fd02::1')
  await inside(home, 'ring/r3', 'nft', 'delete table netdev cut')
  await until(
    'the short way, without a loop on it',
    () => pathTo('ring/a', '10.2.0.1'),
    (way) => way.length === 6 && way[1] === '10.0.0.2',
    convergedMs
  )
  await remove(home, 'ring')
})
