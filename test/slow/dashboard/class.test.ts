/** The pages of a class in Chromium, over a daemon in memory. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import { openRoom, resultsOf } from '../../web/class/classroom.ts'
import { openBrowser, openPage } from './browser.ts'

const desktop = { width: 1280, height: 800 }

describe('the pages of a class', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let browser: Browser
  before(async () => void (browser = await openBrowser(stack)))
  after(() => stack.disposeAsync())

  it('give a student the map, a console and the checks, until the link is withdrawn', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice', 'Bob'])
    const { page, errors } = await openPage(
      browser,
      `${room.origin}/#${await room.tokenOf('alice')}`,
      desktop,
      own
    )
    await page.waitForSelector('.checks >> text=Hint Raise the cost')
    assert.equal(page.url(), `${room.origin}/`)
    assert.equal(await page.textContent('.score'), '3 of 10')
    await page.click('.node[data-entity="r1"]')
    const terminal = page.frameLocator('.console')
    await terminal.getByText('r1:~#').waitFor()
    await terminal.locator('textarea').pressSequentially('vtysh')
    await terminal.getByText('r1:~# vtysh').waitFor()
    await page.click('.node[data-entity="r3"]')
    await page.frameLocator('[title="Console of r3"]').getByText('not available now').waitFor()
    room.check = async () => resultsOf(4)
    room.nowMs += 60_000
    await page.click('text=Run checks')
    await page.waitForSelector('.score.full')
    assert.deepEqual(errors, [])
    await room.links.withdraw(() => true)
    await page.waitForSelector('text=This window has no access')
  })

  it('give a student the task, hand-ins, a restart, a capture and a trace, also on a phone', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice'])
    room.task =
      '# A &amp; B\n<img src=x> [a](javascript:x) [b](/class.js) ![c](https://127.0.0.1/c.png)\n\n- `ip`'
    const address = `${room.origin}/#${await room.tokenOf('alice')}`
    const { page, errors } = await openPage(browser, address, { width: 390, height: 800 }, own)
    const press = (name: string): Promise<void> => page.getByRole('button', { name, exact: true }).click()
    assert.equal(await page.textContent('.task'), 'A & B<img src=x> [a](javascript:x) b [c]ip')
    assert.equal((await page.innerHTML('.task')).match(/(?<=<)\w+/g)?.join(' '), 'h1 p a ul li code')
    const results = Promise.withResolvers<ReturnType<typeof resultsOf>>()
    room.check = () => results.promise
    await press('Hand in')
    await page.waitForSelector('[aria-busy=true] .hand-in[data-state=pending]')
    assert.doesNotMatch(await page.innerText('body'), /handed in/i)
    results.resolve(resultsOf(4))
    await page.getByText(/Handed in at .* with 10 of 10/).waitFor()
    await page.click('[data-hand-in] summary')
    assert.match((await page.textContent('.work')) ?? '', /route to web2\/2.*r1\/frr.conf! <b>alice/)
    await press('Restart pc1')
    await page.waitForSelector('.question >> text=the address 10.0.0.9/24 of eth0')
    assert.doesNotMatch(room.calls.join(), /restart/)
    await press('Restart')
    await page.waitForSelector('.question', { state: 'detached' })
    assert.ok(room.calls.includes('restart id-ospf-alice'))
    room.check = () => Promise.reject(new Error('the disk is full'))
    await page.waitForTimeout(1_000)
    await press('Hand in')
    await press('Capture pc1:eth0')
    await page.waitForSelector('[data-protocol=ARP]')
    assert.equal(await page.evaluate('document.documentElement.scrollWidth'), 390)
    await page.waitForSelector('.hand-in[data-state=failed]')
    await page.getByText(/last stored hand-in was at .* with 10 of 10/).waitFor()
    await press('Trace')
    await page.click('.node[data-entity=pc1]')
    await page.waitForFunction('document.querySelector(".trace [name=from]").value === "pc1"')
    await page.click('.node[data-entity=web]')
    await page.waitForSelector('.trace-hop')
    assert.doesNotMatch(await page.innerText('body'), /secret|watched|WebSocket/)
    assert.deepEqual(errors, [])
  })

  it('show why a script has failed, but no reason of a host', async () => {
    await using own = new AsyncDisposableStack()
    const reason = 'run ended with status 2: <b>File exists'
    const room = await openRoom(own, ['Alice'], {
      pc1: { state: 'failed' },
      r1: { state: 'failed', reason, canEnter: true }
    })
    const { page } = await openPage(browser, `${room.origin}/#${await room.tokenOf('alice')}`, desktop, own)
    await page.getByText(`r1 failed: ${reason}`).waitFor()
    assert.doesNotMatch(await page.innerText('body'), /secret/)
    await page.click('.node[data-entity="r1"]')
    await page.frameLocator('.console').getByText('r1:~#').waitFor()
  })

  it('explain a refused WebSocket', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice'])
    const { page } = await openPage(browser, `${room.origin}/#${await room.tokenOf('alice')}`, desktop, own)
    // The server refuses a socket at every other path.
    await page.addInitScript('WebSocket = class extends WebSocket { constructor(url) { super(url + "x") } }')
    await page.reload()
    assert.match(await page.innerText('.socket-warning'), /iPhone.*self-signed.*Use a computer/)
  })

  it('show the teacher the progress of all copies, and enter one', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice', '<img src=x>'])
    room.check = async ({ id }) => resultsOf(id === 'alice' ? 4 : 1)
    const { page, errors } = await openPage(
      browser,
      `${room.origin}/#${await room.tokenOf(null)}`,
      desktop,
      own
    )
    await room.send('/class/handIn', await room.tokenOf('alice'), { student: 'alice' })
    await page.click('text=Check all')
    await page.waitForSelector('[data-student="img-src-x"] .score')
    assert.match(await page.innerText('[data-student="img-src-x"]'), /<img src=x>.*1 of 10/s)
    assert.match(await page.innerText('header'), /1 of 2 pass all checks/)
    assert.match(await page.innerText('[data-student=alice] .hand-ins'), /^10 of 10/)
    await page.click('[data-student="img-src-x"] .go')
    await page.click('.machines >> text=web')
    await page.frameLocator('.console').getByText('web:~#').waitFor()
    assert.ok(room.calls.includes('session id-ospf-img-src-x'))
    assert.equal(await page.getByRole('button', { name: 'Hand in' }).count(), 0)
    await page.click('text=All students')
    await page.waitForSelector('[data-student="alice"]')
    assert.deepEqual(errors, [])
  })
})

describe('the actions of a teacher', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let browser: Browser
  before(async () => void (browser = await openBrowser(stack)))
  after(() => stack.disposeAsync())

  const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true })

  it('ignore the second click of a double click that closes a dialog', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice'])
    const { page } = await openPage(browser, `${room.origin}/#${await room.tokenOf(null)}`, desktop, own)
    const below = await button(page, 'Resume all').elementHandle()
    await button(page, 'Pause all…').click()
    // Both clicks are in one task, so that no delay can separate them.
    await button(page, 'Cancel').evaluate((cancel, resume) => {
      const { MouseEvent } = cancel.ownerDocument.defaultView
      cancel.dispatchEvent(new MouseEvent('click', { bubbles: true, detail: 1 }))
      resume?.dispatchEvent(new MouseEvent('click', { bubbles: true, detail: 2 }))
    }, below)
    await page.waitForSelector('dialog', { state: 'detached' })
    assert.equal(await page.textContent('.outcomes'), '')
    await button(page, 'Resume all').click()
    await page.waitForSelector('.outcomes >> text=is done')
  })

  it('show the time of their outcome', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice'])
    const { page } = await openPage(browser, `${room.origin}/#${await room.tokenOf(null)}`, desktop, own)
    await page.clock.setFixedTime(new Date(2030, 0, 1, 10, 20, 30))
    await button(page, 'Resume all').click()
    await page.waitForSelector('.outcomes >> text=is done')
    assert.match(await page.innerText('.outcomes'), /^At 10:20:30.*: The resume of all copies is done/)
  })
})
