/** The checks between the scripts of a start, with a machine that only answers sessions. */
import assert from 'node:assert/strict'
import { test, type TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SpecEntity } from '#core/spec/spec.ts'
import { type ProgramReport, provenSeconds, stabilityOf } from '#core/status/program.ts'
import { awaitImageHealth, awaitStability, type StartCheckParts } from '#slice/start-checks.ts'

const spec = { driver: 'uml', image: { hash: '0' }, env: {}, container: { command: ['serve'] } } as never
const running: ProgramReport = { state: 'running', exitStatus: null, restarts: 0 }
const health = { argv: ['check'], timeoutSeconds: 1, limitSeconds: 1 }

/** Its sessions end with these statuses, and then with the last one. */
function machineOf(t: TestContext, ...statuses: number[]) {
  // The timers of checks keep no process alive.
  const timer = setInterval(() => undefined, 1_000)
  t.after(() => clearInterval(timer))
  const stop = new AbortController()
  const state = { report: running, sessions: [] as (readonly string[])[] }
  const parts: StartCheckParts = {
    spec: spec as SpecEntity,
    readReport: () => state.report,
    stopped: stop.signal,
    run(argv) {
      const status = statuses[state.sessions.length] ?? statuses.at(-1) ?? 0
      state.sessions.push(argv)
      return Promise.resolve({ status, stdout: status === 0 ? '' : 'bad\n', stderr: '' })
    }
  }
  return { parts, state, stop }
}

test('the health check of an image repeats until it succeeds, and warns after its time', async (t) => {
  const { parts, state } = machineOf(t, 1, 0)
  assert.deepEqual(await awaitImageHealth(parts, health), [])
  assert.equal(state.sessions.length, 2)
  assert.deepEqual(await awaitImageHealth(machineOf(t, 1).parts, health), [
    'the health check of its image fails: bad'
  ])
})

test('the health check of an image ends with its program', async (t) => {
  const { parts, state } = machineOf(t, 1)
  const waiting = awaitImageHealth(parts, { ...health, limitSeconds: 30 })
  state.report = { state: 'exited', exitStatus: 1, restarts: 0 }
  assert.equal((await waiting).length, 1)
  assert.deepEqual(await awaitImageHealth(parts, health), [])
  assert.equal(state.sessions.length, 1)
})

test('a program is stable without a restart between two reports, and fails after 15 s', () => {
  const restarting: ProgramReport = { state: 'restarting', exitStatus: 1, restarts: 0 }
  assert.equal(stabilityOf(running, running, 60_000), 'stable')
  assert.equal(stabilityOf(running, { state: 'exited', exitStatus: 0, restarts: 0 }, 2_000), 'stable')
  assert.equal(stabilityOf(running, { ...running, restarts: 1 }, 2_000), 'waiting')
  assert.equal(stabilityOf(running, restarting, 14_999), 'waiting')
  assert.equal(stabilityOf(restarting, running, 15_000), 'failing')
})

test('a stable program is judged, and the start of a stopped machine does not continue', async (t) => {
  const stable = machineOf(t)
  const stopped = machineOf(t)
  const ends = [stable, stopped].map(({ parts }) => awaitStability(parts, assert.fail).then(() => 'ended'))
  stopped.stop.abort()
  const later = sleep(provenSeconds * 1_000 + 500, 'waits')
  assert.deepEqual(await Promise.all(ends.map((end) => Promise.race([end, later]))), ['ended', 'waits'])
  assert.deepEqual([stable.state.sessions, stopped.state.sessions], [[['/violin/program', 'judged']], []])
})
