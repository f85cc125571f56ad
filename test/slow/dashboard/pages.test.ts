/** The mesh page and the packet list in Chromium, over a daemon in memory. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, afterEach, before, describe, it } from 'node:test'
import type { Browser, Page, WebSocketRoute } from 'playwright-core'
import type { HostRow } from '#api/results.ts'
import { sectionBlock } from '#frame/pcapng.ts'
import { blockOf, frameWith } from '../../packet/frames.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { idOf, type ScriptedMesh, scriptMesh } from './members.ts'
import { campus, scriptedDaemon } from './network.ts'

const desktop = { width: 1280, height: 800 }

describe('the pages of the dashboard', { timeout: 120_000 }, () => {
  const stack = new AsyncDisposableStack()
  let browser: Browser
  before(async () => void (browser = await openBrowser(stack)))
  after(() => stack.disposeAsync())
  afterEach(() => Promise.all(browser.contexts().map((context) => context.close())))

  /** Opens the mesh page of a daemon without a VIOLIN. */
  const openMesh = async (
    count: number,
    change: (host: HostRow) => HostRow = (host) => host
  ): Promise<{ page: Page; errors: readonly string[]; mesh: ScriptedMesh }> => {
    const daemon = scriptedDaemon([])
    const mesh = scriptMesh(daemon, count)
    mesh.hosts = mesh.hosts.map(change)
    const opened = await openPage(browser, (await openDashboard(daemon, stack)).address, desktop, stack)
    await opened.page.click('.pages >> text=Mesh')
    await opened.page.waitForSelector('[data-member="laptop"]')
    return { ...opened, mesh }
  }

  it('lists and filters 500 members, and the members of a private network', async () => {
    const markup = '<img src=x>\u202e'
    const { page, errors } = await openMesh(500, (host) =>
      host.name === 'seattle' ? { ...host, version: markup } : host
    )
    const listed = (): Promise<string[]> => page.locator('[data-member] b').allTextContents()
    assert.deepEqual((await listed()).slice(0, 3), ['princeton', 'washington', 'purdue'])
    assert.equal((await listed()).length, 50)
    assert.match(
      await page.innerText('[data-member="laptop"]'),
      /alive\s+relayed by purdue\s+53 ms\s+0\.5\.0/
    )
    assert.ok((await page.innerText('[data-member="seattle"]')).includes('<img src=x>\\u202e'))
    await page.click('.members >> text=Show more')
    await page.waitForSelector('text=100 of 500')
    await page.fill('[aria-label="Filter members"]', 'student-499')
    await page.waitForSelector('[data-member="student-499"]')
    assert.deepEqual(await listed(), ['student-499'])
    await page.click('.networks summary')
    assert.match(await page.innerText('.networks tbody tr'), /purdue\s+10\.70\.1\.2.*relayed by washington/s)
    assert.deepEqual(errors, [])
  })

  it('revokes a member only after a confirmation that states the consequences', async () => {
    const { page, mesh } = await openMesh(6)
    await page.click('[aria-label="Revoke chicago"]')
    await page.waitForSelector(
      `dialog >> text=also revokes hosts that it admitted: seattle (${idOf('seattle')})`
    )
    await page.waitForSelector('dialog >> text=this ends lab of chicago')
    // The focus is on Cancel.
    await page.keyboard.press('Enter')
    await page.waitForSelector('dialog', { state: 'detached' })
    assert.equal(mesh.hosts.length, 6)
    await page.click('[aria-label="Revoke chicago"]')
    await page.click('dialog .danger')
    await page.waitForSelector('[data-member="seattle"]', { state: 'detached' })
    await page.waitForSelector('text=Revoked chicago, seattle.')
    await page.click('[aria-label="Revoke washington"]')
    await page.waitForSelector('dialog >> text=this would revoke the admin purdue')
    assert.ok(await page.isDisabled('dialog .danger'))
    assert.equal(mesh.hosts.length, 4)
  })

  it('offers neither invites nor revocations on a plain member', async () => {
    const { page } = await openMesh(6, (host) => (host.self ? { ...host, role: 'member' } : host))
    await page.waitForSelector('text=Only admins invite and revoke')
    assert.equal(await page.locator('.mesh main button:not(.ring *)').count(), 0)
  })

  it('lists, pauses, filters, bounds and saves the packets of a capture', async () => {
    const dashboard = await openDashboard(scriptedDaemon([campus]), stack)
    const { page, errors } = await openPage(browser, dashboard.address, desktop, stack)
    const sockets = { log: Promise.withResolvers(), capture: Promise.withResolvers<WebSocketRoute>() }
    await page.routeWebSocket(/./, (route) =>
      route.onMessage((message) => {
        if (message === 'end') void route.close({ code: 1_000 })
        else sockets[JSON.parse(String(message)).kind as keyof typeof sockets].resolve(route)
      })
    )
    await page.waitForSelector('[data-entity="bob"]')
    await page.reload()
    await page.click('[data-entity="bob"]')
    // The panel opens a socket of its own, for the machine's log.
    await sockets.log.promise
    await page.click('.panel >> text=Capture')
    const socket = await sockets.capture.promise
    const sent: Buffer[] = []
    const send = (...blocks: Uint8Array[]): void => {
      sent.push(Buffer.concat(blocks))
      socket.send(sent.at(-1) as Buffer)
    }
    const block = (text: string): Uint8Array => blockOf(frameWith(text), 1_800_000_000_000_000 + sent.length)
    const rows = page.locator('.packets [data-protocol]')
    send(sectionBlock('violin'))
    send(block('who has'))
    const [time = '', ...cells] = (await rows.innerText()).split('\n')
    assert.match(time, /^\d\d:\d\d:00\.000001$/)
    assert.deepEqual(cells, ['10.0.0.1', '10.0.0.2', 'ARP', '42', 'who has 10.0.0.2? tell 10.0.0.1'])
    const filter = page.getByLabel('Filter packets')
    await page.keyboard.type('ip.addr==10.0.0.1')
    await page.waitForSelector('text=The filter is not applied')
    assert.equal(await rows.count(), 1)
    await filter.fill('http')
    await page.waitForSelector('text=is searched as text')
    await filter.fill('')
    const asked = page.waitForEvent('dialog')
    await page.evaluate('setTimeout(() => location.reload())')
    assert.equal((await asked).type(), 'beforeunload')
    await (await asked).dismiss()
    await page.click('text=Pause')
    send(...Array<Uint8Array>(10_500).fill(block(' is at ')), block('query'))
    await page.waitForSelector('text=10,502 packets')
    assert.equal(await rows.count(), 1)
    await page.click('text=Resume')
    await page.waitForSelector('[aria-rowcount="10001"] [data-protocol="DNS"]')
    assert.ok((await rows.count()) < 50)
    // Scrolling back pauses the list.
    await page.hover('[data-protocol="DNS"]')
    await page.mouse.wheel(0, -2_000)
    await page.waitForSelector('text=Resume')
    await page.fill('[aria-label="Filter packets"]', 'port 53')
    await page.waitForSelector('[aria-rowcount="2"] [data-protocol="DNS"]')
    const [download] = await Promise.all([page.waitForEvent('download'), page.click('text=Stop and save')])
    assert.equal(download.suggestedFilename(), 'campus-bob-eth0.pcapng')
    assert.ok((await readFile(await download.path())).equals(Buffer.concat(sent)))
    await page.click('[aria-label="Close the capture of bob:eth0"]')
    await page.waitForSelector('.packets', { state: 'detached' })
    assert.deepEqual(errors, [])
  })
})
