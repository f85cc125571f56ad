import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { SerialQueue } from '#core/async/serial-queue.ts'

test('tasks run in order, and a failure reaches only its own caller', async () => {
  const queue = new SerialQueue()
  const order: string[] = []
  const failed = queue.run(async () => {
    await setImmediate()
    order.push('first')
    throw new Error('broken')
  })
  const second = queue.run(() => order.push('second'))
  await queue.settled()
  assert.deepEqual(order, ['first', 'second'])
  await assert.rejects(failed, /broken/)
  assert.equal(await second, 2)
})

test('a key waits only for its own tasks, and is forgotten after the last', async () => {
  const queue = new SerialQueue<string>()
  const { promise, resolve } = Promise.withResolvers<void>()
  void queue.runFor('a', () => undefined)
  void queue.runFor('a', () => promise)
  await queue.runFor('b', () => setImmediate())
  assert.deepEqual(queue.busyKeys(), ['a'])
  resolve()
  await queue.settled('a')
  assert.deepEqual(queue.busyKeys(), [])
})

test('coalesced calls share a waiting task, but not a running one', async () => {
  const queue = new SerialQueue()
  const started: string[] = []
  const { promise, resolve } = Promise.withResolvers<void>()
  const request = (name: string): void =>
    void queue.coalesce(() => {
      started.push(name)
      return promise
    })
  for (const name of 'ab') request(name)
  await setImmediate()
  for (const name of 'cd') request(name)
  resolve()
  await queue.settled()
  assert.deepEqual(started, ['a', 'c'])
})
