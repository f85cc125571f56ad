import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { test } from 'node:test'
import { needs } from '../../support/abilities.ts'
import { recordTime } from '../../support/time-limits.ts'
import { Cluster, type ClusterHost, machineOf } from '../../slice/forwarder/cluster.ts'
import { Flow, type FlowResult } from '../../slice/forwarder/flow.ts'
import { inNamespace } from '../../slice/forwarder/underlay.ts'

const options = { ...needs('TAP devices'), timeout: 200_000 }
/** Limit on a busy machine: a host extends its time-outs by the time that it did not run. */
const busyMs = 500

/** Returns the active host and two others. */
function parts(cluster: Cluster): [ClusterHost, ClusterHost, ClusterHost] {
  const { active } = cluster
  assert.ok(active !== null)
  const [from, to] = cluster.living.filter((host) => host !== active)
  return [active, from as ClusterHost, to as ClusterHost]
}

/** Measures the traffic of two machines from the start of `act` until it flows again. */
async function measureInterruption(
  from: ClusterHost,
  to: ClusterHost,
  act: () => void | Promise<void>
): Promise<FlowResult> {
  await using flow = await Flow.start(machineOf(from), machineOf(to))
  await act()
  await flow.waitUntilFlowing()
  // Await it here, because the flow ends with this block.
  return await flow.stop()
}

for (const [hosts, rounds] of [
  [3, 12],
  [10, 8]
] as const) {
  test(
    `a killed active vSwitch of ${hosts} hosts is replaced without duplicate frames, repeatedly`,
    options,
    async (t) => {
      await using cluster = await Cluster.start('vf-', hosts)
      for (let round = 0; round < rounds; round++) {
        const [active, from, to] = parts(cluster)
        const { gapMs, doubled } = await measureInterruption(from, to, () => cluster.kill(active))
        t.diagnostic(`${Math.round(gapMs)} ms`)
        recordTime(`vSwitch of ${hosts} hosts killed`, gapMs, busyMs)
        assert.equal(doubled, 0)
        await cluster.revive(active)
        await cluster.until('all following one', () => cluster.whole)
      }
    }
  )
}

test('traffic continues after a partition of the active, and after its return', options, async () => {
  await using cluster = await Cluster.start('vf-', 3)
  const [active, from, to] = parts(cluster)
  const { gapMs, doubled } = await measureInterruption(from, to, () => cluster.cut(active))
  recordTime('vSwitch cut off', gapMs, 1_000)
  assert.equal(doubled, 0)
  assert.ok(active.report?.role === 'active', 'it still switches its own partition')
  cluster.reconnect(active)
  await cluster.until('one active', () => cluster.whole)
  const healed = await measureInterruption(active, to, () => undefined)
  assert.equal(healed.lost, 0)
})

test('no failover while only the link between active and standby is down', options, async () => {
  await using cluster = await Cluster.start('vf-', 4)
  const [active] = parts(cluster)
  const [standby, from, to] = cluster.living
    .filter((host) => host !== active)
    .toSorted((host) => (host.key === active.report?.standby ? -1 : 1)) as [
    ClusterHost,
    ClusterHost,
    ClusterHost
  ]
  const { lost } = await measureInterruption(from, to, async () => {
    cluster.block(active, standby, true)
    await assert.rejects(
      cluster.until('a takeover', () => cluster.leader !== active, 2_000),
      /a takeover did not come/
    )
  })
  assert.equal(lost, 0)
})

test('other hosts relay for a host that cannot reach the active', options, async (t) => {
  await using cluster = await Cluster.start('vf-', 4)
  const [active, from, to] = parts(cluster)
  const ways = [
    [from, active],
    [active, from]
  ] as const
  for (const cut of [ways, ways.slice(0, 1), ways.slice(1)]) {
    const { gapMs, doubled } = await measureInterruption(from, to, () => {
      for (const [one, other] of cut) cluster.block(one, other, true)
    })
    t.diagnostic(`${Math.round(gapMs)} ms`)
    recordTime('path to the vSwitch lost', gapMs, 3_000)
    assert.equal(doubled, 0)
    assert.equal(cluster.active, active, 'the vSwitch does not move')
    const relayed = await measureInterruption(from, to, () => undefined)
    assert.equal(relayed.lost, 0)
    inNamespace(
      from.site.machine,
      'ping',
      '-c',
      '3',
      '-i',
      '0.1',
      '-W',
      '2',
      '-M',
      'do',
      '-s',
      '1472',
      to.site.ip
    )
    const whole = await measureInterruption(from, to, () => {
      for (const [one, other] of cut) cluster.block(one, other, false)
    })
    assert.equal(whole.lost, 0, 'nothing is lost on the way back to the direct path')
  }
})

test('a planned handoff neither loses nor duplicates frames', options, async () => {
  await using cluster = await Cluster.start('vf-', 3)
  for (let round = 0; round < 3; round++) {
    const [, from, to] = parts(cluster)
    const { lost, doubled } = await measureInterruption(from, to, async () => {
      cluster.handoff(to)
      await cluster.until('the new active', () => cluster.active === to)
    })
    assert.deepEqual([lost, doubled], [0, 0])
  }
})

test('the compiler neither displaces a forwarder nor has a lower priority than it', options, async () => {
  await using cluster = await Cluster.start('vf-', 2)
  const tasks = `/proc/${cluster.active?.process?.pid}/task`
  // The nice value and the policy are the fields 19 and 41 (proc_pid_stat(5)).
  const compilers = readdirSync(tasks)
    .map((id) => readFileSync(`${tasks}/${id}/stat`, 'utf8').split(' '))
    .filter((fields) => fields[1]?.includes('V8Worker'))
    .map((fields) => `nice ${fields[18]}, policy ${fields[40]}`)
  assert.deepEqual([...new Set(compilers)], [`nice ${getPriority()}, policy 3`])
})

test('a ping does not wait for a host whose kernel refuses datagrams', options, async () => {
  await using cluster = await Cluster.start('vf-', 2)
  const [active, other] = parts(cluster)
  await measureInterruption(other, active, () => undefined)
  assert.equal(await cluster.ping(other, active), 'reply')
  await cluster.kill(active)
  await cluster.until('the failover', () => cluster.active === other)
  assert.equal(await cluster.ping(other, active), 'no-reply')
})
