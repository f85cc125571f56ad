/** Many hosts of one image join a private network at once. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { isMeasuring, recordTime } from '../../support/time-limits.ts'
import { emptyHosts, membersOf } from '../../support/joining.ts'
import { show, succeeded, until } from '../../support/world.ts'

/** Twenty daemons keep two cores busy for minutes. */
const newcomers = isMeasuring ? 20 : 10

/** Returns the processor time of all processes of a host and of their ended children, ms (proc_pid_stat(5)). */
function processorMs(host: LabHost): number {
  const ticksOf = (pid: number): string[] => {
    try {
      return readFileSync(`/proc/${pid}/stat`, 'latin1').split(') ').at(-1)?.split(' ').slice(11, 15) ?? []
    } catch {
      return []
    }
  }
  return host
    .processes()
    .flatMap(({ pid }) => ticksOf(pid))
    .reduce((sum, ticks) => sum + 10 * Number(ticks), 0)
}

test('all commands succeed, the hosts share versions, and each has a name of its own', async () => {
  await using lab = await emptyHosts(newcomers + 1)
  const [founder, ...others] = lab.hosts as [LabHost, ...LabHost[]]
  await founder.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const { token } = (await founder.json('invite', '--uses', `${newcomers}`)) as { token: string }
  const { version } = await show(founder, 'home')
  const before = processorMs(founder)
  const joins = others.map((host) => host.runViolin(['network', 'join', token, '--name', 'worker']))
  for (const outcome of await Promise.all(joins)) succeeded(outcome)
  recordTime(
    `processor time of the founder for one of ${newcomers} joins`,
    (processorMs(founder) - before) / newcomers,
    300
  )
  const versions = (await show(founder, 'home')).version - version
  assert.ok(versions < newcomers, `${versions} versions`)
  const names = ['h1', 'worker', ...others.slice(1).map((_, index) => `worker-${index + 2}`)].toSorted()
  assert.deepEqual(((await founder.json('hosts')) as HostRow[]).map(({ name }) => name).toSorted(), names)
  assert.deepEqual(
    membersOf(founder)
      .map((row) => row.replace(/ .*/, ''))
      .toSorted(),
    names
  )
  for (const host of others)
    await until(
      `an answer on ${host.name}`,
      () => host.run(['ping', '-c', '1', '-W', '1', '10.84.3.1']),
      ({ status }) => status === 0
    )
})
