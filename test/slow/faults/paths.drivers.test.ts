/** Partitions and delays of a machine with a kernel of its own, towards neighbours on its host and on another one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { vmDriver } from '../../support/drivers.ts'
import { apply, clientOf, exec, inside, sharedMesh, until } from '../../support/world.ts'

const home = (await sharedMesh()).host('p1')
const net = clientOf(home).violin('net')
const peers = ['near', 'far']
const delayMs = 400

const topology = `
name: net
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  vm: { lan: l, on: p1, driver: ${vmDriver} }
  near: { lan: l, on: p1, driver: netns }
  far: { lan: l, on: p2, driver: ${vmDriver} }
`

async function echoRequestsAt(name: string): Promise<number> {
  return Number(await inside(home, `net/${name}`, 'awk', '/^Icmp: [0-9]/ { print $10 }', '/proc/net/snmp'))
}

/** Returns whether pings arrive, whatever happens to their replies. */
async function arrives(from: string, to: string): Promise<boolean> {
  const before = await echoRequestsAt(to)
  await exec(home, `net/${from}`, 'ping', '-c', '2', '-i', '0.2', '-W', '1', to)
  return (await echoRequestsAt(to)) > before
}

/** Returns the shortest round trip, in multiples of the delay. */
async function delaysBetween(from: string, to: string): Promise<number> {
  const output = await inside(home, `net/${from}`, 'ping', '-c', '3', '-i', '0.2', '-W', '5', to)
  return Math.round(Number(/min\/avg\/max = ([\d.]+)/.exec(output)?.[1]) / delayMs)
}

async function assertDirections(expected: { fromVm: boolean; toVm: boolean }): Promise<void> {
  for (const peer of peers) {
    const found = { fromVm: await arrives('vm', peer), toVm: await arrives(peer, 'vm') }
    assert.deepEqual({ peer, ...found }, { peer, ...expected })
  }
  assert.equal(await delaysBetween('near', 'far'), 0)
}

async function assertDelays(count: number): Promise<void> {
  for (const peer of peers) assert.equal(await delaysBetween('vm', peer), count, peer)
  assert.equal(await delaysBetween('near', 'far'), 0)
}

test(`${vmDriver}: partitions and delays hold in the stated directions until \`heal\``, async () => {
  await apply(home, topology)
  await assertDirections({ fromVm: true, toVm: true })

  await net.partition('vm', peers)
  await assertDirections({ fromVm: false, toVm: false })
  await net.heal()
  await net.partition(peers, 'vm', { oneWay: true })
  await assertDirections({ fromVm: true, toVm: false })
  await net.heal()

  await net.delay('vm', peers, `${delayMs}ms`)
  await assertDelays(2)
  await net.heal()
  await assertDelays(0)
})

test(`${vmDriver}: \`heal\` answers the ARP requests that a partition has dropped`, async () => {
  await apply(home, topology)
  await net.partition('vm', peers)
  const neighboursOf = (name: string): Promise<string> => inside(home, `net/${name}`, 'ip', '-4', 'neigh')
  // The only request for each address is dropped, and its entry stays incomplete for ten minutes.
  const waitLong = 'cd /proc/sys/net/ipv4/neigh/eth0; echo 600000 >retrans_time_ms; ip neigh flush all'
  await inside(home, 'net/vm', 'sh', '-ec', waitLong)
  for (const peer of peers) await exec(home, 'net/vm', 'ping', '-c', '1', '-W', '1', peer)
  assert.equal((await neighboursOf('vm')).match(/INCOMPLETE/g)?.length, peers.length)
  await net.heal()
  await until(
    'the MACs of both neighbours',
    () => neighboursOf('vm'),
    (rows) => rows.match(/lladdr/g)?.length === peers.length
  )
})
