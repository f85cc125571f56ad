/** The dashboard without `violin ui` or without its daemon. */
import assert from 'node:assert/strict'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Page } from 'playwright-core'
import { connectApi } from '#api/client.ts'
import { serveApi } from '#api/server.ts'
import { type Dashboard, serveDashboard } from '#web/ui/server.ts'
import { openBrowser, openDashboard, openPage, windows } from './browser.ts'
import { campus, scriptedDaemon } from './network.ts'

const shared = new AsyncDisposableStack()
after(() => shared.disposeAsync())
const browser = await openBrowser(shared)
const notice = '.page:not([inert]) .outage'

async function assertOutage(page: Page, cause: string): Promise<void> {
  await page.waitForSelector(`${notice} >> text=${cause}`, { timeout: 15_000 })
  assert.equal((await page.locator(notice).boundingBox())?.y, 0)
  assert.equal(
    await page.evaluate('getComputedStyle(document.querySelector(".page:not([inert]) main")).opacity'),
    '0.5'
  )
}

for (const window of windows)
  test(`every page says that it has lost the daemon or the server, and recovers, at ${window.width} px`, async () => {
    await using stack = new AsyncDisposableStack()
    const api = join(stack.use(await mkdtempDisposable(join(tmpdir(), 'violin-ui-'))).path, 'api.sock')
    const daemon = scriptedDaemon([campus])
    let server = await serveApi(api, daemon)
    stack.defer(() => server.close())
    const serve = async (port: number): Promise<Dashboard> =>
      stack.use(await serveDashboard({ service: connectApi(api), api, port, opened: () => undefined }))
    const first = await serve(0)
    const port = Number(new URL(first.address).port)
    const { page } = await openPage(browser, first.address, window, stack)
    await page.click('[data-entity="bob"]')

    await server.close()
    await assertOutage(page, 'the daemon does not run')
    assert.equal(await page.innerText('.summary'), 'Last known: All 12 machines run')
    assert.match((await page.getAttribute('button:text-is("Stop")', 'title')) ?? '', /not up to date/)
    server = await serveApi(api, daemon)
    await page.waitForSelector('.summary.good')
    assert.equal(await page.locator('.outage').count(), 0)

    await first[Symbol.asyncDispose]()
    for (const title of ['Mesh', 'Problems', 'VIOLINs']) {
      await page.click(`.page:not([inert]) .pages >> text=${title}`)
      await assertOutage(page, 'violin ui does not answer')
    }
    const second = await serve(port)
    await assertOutage(page, 'this window has no access')
    await page.goto(second.address)
    await page.waitForSelector('.summary.good')
  })

test('a daemon that hangs is an outage, too', async (t) => {
  await using stack = new AsyncDisposableStack()
  const daemon = scriptedDaemon([campus])
  const { address } = await openDashboard(daemon, stack)
  const { page } = await openPage(browser, address, { width: 1280, height: 800 }, stack)
  await page.waitForSelector('.summary.good')
  const answer = Promise.withResolvers<void>()
  stack.defer(answer.resolve)
  t.mock.method(daemon, 'about', () => answer.promise)
  await assertOutage(page, 'violin ui or its daemon does not answer')
})
