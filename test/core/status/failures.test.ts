import assert from 'node:assert/strict'
import { test } from 'node:test'
import { failuresIn } from '#core/status/failures.ts'
import { programEvents } from '#core/status/program-events.ts'
import type { ProgramStatus } from '#core/status/program.ts'

const running: ProgramStatus = { state: 'running', exitStatus: null, restarts: 0 }

for (const [title, after, isFailure] of [
  ['an end with an error', { state: 'exited', exitStatus: 1 }, true],
  ['a restart between two reports', { exitStatus: 139, restarts: 1 }, true],
  ['a loop', { exitStatus: 2, restarts: 3, recentRestarts: 3 }, true],
  ['a success', { state: 'exited', exitStatus: 0 }, false],
  ['a kill', { state: 'killed', exitStatus: 137 }, false]
] as const)
  test(`${title} is ${isFailure ? 'a' : 'no'} failure`, () => {
    const events = programEvents(running, { ...running, ...after })
    const rows = events.map(({ kind, text }) => ({ at: '', kind, text: `the program of db ${text}` }))
    assert.deepEqual(
      failuresIn(rows).map(({ machine }) => machine),
      isFailure ? ['db'] : []
    )
  })
