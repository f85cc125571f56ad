/** A slice that does not answer is named at once, and replaced only if it cannot recover. */
import assert from 'node:assert/strict'
import { existsSync, mkdtempSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, describe, test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { hungAfterMs } from '#core/run/slice-silence.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { recordTime } from '../../support/time-limits.ts'
import { sliceOf } from '../../support/cache-namespace.ts'
import { apply, exec, inside, meshOf, show, until } from '../../support/world.ts'

const lab = await meshOf('owner', 'stopped', 'frozen', 'restarted', 'replaced')
after(() => lab[Symbol.asyncDispose]())
const owner = lab.host('owner')
for (const { name } of lab.hosts.slice(1)) {
  await apply(
    owner,
    `name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan1, on: ${name} } }`
  )
  await inside(owner, `${name}/a`, 'touch', '/root/work')
}

const becomes = ({ name }: LabHost, state: string, timeoutMs = 30_000) =>
  until(
    state,
    () => show(owner, name),
    ({ entities }) => entities[0]?.state === state,
    timeoutMs
  )

async function assertNamed(host: LabHost, evidence: string): Promise<void> {
  await becomes(host, 'unreachable')
  for (const viewer of [owner, host]) {
    const { stdout } = await viewer.runViolin(['status', '--json'])
    assert.ok(stdout.includes(`its slice on ${host.name} does not answer: ${evidence}`), stdout)
    assert.doesNotMatch(stdout, /its slice does not answer/, 'the silence is reported once')
  }
}

/** Freezes a process in a control group of its own, until the result is disposed. */
function freeze(pid: number): Disposable {
  const [root, file, frozen] = existsSync('/sys/fs/cgroup/freezer')
    ? ['/sys/fs/cgroup/freezer', 'freezer.state', 'FROZEN']
    : ['/sys/fs/cgroup', 'cgroup.freeze', '1']
  const group = mkdtempSync(join(root, 'violin-test-'))
  writeFileSync(join(group, 'cgroup.procs'), String(pid))
  writeFileSync(join(group, file), frozen)
  return {
    [Symbol.dispose]() {
      writeFileSync(join(root, 'cgroup.procs'), String(pid))
      rmdirSync(group)
    }
  }
}

test('`status` does not wait for a slice that has just frozen, here or on another host', async (context) => {
  const host = lab.host('frozen')
  for (const viewer of [owner, host]) {
    const timeStatus = async () => {
      const startedAt = performance.now()
      await viewer.runViolin(['status'])
      return performance.now() - startedAt
    }
    await becomes(host, 'running')
    const usualMs = Math.min(await timeStatus(), await timeStatus())
    using _frozen = freeze(sliceOf(host))
    for (const turn of ['first', 'second']) {
      const delayMs = (await timeStatus()) - usualMs
      context.diagnostic(`${turn} on ${viewer.name}: ${Math.round(delayMs)} ms more`)
      recordTime(`delay of the ${turn} status on ${viewer.name} by a frozen slice`, delayMs, 400)
    }
  }
})

describe('a slice that does not answer', { concurrency: true }, () => {
  test('is named, and replaced after a minute if a signal has stopped it', async () => {
    const host = lab.host('stopped')
    const pid = sliceOf(host)
    process.kill(pid, 'SIGSTOP')
    await assertNamed(host, 'a signal has stopped it')
    assert.match((await exec(owner, 'stopped/a', 'true')).stderr, /does not answer/)
    await becomes(host, 'running', 2 * hungAfterMs)
    assert.notEqual(sliceOf(host), pid)
    assert.match(await host.violin('events'), /ended after 60 s of silence/)
  })

  test('keeps the files in its memory while it is frozen', async () => {
    const host = lab.host('frozen')
    {
      using _frozen = freeze(sliceOf(host))
      const startedAt = performance.now()
      await show(host, 'frozen')
      recordTime('show beside a slice that has just frozen', performance.now() - startedAt, 2_000)
      await assertNamed(host, 'its control group is frozen')
      await setTimeout(hungAfterMs + 5_000)
    }
    await becomes(host, 'running')
    await inside(owner, 'frozen/a', 'ls', '/root/work')
  })

  test('delays no daemon that starts meanwhile, and is adopted when it answers', async () => {
    const host = lab.host('restarted')
    await host.stopDaemon()
    const pid = sliceOf(host)
    {
      using _frozen = freeze(pid)
      await host.violin('daemon', '--detach')
      await setTimeout(0.75 * hungAfterMs)
      await assertNamed(host, 'its control group is frozen')
    }
    await becomes(host, 'running')
    assert.equal(sliceOf(host), pid)
    await inside(owner, 'restarted/a', 'ls', '/root/work')
  })

  test('is replaced by a daemon that it has never answered', async () => {
    const host = lab.host('replaced')
    await host.stopDaemon()
    const pid = sliceOf(host)
    process.kill(pid, 'SIGSTOP')
    await host.violin('daemon', '--detach')
    assert.equal((await show(host, 'replaced')).entities[0]?.state, 'unreachable')
    await becomes(host, 'running', 2 * hungAfterMs)
    assert.notEqual(sliceOf(host), pid)
  })
})
