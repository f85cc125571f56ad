/** Generated from the row `student` of the threat model: tries each method through the pages of a class, with a link. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { type Method, methodPath } from '#api/methods.ts'
import { fileNeeds } from '../../support/abilities.ts'
import { consoleOf, openRoom } from './classroom.ts'
import { until } from '../../support/until.ts'
import { methodsIn } from '../../support/rights/methods.ts'
import { columns, isAllowed } from '../../support/rights/table.ts'

await fileNeeds('bubblewrap')

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const room = await openRoom(stack, ['Alice', 'Bob'])
const token = await room.tokenOf('alice')

/** How the page causes a method for a student's copy. Returns whether it was served. */
const pageActions: { readonly [M in keyof Service]?: (student: string) => Promise<boolean> } = {
  show: async (student) => (await room.send('/class/copy', token, { student })).status === 200,
  trace: async (student) =>
    (await room.send('/class/trace', token, { student, entity: 'pc1', to: 'web' })).status === 200,
  async session(student) {
    const shell = await room.open(consoleOf(token, student))
    const isOpen = /pc1:~#/.test(await shell.until(/pc1:~#/))
    shell.socket.close()
    return isOpen
  },
  async check(student) {
    if ((await room.send('/class/check', token, { student })).status !== 200) return false
    await until(
      'the checks',
      async () => room.calls,
      (calls) => calls.includes(`check id-ospf-${student}`)
    )
    return true
  }
}

/** Asks for a method by its name, at the paths of the daemon, the dashboard and the class. */
async function callByName(method: keyof Service, student: string): Promise<boolean> {
  const copy = `id-ospf-${student}`
  for (const path of [methodPath(method as Method), `/api/${method}`, `/class/${method}`])
    if ((await room.send(path, token, { student, name: copy, violin: copy })).status === 200) return true
  return false
}

for (const column of columns)
  test(`a student has the right "${column}" only as the table says, and in no other copy`, async () => {
    const served = { alice: false, bob: false }
    for (const method of new Set(methodsIn(column)))
      for (const student of ['alice', 'bob'] as const)
        if (await (pageActions[method]?.(student) ?? callByName(method, student))) served[student] = true
    assert.deepEqual(served, { alice: isAllowed('student', column), bob: false })
    const permitted = columns.filter((one) => isAllowed('student', one)).flatMap(methodsIn)
    const others = room.calls.filter(
      (call) => !permitted.some((method) => call === `${method} id-ospf-alice`)
    )
    assert.deepEqual(others, [])
  })

test('a student captures no whole vLAN', async () => {
  room.calls.length = 0
  const capture = await room.open({ kind: 'capture', key: token, violin: 'alice', part: 'left' })
  await capture.closed
  assert.doesNotMatch(room.calls.join(), /captureHosts|session/)
})
