/** Faults that are listed, healed alone and end by themselves, with groups, ports, rates and added MACs. */
import assert from 'node:assert/strict'
import { after, afterEach, test } from 'node:test'
import { clientOf, exec, inside, meshOf, refused, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2', 'h3')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('h1')
const net = clientOf(home).violin('net')
const server = { lan: 'l', command: 'httpd -f -h /tmp', run: 'hostname >/tmp/name; httpd -p 81 -h /tmp' }
const input = JSON.stringify({
  name: 'net',
  defaults: { driver: 'netns' },
  lans: { l: { subnet: '10.0.0.0/24', vswitch: ['h2'] } },
  hosts: {
    db: { ...server, count: 2, on: 'h2' },
    db3: { lan: 'l', on: 'h3' },
    s: { ...server, on: 'h3' },
    c: { lan: 'l', on: 'h2' },
    d: { lan: 'l', on: 'h3' }
  }
})
const up = async () => succeeded(await home.runViolin(['up', '-'], { input }))
await up()
afterEach(() => net.heal())

const fetchFrom = async (client: string, place: string, asker = home) =>
  (await exec(asker, `net/${client}`, 'timeout', '1', 'wget', '-qO-', `http://${place}/name`)).stdout.trim()
const fromC = (...places: string[]) => Promise.all(places.map((place) => fetchFrom('c', place)))

/** Waits for the expected answers, because ARP and a resumed server need time. No other place may answer, even once. */
async function assertAnswers(ask: () => Promise<string[]>, expected: readonly string[]): Promise<void> {
  const seen: string[][] = []
  const askAndNote = async () => seen[seen.push(await ask()) - 1] ?? []
  await until('the answers', askAndNote, (names) => names.join() === expected.join())
  assert.deepEqual(
    seen.filter((names) => names.some((name, at) => name !== '' && name !== expected[at])),
    []
  )
}

const descriptions = async () => (await net.faults()).map(({ description }) => description)

test('each fault is listed, survives `up`, and can be healed alone', async () => {
  assert.equal(
    await home.violin('fault', 'partition', 'net', 'db', 'others'),
    'partition between db1,db2 and db3,s,c,d\n'
  )
  const pause = await net.pause('s')
  const { stderr } = await up()
  const [, id = ''] =
    /partition between db1,db2 and db3,s,c,d: violin fault heal net (\S+)/.exec(
      stderr.replaceAll(/\s+/g, ' ')
    ) ?? []
  assert.match(stderr, /the program of s is paused/)
  assert.match(
    await home.violin('fault', 'list', 'net'),
    new RegExp(`${id} +partition.*\\npause-s +the program`)
  )
  await assertAnswers(() => fromC('db1', 'db2', 's'), ['', '', ''])
  await pause.heal()
  await assertAnswers(() => fromC('db1', 'db2', 's'), ['', '', 's'])
  await net.kill('db')
  await home.violin('fault', 'heal', 'net', id)
  await home.violin('fault', 'heal', 'net', 'kill-db2')
  assert.deepEqual(await descriptions(), ['the program of db1 is killed'])
  refused(await home.runViolin(['fault', 'heal', 'net', id]), /net has no fault partition-/)
})

test('a partition of one port spares the others', async () => {
  await net.partition('c', ['db1', 's'], { port: 81 })
  await assertAnswers(() => fromC('db1:81', 's:81', 'db1', 's', 'db2:81'), ['', '', 'db1', 's', 'db2'])
})

test('a delay limits the rate of one port', async () => {
  await inside(home, 'net/s', 'sh', '-c', 'head -c 250000 /dev/zero >/tmp/large')
  await net.delay('c', 's', '1ms', { rate: '1mbit', port: 81 })
  const secondsFor = async (port: number) => {
    const startMs = performance.now()
    assert.equal(
      await inside(home, 'net/c', 'sh', '-c', `wget -qO- http://s:${port}/large | wc -c`),
      '250000'
    )
    return (performance.now() - startMs) / 1_000
  }
  const limited = await secondsFor(81)
  const free = await secondsFor(80)
  assert.ok(limited >= 2 && free < limited, `${limited} s and ${free} s`)
})

test('each side of a partition reaches its own holder of an added MAC', async () => {
  await net.partition(['db1', 'd'], ['s', 'c'])
  const claim = 'ip link add link eth0 name v type macvlan; ip link set v address 00:00:5e:00:01:07 up'
  const ignore =
    'echo 1 >/proc/sys/net/ipv4/conf/all/arp_ignore; echo 0 >/proc/sys/net/ipv4/conf/all/rp_filter'
  const routes = 'ip addr add 10.0.0.200/32 dev v; ip route add 10.0.0.0/25 dev v'
  const claimAt = (name: string) => inside(home, `net/${name}`, 'sh', '-ec', `${claim}; ${ignore}; ${routes}`)
  const holders = () => Promise.all(['c', 'd'].map((client) => fetchFrom(client, '10.0.0.200')))
  await claimAt('db1')
  await assertAnswers(holders, ['', 'db1'])
  await claimAt('s')
  await assertAnswers(holders, ['s', 'db1'])
  await inside(home, 'net/db1', 'ip', 'link', 'del', 'v')
  await net.heal()
  await assertAnswers(holders, ['s', 's'])
  // A MAC that moves during a partition is found after it.
  await net.partition('s', 'others')
  await inside(home, 'net/s', 'ip', 'link', 'del', 'v')
  await claimAt('db1')
  await net.heal()
  await assertAnswers(holders, ['db1', 'db1'])
  await inside(home, 'net/db1', 'ip', 'link', 'del', 'v')
})

test('the hosts end faults after their time, and log that', async () => {
  await home.violin('fault', 'partition', 'net', 'c', 'db1', '--for', '6s')
  await net.pause('db2', { for: '6s' })
  await net.kill('s')
  await net.pause('s', { for: '1s' })
  await assertAnswers(() => fromC('db1', 'db2'), ['', ''])
  await until(
    'both servers',
    () => fromC('db1', 'db2'),
    (names) => names.join() === 'db1,db2'
  )
  assert.deepEqual(await descriptions(), ['the program of s is killed'])
  assert.match(
    (await net.events()).findLast(({ kind }) => kind === 'changed')?.text ?? '',
    /partition between c and db1/
  )
})

test('a fault ends while the host that began it is away', async () => {
  await home.violin('share', 'net', '--with', 'h2', '--role', 'owner')
  await lab.host('h2').violin('share', 'net', '--accept')
  const other = lab.host('h2')
  await net.partition('c', 's', { for: '4s' })
  await home.stopDaemon()
  await until(
    'the server',
    () => fetchFrom('c', 's', other),
    (name) => name === 's'
  )
  await home.startDaemon()
})
