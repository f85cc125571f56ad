/** Sparse flows recover although the members rest, and a far member has a vSwitch. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { recordTime } from '../../support/time-limits.ts'
import { nearMs, show, succeeded, until } from '../../support/world.ts'
import { allHosts, listen, stream } from './group-lab.ts'
import { becomesSilent, firstReplyMs, foundHome, keepPinging, packetsOf } from './resting-lab.ts'

const activeAt = async (host: LabHost): Promise<string | null | undefined> =>
  (await show(host, 'home')).lans[0]?.vswitch.active

test('a flow of one packet a second wakes no standby, and recovers from the loss of its way', async (t) => {
  await using lab = await Lab.create(
    ['h1', 'h2', 'h3', 'h4', 'h5'].map((name) => ({ name, delayMs: nearMs }))
  )
  const [h1, standby, idle, one, other] = lab.hosts as [LabHost, LabHost, LabHost, LabHost, LabHost]
  const addressOf = await foundHome(lab)
  using _broadcasts = stream(one, addressOf(one), allHosts, { everyMs: 1_000 })
  using listener = listen(idle, allHosts)
  await until(
    'a standby without heartbeats',
    () => packetsOf(standby),
    (packets) => packets < 10,
    150_000
  )

  await firstReplyMs(one, addressOf(other))
  succeeded(await one.run(['ip', 'route', 'add', 'blackhole', other.address]))
  const { stdout } = succeeded(await one.run(['ping', '-c', '1', '-w', '20', addressOf(other)]))
  const lostPings = Number(/icmp_seq=(\d+)/.exec(stdout)?.[1]) - 1
  recordTime('a ping a second leaves a broken path', 1_000 * lostPings, 3_000)

  await listener.gets(1)
  h1.disconnect()
  const beganMs = performance.now()
  await listener.gets(1)
  const outageMs = performance.now() - beganMs
  recordTime('a broadcast a second gets a new vSwitch', outageMs, 3_000)
  t.diagnostic(`${lostPings} pings lost; the next broadcast after ${Math.round(outageMs)} ms`)
  assert.notEqual(await activeAt(idle), 'h1')
})

for (const rttMs of [620, 1_500])
  test(`a member with a round trip of ${rttMs} ms has a vSwitch, and rests`, async () => {
    const sites = ['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: name === 'h3' ? rttMs / 2 : nearMs }))
    await using lab = await Lab.create(sites)
    const [, near, far] = lab.hosts as [LabHost, LabHost, LabHost]
    const addressOf = await foundHome(lab)
    await until(
      'a reply',
      () => far.run(['ping', '-c', '1', '-W', '5', addressOf(near)]),
      ({ status }) => status === 0
    )
    using pings = keepPinging(far, addressOf(near))
    assert.doesNotMatch(await far.violin('status'), /vSwitch/)
    assert.equal(await activeAt(far), 'h1')
    const { entities } = await show(near, 'home')
    assert.deepEqual(
      entities.map(({ state }) => state),
      ['running', 'running', 'running']
    )
    assert.doesNotMatch(await near.violin('ping', 'h3'), /no connection/)
    pings[Symbol.dispose]()
    await becomesSilent(far)
    await firstReplyMs(far, addressOf(near))
  })
