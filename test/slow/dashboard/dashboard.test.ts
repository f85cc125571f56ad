/** The dashboard in Chromium, over a daemon in memory. */
import assert from 'node:assert/strict'
import { after, afterEach, before, describe, it } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import type { Dashboard } from '#web/ui/server.ts'
import { recordTime } from '../../support/time-limits.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import {
  campus,
  campusFailover,
  campusShortcuts,
  largeNetwork,
  type ScriptedDaemon,
  scriptedDaemon
} from './network.ts'

const desktop = { width: 1280, height: 800 }
/** Longest time until the page shows a change. */
const promisedMs = 500
/** Longest time until 500 entities are drawn again for a selection. */
const selectionMs = 250

/** Runs in the page: selects entities and returns the time until the panel shows each. */
const selectSeveral = `(async () => {
  const taken = []
  for (const name of ['h60', 'h61', 'h62', 'h63']) {
    const card = document.querySelector('[data-entity="' + name + '"]')
    const startedAt = performance.now()
    card.click()
    while (document.querySelector('.panel h2')?.textContent !== name)
      await new Promise((resolve) => requestAnimationFrame(resolve))
    taken.push(performance.now() - startedAt)
  }
  return taken
})()`

describe('the dashboard', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let browser: Browser
  let daemon: ScriptedDaemon
  let dashboard: Dashboard
  before(async () => {
    browser = await openBrowser(stack)
    daemon = scriptedDaemon([campus, largeNetwork(500)])
    dashboard = await openDashboard(daemon, stack)
  })
  after(() => stack.disposeAsync())
  // An open page polls and draws, which slows down the later tests.
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))

  const open = async (): Promise<{ page: Page; errors: readonly string[] }> => {
    const opened = await openPage(browser, dashboard.address, desktop, stack)
    await opened.page.waitForSelector('[data-entity="bob"]')
    return opened
  }

  it('warns while a host falls behind', async (t) => {
    const stats = await daemon.stats({ name: campus.id })
    let behind = ['purdue fell behind: frames left their links 4.1 ms late on average; stop other programs']
    t.mock.method(daemon, 'stats', () => Promise.resolve({ ...stats, behind }))
    const { page } = await open()
    assert.equal(await page.textContent('.behind'), behind[0])
    behind = []
    await page.waitForSelector('.behind', { state: 'detached' })
  })

  it('shows a failover, and replays it', async () => {
    const { page, errors } = await open()
    await page.click('text=By host')
    const [silent, switched, booting, running] = campusFailover()
    const times: number[] = []
    for (let round = 0; round < 5; round++) {
      const changedAt = Date.now()
      daemon.change(silent as typeof campus)
      await page.waitForSelector('.column.silent', { state: 'attached' })
      times.push(Date.now() - changedAt)
      daemon.change(campus)
      await page.waitForSelector('.column.silent', { state: 'detached' })
    }
    recordTime('dashboard shows a change', Math.min(...times), promisedMs)
    daemon.change(silent as typeof campus)
    await page.waitForSelector('[data-entity="bob"].broken')
    daemon.change(switched as typeof campus)
    await page.waitForSelector('.trail', { state: 'attached' })
    await page.waitForSelector('.event >> text=washington is the active vSwitch of servers')
    daemon.change(booting as typeof campus)
    daemon.change(running as typeof campus)
    await page.waitForSelector('.summary >> text=All 12 machines run')
    await page.click('.event >> text=chicago does not answer >> nth=5')
    await page.waitForSelector('[data-entity="bob"].broken')
    await page.click('text=Back to live')
    await page.waitForSelector('[data-entity="bob"].good')
    await page.click('text=Replay')
    await page.waitForSelector('[data-entity="bob"].broken')
    await page.keyboard.press('l')
    assert.deepEqual(errors, [])
    daemon.change(campus)
  })

  it('draws and names the shortcuts while frames take them', async () => {
    const { page, errors } = await open()
    await page.click('text=By host')
    await page.click('.lan >> text=office')
    await page.waitForSelector('.ways >> text=All pass the vSwitch on purdue now')
    assert.equal(await page.locator('.shortcut').count(), 0)
    daemon.paths = campusShortcuts
    await page.waitForSelector('.ways >> text=Broadcast frames and all others pass the vSwitch on purdue')
    assert.deepEqual(await page.locator('.ways li').allTextContents(), [
      'Unicast chicago ↔ princeton: shortcut'
    ])
    assert.equal(await page.locator('.shortcut').count(), 3)
    assert.deepEqual(await page.locator('.shortcut.near').allTextContents(), [
      'shortcut of office between chicago and princeton'
    ])
    daemon.change(campusFailover()[0] as typeof campus)
    await page.waitForSelector('.column.silent', { state: 'attached' })
    daemon.change(campus)
    await page.click('.event:not([aria-disabled]) >> text=chicago does not answer')
    await page.waitForSelector('.ways >> text=The shortcuts at this time are not known')
    assert.equal(await page.locator('.shortcut').count(), 0)
    await page.click('text=Back to live')
    daemon.paths = []
    daemon.change({ ...campus, lans: campus.lans.map((lan) => ({ ...lan, switching: 'central' })) })
    await page.waitForSelector('.ways >> text=because the vLAN has "switching: central"')
    await page.waitForSelector('.shortcut', { state: 'detached' })
    assert.deepEqual(errors, [])
    daemon.change(campus)
  })

  it('lists the events before the page was opened, but shows no state for them', async () => {
    const { page } = await open()
    await page.waitForSelector('.event')
    const titles = await page.locator('.event[aria-disabled] b').allTextContents()
    assert.deepEqual(titles.slice(0, 2), ['version 1', 'chicago is the active vSwitch of core (term 1)'])
  })

  it('names no standby and no term with one host', async (t) => {
    const { page } = await open()
    t.after(() => daemon.change(campus))
    daemon.change({ ...campus, hosts: ['purdue'] })
    await page.waitForSelector('.panel >> text=1 host.')
    assert.doesNotMatch(await page.innerText('.panel'), /standby/i)
    await page.click('.panel >> text=office')
    await page.waitForSelector('.panel h2 >> text=office')
    assert.doesNotMatch(await page.innerText('.panel'), /standby|term/i)
  })

  it('finds an entity and opens its console by keyboard alone', async () => {
    const { page, errors } = await open()
    // The session opens only after the first keys, as on a busy host.
    const typed = Promise.withResolvers<void>()
    await page.routeWebSocket(/./, (socket) => typed.promise.then(() => socket.connectToServer()))
    await page.reload()
    await page.waitForSelector('[data-entity="bob"]')
    await page.keyboard.press('/')
    await page.keyboard.type('10.0.2.11')
    await page.keyboard.press('Enter')
    await page.waitForSelector('.panel h2 >> text=bob')
    await page.keyboard.press('c')
    const terminal = page.frameLocator('iframe.console')
    await terminal.locator('textarea:focus').waitFor({ state: 'attached' })
    await page.keyboard.type('echo $((6 * 7))42')
    typed.resolve()
    // The shell of this test has no terminal that would turn Enter into the end of a line.
    await page.keyboard.press('Control+j')
    await terminal.locator('text=4242').waitFor()
    await page.keyboard.press('Control+]')
    await page.waitForSelector('[aria-label="Console of bob"]:focus')
    await page.keyboard.press('c')
    await terminal.locator('textarea:focus').waitFor({ state: 'attached' })
    assert.deepEqual(errors, [])
  })

  it('plans an edited topology as the user types', async () => {
    const { page, errors } = await open()
    await page.keyboard.press('e')
    await page.click('.cm-line >> text=alice')
    await page.keyboard.press('End')
    await page.keyboard.type('\ndave: { lann: lab }')
    await page.waitForSelector('.plan >> text=Line 14: unknown key lann; did you mean lan?')
    await page.waitForSelector('.cm-lintRange-error')
    for (let step = 0; step < ': lab }'.length; step++) await page.keyboard.press('ArrowLeft')
    await page.keyboard.press('Backspace')
    await page.waitForSelector('.plan >> text=+ add dave')
    assert.deepEqual(errors, [])
  })

  it('shows markup in names and reasons as text', async () => {
    const { page, errors } = await open()
    const markup = '<img src=x onerror=alert(1)>'
    const entities = campus.entities.map((one) =>
      one.name === 'bob' ? { ...one, state: 'failed' as const, reason: markup } : one
    )
    daemon.change({ ...campus, entities })
    await page.waitForSelector(`.ill >> text=${markup}`)
    assert.equal(await page.locator('#app img').count(), 0)
    assert.deepEqual(errors, [])
    daemon.change(campus)
  })

  it('selects one of 500 entities', async () => {
    const { page } = await open()
    await page.selectOption('header select', 'id-mix500')
    await page.waitForSelector('[data-entity="h150"].broken')
    const times = await page.evaluate<number[]>(selectSeveral)
    assert.equal(await page.innerText('.panel h2'), 'h63')
    recordTime('dashboard selects one of 500 entities', Math.min(...times), selectionMs)
  })
})
