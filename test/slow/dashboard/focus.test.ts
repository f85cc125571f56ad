/** The focus follows each action of the dashboard, and the panel of a phone covers no machine. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Page } from 'playwright-core'
import { openBrowser, openDashboard, openPage, type Window, windows } from './browser.ts'
import { campus, scriptedDaemon } from './network.ts'
import { ring, withLinks } from './shapes.ts'

const shared = new AsyncDisposableStack()
after(() => shared.disposeAsync())
const browser = await openBrowser(shared)
const [laptop, phone] = windows as [Window, Window]

async function open(
  window: Window,
  stack: AsyncDisposableStack,
  daemon = scriptedDaemon([campus, ring])
): Promise<Page> {
  const { page } = await openPage(browser, (await openDashboard(daemon, stack)).address, window, stack)
  page.setDefaultTimeout(10_000)
  await page.waitForSelector('[data-entity]')
  return page
}

for (const window of windows)
  test(`the focus follows actions that replace their buttons, at ${window.width} px`, async () => {
    await using stack = new AsyncDisposableStack()
    const page = await open(window, stack)
    await page.focus('header select')
    await page.keyboard.press('ArrowDown')
    await page.waitForSelector('[data-entity="r1"]')
    await page.waitForSelector('header select:focus')
    await page.press('[data-entity="r1"]', 'Enter')
    await page.press('.panel .close', 'Enter')
    await page.waitForSelector('[data-entity="r1"]:focus')
    await page.keyboard.press('Enter')
    await page.press('text=Conditions…', 'Enter')
    await page.waitForSelector('.conditions :focus')
    await page.press('.panel .go', 'Enter')
    await page.waitForSelector('.panel :focus')
  })

test('keys that are typed while a console loads go to the console', async () => {
  await using stack = new AsyncDisposableStack()
  const page = await open(laptop, stack)
  const typed = Promise.withResolvers<void>()
  await page.route('**/terminal.html', (route) => typed.promise.then(() => route.continue()))
  await page.click('[data-entity="bob"]')
  await page.keyboard.type('cecho m$((6 * 7))')
  typed.resolve()
  const terminal = page.frameLocator('iframe.console')
  await terminal.locator('textarea:focus').waitFor({ state: 'attached' })
  await page.keyboard.press('Control+j')
  await terminal.locator('text=m42').waitFor()
  assert.equal(await page.locator('main.map, .editor').count(), 1)
})

test('on a phone, neither the panel nor the editor covers the map', async () => {
  await using stack = new AsyncDisposableStack()
  const page = await open(phone, stack)
  const assertAbovePanel = async (): Promise<void> => {
    const [map, panel] = await Promise.all(['main', '.panel'].map((part) => page.locator(part).boundingBox()))
    assert.ok(map != null && panel != null && map.height > 250 && map.y + map.height <= panel.y + 1)
  }
  await page.click('[data-entity="bob"]')
  await assertAbovePanel()
  await page.click('header >> text=Edit')
  await page.waitForSelector('.cm-line')
  await assertAbovePanel()
})

test('Clear on a cut link reports that the conditions are gone', async (t) => {
  await using stack = new AsyncDisposableStack()
  const daemon = scriptedDaemon([withLinks(ring, { 'r1:eth1': { down: 'true', delay: '5ms' } })])
  t.mock.method(daemon, 'link', async () => ({ version: 2, link: { down: 'true' } }))
  const page = await open(laptop, stack, daemon)
  await page.click('.ill >> text=r1:eth1')
  await page.click('[aria-label="r1:eth1"] >> text=Clear')
  await page.waitForSelector('.message >> text=The link of r1:eth1 has no conditions')
})
