import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { setImmediate, setTimeout } from 'node:timers/promises'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'

function work(ms: number): void {
  const end = performance.now() + ms
  while (performance.now() < end);
}

test('a time-out does not expire while this process works, and expires when it is idle', async (t) => {
  const keepAlive = setInterval(() => undefined, 1_000)
  t.after(() => clearInterval(keepAlive))
  await setTimeout(1)
  const signal = answerTimeout(500)
  const plain = AbortSignal.timeout(500)
  work(600)
  await once(plain, 'abort')
  await setImmediate()
  assert.equal(signal.aborted, false)
  await once(signal, 'abort')
  assert.equal((signal.reason as Error).name, 'TimeoutError')
})

test('a time-out also expires in a process that is never idle', async () => {
  const signal = answerTimeout(10)
  for (let turn = 0; turn < 1_000 && !signal.aborted; turn++) {
    work(5)
    await setImmediate()
  }
  assert.ok(signal.aborted)
})
