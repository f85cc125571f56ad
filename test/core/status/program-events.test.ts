import assert from 'node:assert/strict'
import { test } from 'node:test'
import { programEvents } from '#core/status/program-events.ts'
import type { ProgramStatus } from '#core/status/program.ts'

/** Returns the events of reports such as `running 2`, whose number is that of the restarts. `settled` is `running` after a minute. */
function kindsOf(...lines: string[]): string {
  const reports = lines.map((line) => {
    const [word, count] = line.split(' ')
    const restarts = Number(count)
    const state = word === 'settled' ? 'running' : word
    return {
      state,
      restarts,
      exitStatus: 1,
      recentRestarts: word === 'settled' ? 0 : restarts
    } as ProgramStatus
  })
  const events = reports.flatMap((report, index) => programEvents(reports[index - 1], report))
  return events.map(({ kind }) => kind.replace('program-', '')).join(' ')
}

test('each start and each end is one event, even if no report shows it', () => {
  assert.equal(kindsOf('running 0', 'running 0', 'exited 0', 'exited 0'), 'started ended')
  assert.equal(kindsOf('exited 0'), 'started ended')
  assert.equal(kindsOf('running 0', 'running 1'), 'started ended started')
  assert.equal(kindsOf('restarting 0', 'restarting 1'), 'started ended started ended')
})

test('a pause is no start and no end', () => {
  assert.equal(kindsOf('running 0', 'paused 0', 'running 0'), 'started')
})

test('a loop is one event, and so is its end', () => {
  const loop = ['restarting 2', 'running 3', 'restarting 3', 'running 4', 'restarting 9']
  assert.equal(kindsOf(...loop, 'settled 10'), 'started ended looping started')
  assert.equal(kindsOf(...loop, 'exited 10'), 'started ended looping ended')
})
