/** The picture of the mesh, and the dashboard in a narrow window, in Chromium over a daemon in memory. */
import assert from 'node:assert/strict'
import { after, afterEach, test } from 'node:test'
import type { Page } from 'playwright-core'
import type { Service } from '#api/contract.ts'
import type { Box } from '#picture/map/room.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { idOf, scriptMesh } from './members.ts'
import { campus, scriptedDaemon } from './network.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const browser = await openBrowser(stack)
afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))

async function open(daemon: Service, width: number): Promise<Page> {
  const { address } = await openDashboard(daemon, stack)
  return (await openPage(browser, address, { width, height: 844 }, stack)).page
}

async function openMesh(daemon: Service, width: number = 1440): Promise<Page> {
  const page = await open(daemon, width)
  await page.click('.pages >> text=Mesh')
  await page.waitForSelector('[data-drawn-host]')
  return page
}

const noteOf = (page: Page, name: string): Promise<string> =>
  page.innerText(`[data-drawn-host="${name}"] .full`)

interface Measured {
  readonly labels: readonly (Box & { readonly text: string })[]
  /** Points along all lines. */
  readonly points: readonly (readonly [x: number, y: number])[]
}

const measure = `{
  const labels = [...document.querySelectorAll('.ring-host :is(b, small)')]
    .map((one) => ({ ...one.getBoundingClientRect().toJSON(), text: one.textContent }))
    .filter(({ width }) => width > 0)
  const points = [...document.querySelectorAll('.ring line')].flatMap((line) =>
    Array.from({ length: 21 }, (_, step) => line.getPointAtLength((line.getTotalLength() * step) / 20))
      .map((point) => point.matrixTransform(line.getScreenCTM())))
  ;({ labels, points: points.map(({ x, y }) => [x, y]) })
}`

const depth = (a: Box, b: Box): number =>
  Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top)

for (const width of [1440, 390])
  for (const count of [3, 12, 50])
    test(`with ${count} hosts at a width of ${width}, labels are legible and nothing crosses them`, async () => {
      const daemon = scriptedDaemon([])
      const mesh = scriptMesh(daemon, count)
      mesh.hosts = mesh.hosts.map((host, place) =>
        place % 3 === 2 ? { ...host, name: `workstation-of-the-networking-laboratory-${place}` } : host
      )
      const page = await openMesh(daemon, width)
      await page
        .locator('.ring line')
        .nth(count - 1)
        .waitFor({ state: 'attached' })
      await page.click('[data-drawn-host="purdue"] button')
      const { labels, points } = await page.evaluate<Measured>(measure)
      assert.ok(labels.length >= count)
      for (const [index, label] of labels.entries()) {
        const { left, right, top, bottom, text } = label
        assert.ok(bottom - top >= 14 && left >= 0 && right <= width, `${text} is legible`)
        assert.ok(
          !points.some(([x, y]) => x > left && x < right && y > top && y < bottom),
          `${text} is crossed`
        )
        assert.ok(
          labels.slice(0, index).every((other) => depth(label, other) < 0.5),
          `${text} is covered`
        )
      }
      const name = await page.locator('[data-member="princeton"] b').boundingBox()
      assert.ok(name !== null && name.height < 20, 'a name in the table has one line')
      assert.ok(await page.$eval('.members', (one) => one.scrollWidth <= one.clientWidth))
    })

test('beside the invites, the table of members stays inside its card', async () => {
  const daemon = scriptedDaemon([])
  const mesh = scriptMesh(daemon, 6)
  const lastSeenAt = new Date(Date.now() - 30_000).toISOString()
  mesh.hosts = mesh.hosts.map((host) => (host.state === 'dead' ? { ...host, lastSeenAt } : host))
  const page = await openMesh(daemon, 1200)
  await page.waitForSelector('.members table >> text=less than a minute ago')
  assert.ok(await page.$eval('.members', (one) => one.scrollWidth <= one.clientWidth))
})

test('draws the paths between other hosts, and shows their round trips by mouse and keyboard', async () => {
  const daemon = scriptedDaemon([])
  scriptMesh(daemon, 6)
  const page = await openMesh(daemon)
  await page.locator('.ring .direct line').nth(6).waitFor({ state: 'attached' })
  // Five hosts are alive, and `laptop` has release 0.5.0.
  assert.equal(await page.locator('.ring line').count(), 10)
  assert.equal(await page.locator('.ring .relayed line').count(), 3)
  assert.equal(await noteOf(page, 'princeton'), 'this host')
  assert.equal(await noteOf(page, 'purdue'), '198.51.100.11')
  assert.match(await noteOf(page, 'washington'), /^\d+ minutes ago$/)
  assert.match(await page.innerText('[data-member="washington"]'), /198\.51\.100\.15.* minutes ago/s)
  await page.focus('[aria-label="Filter members"]')
  for (const key of ['Tab', 'ArrowRight', 'Enter', 'Tab']) await page.keyboard.press(key)
  await page.waitForSelector('[data-drawn-host="laptop"] [aria-pressed=true]')
  assert.equal(await noteOf(page, 'chicago'), '27 ms via purdue')
  assert.equal(await noteOf(page, 'washington'), 'not known')
  await page.hover('[data-drawn-host="chicago"] button')
  await page.waitForSelector('[data-drawn-host="seattle"] >> text=44 ms')
  assert.equal(await noteOf(page, 'washington'), 'not connected')
})

test('with 500 members, each request of the page names a bounded number of hosts', async (t) => {
  const daemon = scriptedDaemon([])
  const mesh = scriptMesh(daemon, 500)
  const hosts = t.mock.method(daemon, 'hosts')
  const ping = t.mock.method(daemon, 'ping')
  const page = await openMesh(daemon)
  await page.waitForSelector('text=These are 50 of 500 members')
  await page.fill('[aria-label="Filter members"]', 'student-499')
  await page.waitForSelector('[data-drawn-host="student-499"]')
  await page.waitForResponse((one) => one.request().postData()?.includes(idOf('student-499')) === true)
  assert.deepEqual(new Set(mesh.asked.map(({ length }) => length)), new Set([50]))
  assert.ok(hosts.mock.calls.some(({ arguments: [request] }) => request.maxLoads === 64))
  assert.equal(ping.mock.callCount(), 0)
})

test('at a width of 390, a console fills the window, and the first tab returns to the selection', async () => {
  const page = await open(scriptedDaemon([campus]), 390)
  await page.click('[data-entity="bob"]')
  await page.click('.panel >> text=Console')
  await page.frameLocator('iframe.console').locator('.xterm-rows > div').nth(40).waitFor()
  assert.ok(await page.isHidden('.panel'))
  await page.click('text=What happened')
  await page.waitForSelector('.panel h2 >> text=bob')
})
