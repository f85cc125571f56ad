/** `violin join --start`, on a new computer and on one that has a mesh of its own. */
import assert from 'node:assert/strict'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { quote } from '#core/base/shell.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { controlGroupsOf } from '#test-mesh/control-groups.ts'
import { Lab } from '#test-mesh/lab.ts'
import { hostNamed } from '#test-mesh/plan.ts'
import { failed } from '../../support/failures.ts'
import { inside, nearMs, refused, succeeded, until, workload } from '../../support/world.ts'

const lab = await Lab.create(['first', 'running', 'stopped'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const first = lab.host('first')
await first.violin('init', '--name', 'first')
await first.startDaemon()

const inviteOf = async (host: LabHost): Promise<string> => (await host.violin('invite')).trim()
const untilAlive = (wanted: string): Promise<unknown> =>
  until(
    `${wanted} is alive`,
    () => first.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.some(({ name, state }) => name === wanted && state === 'alive')
  )
const usedToken = await inviteOf(first)

test('a mesh with another host is not given up, even if that host never started', async () => {
  const idle = join(first.folder, '..', 'idle')
  const foreign = join(first.folder, '..', 'foreign')
  assert.match(
    await first.violin('join', usedToken, '--name', 'idle', '--dir', idle),
    /\nnext: run `violin daemon`\n?$/
  )
  assert.match(await first.violin('hosts'), /^idle +not started/m)
  assert.match(await first.violin('status'), /idle joined, but/)
  await first.violin('init', '--listen', '/ip4/127.0.0.1/tcp/5000', '--dir', foreign)
  await first.violin('daemon', '--detach', '--dir', foreign)
  const token = (await first.violin('invite', '--dir', foreign)).trim()
  for (const dir of [first.folder, idle])
    refused(await first.runViolin(['join', token, '--yes', '--dir', dir]), /a mesh with other hosts/)
  assert.match(await first.violin('join', token, '--yes', '--dir', foreign), /has already joined/)
  await first.violin('daemon', '--stop', '--dir', foreign)
  assert.match(await first.violin('revoke', 'idle'), /^revoked idle /)
})

test('`join --start` takes a free port, and starts the daemon', async () => {
  const dir = join(first.folder, '..', 'second')
  await first.violin('join', '--start', await inviteOf(first), '--name', 'second', '--dir', dir)
  await untilAlive('second')
  await first.violin('leave', '--dir', dir)
})

test('`join --start` spends no invite on a taken port, and moves a host that has joined with one', async () => {
  const dir = join(first.folder, '..', 'third')
  const command = ['join', await inviteOf(first), '--name', 'third', '--dir', dir]
  refused(await first.runViolin([...command, '--start', '--listen', '0.0.0.0:4780']), /in use.*omit --listen/)
  assert.doesNotMatch(await first.violin(...command), /already/)
  const started = await first.json(...command, '--start')
  await untilAlive('third')
  assert.deepEqual(await first.json(...command, '--start'), started)
  await first.violin('leave', '--dir', dir)
})

for (const name of ['running', 'stopped'])
  test(`a sole host with a ${name} daemon gives up its mesh only for a usable invite, and keeps its files`, async () => {
    const host = lab.host(name)
    const input = `name: ${name}\nlans: { lan: { subnet: 10.0.0.0/24 } }\nhosts: { a: { lan: lan, keep: true } }\n`
    const up = async () => succeeded(await host.runViolin(['up', '-', '--local'], { input }))
    const answer = (token: string, key: string) => {
      const command = host.violinArgv('join', '--start', token, '--name', name).map(quote).join(' ')
      return host.run(['script', '-qefc', command, '/dev/null'], { input: `${key}\n` })
    }
    await up()
    const token = await inviteOf(first)
    refused(await host.runViolin(['join', '--start', token]), /already contains a host; .*--yes, which ends/)
    const damaged = await answer(token.slice(0, -9), 'y')
    failed(damaged, /the invite is (incomplete|damaged)/)
    assert.doesNotMatch(damaged.stdout, /Give it up/)
    assert.match((await answer(token, 'n')).stdout, new RegExp(`ends\\s+${name},.*trash.*not confirmed`, 's'))
    assert.match((await answer(usedToken, 'y')).stdout, /used up/)
    await inside(host, `${name}/a`, 'sh', '-c', 'echo work >/root/file')
    if (name === 'stopped') await host.violin('daemon', '--stop')
    const before = workload(host)
    const groups = controlGroupsOf(hostNamed(lab.plan, name))
    const { stdout } = succeeded(await answer(token, 'y'))
    await untilAlive(name)
    assert.deepEqual(groups.filter(existsSync), [])
    assert.deepEqual(
      workload(host).filter((pid) => before.includes(pid)),
      []
    )
    await up()
    await host.violin('trash', 'restore', /trash as (\w+)/.exec(stdout)?.[1] ?? assert.fail(stdout))
    assert.equal(await inside(host, `${name}/a`, 'cat', '/root/file'), 'work')
  })
