/** Runs the trials of a member against two modelled routers. */
import assert from 'node:assert/strict'
import { EventEmitter, once } from 'node:events'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { RouterTrials } from '#daemon/networks/router-trials.ts'

test('a route leaves each of two routers that become slow in turn', async (context) => {
  const routers = ['first', 'second']
  const events = new EventEmitter()
  let via = 'first'
  let slow: string | null = null
  let bytes = 0
  const traffic = setInterval(() => (bytes += slow === via ? 500 : 25_000), 100)
  const trials = new RouterTrials({
    contests: () => [{ to: '192.168.5.0/24', via, spares: routers.filter((router) => router !== via) }],
    time: (router) => (router === slow ? setTimeout(300, 300) : Promise.resolve(10)),
    bytes: () => Promise.resolve(bytes),
    move(route) {
      via = route.via
      events.emit('move')
    }
  })
  trials.setActive(true)
  context.after(() => {
    trials.setActive(false)
    clearInterval(traffic)
  })
  for (const router of routers) {
    // The member first learns the round trip and the rate of the healthy router.
    await setTimeout(2_500)
    slow = router
    await once(events, 'move', { signal: AbortSignal.timeout(30_000) })
    assert.notEqual(via, router)
  }
})
