/** The pages of a class when a server, an answer or a part of the link is lost. */
import assert from 'node:assert/strict'
import { after, describe, it } from 'node:test'
import type { Page } from 'playwright-core'
import { openRoom, type Room } from '../../web/class/classroom.ts'
import { openBrowser, openPage } from './browser.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const browser = await openBrowser(stack)

const handInsIn = ({ calls }: Room): number => calls.filter((call) => call.startsWith('hand-in')).length
const opacityOf = (page: Page, selector: string): Promise<string> =>
  page.evaluate(`getComputedStyle(document.querySelector('${selector}')).opacity`)

for (const width of [1280, 390])
  describe(`the pages of a class at ${width} px`, { timeout: 180_000 }, () => {
    const open = async (room: Room, token: string, own: AsyncDisposableStack): Promise<Page> =>
      (await openPage(browser, `${room.origin}/#${token}`, { width, height: 800 }, own)).page

    it('say at the top that the server is lost, and dim the old state until it returns', async () => {
      await using own = new AsyncDisposableStack()
      const room = await openRoom(own, ['Alice'])
      const pages = [
        await open(room, await room.tokenOf('alice'), own),
        await open(room, await room.tokenOf(null), own)
      ]
      for (const page of pages) await page.waitForSelector('.score')
      await room.restart(async () => {
        for (const page of pages) {
          const banner = page.getByText(/shows the state of .*: the server of the class does not answer$/)
          assert.deepEqual([(await banner.boundingBox())?.y, await opacityOf(page, 'main')], [0, '0.5'])
          assert.doesNotMatch(await page.innerText('header'), /machines run/)
        }
      })
      for (const page of pages) {
        await page.waitForSelector('.old-banner', { state: 'detached' })
        assert.equal(await opacityOf(page, 'main'), '1')
      }
    })

    it('store a hand-in once after a lost answer, and after a double click', async () => {
      await using own = new AsyncDisposableStack()
      const room = await openRoom(own, ['Alice'])
      const token = await room.tokenOf('alice')
      const page = await open(room, token, own)
      await page.waitForSelector('.score')
      const resent = page.waitForResponse('**/class/handIn')
      await page.route(
        '**/class/handIn',
        async (route) => {
          await room.send('/class/handIn', token, route.request().postDataJSON())
          await route.abort()
        },
        { times: 1 }
      )
      const button = page.getByRole('button', { name: 'Hand in', exact: true })
      await button.click()
      await resent
      await page.getByText(/^Handed in at .* with 3 of 10 points, version.1$/).waitFor()
      assert.equal(handInsIn(room), 1)
      await button.dblclick()
      await page.locator('[data-hand-in]').nth(1).waitFor()
      await page.waitForSelector('.hand-in[data-state=stored]')
      assert.equal(handInsIn(room), 2)
    })

    it('tell the holder of a teacher’s link of 0.6.0 how to get a new one', async () => {
      await using own = new AsyncDisposableStack()
      const room = await openRoom(own, ['Alice'])
      const page = await open(room, await room.formerTeacherToken(), own)
      await page.getByText('violin class links ospf --teacher').waitFor()
      const actions = page.getByRole('button', { name: /grades|Pause|Resume|Reset/ })
      assert.equal(await actions.count(), 0)
      await page.click('.go')
      await page.getByRole('button', { name: 'Restart pc1' }).waitFor()
      assert.equal(await actions.count(), 0)
    })
  })

describe('the page of a student', { timeout: 180_000 }, () => {
  const desktop = { width: 1280, height: 800 }

  it('opens with a query, a wrong path, and in a new tab', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice'])
    for (const path of ['/?utm_source=mail', '/ospf/']) {
      const { page } = await openPage(
        browser,
        `${room.origin}${path}#${await room.tokenOf('alice')}`,
        desktop,
        own
      )
      await page.waitForSelector('.score')
      const tab = await page.context().newPage()
      await tab.goto(page.url())
      await tab.waitForSelector('.score')
      for (const one of [page, tab]) await one.close()
      const later = await page.context().newPage()
      await later.goto(room.origin)
      await later.getByText('This window has no access').waitFor()
    }
  })

  it('drops a refusal that is over, and notices a server that hangs', async () => {
    await using own = new AsyncDisposableStack()
    const room = await openRoom(own, ['Alice'])
    const { page } = await openPage(browser, `${room.origin}/#${await room.tokenOf('alice')}`, desktop, own)
    await page.waitForSelector('[aria-busy=false] .score')
    await page.click('text=Run checks')
    await page.getByText('wait 3 s').waitFor()
    await page.route('**/class/copy', () => undefined)
    await page.getByText('wait 3 s').waitFor({ state: 'detached' })
    await page.waitForSelector('.old-banner')
  })
})
