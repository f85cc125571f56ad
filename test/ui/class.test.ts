/** The pages of a class in Chromium, over a daemon in memory. */
import assert from 'node:assert/strict'
import { after, before, describe, it } from 'node:test'
import type { Browser } from 'playwright-core'
import { openRoom, resultsOf } from '../classroom/classroom.ts'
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
    await page.click('text=Check all')
    await page.waitForSelector('[data-student="img-src-x"] .score')
    assert.match(await page.innerText('[data-student="img-src-x"]'), /<img src=x>.*1 of 10/s)
    assert.match(await page.innerText('header'), /1 of 2 pass all checks/)
    await page.click('[data-student="img-src-x"] .go')
    await page.click('.machines >> text=web')
    await page.frameLocator('.console').getByText('web:~#').waitFor()
    assert.ok(room.calls.includes('session id-ospf-img-src-x'))
    await page.click('text=All students')
    await page.waitForSelector('[data-student="alice"]')
    assert.deepEqual(errors, [])
  })
})
