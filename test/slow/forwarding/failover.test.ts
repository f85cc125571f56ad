/** Kills the host of a vSwitch while others ping each other every 10 ms, or cuts it off from some hosts. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Stats } from '#api/results.ts'
import { pingByBroadcast, RunningPing } from '#test-mesh/gap.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, exec, inside, meshOf, remove, show, succeeded, until } from '../../support/world.ts'

/** Longest interruption for guests. */
const maxGapMs = 500
const kills = 4

const lab = await meshOf('s1', 's2', 'p1', 'p2')
after(() => lab[Symbol.asyncDispose]())

const topology = `
name: net
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [s1, s2] }
hosts:
  a: { lan: lan1, on: p1, ip: 10.0.0.1 }
  b: { lan: lan1, on: p2, ip: 10.0.0.2 }
`

test('with repeatedly killed vSwitches, a flow loses nothing, and broadcast continues', async (t) => {
  const user = lab.host('p1')
  await apply(user, topology)
  const vswitch = async (): Promise<{ active: string | null; standby: string | null; term: number | null }> =>
    (await show(user, 'net')).lans[0]?.vswitch ?? { active: null, standby: null, term: null }
  let term = 0
  for (let kill = 0; kill < kills; kill++) {
    const before = await until(
      'an active and a standby',
      vswitch,
      ({ active, standby }) => active !== null && standby !== null
    )
    assert.ok((before.term as number) >= term)
    const victim = lab.host(before.active as string)
    const broadcast = await pingByBroadcast(user, 'net/b', 'net/a', '10.0.0.255')
    const flow = new RunningPing(user, 'net/a', '10.0.0.2')
    await Promise.all([broadcast, flow].map((pinging) => pinging.waitForReplies(30)))
    await until(
      'the shortcut of the flow, in both directions',
      async () => (await user.json('show', 'net', '--stats')) as Stats,
      ({ trunks }) => trunks.filter(({ shortcuts = [] }) => shortcuts.length > 0).length === 2
    )
    await victim.killAll()
    const { gapMs, lost } = await broadcast.finish()
    assert.equal((await flow.finish()).lost, 0, `the flow lost pings in round ${kill + 1}`)
    assert.ok(lost > 0, 'the broadcast frames did not need the vSwitch')
    const next = await vswitch()
    t.diagnostic(
      `${victim.name} killed: ${gapMs} ms of silence, ${lost} pings lost, ${next.active} in term ${next.term}`
    )
    recordTime('broadcast between virtual machines, host of the vSwitch killed', gapMs, maxGapMs)
    assert.notEqual(next.active, victim.name)
    assert.ok((next.term as number) > (before.term as number))
    term = next.term as number
    await victim.startDaemon()
  }
  await remove(user, 'net')
})

const slow = `
name: slow
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: p1, ip: 10.0.0.1 }
  b: { lan: lan1, on: p1, ip: 10.0.0.2, link: { delay: 200ms } }
`

test('replies that arrive while the socket of ping is full do not count as lost', async () => {
  const user = lab.host('p1')
  await apply(user, slow)
  await inside(user, 'slow/a', 'ping', '-c', '1', '10.0.0.2')
  const flow = new RunningPing(user, 'slow/a', '10.0.0.2')
  await flow.waitForReplies(30)
  const pause = 'killall -STOP ping; sleep 0.6; killall -CONT ping; tail -n 1 /proc/net/raw'
  assert.match(await inside(user, 'slow/a', 'sh', '-c', pause), / [1-9]\d*$/, 'the socket dropped nothing')
  assert.equal((await flow.finish()).lost, 0)
  await remove(user, 'slow')
})

const apart = `
name: apart
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [p1] }
hosts:
  a: { lan: lan1, on: p1, ip: 10.0.0.1 }
  b: { lan: lan1, on: p2, ip: 10.0.0.2 }
  c: { lan: lan1, on: s1, ip: 10.0.0.3 }
`

test('a host without a path to the vSwitch is relayed by a third one, unless its operator forbids it', async () => {
  const user = lab.host('s1')
  const far = lab.host('p2')
  const ways = [
    [lab.host('p1'), far],
    [far, lab.host('p1')]
  ] as const
  const route = async (act: 'replace' | 'del'): Promise<void> => {
    for (const [from, to] of ways)
      succeeded(await from.run(['ip', 'route', act, 'blackhole', `${to.address}/32`]))
  }
  // All earlier sessions have ended.
  await far.killAll()
  await route('replace')
  try {
    await far.startDaemon()
    await apply(user, apart)
    const switchedBy = async (at: LabHost): Promise<string | null | undefined> =>
      (await show(at, 'apart')).lans[0]?.vswitch.active
    await until(
      'the vSwitch on p1',
      () => switchedBy(user),
      (active) => active === 'p1'
    )
    for (const ip of ['10.0.0.1', '10.0.0.3'])
      await inside(far, 'apart/b', 'sh', '-c', `until ping -c 1 -W 1 -s 1472 ${ip}; do :; done`)
    assert.equal(await switchedBy(user), 'p1')
    for (const host of [user, lab.host('s2')]) {
      writeFileSync(join(host.folder, 'settings.json'), '{ "relay": false }')
      await host.stopDaemon()
      await host.startDaemon()
    }
    await until(
      'the end of relaying',
      () => exec(far, 'apart/b', 'ping', '-c', '3', '-W', '1', '10.0.0.1'),
      ({ stdout }) => stdout.includes(' 0 packets received')
    )
    await inside(user, 'apart/c', 'ping', '-c', '1', '-w', '10', '10.0.0.1')
  } finally {
    await route('del')
  }
  await remove(user, 'apart')
})
