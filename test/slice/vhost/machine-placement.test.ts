import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import { MachinePlacement } from '#slice/vhost/machine-placement.ts'
import { processorsOf, setProcessors } from '#syscalls/affinity.ts'

const all = processorsOf(process.pid)
const hasTimes = existsSync('/proc/self/schedstat')
const options = {
  skip: all.length < 2 || !hasTimes ? 'this computer lacks two processors or CONFIG_SCHED_INFO' : false
}

/** Starts a shell with a child process, as a machine's kernel has; returns the pids of both. */
async function startMachine(context: TestContext): Promise<readonly [kernel: number, program: number]> {
  const child = spawn('/bin/sh', ['-c', 'sleep 60 & echo $!; wait'], { detached: true })
  context.after(() => process.kill(-(child.pid as number), 'SIGKILL'))
  const [line] = (await once(child.stdout, 'data')) as [Buffer]
  return [child.pid as number, Number(line)]
}

/** Starts a process that always needs a processor. */
function startBusy(context: TestContext): number {
  const child = spawn('/bin/sh', ['-c', 'while :; do :; done'], { stdio: 'ignore' })
  context.after(() => child.kill('SIGKILL'))
  return child.pid as number
}

test('keeps busy machines on processors of their own until they are idle', options, async (context) => {
  const placement = new MachinePlacement()
  const first = await startMachine(context)
  const second = await startMachine(context)
  // Two busy vNICs of the first machine.
  for (const [pid] of [first, first, second]) placement.begin(pid, 0)
  const one = processorsOf(first[0])
  const other = processorsOf(second[0])
  assert.deepEqual([one.length, other.length], [1, 1])
  assert.notDeepEqual(one, other)
  assert.deepEqual([processorsOf(first[1]), processorsOf(second[1])], [one, other])
  placement.end(first[0])
  assert.deepEqual(processorsOf(first[0]), one)
  for (const [pid] of [first, second]) placement.end(pid)
  for (const pid of [...first, ...second]) assert.deepEqual(processorsOf(pid), all)
})

test('releases a machine whose processor others need', options, async (context) => {
  const placement = new MachinePlacement()
  const machine = startBusy(context)
  placement.begin(machine, 0)
  const used = processorsOf(machine)
  assert.equal(used.length, 1)
  for (const pid of Array.from({ length: 4 }, () => startBusy(context))) setProcessors(pid, used)
  await sleep(400)
  placement.check(machine, 400)
  assert.deepEqual(processorsOf(machine), all)
  placement.check(machine, 1_000)
  assert.deepEqual(processorsOf(machine), all)
  placement.check(machine, 3_000)
  assert.equal(processorsOf(machine).length, 1)
  placement.end(machine)
})
