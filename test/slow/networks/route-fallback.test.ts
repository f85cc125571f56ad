/** `office` routes the LAN of `till`, and `vps` a narrow part of it. `laptop` and its device `phone` use both routes. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import type { HostRow } from '#api/results.ts'
import { kill } from '#process/process-id.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { seenAs, sh } from '../../support/exit-world.ts'
import { Device } from '../../support/nat/device.ts'
import { recordTime } from '../../support/time-limits.ts'
import { nearMs, until } from '../../support/world.ts'
import { openSession } from './session.ts'
import { greet } from './site.ts'

const lab = await Lab.create(
  ['laptop', 'office', 'vps', 'till', 'phone'].map((name) => ({ name, delayMs: nearMs }))
)
after(() => lab[Symbol.asyncDispose]())
const [laptop, office, vps, till, phone] = lab.hosts as [LabHost, LabHost, LabHost, LabHost, LabHost]
const lan = '192.168.70.0/24'
const narrow = '192.168.70.8/29'
const server = '192.168.70.9'
const onLan = (router: LabHost): string => (router === office ? '192.168.70.1' : '192.168.70.10')

const passes = (host: LabHost, router: LabHost) =>
  until(
    `a connection of ${host.name} through ${router.name}`,
    () => seenAs(host, server),
    (seen) => seen === onLan(router)
  )
/** Sends no packet, which would start the probes. */
const routeLeadsTo = (router: LabHost) =>
  until(
    `the route through ${router.name}`,
    () => sh(laptop, `ip route get ${server}`),
    (route) => route.includes(`via 10.84.3.${router === office ? 2 : 3} `)
  )
const sees = (host: LabHost, { name }: LabHost, state: HostRow['state']) =>
  until(
    `${name} ${state} at ${host.name}`,
    () => host.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.some((row) => row.name === name && row.state === state)
  )

before(async () => {
  till.disconnect()
  await sh(till, `ip link add lan up type bridge; ip address add ${server}/24 dev lan`)
  for (const router of [office, vps]) {
    await sh(
      router,
      `sysctl -qw net.ipv4.ip_forward=1; ip link add lan0 up type veth peer name ${router.name} netns ${till.namespace}
      ip address add ${onLan(router)}/24 dev lan0; ip route replace default dev lan0`
    )
    // Without isolation, a router that is cut off would stay reachable through the other one.
    await sh(
      till,
      `ip link set ${router.name} up master lan; ip link set ${router.name} type bridge_slave isolated on`
    )
  }
  await greet(till)
  for (const host of [laptop, office, vps]) host.presetSettings({ hostsFile: null })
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
  await office.violin('network', 'join', token, '--name', 'office', '--route', lan)
  await vps.violin('network', 'join', token, '--name', 'vps', '--route', lan, '--route', narrow)
  await laptop.violin('network', 'join', 'net', '--accept-routes')
})

test('the subnet of a dead router falls to the wider route, and returns after the last connection', async () => {
  await using device = new Device(phone)
  await device.up(await laptop.violin('network', 'device', 'add', 'net', 'phone'))
  for (const host of [laptop, phone]) await passes(host, vps)
  vps.disconnect()
  for (const host of [laptop, phone]) await passes(host, office)
  {
    await using ofPhone = await openSession(phone, server, { isIdle: true })
    {
      await using ofLaptop = await openSession(laptop, server, { isIdle: true })
      vps.reconnect()
      await sees(laptop, vps, 'alive')
      await setTimeout(20_000)
      assert.equal(await ofLaptop.state(), 'open')
    }
    await routeLeadsTo(vps)
    await passes(laptop, vps)
    assert.equal(await ofPhone.state(), 'open')
  }
  await until(
    'the return of the route of devices',
    () => laptop.violin('events'),
    (events) => /route of devices to \S+ moved from office to vps, because vps forwards again/.test(events)
  )
  await passes(phone, vps)
})

test('a router that loses another LAN keeps its subnet and its sessions', async () => {
  await sh(
    vps,
    'ip link add side0 up type veth peer name side1; ip link set side1 up; ip address add 172.30.9.1/24 dev side0'
  )
  await vps.violin('network', 'join', 'net', '--route', lan, '--route', narrow, '--route', '172.30.9.0/24')
  await passes(laptop, vps)
  await using session = await openSession(laptop, server)
  await sh(vps, 'ip link set side1 down')
  await setTimeout(30_000)
  assert.equal(await session.state(), 'open')
  await sh(vps, 'ip link set side1 up')
})

test('a host that wakes leaves a router at once whose death the others confirm', async (context) => {
  await routeLeadsTo(vps)
  const processes = laptop.processes()
  for (const one of processes) kill(one, 'SIGSTOP')
  try {
    // A host that loses two peers at once assumes that it is partitioned itself, and confirms nothing.
    await sees(office, laptop, 'dead')
    vps.disconnect()
    await sees(office, vps, 'dead')
  } finally {
    for (const one of processes) kill(one, 'SIGCONT')
  }
  const wokeMs = performance.now()
  await routeLeadsTo(office)
  const ms = Math.round(performance.now() - wokeMs)
  context.diagnostic(`the route moved after ${ms} ms`)
  recordTime('move of the route from a dead router after a suspension', ms, 5_000)
  assert.ok(ms < 15_000, 'without a confirmation, the route waits for 15 s')
  await passes(laptop, office)
})
