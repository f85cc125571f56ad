/** How long links work, and how much their holders can open and start. */
import assert from 'node:assert/strict'
import { rm } from 'node:fs/promises'
import { once } from 'node:events'
import { describe, it } from 'node:test'
import type { ProgressRow } from '#api/pages/class-page.ts'
import { classFolder, writeClass } from '#store/classes/class-file.ts'
import { checkPauseMs, maxCheckRuns, maxOpenHandIns } from '#web/class/check-runs.ts'
import { maxConsoles, maxLinkCaptures, maxMachineConsoles } from '#web/class/consoles.ts'
import { maxMinuteRequests } from '#web/class/quotas.ts'
import { defaultLinkMs } from '#core/class/links.ts'
import { fileNeeds } from '../../support/abilities.ts'
import {
  captureOf,
  consoleOf,
  openRoom,
  resultsOf,
  type Room,
  type TestSocket
} from '../../web/class/classroom.ts'

await fileNeeds('bubblewrap')

async function openConsole(room: Room, token: string, student: string, entity = 'pc1'): Promise<TestSocket> {
  const opened = await room.open(consoleOf(token, student, entity))
  assert.match(await opened.until(/:~#|failed|remedy/), /:~#|remedy/)
  return opened
}

async function statusOf(room: Room, token: string): Promise<number> {
  return (await room.send('/class/visit', token)).status
}

async function progressOf(room: Room): Promise<ProgressRow[]> {
  return (
    JSON.parse((await room.send('/class/progress', await room.tokenOf(null))).text) as { ok: ProgressRow[] }
  ).ok
}

describe('a link', { concurrency: true }, () => {
  const endings: Record<string, (room: Room) => unknown> = {
    'is withdrawn': (room) => room.links.withdraw((holder) => holder === 'alice'),
    expires: async (room) => {
      await room.links.issue(['bob'], room.nowMs, 2 * defaultLinkMs)
      room.nowMs += defaultLinkMs
    },
    'is of a student who has left': ({ dir, content }) =>
      writeClass(dir, { ...content, students: content.students.slice(1) })
  }
  for (const [ending, end] of Object.entries(endings))
    it(`that ${ending} opens nothing, and only its consoles and captures close`, async () => {
      await using stack = new AsyncDisposableStack()
      const room = await openRoom(stack, ['Alice', 'Bob'])
      const alice = await room.tokenOf('alice')
      const bob = await room.tokenOf('bob')
      const ended = await openConsole(room, alice, 'alice')
      const other = await openConsole(room, bob, 'bob')
      const sessionEnded = once(room.sessions[0] ?? assert.fail(), 'close')
      const capture = await room.open(captureOf(alice, 'alice'))
      await capture.until(/pc1:eth0/)
      const captureEnded = once(room.sessions[2] ?? assert.fail(), 'close')
      await end(room)
      assert.equal(await statusOf(room, alice), 401)
      assert.match(await (await room.open(consoleOf(alice, 'alice'))).closed, /this link is not valid/)
      await Promise.all([ended.closed, sessionEnded, capture.closed, captureEnded])
      other.type('still here')
      assert.match(await other.until(/still here/), /still here/)
    })

  it('works after a restart of the server, and not in a later class of the same name', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const alice = await room.tokenOf('alice')
    await room.restart()
    const { closed } = await openConsole(room, alice, 'alice')
    await rm(classFolder(room.dir, 'ospf'), { recursive: true })
    await writeClass(room.dir, room.content)
    assert.equal(await statusOf(room, alice), 401)
    await closed
  })

  it('keeps its token when it is extended, and is replaced after its end', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const first = await room.tokenOf('alice')
    await room.links.issue(['alice'], room.nowMs, 2 * defaultLinkMs)
    room.nowMs += 2 * defaultLinkMs - 1
    assert.equal(await room.tokenOf('alice'), first)
    assert.equal(await statusOf(room, first), 200)
    room.nowMs++
    const second = await room.tokenOf('alice')
    assert.deepEqual([await statusOf(room, first), await statusOf(room, second)], [401, 200])
  })
})

describe('the limits of a link', () => {
  it('refuse further consoles until one closes, and leave the machine open to the teacher', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice', 'Bob'])
    const alice = await room.tokenOf('alice')
    const teacher = await room.tokenOf(null)
    const open: TestSocket[] = []
    while (open.length < maxMachineConsoles) open.push(await openConsole(room, alice, 'alice'))
    assert.match(
      await (
        await room.open(consoleOf(alice, 'alice'))
      ).closed,
      /3 open consoles of pc1; close one/
    )
    assert.deepEqual(
      (await progressOf(room)).map(({ consoles }) => consoles),
      [maxMachineConsoles, 0]
    )
    open[0]?.socket.close()
    await once(room.sessions[0] ?? assert.fail(), 'close')
    while ((await progressOf(room))[0]?.consoles === maxMachineConsoles);
    await openConsole(room, alice, 'alice')
    const machines = ['pc1', 'r1', 'r2', 'web']
    for (let count = 0; count < maxConsoles; count++)
      await openConsole(room, teacher, count % 8 < 4 ? 'alice' : 'bob', machines[count % 4])
    assert.match(await (await room.open(consoleOf(teacher, 'bob'))).closed, /16 open consoles; close one/)
  })

  it('count no console whose browser has left while its input waits for the machine', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const { socket, type } = await openConsole(room, await room.tokenOf('alice'), 'alice')
    const session = (room.sessions[0] ?? assert.fail()).pause()
    for (let count = 0; count < 4; count++) type('x'.repeat(60_000))
    socket.close()
    await once(session, 'close')
  })

  it('allow one run of checks for a copy, with a pause between runs', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const alice = await room.tokenOf('alice')
    const results = Promise.withResolvers<ReturnType<typeof resultsOf>>()
    room.check = () => results.promise
    const check = async (): Promise<string> =>
      (await room.send('/class/check', alice, { student: 'alice' })).text
    for (let count = 0; count < 3; count++) assert.match(await check(), /"running"/)
    results.resolve(resultsOf(4))
    assert.match(await check(), /the checks have just run.*wait 3 s/)
    assert.equal(room.calls.filter((call) => call.startsWith('check')).length, 1)
    room.nowMs += checkPauseMs
    assert.match(await check(), /"running".*"points":10/)
  })

  it('drop no hand-in during a run, a pause or the end of the server, and store a resent request once', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const alice = await room.tokenOf('alice')
    const ask = async (route: string, requestId = ''): Promise<string> =>
      (await room.send(`/class/${route}`, alice, { student: 'alice', entity: 'pc1', requestId })).text
    const results = Promise.withResolvers<ReturnType<typeof resultsOf>>()
    room.check = () => results.promise
    await ask('check')
    const times = [room.nowMs, room.nowMs + 1_000].map((ms) => new Date(ms).toISOString())
    const first = await ask('handIn', 'first')
    room.nowMs += 1_000
    assert.equal(await ask('handIn', 'first'), first)
    assert.notEqual(await ask('handIn', 'second'), first)
    assert.match(await ask('copy'), /"isHandingIn":true.*"handIns":\[\]/)
    assert.match(await ask('restart'), /a hand-in of this copy is in progress/)
    results.resolve(resultsOf(4))
    room.nowMs += 1_000
    await room.restart()
    assert.equal(await ask('handIn', 'first'), first)
    assert.match(await ask('copy'), new RegExp(`"handIns":.*${times.join('.*')}`))
    assert.equal((await progressOf(room))[0]?.handIns?.count, 2)
  })

  it('bound the hand-ins that wait', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const alice = await room.tokenOf('alice')
    const results = Promise.withResolvers<ReturnType<typeof resultsOf>>()
    room.check = () => results.promise
    const handIn = async (): Promise<string> =>
      (await room.send('/class/handIn', alice, { student: 'alice' })).text
    for (let count = 0; count < maxOpenHandIns; count++) assert.match(await handIn(), /"at"/)
    assert.match(await handIn(), /4 hand-ins of this copy are in progress/)
    results.resolve(resultsOf(4))
  })

  it('bound captures, traces and restarts', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice', 'Bob'])
    const alice = await room.tokenOf('alice')
    for (let count = 0; count < maxLinkCaptures; count++)
      await (await room.open(captureOf(alice, 'alice'))).until(/eth0/)
    assert.match(await (await room.open(captureOf(alice, 'alice'))).closed, /4 open captures; close one/)
    const ask = async (route: string, student = 'alice'): Promise<string> =>
      (await room.send(`/class/${route}`, await room.tokenOf(student), { student, entity: 'pc1', to: 'web' }))
        .text
    room.trace = () => new Promise(() => undefined)
    assert.match(await Promise.race([ask('trace'), ask('trace'), ask('trace')]), /2 traces in progress/)
    for (let count = 0; count < maxMinuteRequests; count++) assert.match(await ask('restart'), /"ok"/)
    assert.match(await ask('restart'), /30 restarts in a minute/)
    assert.match(await ask('restart', 'bob'), /"ok"/)
    room.nowMs += 60_000
    assert.match(await ask('restart'), /"ok"/)
  })

  it('queue the runs of a whole class', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(
      stack,
      Array.from({ length: maxCheckRuns + 2 }, (_, place) => `s${place}`)
    )
    const results = Promise.withResolvers<ReturnType<typeof resultsOf>>()
    room.check = () => results.promise
    await room.send('/class/checkAll', await room.tokenOf(null))
    const states = (await progressOf(room)).map(({ run }) => run.state)
    assert.deepEqual(states, [...Array.from({ length: maxCheckRuns }, () => 'running'), 'waiting', 'waiting'])
    const student = `s${maxCheckRuns + 1}`
    await room.send('/class/handIn', await room.tokenOf(student), { student })
    assert.ok(room.calls.includes(`hand-in id-ospf-${student}`))
    results.resolve(resultsOf(1))
    assert.ok((await progressOf(room)).every(({ run }) => run.last?.points === 1))
  })

  it('refuse a long request', async () => {
    await using stack = new AsyncDisposableStack()
    const room = await openRoom(stack, ['Alice'])
    const { status } = await room.send('/class/copy', await room.tokenOf('alice'), {
      student: 'a'.repeat(1_024)
    })
    assert.equal(status, 413)
  })
})
