/** The map of the dashboard in Chromium, over a daemon in memory. */
import assert from 'node:assert/strict'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, describe, it } from 'node:test'
import type { Browser, Page } from 'playwright-core'
import type { Service } from '#api/contract.ts'
import { createMemoryService } from '../../api/memory-service.ts'
import { toR2, traceOf } from '../../core/trace/traces.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { scriptedDaemon } from './network.ts'
import { ring, withLinks } from './shapes.ts'

const node = (id: string): string => `[data-node="${id}"]`

async function centreOf(page: Page, id: string): Promise<{ x: number; y: number }> {
  const { x = 0, y = 0, width = 0, height = 0 } = (await page.locator(node(id)).boundingBox()) ?? {}
  return { x: x + width / 2, y: y + height / 2 }
}

async function dragBy(page: Page, from: { x: number; y: number }, x: number, y: number): Promise<void> {
  await page.mouse.move(from.x, from.y)
  await page.mouse.down()
  await page.mouse.move(from.x + x, from.y + y, { steps: 2 })
  await page.mouse.up()
}

/** Returns the place of a node on the map, whatever its zoom. */
const placeOf = (page: Page, id: string): Promise<string | null> =>
  page.locator(`.spot:has(${node(id)})`).getAttribute('style')

/** Returns a daemon in memory whose `watch` stays open. */
function quietDaemon(): Service {
  const memory = createMemoryService()
  return Object.assign(memory, {
    async *watch({ name }: { readonly name: string }) {
      yield {
        kind: 'state',
        at: new Date().toISOString(),
        events: [],
        show: await memory.show({ name })
      } as const
      await new Promise(() => undefined)
    }
  })
}

describe('the map', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let browser: Browser
  before(async () => void (browser = await openBrowser(stack)))
  after(() => stack.disposeAsync())
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))

  const open = async (service: Service, file?: string): ReturnType<typeof openPage> =>
    openPage(
      browser,
      (await openDashboard(service, stack, file)).address,
      { width: 1366, height: 800 },
      stack
    )

  it('is the first view, with kinds, interfaces, addresses, conditions, cuts and rates', async () => {
    const links = { 'r1:eth1': { down: 'true' }, 'laptop:eth0': { delay: '7ms', loss: '1%' } }
    const { page, errors } = await open(scriptedDaemon([withLinks(ring, links)]))
    // A selection hides nothing.
    await page.click(node('pc1'))
    await page.waitForSelector('[data-lan="r2-r3"] .rate >> text=bit/s')
    const kinds = ['r1', 'pc1', 'lan:office'].map((id) => page.getAttribute(node(id), 'data-kind'))
    assert.deepEqual(await Promise.all(kinds), ['router', 'host', 'switch'])
    const texts = (lan: string): Promise<string[]> =>
      page.locator(`.link[data-lan="${lan}"] .tag`).allInnerTexts()
    assert.deepEqual(await texts('r1-r2'), ['eth1 .1', 'eth0 .2', '10.0.12.0/30\npurdue\ncut'])
    assert.equal(await page.locator('.link.cut').count(), 1)
    assert.equal(await page.innerText('[data-lan="guests"] em'), '7ms\n1% loss')
    assert.equal(await page.innerText(node('laptop')), 'laptop\n10.3.0.2\nwashington')
    await page.waitForSelector('.summary >> text=r1:eth1 is cut')
    await page.click('text=By host')
    await page.waitForSelector('[data-entity="r1"] >> text=link cut')
    assert.deepEqual(errors, [])
  })

  it('keeps a dragged node in its place after a reload, and pans and zooms', async () => {
    const { page, errors } = await open(scriptedDaemon([ring]))
    const from = await centreOf(page, 'r2')
    const other = await centreOf(page, 'r3')
    const arranged = await placeOf(page, 'r2')
    await dragBy(page, from, -80, 40)
    await page.waitForSelector('text=Arrange')
    const to = await centreOf(page, 'r2')
    assert.ok(Math.hypot(to.x - from.x + 80, to.y - from.y - 40) < 10, JSON.stringify([from, to]))
    assert.deepEqual(await centreOf(page, 'r3'), other)
    assert.equal(await page.locator('.selected').count(), 0)
    const dragged = await placeOf(page, 'r2')
    await dragBy(page, { x: 500, y: 60 }, 50, 20)
    assert.equal(Math.round((await centreOf(page, 'r3')).x - other.x), 50)
    const size = async (): Promise<number> => (await page.locator(node('r3')).boundingBox())?.width ?? 0
    const fitted = await size()
    await page.keyboard.press('+')
    assert.ok((await size()) > fitted * 1.2)
    await page.mouse.wheel(0, 1_000)
    await page.waitForSelector('.world[data-detail="names"]', { state: 'attached' })
    await page.reload()
    assert.equal(await placeOf(page, 'r2'), dragged)
    await page.click('text=Arrange')
    await page.waitForSelector('text=Arrange', { state: 'detached' })
    assert.equal(await placeOf(page, 'r2'), arranged)
    assert.deepEqual(errors, [])
  })

  it('marks the path of a probe, and its drop', async () => {
    const daemon = scriptedDaemon([ring])
    daemon.trace = async () => traceOf(toR2)
    const { page } = await open(daemon)
    await page.click('header >> text=Trace')
    await page.click(node('pc1'))
    await page.waitForFunction('document.querySelector(".trace [name=from]").value === "pc1"')
    await page.click(node('web'))
    await page.waitForSelector(`${node('r2')} >> text=dropped here`)
    assert.deepEqual(await page.locator('.node .step').allInnerTexts(), ['1', '2'])
  })

  it('creates the first VIOLIN from an example and a drawing, and downloads its text', async () => {
    const daemon = quietDaemon()
    const { page, errors } = await open(daemon)
    await page.click('text=One LAN')
    await page.waitForSelector(`${node('h3')}.planned`)
    await page.click('.tools >> text=Router')
    await page.mouse.click(80, 700)
    await page.click('.tools >> text=Host')
    await page.mouse.click(700, 700)
    await page.click('.tools >> text=Link')
    const router = await centreOf(page, 'r1')
    const host = await centreOf(page, 'h4')
    await dragBy(page, router, host.x - router.x, host.y - router.y)
    await page.waitForSelector('.link[data-lan="lan2"]', { state: 'attached' })
    await page.click(node('r1'))
    await page.click(node('lan:lan1'))
    await page.waitForSelector('[data-link="r1:eth1"]', { state: 'attached' })
    await page.click('.tools >> text=Switch')
    await page.mouse.click(700, 140)
    await page.waitForSelector(node('lan:lan3'))
    await page.click('text=Undo')
    await page.waitForSelector(node('lan:lan3'), { state: 'detached' })
    const drawn = await placeOf(page, 'r1')
    await page.click('text=Apply')
    await page.waitForSelector(`${node('r1')}.good`)
    assert.equal(await placeOf(page, 'r1'), drawn)
    const { entities } = await daemon.topology({ name: 'lan' })
    assert.deepEqual(
      entities.map(({ name, nics }) => `${name} ${nics.map(({ lan }) => lan).join()}`),
      ['h1 lan1', 'h2 lan1', 'h3 lan1', 'h4 lan2', 'r1 lan2,lan1']
    )
    await page.click('text=Draw')
    const [download] = await Promise.all([page.waitForEvent('download'), page.click('text=Download')])
    assert.equal(download.suggestedFilename(), 'lan.violin.yaml')
    assert.match(
      await readFile(await download.path(), 'utf8'),
      /# Three machines.*\n {2}h4: \{ lan: lan2 \}\n/s
    )
    assert.deepEqual(errors, [])
  })

  it('renames and deletes by menu and by key, undoes that, says what is impossible, and saves on Apply', async () => {
    const folder = await mkdtemp(join(tmpdir(), 'violin-map-'))
    stack.defer(() => rm(folder, { recursive: true, force: true }))
    const file = join(folder, 'net.yaml')
    const lans = ['a', 'b', 'c'].map((lan, at) => `  ${lan}: { subnet: 10.0.${at}.0/24 }\n`).join('')
    const text = `name: net\nlans:\n${lans}hosts:\n  pc: { lan: a } # mine\nrouters:\n  r: { nics: [a, b, c] }\nchecks:\n  up: { from: pc, reachable: r }\n`
    await writeFile(file, text)
    const { page } = await open(quietDaemon(), file)
    const notice = (words: string): Promise<unknown> =>
      page.waitForSelector(`.map-notice:has-text('${words}')`)
    const gone = (selector: string): Promise<unknown> => page.waitForSelector(selector, { state: 'detached' })
    const enter = (name: string): Promise<void> =>
      page.fill('.menu input', name).then(() => page.keyboard.press('Enter'))
    await page.click('.tools >> text=Link')
    for (const id of ['lan:b', 'lan:c']) await page.click(node(id))
    await notice('b and c cannot be linked: each switch is a vLAN')
    await page.click('text=Redo', { force: true })
    await page.waitForSelector('text=There is no later edit')
    await page.keyboard.press('Escape')
    const place = await placeOf(page, 'pc')
    await page.dblclick(node('pc'))
    await enter('r')
    await notice('the name r is taken')
    await enter('web')
    assert.equal(await placeOf(page, 'web'), place)
    await page.click('button.main:has-text("Apply")')
    await page.waitForSelector(`${node('web')}.good`)
    assert.equal(await readFile(file, 'utf8'), text.replaceAll('pc', 'web'))
    await page.click(node('r'))
    await page.keyboard.press('?')
    await page.waitForSelector('.help')
    for (const key of ['Delete', 'Escape']) await page.keyboard.press(key)
    await page.click('.panel >> text=Conditions…')
    await page.press('.panel form button', 'Backspace')
    // The editor is closed now, and the first edit opens it.
    await page.click(node('web'))
    await page.keyboard.press('Delete')
    await notice('Deleted web, a. Also removed: the check "up".')
    await gone(node('web'))
    await page.keyboard.press('Control+z')
    await page.click('[data-lan="a"] .port')
    await page.keyboard.press('F2')
    await enter('wire')
    await page.waitForSelector('[data-lan="wire"] .port')
    await page.click('[data-link="r:eth1"] .port', { button: 'right' })
    await page.click('role=menuitem[name=/Delete/]')
    await gone('[data-link="r:eth1"]')
    await page.click('[aria-label="Close the editor"]')
    await page.waitForSelector('text=net.yaml is not saved')
    await page.click('text=Draw')
    await page.click('.cm-content')
    await page.keyboard.press('x')
    for (const key of ['Control+z', 'Control+z']) await page.keyboard.press(key)
    await page.waitForSelector('[data-link="r:eth1"] .port')
    await page.keyboard.press('Control+y')
    await page.waitForSelector('.cm-content:has-text("[wire, { name: eth2, lan: c }]")')
  })

  it("saves a drawing to the user's file, unless that has changed", async () => {
    const folder = await mkdtemp(join(tmpdir(), 'violin-map-'))
    stack.defer(() => rm(folder, { recursive: true, force: true }))
    const file = join(folder, 'net.yaml')
    const text = '# Mine\nname: net\nlans:\n  a:   { subnet: 10.0.0.0/24 } # wide\nhosts:\n  pc: { lan: a }\n'
    await writeFile(file, text)
    const { page } = await open(quietDaemon(), file)
    await page.waitForSelector(node('pc'))
    await page.click('.tools >> text=Host')
    await page.mouse.click(80, 700)
    await page.click('button:text-is("Save")')
    await page.waitForSelector('text=Saved /')
    assert.equal(await readFile(file, 'utf8'), `${text}  h1: { image: router }\n`)
    await page.mouse.click(700, 700)
    await page.waitForSelector(node('h2'))
    await writeFile(file, text)
    await page.click('button:text-is("Save")')
    await page.waitForSelector('text=changed on disk, so it was not saved')
    assert.equal(await readFile(file, 'utf8'), text)
    await page.click('button.main:has-text("Apply")')
    await page.waitForSelector('text=changed on disk, so it was not applied')
    await page.click('button:text-is("Discard")')
    await page.waitForSelector(node('h1'), { state: 'detached' })
    await page.waitForSelector(node('pc'))
    // Undo ends at the file as it was loaded.
    await page.mouse.click(80, 700)
    await page.waitForSelector(node('h1'))
    await page.click('text=Undo', { clickCount: 3 })
    await page.waitForSelector(node('h1'), { state: 'detached' })
    assert.doesNotMatch(await page.locator('.cm-content').innerText(), /h1|h2/)
    await writeFile(file, `${text}  added: { lan: a }\n`)
    await page.evaluate('dispatchEvent(new Event("focus"))')
    await page.waitForSelector(node('added'))
  })
})
