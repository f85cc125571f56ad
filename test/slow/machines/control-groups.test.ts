import assert from 'node:assert/strict'
import { type ChildProcess, execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { GroupLimits } from '#core/run/control-groups.ts'
import { ControlGroups, groupSupport } from '#daemon/slices/control-groups.ts'
import { groupsOfHost, removeUnusedGroups } from '#process/confinement/host-groups.ts'
import { needs } from '../../support/abilities.ts'
import { until } from '../../support/until.ts'

/** Uses the CPU for a second, and prints the CPU time that it got and the number of available CPUs. */
const busy = `const end = performance.now() + 1000; while (performance.now() < end);
const { user, system } = process.cpuUsage()
console.log(JSON.stringify({ ms: (user + system) / 1000, cpus: require('node:os').availableParallelism() }))`

function measured(prefix: readonly string[]): { readonly ms: number; readonly cpus: number } {
  const argv = [...prefix, process.execPath, '-e', busy]
  const output = execFileSync('/usr/bin/env', argv, { encoding: 'utf8' })
  return JSON.parse(output) as { ms: number; cpus: number }
}

const violin = 'a1'.repeat(32) as ViolinId
const free: GroupLimits = { violins: 1, cpus: null, memoryMiB: null, ownerMemoryMiB: 1_024 }

/** Returns the prefix that puts a program into the group of a VIOLIN, and which is removed after the test. */
function grouped(context: TestContext, name: string): (limits: GroupLimits) => readonly string[] {
  let limits = free
  const groups = new ControlGroups(`${name}-${process.pid}` as HostId, () => limits)
  context.after(() => groups.remove(violin))
  return (next) => {
    limits = next
    return groups.open(violin, null).prefix
  }
}

test('slices stay within the CPU limit of the operator', (context) => {
  const open = grouped(context, 'cpu')
  const prefix = open({ ...free, cpus: 0.25 })
  const { ms, cpus } = measured(prefix)
  // The limit is a quarter of a second plus a 100 ms period at each end, or one of several CPUs.
  if (prefix[0]?.endsWith('/sh') === true) assert.ok(ms <= 400, `${ms} ms of a second`)
  else assert.equal(cpus, 1)
  open(free)
  const quota = `/sys/fs/cgroup/cpu/violin-${`cpu-${process.pid}`.slice(-12)}/cpu.cfs_quota_us`
  if (existsSync(quota)) assert.equal(readFileSync(quota, 'utf8'), '-1\n')
})

const { version1 } = groupSupport()
const options = {
  skip:
    needs('root').skip || (!version1.includes('memory') && 'this kernel has no control groups of version 1')
}

/** Allocates memory, MiB, and keeps it. */
const allocate = (mib: number): string =>
  `const all = []; for (let i = 0; i < ${mib / 8}; i++) all.push(Buffer.alloc(8 * 2 ** 20, 1)); console.log(all.length)`

test(
  'all VIOLINs stay within the memory of the operator, and one within that of its owner',
  options,
  (context) => {
    const open = grouped(context, 'memory')
    const ran = (prefix: readonly string[], mib: number): string | number | null => {
      const argv = [...prefix, process.execPath, '-e', allocate(mib)]
      const { status, signal } = spawnSync('/usr/bin/env', argv, { stdio: 'ignore' })
      return signal ?? status
    }
    const prefix = open({ ...free, memoryMiB: 256 })
    assert.equal(ran(prefix, 64), 0)
    assert.equal(ran(prefix, 512), 'SIGKILL')
    open(free)
    assert.equal(ran(prefix, 512), 0, 'the limit is removed')
    open({ ...free, ownerMemoryMiB: 64 })
    assert.equal(ran(prefix, 512), 'SIGKILL')
  }
)

test('the groups of a former id stay while a program runs in one of them', options, async (context) => {
  const host = `former-${process.pid}` as HostId
  const groups = new ControlGroups(host, () => free)
  const { prefix } = groups.open(violin, null)
  const idle = groups.open('b2'.repeat(32) as ViolinId, null).machines.get('cpu') ?? assert.fail()
  const child = spawn('/usr/bin/env', [...prefix, 'sh', '-c', 'echo; exec cat'])
  context.after(async () => {
    child.kill('SIGKILL')
    await groups.removeAll()
  })
  await once(child.stdout, 'data')
  await removeUnusedGroups(host)
  assert.ok(existsSync(idle), idle)
  child.stdin.end()
  await removeUnusedGroups(host)
  assert.deepEqual(groupsOfHost(host), [])
})

/** Returns the groups of a host on which the first letter of a VIOLIN's id names its owner. The host itself is `0`. */
function hostWithOwners(context: TestContext, limits: GroupLimits) {
  const self = `owners${process.pid}` as HostId
  const groups = new ControlGroups(
    self,
    () => limits,
    ([owner]) => (owner === '0' ? self : (owner as HostId))
  )
  const folder = `/sys/fs/cgroup/memory/violin-${self.slice(-12)}`
  const children: ChildProcess[] = []
  context.after(async () => {
    for (const child of children) child.kill('SIGKILL')
    await groups.removeAll()
    assert.equal(existsSync(folder), false)
  })
  /** Starts a program that keeps its memory, and answers each line. */
  const start = async (name: string, mib: number): Promise<ChildProcess> => {
    const { prefix, machines } = groups.open(name.repeat(32) as ViolinId, null)
    const script = `${allocate(mib)}; process.stdin.on('data', () => console.log(all.length))`
    const child = spawn('/usr/bin/env', [...prefix, process.execPath, '-e', script])
    children.push(child)
    writeFileSync(`${machines.get('cpu')}/cgroup.procs`, String(child.pid))
    child.stdin.on('error', () => undefined)
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
    return child
  }
  return { groups, folder, start }
}

async function countAlive(...children: readonly ChildProcess[]): Promise<number> {
  for (const child of children) {
    if (child.signalCode !== null || child.stdout === null) continue
    child.stdin?.write('\n')
    await Promise.race([once(child.stdout, 'data'), once(child, 'exit')])
  }
  return children.filter(({ signalCode }) => signalCode === null).length
}

for (const isOwnerMemorySet of [true, false])
  test(
    `the VIOLINs of an owner share ${isOwnerMemorySet ? 'a limit that is set' : 'no default limit'}`,
    options,
    async (context) => {
      const { start } = hostWithOwners(context, { ...free, ownerMemoryMiB: 64, isOwnerMemorySet })
      const other = await start('b1', 200)
      const same = [await start('a1', 200), await start('a2', 200)]
      assert.deepEqual([await countAlive(other), await countAlive(...same)], [1, isOwnerMemorySet ? 1 : 2])
    }
  )

test('a slice outside the group of its owner keeps its group and its limit', options, async (context) => {
  const { groups, folder, start } = hostWithOwners(context, { ...free, ownerMemoryMiB: 64 })
  using child = spawn('sleep', ['100'])
  const former = `${folder}/${violin.slice(0, 16)}`
  mkdirSync(former, { recursive: true })
  writeFileSync(`${former}/cgroup.procs`, String(child.pid))
  groups.adopt(violin, child.pid as number)
  await groups.removeOthers(new Set([violin]))
  assert.equal(groups.open(violin, null).machines.get('memory'), former)
  assert.equal(Number(readFileSync(`${former}/memory.limit_in_bytes`, 'utf8')), 328 * 2 ** 20)
  child.kill()
  await groups.remove(violin)
  const next = await start('a1', 0)
  assert.equal(existsSync(former), false)
  assert.match(readFileSync(`/proc/${next.pid}/cgroup`, 'utf8'), /pids:.*\/others\/a\/a1/)
})

test(
  'if memory runs out, the owner who takes most loses a program, although the host has the largest',
  options,
  async (context) => {
    const { start } = hostWithOwners(context, { ...free, memoryMiB: 512 })
    const member = [await start('a1', 96), await start('a2', 96), await start('a3', 96)] as const
    const first = await start('01', 0)
    const score = async (): Promise<number> =>
      Number(readFileSync(`/proc/${member[0].pid}/oom_score_adj`, 'utf8'))
    await until('the daemon has compared the owners', score, (value) => value >= 900)
    assert.equal(await countAlive(first, await start('02', 200)), 2)
    assert.ok((await countAlive(...member)) < member.length)
  }
)
