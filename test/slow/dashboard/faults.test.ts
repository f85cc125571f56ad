/** Faults that a user injects and heals in the dashboard, and the events that they cause. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { Page } from 'playwright-core'
import { listFaults } from '#core/faults/active.ts'
import { isAnswered } from '../../support/failures.ts'
import { apply, clientOf, exec, meshOf, show, until } from '../../support/world.ts'
import { openBrowser, openDashboard, openPage, type Window, windows } from './browser.ts'

const topology = `name: net
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan, on: p1, ip: 10.0.0.1, command: sleep 3600, volumes: { /data: store } }
  b: { lan: lan, on: s1, ip: 10.0.0.2 }
`

const shared = new AsyncDisposableStack()
after(() => shared.disposeAsync())
const lab = shared.use(await meshOf('p1', 's1'))
const home = lab.host('p1')
await apply(home, topology)
const browser = await openBrowser(shared)
const dashboard = await openDashboard(clientOf(home).api, shared)

async function open(window: Window, stack: AsyncDisposableStack): Promise<Page> {
  const { page } = await openPage(browser, dashboard.address, window, stack)
  await page.waitForSelector('.event')
  return page
}

async function inject(page: Page, kind: string, options: Record<string, string> = {}): Promise<void> {
  await page.getByLabel('fault', { exact: true }).selectOption(kind)
  for (const [label, text] of Object.entries(options))
    await page.getByLabel(label, { exact: true }).fill(text)
  await page.click('button:text-is("Inject")')
}

const answers = async (): Promise<boolean> =>
  isAnswered(await exec(home, 'net/a', 'ping', '-c', '1', '-W', '1', '10.0.0.2'))

async function assertSameAfterReload(page: Page): Promise<void> {
  const cards = (): Promise<string[]> => page.locator('.events li').allTextContents()
  const live = await cards()
  await page.reload()
  await page.waitForSelector('.event')
  assert.deepEqual(await cards(), live)
}

for (const window of windows)
  test(`a user injects and heals faults, and the events stay after a reload, at ${window.width} px`, async () => {
    await using stack = new AsyncDisposableStack()
    const page = await open(window, stack)
    const known = (text: string): string => `.event:not([aria-disabled]):has-text("${text}")`
    await page.click('[data-entity="a"]')
    assert.match(await page.innerText('.facts'), /Volumes\s+store at \/data/)
    await page.click('text=Fault…')

    await inject(page, 'delay', { by: 'long' })
    await page.waitForSelector('.message.broken >> text=is not a valid delay')
    await inject(page, 'clock')
    await page.waitForSelector('.message.broken >> text=a shares the clock of its host')
    assert.ok(
      await page.$eval('.message', (one) => one.scrollWidth <= one.clientWidth && one.clientWidth > 300)
    )

    await inject(page, 'kill')
    await page.waitForSelector('.summary.starting >> text=the program of a is killed')
    await page.waitForSelector('.node.starting[data-entity="a"] .badge')
    await inject(page, 'partition')
    await page.waitForSelector('.message >> text=partition between a and b')
    assert.equal(await answers(), false)
    // A trial click fails if the panel covers the machine.
    await page.click('[data-entity="a"]', { trial: true })

    await page.click('.panel [aria-label="Heal: the program of a is killed"]')
    await page.waitForSelector('.node.good[data-entity="a"]')
    assert.equal(await page.locator('.panel :focus').count(), 1)
    await page.click('.panel .close')
    await page.waitForSelector('.message >> text=The fault has ended')
    await page.click('.map .faults >> text=Heal')
    await page.waitForSelector('.summary.good')
    await until('an answer', answers, Boolean)
    assert.deepEqual(listFaults(await show(home, 'net')), [])

    await page.waitForSelector(known('ends the partition between a and b'))
    await page.click(known('the program of a is killed'))
    await page.waitForSelector('.replayed .node.starting[data-entity="a"]')
    await page.click(known('begins a partition between a and b'))
    await page.waitForSelector('.replayed .faults >> text=partition between a and b')
    await assertSameAfterReload(page)
  })

test('the events name a host that is switched off, and stay after a reload', async () => {
  await using stack = new AsyncDisposableStack()
  const pages: Page[] = []
  for (const window of windows) pages.push(await open(window, stack))
  await lab.host('s1').killAll()
  for (const page of pages) {
    await page.waitForSelector('.event.broken >> text=s1 is down', { timeout: 60_000 })
    await page.waitForSelector('.events >> text=s1 does not answer; its events are missing')
    assert.doesNotMatch(await page.innerText('.events'), /frames pass/)
    await assertSameAfterReload(page)
  }
})
