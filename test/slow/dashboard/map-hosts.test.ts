/** The map of VIOLINs with several hosts, in Chromium. */
import assert from 'node:assert/strict'
import { after, afterEach, test } from 'node:test'
import type { Page } from 'playwright-core'
import type { Service } from '#api/contract.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { campus, campusFailover, scriptedDaemon } from './network.ts'
import { fabric, floors } from './shapes.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const browser = await openBrowser(stack)
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))

const node = (id: string): string => `[data-node="${id}"]`

async function open(service: Service): Promise<Page> {
  const { address } = await openDashboard(service, stack)
  return (await openPage(browser, address, { width: 1366, height: 800 }, stack)).page
}

test('names the host of each machine and vSwitch, so that a failover is visible', async () => {
  const daemon = scriptedDaemon([campus])
  const page = await open(daemon)
  const on = (id: string, host: string): string => `${node(id)} [data-host-name="${host}"]`
  await page.waitForSelector(on('lan:core', 'chicago'))
  await page.waitForSelector(on('db', 'chicago'))
  const place = await page.locator(node('db')).boundingBox()
  const failedOver = campusFailover().at(-1)!
  daemon.change(failedOver)
  await page.waitForSelector(on('lan:core', 'washington'))
  await page.waitForSelector(on('db', failedOver.entities.find(({ name }) => name === 'db')!.host!))
  assert.equal(await page.locator('.node [data-host-name="chicago"]').count(), 0)
  assert.deepEqual(await page.locator(node('db')).boundingBox(), place)
  daemon.change({ ...failedOver, hosts: ['princeton'] })
  await page.waitForSelector('[data-host-name]', { state: 'detached' })
})

test('the legend shows whole on a phone that a host does not answer', async () => {
  const { address } = await openDashboard(
    scriptedDaemon([{ ...campus, stale: campus.hosts.slice(-2) }]),
    stack
  )
  const { page } = await openPage(browser, address, { width: 390, height: 844 }, stack)
  await page.waitForSelector('.legend >> text=does not answer')
  const hidden = await page.$eval('.legend', (legend) => [
    legend.scrollWidth - legend.clientWidth,
    legend.scrollHeight - legend.clientHeight
  ])
  assert.deepEqual(hidden, [0, 0])
  const frame = (await page.locator('.frame').boundingBox())!
  const legend = (await page.locator('.legend').boundingBox())!
  assert.ok(legend.y >= frame.y + frame.height, 'the legend covers no node')
})

test('fills the canvas with 100 machines, keeps the ends of their names, and labels links after a zoom', async () => {
  const page = await open(scriptedDaemon([fabric]))
  const boxOf = async (selector: string) => (await page.locator(selector).boundingBox())!
  await page.waitForSelector('.tile')
  const [frame, top, last] = await Promise.all(
    ['.frame', node('spine1'), '[data-entity="server12-7"]'].map(boxOf)
  )
  assert.ok(last!.y - top!.y > 0.65 * frame!.height, `${last!.y - top!.y} of ${frame!.height}`)
  const name = await boxOf('[data-entity="server12-7"] bdi')
  assert.ok(name.x + name.width <= last!.x + last!.width, 'the end of the name is inside its tile')
  assert.equal(await page.locator('.port:visible').count(), 0)
  for (let step = 0; step < 4; step++) await page.keyboard.press('+')
  await page.waitForSelector('.port:visible')
})

test('*By host* shows short names whole on small cards', async () => {
  const page = await open(scriptedDaemon([floors]))
  await page.click('text=By host')
  await page.waitForSelector('.card .name:visible')
  const cut = await page.$$eval('.card .name', (names) =>
    names.filter((name) => name.scrollWidth > name.clientWidth).map((name) => name.textContent)
  )
  assert.deepEqual(cut, [])
})

test('marks the host of a vSwitch on a link whose labels are hidden', async () => {
  const page = await open(scriptedDaemon([fabric]))
  const { name, vswitch } = fabric.lans.find(({ ports }) => ports.length === 2)!
  const dot = page.locator(`[data-lan="${name}"] .vswitch-dot:visible`)
  const legend = page.locator(`.legend [data-host-name="${vswitch.active}"]`)
  assert.equal(
    await dot.evaluate((element) => String(element.computedStyleMap().get('stroke'))),
    await legend.evaluate((element) => String(element.computedStyleMap().get('color')))
  )
})
