/** The panel that follows a packet, over a daemon in memory. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { TraceRequest } from '#api/contract.ts'
import { ViolinError } from '#core/base/errors.ts'
import { answeredTrace, toR2, traceOf } from '../../core/trace/traces.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { campus, scriptedDaemon } from './network.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())

test('two clicks send a probe; the panel shows both layers, a drop and a refusal', async () => {
  const requests: TraceRequest[] = []
  const daemon = scriptedDaemon([campus])
  daemon.trace = async (request) => {
    requests.push(request)
    if (request.to === 'nobody') throw new ViolinError('unknown-entity', 'no <b>nobody</b>', 'name another')
    return request.to === 'bob' ? answeredTrace : traceOf(toR2)
  }
  const { address } = await openDashboard(daemon, stack)
  const { page, errors } = await openPage(
    await openBrowser(stack),
    address,
    { width: 1280, height: 800 },
    stack
  )
  // A selected machine is no end of the trace.
  await page.click('[data-entity="r-dc"]')
  await page.click('header >> text=Trace')
  await page.click('[data-entity="alice"]')
  await page.waitForFunction('document.querySelector(".trace [name=from]").value === "alice"')
  await page.click('[data-entity="bob"]')
  await page.waitForSelector('.trace-result >> text=b answered in 1.50 ms')
  assert.deepEqual(requests, [{ violin: campus.id, from: 'alice', to: 'bob', ipv6: false }])
  assert.equal((await page.locator('.trace-machine').allTextContents()).join(' '), 'a r1 r2 b b r3 r1 a')
  assert.equal(await page.locator('.trace-hosts').nth(4).textContent(), 'p3→p1shortcut, relayed by p4')

  await page.check('.trace-family input')
  await page.fill('.trace [name=to]', 'fd03::1')
  await page.keyboard.press('Enter')
  await page.waitForSelector('.trace-drop >> text=it entered r2 and did not leave')
  assert.deepEqual(requests[1], { violin: campus.id, from: 'alice', to: 'fd03::1', ipv6: true })
  assert.deepEqual(errors, [])

  await page.fill('.trace [name=to]', 'nobody')
  await page.click('text=Send a probe')
  await page.waitForSelector('.trace-result.failed >> text=no <b>nobody</b>; name another')
  assert.equal(await page.locator('.trace-hop').count(), 0)
})
