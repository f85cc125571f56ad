import assert from 'node:assert/strict'
import { test } from 'node:test'
import { commandVerdict, stopGroups, verdictOf } from '#core/status/service-life.ts'
import { conditions } from '#core/spec/service-words.ts'

const service: any = { container: { service: {} } }
const running: any = { state: 'running', restarts: 0 }

for (const [title, program, expected] of [
  ['is starting', { ...running, health: 'starting' }, 'met working working working working'],
  ['is healthy', { ...running, health: 'healthy' }, 'met met working met working'],
  ['is unhealthy', { ...running, health: 'unhealthy' }, 'met failed working met working'],
  ['runs again', { ...running, restarts: 1, health: 'starting' }, 'met working working working working'],
  ['has no check', running, 'met failed working met working'],
  [
    'keeps restarting',
    { state: 'restarting', restarts: 2, health: 'starting' },
    'met waiting waiting waiting waiting'
  ],
  ['has succeeded', { state: 'exited', exitStatus: 0 }, 'met failed met met met'],
  ['has failed', { state: 'exited', exitStatus: 3 }, 'met failed failed met met']
])
  test(`each condition for a service that ${title}`, () => {
    assert.equal(
      conditions.map((condition) => verdictOf(service, program, condition).kind).join(' '),
      expected
    )
  })

test('a command does not wait for a service that a fault has killed', () => {
  assert.equal(commandVerdict(service, { ...running, state: 'killed' }, new Set(['healthy'])).kind, 'met')
})

test('a service stops before all that it depends on', () => {
  const machines = [
    { name: 'db' },
    { name: 'api', dependsOn: { db: 'healthy' } },
    { name: 'web', dependsOn: { api: 'started', db: 'started' } },
    { name: 'alone' }
  ] as const
  assert.deepEqual(
    stopGroups(machines).map((group) => group.map(({ name }) => name).join()),
    ['web,alone', 'api', 'db']
  )
})
