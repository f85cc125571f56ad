import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { ReconcileLoop } from '#daemon/local/reconcile-loop.ts'

test('a failure is retried, and reported again only after another result', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const results = ['full', 'full', 'busy', null, 'busy']
  const reported: string[] = []
  let failure: string | null = null
  const loop: ReconcileLoop<'disk'> = new ReconcileLoop(
    () =>
      loop.attempt('disk', () => (failure === null ? Promise.resolve() : Promise.reject(new Error(failure)))),
    (text) => reported.push(text)
  )
  loop.repeat(1_000)
  for (failure of results) {
    t.mock.timers.tick(1_000)
    await loop.queue.settled()
    assert.equal(loop.failureOf('disk'), failure)
  }
  assert.deepEqual(reported, ['full', 'busy', 'busy'])
})

test('closing waits for the running update, and skips the next', async () => {
  let updates = 0
  const loop = new ReconcileLoop(async () => {
    await setImmediate()
    updates++
  })
  void loop.update()
  await Promise.resolve()
  void loop.update()
  await loop.close()
  assert.equal(updates, 1)
})

test('a subject that fails or hangs delays no other, and its retries come ever later', async (t) => {
  t.mock.timers.enable({ apis: ['setTimeout'] })
  const steps = { hangs: () => new Promise(() => undefined), fails: () => Promise.reject(new Error('full')) }
  const started: string[] = []
  const reported: string[] = []
  let now = 0
  const update = (): void => {
    for (const [name, step] of Object.entries(steps).filter(([one]) => loop.isDue(one))) {
      started.push(`${name} at ${now}`)
      loop.run(name, step).catch(() => undefined)
    }
  }
  const loop = new ReconcileLoop<string>(update, (text) => reported.push(text))
  await loop.update()
  while (now < 3_000) {
    await setImmediate()
    now += 500
    t.mock.timers.tick(500)
  }
  assert.deepEqual(started, ['hangs at 0', 'fails at 0', 'fails at 500', 'fails at 1500'])
  assert.deepEqual(reported, ['full'])
})
