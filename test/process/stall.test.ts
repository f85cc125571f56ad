import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { maxTimeoutFactor, stallTimer } from '#process/stall.ts'

const timeoutMs = 6_000
const stepMs = 500

/** Starts a script, and returns when its shell waits for its child. */
async function start(context: TestContext, script: string): Promise<number> {
  const child = spawn('/bin/sh', ['-c', script], { detached: true })
  const pid = child.pid as number
  context.after(() => process.kill(-pid, 'SIGKILL'))
  await once(child.stdout, 'data')
  while (!readFileSync(`/proc/${pid}/stat`, 'latin1').includes(') S ')) await setImmediate()
  return pid
}

/** Returns the simulated time at which the timer fires. `onStep` runs before each step of the clock. */
function firingTime(
  context: TestContext,
  pid: number,
  onStep: (nowMs: number) => number = () => pid
): number {
  let nowMs = 0
  let waited: number | null = null
  context.mock.timers.enable({ apis: ['setTimeout'] })
  context.mock.method(performance, 'now', () => nowMs)
  stallTimer(
    timeoutMs,
    () => [onStep(nowMs)],
    (waitedMs) => (waited = waitedMs)
  )
  for (let steps = 0; steps < 1_000; steps++) {
    nowMs += stepMs
    context.mock.timers.tick(stepMs)
    if (waited !== null) return waited
  }
  return Infinity
}

const idle = 'echo; read -r line'
const busyChild = '(echo; while :; do :; done) & wait'

test('fires on time for a process that hangs', async (context) => {
  assert.equal(firingTime(context, await start(context, idle)), timeoutMs)
})

test('waits while a descendant works, up to a limit', async (context) => {
  assert.equal(firingTime(context, await start(context, busyChild)), timeoutMs * maxTimeoutFactor)
})

test('fires soon after the work stops', async (context) => {
  const busy = await start(context, busyChild)
  const hanging = await start(context, idle)
  const firedAt = firingTime(context, busy, (nowMs) => (nowMs < 3 * timeoutMs ? busy : hanging))
  assert.ok(firedAt > 3 * timeoutMs && firedAt <= 3 * timeoutMs + 5_000, `${firedAt}`)
})
