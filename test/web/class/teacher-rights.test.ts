/** Only a teacher's link of this release downloads grades, and pauses and resets copies. */
import assert from 'node:assert/strict'
import { after, beforeEach, test } from 'node:test'
import { fileNeeds } from '../../support/abilities.ts'
import { openRoom, resultsOf } from './classroom.ts'

await fileNeeds('bubblewrap')

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const room = await openRoom(stack, ['Alice', 'Bob'])
const former = await room.formerTeacherToken()
const actions = ['grades', 'pause', 'resume', 'pauseAll', 'resumeAll', 'trashWarnings', 'resetCopy']
const ask = (route: string, token: string) =>
  room.send(`/class/${route}`, token, { student: 'alice', entity: 'pc1' })
beforeEach(() => void (room.calls.length = 0))

test('a student and a teacher’s link of 0.6.0 are refused, and a new link is not', async () => {
  const alice = await room.tokenOf('alice')
  const [extended] = (await room.links.issue([null], room.nowMs, 7_200_000)).links
  assert.notEqual(extended?.token, former)
  for (const action of actions) assert.equal((await ask(action, alice)).status, 404, action)
  for (const action of [...actions, 'resetMachine']) {
    const { status, text } = await ask(action, former)
    assert.equal(status, 403, action)
    assert.match(text, /violin class links ospf --teacher/)
  }
  assert.deepEqual(room.calls, [])
  for (const route of ['progress', 'copy', 'restart']) assert.equal((await ask(route, former)).status, 200)
  for (const action of [...actions, 'resetMachine'])
    assert.equal((await ask(action, extended?.token ?? '')).status, 200, action)
})

test('a request without a student resets no copy', async () => {
  for (const student of [undefined, '', 'nobody'])
    assert.equal((await room.send('/class/resetCopy', await room.tokenOf(null), { student })).status, 403)
  assert.deepEqual(room.calls, [])
})

test('a pause waits for an accepted hand-in', async () => {
  const teacher = await room.tokenOf(null)
  const results = Promise.withResolvers<ReturnType<typeof resultsOf>>()
  room.check = () => results.promise
  await ask('handIn', await room.tokenOf('alice'))
  const paused = ask('pause', teacher)
  await room.send('/class/pause', teacher, { student: 'bob' })
  assert.deepEqual(room.calls, ['hand-in id-ospf-alice', 'pause id-ospf-bob'])
  results.resolve(resultsOf(4))
  assert.equal((await paused).status, 200)
  assert.equal(room.calls.at(-1), 'pause id-ospf-alice')
})
