/** Routers use all their vNICs, and spread flows over equal paths. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { after, test } from 'node:test'
import { maxNicsPerEntity } from '#core/spec/spec.ts'
import { giveRouterImage } from '../../images/router-image.ts'
import { apply, inside, meshOf, remove, until } from '../../support/world.ts'

const lab = await meshOf('home')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
await giveRouterImage(home.folder)
const convergedMs = 120_000

/** Returns a topology with one cable for each pair. All machines besides `hosts` run OSPF. */
function topologyOf(name: string, pairs: readonly string[], hosts: readonly string[] = []): string {
  const nics = new Map<string, number>()
  const nextNic = (machine: string): string => {
    const index = nics.get(machine) ?? 0
    nics.set(machine, index + 1)
    return `${machine}:eth${index}`
  }
  const links = pairs.map((pair, index) => [
    `l${index}`,
    { ends: pair.split('-').map(nextNic), subnet: `10.0.${index}.0/30`, ipv6: `fd00:${index}::/64` }
  ])
  const entries = (names: readonly string[]) => Object.fromEntries(names.map((one) => [one, {}]))
  return JSON.stringify({
    name,
    driver: 'netns',
    defaults: { routing: 'ospf', image: 'router' },
    links: Object.fromEntries(links),
    hosts: entries(hosts),
    routers: entries([...nics.keys()].filter((one) => !hosts.includes(one)))
  })
}

async function untilCount(target: string, command: string, word: string, count: number): Promise<void> {
  const read = async () => (await inside(home, target, 'sh', '-c', command)).split(word).length - 1
  await until(`${count} times ${word} in ${command}`, read, (found) => found === count, convergedMs)
}

test('OSPF has a neighbour on each vNIC that a router can have', async () => {
  await apply(home, topologyOf('star', Array<string>(maxNicsPerEntity).fill('r-s')))
  for (const protocol of ['ip ospf', 'ipv6 ospf6'])
    await untilCount('star/r', `vtysh -c 'show ${protocol} neighbor'`, 'Full/', maxNicsPerEntity)
  await remove(home, 'star')
})

test('a virtual machine keeps an OSPF neighbour on each vNIC', async () => {
  const topology = JSON.parse(topologyOf('crowd', Array<string>(maxNicsPerEntity).fill('r-s')))
  topology.routers.s.driver = 'uml'
  await apply(home, JSON.stringify(topology))
  for (const protocol of ['ip ospf', 'ipv6 ospf6'])
    await untilCount('crowd/r', `vtysh -c 'show ${protocol} neighbor'`, 'Full/', maxNicsPerEntity)
  // A session that was up for ten seconds has not flapped.
  const lasting = `vtysh -c 'show bfd peers json' | grep -E -o '"uptime": ?[0-9]{2,}'`
  await untilCount('crowd/r', `${lasting} || :`, 'uptime', 2 * maxNicsPerEntity)
  await remove(home, 'crowd')
})

const skip = !existsSync('/proc/sys/net/ipv4/fib_multipath_hash_seed') && 'the seed needs Linux 6.11'

test('two levels of routers spread the flows of one pair over all four paths', { skip }, async (t) => {
  const cores = ['c1', 'c2', 'c3', 'c4']
  const tree = ['a-edge', 'edge-m1', 'edge-m2', 'm1-c1', 'm1-c2', 'm2-c3', 'm2-c4']
  await apply(
    home,
    topologyOf('tree', ['b-last', ...tree, ...cores.map((core) => `${core}-last`)], ['a', 'b'])
  )
  for (const command of ['ip route show 10.0.0.0/30', 'ip -6 route show fd00::/64']) {
    for (const core of cores) await untilCount(`tree/${core}`, command, 'dev eth1', 1)
    for (const router of ['m1', 'm2', 'edge']) await untilCount(`tree/${router}`, command, 'nexthop', 2)
  }
  const flows = 200
  const count = `flush ruleset; add table inet t; add chain inet t c { type filter hook prerouting priority 0; }
add rule inet t c udp dport 9 counter`
  const read = async (core: string): Promise<number> =>
    Number(/packets (\d+)/.exec(await inside(home, `tree/${core}`, 'nft', 'list ruleset'))?.[1])
  for (const address of ['10.0.0.1', 'fd00::1']) {
    for (const core of cores) await inside(home, `tree/${core}`, 'nft', count)
    // As with TCP, a connected socket gives its packets a hash.
    await inside(home, 'tree/a', 'bash', '-c', `for _ in {1..${flows}}; do echo >/dev/udp/${address}/9; done`)
    const shares = await until(
      'a share of the flows on each path',
      () => Promise.all(cores.map(read)),
      (counts) => counts.every((packets) => packets >= flows / 10)
    )
    t.diagnostic(`${address}: ${shares.join(', ')}`)
    assert.ok(Math.max(...shares) < flows / 2)
  }
})
