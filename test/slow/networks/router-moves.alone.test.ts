/**
 * `shop` and `home` have their own lines. Both route the LAN of `till`, and both are exits. `laptop` keeps one TCP session
 * with `till` and one with `web`, which a move of its route or its exit would reset.
 */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import type { Readable } from 'node:stream'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { EventRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { kill } from '#process/process-id.ts'
import { end, sh } from '../../support/exit-world.ts'
import { openSession } from './session.ts'
import { greet } from './site.ts'
import { until } from '../../support/world.ts'
import { recordTime } from '../../support/time-limits.ts'
import { Sites } from '../../support/nat/sites.ts'

const sites = await Sites.create([
  { nat: 'public', hosts: ['laptop', 'web', 'till'] },
  { nat: 'cone', hosts: ['shop'] },
  { nat: 'cone', hosts: ['home'] }
])
after(() => sites[Symbol.asyncDispose]())
const { lab } = sites
const laptop = lab.host('laptop')
const web = lab.host('web')
const till = lab.host('till')
const shop = lab.host('shop')
const home = lab.host('home')
const routers = [shop, home]
const lan = '192.168.5.0/24'
const servers = { route: '192.168.5.9', exit: sites.outsideAddress(web) }
type Way = keyof typeof servers
const ways: readonly Way[] = ['route', 'exit']

before(async () => {
  await sh(
    till,
    `ip link del wan; ip link add lan up type bridge; ip address add ${servers.route}/24 dev lan`
  )
  for (const [index, router] of routers.entries()) {
    await sh(
      router,
      `sysctl -qw net.ipv4.ip_forward=1; ip link add lan0 up type veth peer name ${router.name} netns ${till.namespace}
      ip address add 192.168.5.${index + 1}/24 dev lan0`
    )
    // Without isolation, a router that is cut off would stay reachable through the other one.
    await sh(
      till,
      `ip link set ${router.name} up master lan; ip link set ${router.name} type bridge_slave isolated on`
    )
  }
  await Promise.all([till, web].map(greet))
  for (const host of [laptop, shop, home]) host.presetSettings({ hostsFile: null, exit: host !== laptop })
  const created = await laptop.violin(
    'network',
    'create',
    'net',
    '--name',
    'laptop',
    '--subnet',
    '10.84.3.0/24'
  )
  const token = /violin1-\S+/.exec(created)?.[0] ?? ''
  for (const router of routers) {
    await router.violin('network', 'join', token, '--name', router.name, '--route', lan)
    await router.violin('network', 'exit', 'offer', 'net')
    await laptop.violin('network', 'exit', 'allow', 'net', router.name)
  }
  await laptop.violin('network', 'join', 'net', '--accept-routes')
  await laptop.violin('network', 'exit', 'use', 'net')
})

async function hopOf(way: Way): Promise<LabHost | undefined> {
  const { stdout } = await laptop.run(['ip', 'route', 'get', servers[way]])
  return routers.find((_, index) => stdout.includes(`via 10.84.3.${index + 2} `))
}

async function moves(): Promise<string[]> {
  const lines = (await laptop.violin('events', '--json')).trim().split('\n')
  const events = lines.map((line) => JSON.parse(line) as EventRow)
  return events.filter(({ kind }) => kind === 'route-moved').map(({ text }) => text)
}

/** Waits until the probes of routers run, which begin up to 5 s after the traffic. */
const probesRun = () => setTimeout(8_000)

/** Checks that both sessions outlive a fault, which gets the router and the exit in use. */
async function outlive(fault: (used: readonly LabHost[]) => Promise<void>): Promise<void> {
  await using throughRoute = await openSession(laptop, servers.route)
  await using throughExit = await openSession(laptop, servers.exit)
  await probesRun()
  const earlierMoves = await moves()
  const used = await Promise.all(ways.map(hopOf))
  await fault(routers.filter((router) => used.includes(router)))
  const states = { route: await throughRoute.state(), exit: await throughExit.state() }
  assert.deepEqual(states, { route: 'open', exit: 'open' })
  assert.deepEqual(await moves(), earlierMoves)
}

/** Each takes part in four connections: `source` sends as fast as it can, and `sink` prints the received bytes on request. */
const roles = {
  source: `(socket) => require('node:fs').createReadStream('/dev/zero').pipe(socket)`,
  sink: `(socket) => socket.on('data', ({ length }) => (bytes += length))`
}
const transferProgram = (role: keyof typeof roles) => `
const [net, address] = [require('node:net'), process.argv[1]]
let bytes = 0
const serve = (socket) => (${roles[role]})(socket.on('error', () => undefined))
if (address === undefined) net.createServer(serve).listen(8081, () => console.log('up'))
else for (let count = 0; count < 4; count++) serve(net.connect(8081, address))
process.stdin.on('data', () => console.log(bytes))
`
const faultMs = 20_000

/** Runs a transfer between a client and the server of a way, and returns its rate in Mb/s. */
async function transfer(client: LabHost, way: Way, direction: 'upload' | 'download'): Promise<number> {
  const isUpload = direction === 'upload'
  const serverProgram = transferProgram(isUpload ? 'sink' : 'source')
  const server = (way === 'route' ? till : web).spawn([process.execPath, '-e', serverProgram])
  await using cleanup = new AsyncDisposableStack()
  cleanup.adopt(server, end)
  await once(server.stdout as Readable, 'data')
  const clientProgram = transferProgram(isUpload ? 'source' : 'sink')
  const child = cleanup.adopt(client.spawn([process.execPath, '-e', clientProgram, servers[way]]), end)
  await setTimeout(faultMs)
  const sink = isUpload ? server : child
  sink.stdin?.write('\n')
  return (Number(String(await once(sink.stdout as Readable, 'data'))) * 8) / (faultMs * 1_000)
}

/** Drops the frames to some routers, or passes them again. Their daemons stay in contact, so no member confirms a death. */
async function setPaths(to: readonly LabHost[], verdict: 'drop' | 'accept'): Promise<void> {
  const chain = `chain in { type filter hook prerouting priority -400; iifname violin0 ${verdict}; }`
  const rules = `add table inet late; delete table inet late; table inet late { ${chain}; }`
  await Promise.all(to.map((router) => sh(router, `nft '${rules}'`)))
}

/** Takes the line of the laptop away. The path to each `late` router returns `lateMs` after the others. */
async function outage(awayMs: number, late: readonly LabHost[], lateMs: number): Promise<void> {
  sites.setLoss(laptop, 100)
  await setTimeout(awayMs)
  await setPaths(late, 'drop')
  sites.setLoss(laptop, 0)
  await setTimeout(lateMs)
  await setPaths(late, 'accept')
  await setTimeout(5_000)
}

test('sessions outlive an upload that fills the line of their router', (context) =>
  outlive(async ([router = shop]) => {
    sites.limitUplink(router, 20, 'burst 32k latency 150ms')
    const mbps = await transfer(router, 'exit', 'upload').finally(() => sites.freeUplink(router))
    context.diagnostic(`upload: ${mbps.toFixed(1)} Mb/s`)
    assert.ok(mbps > 10, 'the upload loads the line')
  }))

test('sessions outlive 2 % of loss each way at their router', () =>
  outlive(async (used) => {
    for (const router of used) sites.setLoss(router, 2)
    await setTimeout(2 * faultMs)
    for (const router of used) sites.setLoss(router, 0)
  }))

test('sessions outlive a download through routers with 4 Mb/s', (context) =>
  outlive(async () => {
    using cleanup = new DisposableStack()
    for (const router of routers) {
      sites.limitUplink(router, 4)
      cleanup.defer(() => void sites.freeUplink(router))
    }
    const mbps = await transfer(laptop, 'route', 'download')
    context.diagnostic(`download: ${mbps.toFixed(1)} Mb/s`)
    assert.ok(mbps > 0.5, 'the download runs')
  }))

test('sessions outlive outages of their own line, also if their router returns last', () =>
  outlive(async (used) => {
    await outage(6_000, used, 0)
    await outage(6_000, used, 5_000)
    await outage(2_000, used, 5_000)
  }))

test('sessions outlive a suspension of their host, and a restart of the daemon of their router', () =>
  outlive(async (used) => {
    const processes = laptop.processes()
    await setPaths(used, 'drop')
    for (const one of processes) kill(one, 'SIGSTOP')
    await setTimeout(10_000)
    for (const one of processes) kill(one, 'SIGCONT')
    await setTimeout(6_000)
    await setPaths(used, 'accept')
    await probesRun()
    await Promise.all(used.map((router) => router.killDaemon()))
    await setTimeout(5_000)
    await Promise.all(used.map((router) => router.startDaemon()))
  }))

test('the route and the exit leave a router that is cut off, and do not return', async (context) => {
  await using _traffic = await openSession(laptop, servers.route)
  await probesRun()
  assert.deepEqual(await Promise.all(ways.map(hopOf)), [shop, shop])
  const beganMs = performance.now()
  sites.setLoss(shop, 100)
  const moved = ways.map(async (way) => {
    await until(
      `the move of the ${way}`,
      () => hopOf(way),
      (hop) => hop === home
    )
    const ms = Math.round(performance.now() - beganMs)
    context.diagnostic(`the ${way} moved after ${ms} ms`)
    recordTime(`move of the ${way} from a router that is cut off`, ms, 6_000)
  })
  await Promise.all(moved).finally(() => sites.setLoss(shop, 0))
  await outlive(() => Promise.resolve())
  assert.deepEqual((await moves()).toSorted(), [
    'the exit of this host in net moved from shop to home, because shop stopped forwarding',
    `the route to ${lan} moved from shop to home, because shop stopped forwarding`
  ])
})

test('a host remembers its router and its exit when its interface is created again', async () => {
  await laptop.killAll()
  await until(
    'the end of the interface',
    () => sh(laptop, 'ip link'),
    (links) => !links.includes('violin0')
  )
  await laptop.startDaemon()
  for (const way of ways) assert.equal((await until(`the ${way}`, () => hopOf(way), Boolean))?.name, 'home')
})

test('the route and the exit move when their offers end', async () => {
  // The owner must approve the new route, and its daemon has just restarted.
  await until(
    'the connection to the owner',
    () => home.runViolin(['ping', 'laptop']),
    ({ status }) => status === 0
  )
  await home.violin('network', 'join', 'net', '--route', '192.168.6.0/24')
  await laptop.violin('network', 'exit', 'allow', 'net', 'home', '--undo')
  for (const way of ways)
    await until(
      `the move of the ${way}`,
      () => hopOf(way),
      (hop) => hop === shop
    )
  assert.deepEqual((await moves()).slice(2).toSorted(), [
    'the exit of this host in net moved from home to shop, because the offer of home ended',
    `the route to ${lan} moved from home to shop, because the offer of home ended`
  ])
})
