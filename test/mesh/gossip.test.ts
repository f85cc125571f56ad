import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { maxGossipBytes } from '#mesh/bounds.ts'
import { bytes, join, node, timeoutSignal, text, waitForSubscribers } from './nodes.ts'
import { relayTo } from './relay.ts'
import type { Verdict } from '#mesh/contract.ts'
import type { Node } from './nodes.ts'

/** Subscribes a node; records the validated messages and can wait for a number of them. */
function listen(
  at: Node,
  topic: string,
  verdict: (message: string) => Verdict = () => 'accept'
): { readonly received: string[]; count(wanted: number): Promise<void> } {
  const received: string[] = []
  const waiting = new Map<number, () => void>()
  at.mesh.subscribe(topic, (data) => {
    received.push(text(data))
    waiting.get(received.length)?.()
    return verdict(text(data))
  })
  return {
    received,
    count: async (wanted) => {
      const { promise, resolve } = Promise.withResolvers<void>()
      waiting.set(wanted, resolve)
      if (received.length >= wanted) resolve()
      await promise
    }
  }
}

test('relays accepted messages, but not ignored or rejected ones', async () => {
  await using a = await node('a')
  await using b = await node('b')
  await using c = await node('c')
  const verdicts: Record<string, Verdict> = { good: 'accept', dull: 'ignore', bad: 'reject' }
  const atB = listen(b, 'records', (message) => verdicts[message] ?? 'accept')
  const atC = listen(c, 'records')
  await join(a, b)
  await join(b, c)
  await waitForSubscribers(a, 'records', 1)
  await waitForSubscribers(b, 'records', 1)
  for (const message of ['bad', 'dull', 'good']) await a.mesh.publish('records', bytes(message))
  await atC.count(1)
  assert.deepEqual(atB.received, ['bad', 'dull', 'good'])
  assert.deepEqual(atC.received, ['good'])
})

test('publishes without a subscription or subscribers, and delivers equal bytes once', async () => {
  await using a = await node('a')
  await using b = await node('b')
  await a.mesh.publish('records', bytes('to nobody'))
  const atB = listen(b, 'records')
  await join(a, b)
  assert.deepEqual(await waitForSubscribers(a, 'records', 1), [b.id])
  for (const message of ['x', 'x', 'y']) await a.mesh.publish('records', bytes(message))
  await atB.count(2)
  assert.deepEqual(atB.received, ['x', 'y'])
})

test('a validator that throws relays nothing and affects no other topic', async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.subscribe('broken', () => {
    throw new TypeError('x is not a function')
  })
  const atB = listen(b, 'whole')
  await join(a, b)
  await waitForSubscribers(a, 'broken', 1)
  await waitForSubscribers(a, 'whole', 1)
  await a.mesh.publish('broken', bytes('1'))
  await a.mesh.publish('whole', bytes('2'))
  await atB.count(1)
  assert.ok(b.logged.some((line) => line.includes('validator failed')))
})

test('rejects a message above the limit before sending it', async () => {
  await using a = await node('a')
  await assert.rejects(
    a.mesh.publish('records', new Uint8Array(maxGossipBytes + 1)),
    (error: unknown) => error instanceof ViolinError && error.code === 'too-large'
  )
})

test('sixteen members on one address are not penalised', async () => {
  const stack = new AsyncDisposableStack()
  await using _ = stack
  const nodes: Node[] = []
  for (let i = 0; i < 16; i++) nodes.push(stack.use(await node(`n${i}`)))
  const hub = nodes[0] as Node
  const ears = nodes.map((at) => listen(at, 'records'))
  await Promise.all(nodes.slice(1).map(async (at) => join(at, hub)))
  await waitForSubscribers(hub, 'records', 15)
  await Promise.all(nodes.slice(1).map(async (at) => waitForSubscribers(at, 'records', 1)))
  for (const [i, at] of nodes.entries()) await at.mesh.publish('records', bytes(`from ${i}`))
  // Each gets the messages of all others.
  await Promise.all(ears.map(async (ear) => ear.count(15)))
  for (const [i, ear] of ears.entries()) assert.ok(!ear.received.includes(`from ${i}`))
})

test('gossip continues over the remaining connection after one of two is lost', async () => {
  await using a = await node('a')
  await using b = await node('b')
  await using first = await relayTo(b)
  await using second = await relayTo(a)
  const atA = listen(a, 'records')
  const atB = listen(b, 'records')
  await a.mesh.dial([first.address], timeoutSignal())
  await Promise.all([a.event('member-connected', b.id), b.event('member-connected', a.id)])
  await waitForSubscribers(a, 'records', 1)
  await waitForSubscribers(b, 'records', 1)
  await a.mesh.publish('records', bytes('on the first'))
  await atB.count(1)
  await b.mesh.dial([second.address], timeoutSignal())
  for (const { mesh } of [a, b]) mesh.serve('echo', { maxRequestBytes: 100 }, async (body) => body)
  // The answer shows that the other side knows the second connection, too.
  await b.mesh.request(a.id, 'echo', bytes('x'), timeoutSignal())
  first.cut()
  await repeat(async (i) => a.mesh.publish('records', bytes(`a ${i}`)), atB.count(2))
  await repeat(async (i) => b.mesh.publish('records', bytes(`b ${i}`)), atA.count(1))
  assert.equal(text(await a.mesh.request(b.id, 'echo', bytes('x'), timeoutSignal())), 'x')
  assert.deepEqual(a.lost(), [])
  assert.deepEqual(b.lost(), [])
})

/** Publishes until a message arrives: the connection that is being lost drops some. */
async function repeat(publish: (i: number) => Promise<void>, received: Promise<void>): Promise<void> {
  const control = new AbortController()
  void received.then(() => control.abort())
  for (let i = 0; !control.signal.aborted; i++) {
    assert.ok(i < 300, 'never heard')
    await publish(i)
    await setTimeout(20, undefined, { signal: control.signal }).catch(() => undefined)
  }
}
