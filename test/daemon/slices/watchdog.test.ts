import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sampleEveryMs } from '#core/run/slice-silence.ts'
import { briefWaitMs, Watchdog } from '#daemon/slices/watchdog.ts'

test('a report gives up on a busy slice at the first sample, while other requests wait', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  const ignore = (): void => undefined
  // This process has no forwarder, so it counts as busy.
  const watchdog = new Watchdog({ pid: process.pid, probe: ignore, onChange: ignore, onHung: ignore })
  t.after(() => watchdog.close())
  const answer = Promise.withResolvers<string>()
  const request = (): Promise<string> => answer.promise
  const report = watchdog.unlessLate(request)
  const other = watchdog.unlessSilent(request)
  t.mock.timers.tick(sampleEveryMs)
  await assert.rejects(report, { code: 'timeout' })
  await assert.rejects(watchdog.unlessLate(request), { code: 'timeout' })
  watchdog.heard()
  answer.resolve('status')
  assert.deepEqual([await other, await watchdog.unlessLate(request)], ['status', 'status'])
})

test('a brief report gives up before the first sample, and the slice does not count as silent', async (t) => {
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout'] })
  const ignore = (): void => undefined
  const watchdog = new Watchdog({ pid: process.pid, probe: ignore, onChange: ignore, onHung: ignore })
  t.after(() => watchdog.close())
  const answer = Promise.withResolvers<string>()
  const request = (): Promise<string> => answer.promise
  const brief = watchdog.unlessLate(request, 'brief')
  const prompt = watchdog.unlessLate(request)
  t.mock.timers.tick(briefWaitMs)
  await assert.rejects(brief, { code: 'timeout' })
  await assert.rejects(watchdog.unlessLate(request, 'brief'), { code: 'timeout' })
  assert.equal(watchdog.evidence, null)
  watchdog.heard()
  answer.resolve('status')
  assert.deepEqual([await prompt, await watchdog.unlessLate(request, 'brief')], ['status', 'status'])
})
