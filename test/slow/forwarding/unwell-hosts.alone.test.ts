/**
 * Six members of a private network, three of them behind NATs. The host of each duty becomes lossy, slow and hung in
 * turn, while all other pairs measure. `shop` and `home` route the LAN of `till`, which runs no daemon.
 */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { HostPing } from '#api/results.ts'
import type { Status } from '#cli/host/status.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { kill } from '#process/process-id.ts'
import { sh } from '../../support/exit-world.ts'
import { show, until } from '../../support/world.ts'
import { Sites } from '../../support/nat/sites.ts'
import { type Pair, type PairReading, startMeters } from './unwell/traffic.ts'

const sites = await Sites.create([
  { nat: 'public', hosts: ['office', 'cloud', 'shop'] },
  { nat: 'cone', hosts: ['home'] },
  { nat: 'symmetric', hosts: ['phone'] },
  { nat: 'symmetric', hosts: ['train'] },
  { nat: 'public', hosts: ['till'] }
])
after(() => sites[Symbol.asyncDispose]())
const { lab } = sites
const office = lab.host('office')
const phone = lab.host('phone')
const till = lab.host('till')
const members = lab.hosts.filter((host) => host !== till)
const routers = [lab.host('shop'), lab.host('home')]
const addressOf = (host: LabHost) => (host === till ? '192.168.5.9' : `10.84.3.${members.indexOf(host) + 1}`)
const pairs = members.flatMap((from, index) =>
  [...members.slice(index + 1), ...(routers.includes(from) ? [] : [till])].map((to): Pair => [from, to])
)
const measure = startMeters(lab.hosts, addressOf)
const harmed = (readings: readonly PairReading[]) =>
  readings.filter(({ mbps, loss }) => mbps < 0.8 || loss >= 0.02)
const untilHealthy = () =>
  until(
    'healthy pairs',
    async () => harmed(await measure(pairs, 2_500)),
    ({ length }) => length === 0
  )

before(async () => {
  await sh(
    till,
    `ip link del wan; ip link add lan up type bridge; ip address add ${addressOf(till)}/24 dev lan`
  )
  for (const [index, router] of routers.entries()) {
    await sh(
      router,
      `sysctl -qw net.ipv4.ip_forward=1; ip link add lan0 up type veth peer name to${index} netns ${till.namespace}
      ip address add 192.168.5.${index + 1}/24 dev lan0`
    )
    await sh(till, `ip link set to${index} up master lan`)
  }
  for (const host of members) host.presetSettings({ hostsFile: null })
  const created = await office.violin(
    'network',
    'create',
    'net',
    '--name',
    'office',
    '--subnet',
    '10.84.3.0/24'
  )
  const token = /violin1-\S+/.exec(created)?.[0] ?? ''
  for (const host of members.slice(1)) {
    const flags = routers.includes(host) ? ['--route', '192.168.5.0/24'] : ['--accept-routes']
    await host.violin('network', 'join', token, '--name', host.name, ...flags)
  }
  await office.violin('network', 'join', 'net', '--accept-routes')
  await untilHealthy()
})

const vswitch = async () => (await show(phone, 'net')).lans[0]?.vswitch

/** Each returns the name of the host that has the duty for `phone`. */
const duties = {
  vSwitch: async () => (await vswitch())?.active,
  async 'subnet router'() {
    const route = await sh(phone, `ip route get ${addressOf(till)}`)
    return routers.find((router) => route.includes(`via ${addressOf(router)} `))?.name
  },
  async relay() {
    const { frames } = (await phone.json('ping', 'train')) as HostPing
    return frames[0]?.via
  }
}

/** Each puts a host into a state, and returns the function that ends it. */
const states = {
  lossy: (host: LabHost) => {
    sites.setLoss(host, 15)
    return () => sites.setLoss(host, 0)
  },
  slow: (host: LabHost) => {
    sites.limitUplink(host, 0.5)
    return () => sites.freeUplink(host)
  },
  hung: (host: LabHost) => {
    const processes = host.processes()
    for (const one of processes) kill(one, 'SIGSTOP')
    return () => {
      for (const one of processes) kill(one, 'SIGCONT')
    }
  }
}

test('`status` names no healthy host while all pairs send', async () => {
  const asked = setTimeout(6_000).then(() => office.violin('status', '--json'))
  const [status] = await Promise.all([asked, measure(pairs, 8_000)])
  assert.doesNotMatch(status, / is (slow|lossy)/)
})

for (const [duty, holder] of Object.entries(duties))
  for (const [state, begin] of Object.entries(states)) {
    // A route stays on a router that forwards, because a move ends connections.
    if (duty === 'subnet router' && state !== 'hung') continue
    test(`a ${state} ${duty} harms no other pair`, async (context) => {
      const unwell = lab.host((await holder()) ?? '')
      const others = pairs.filter((pair) => !pair.includes(unwell))
      const term = (await vswitch())?.term ?? 0
      const end = begin(unwell)
      let successor
      try {
        await measure(others, 10_000)
        const readings = await measure(others, 5_000)
        successor = await holder()
        const mbps = Math.min(...readings.map((one) => one.mbps)).toFixed(2)
        const percent = (100 * Math.max(...readings.map(({ loss }) => loss))).toFixed(1)
        context.diagnostic(`${unwell.name}, then ${successor}; at worst ${mbps} Mb/s and ${percent} % loss`)
        assert.deepEqual(harmed(readings), [])
      } finally {
        end()
        await untilHealthy()
      }
      assert.equal(await holder(), successor, 'the duty stays when its former host recovers')
      if (duty === 'vSwitch' && state === 'lossy') {
        assert.notEqual(successor, unwell.name)
        assert.equal((await vswitch())?.term, term + 1, 'the vSwitch moves once')
      }
    })
  }

function withShortQueue(host: LabHost) {
  sites.limitUplink(host, 2, 'burst 4k latency 50ms')
  return () => sites.freeUplink(host)
}

for (const [what, begin, evidence] of [
  ['a slow host with a short queue', withShortQueue, 'slow: full queues'],
  ['a slow host with a long queue', states.slow, 'slow: '],
  ['a lossy host', states.lossy, 'lossy: ']
] as const)
  test(`\`status\` names ${what}, and there its uplink`, async (context) => {
    // The queue is in its NAT router, and it has no second way to another member.
    const train = lab.host('train')
    const own = pairs.filter((pair) => pair.includes(train))
    context.after(begin(train))
    for (const [host, subject] of [
      [office, 'train'],
      [train, 'the uplink of this host']
    ] as const) {
      const ask = async () => {
        // Queues last only while traffic flows, and the command is slow behind them.
        const asked = setTimeout(5_000).then(() => host.json('status'))
        const [status] = await Promise.all([asked, measure(own, 20_000)])
        return (status as Status).attention
          .map(({ detail }) => detail)
          .filter((text) => / is (slow|lossy)/.test(text))
      }
      const isNamed = (texts: string[]) =>
        texts.length === 1 && texts.join().startsWith(`${subject} is ${evidence}`)
      context.diagnostic((await until(`the warning of ${host.name}`, ask, isNamed)).join())
    }
  })

test('`ping` and `show` name the relay of a shortcut', async () => {
  assert.match(await phone.violin('ping', 'train'), /^frames of net: relayed by \w+/m)
  assert.match(await office.violin('show', 'net'), /^(phone – train|train – phone) +relayed by \w+/m)
})

// The reboot ends the router's meter, so this test is the last.
test('a subnet router that reboots harms no other pair, and does not get its route back', async () => {
  await untilHealthy()
  // The probes of routers begin up to 5 s after the traffic. A router that fails before them keeps its route longer.
  await measure(pairs, 8_000)
  const router = lab.host((await duties['subnet router']()) ?? '')
  const others = pairs.filter((pair) => !pair.includes(router))
  await router.killAll()
  await measure(others, 10_000)
  const [readings] = await Promise.all([measure(others, 10_000), router.startDaemon()])
  assert.deepEqual(harmed(readings), [])
  await until(
    'the router',
    () => phone.run(['ping', '-c1', '-W1', addressOf(router)]),
    ({ status }) => status === 0
  )
  assert.deepEqual(harmed(await measure(others, 5_000)), [])
  assert.notEqual(await duties['subnet router'](), router.name)
})
