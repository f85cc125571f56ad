/** Makes the pictures of docs/guides/dashboard.md. Run by `npm run pictures`. */
import { join } from 'node:path'
import { blockOf, samples } from '../packet/frames.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { scriptMesh } from './members.ts'
import { campus, campusFailover, campusShortcuts, scriptedDaemon } from './network.ts'

const folder = join(import.meta.dirname, '../../docs/pictures')
const size = { width: 1280, height: 740 }
/** Time for cards and pills to reach their places. */
const settleMs = 700

await using stack = new AsyncDisposableStack()
const browser = await openBrowser(stack)
const daemon = scriptedDaemon([campus])
// The host that fails and the new host of its vSwitches have no shortcuts.
daemon.paths = campusShortcuts.filter(
  ({ hosts }) => !hosts.includes('chicago') && !hosts.includes('washington')
)
const dashboard = await openDashboard(daemon, stack)

const { page } = await openPage(browser, dashboard.address, size, stack)
await page.waitForSelector('.lan i:not(:empty)')
for (const show of campusFailover().slice(0, 2)) {
  daemon.change(show)
  await page.waitForTimeout(40)
}
await page.waitForSelector('.trail', { state: 'attached' })
await page.waitForTimeout(settleMs)
await page.screenshot({ path: join(folder, 'dashboard-failover.png') })

daemon.change(campus)
daemon.paths = campusShortcuts
await page.waitForSelector('.summary >> text=All 12 entities run')
await page.keyboard.press('e')
await page.click('.cm-line >> text=alice')
await page.keyboard.press('End')
await page.keyboard.type('\ndave: { lan: office, ip: 10.0.2.20 }')
await page.waitForSelector('.plan >> text=add dave')
await page.click('.cm-line >> text=bench3')
await page.keyboard.press('Control+Shift+K')
await page.waitForSelector('.plan >> text=remove bench3')
// Long enough for the arrows to disappear.
await page.waitForTimeout(6_000)
await page.screenshot({ path: join(folder, 'dashboard-edit.png') })

const dark = await openPage(browser, dashboard.address, { ...size, theme: 'dark' }, stack)
await dark.page.click('[data-entity="r-dc"]')
await dark.page.waitForSelector('.lan i:not(:empty)')
// Long enough for a curve.
await dark.page.waitForTimeout(12_000)
await dark.page.screenshot({ path: join(folder, 'dashboard-router.png') })

const tabs = (await openPage(browser, dashboard.address, size, stack)).page
await tabs.routeWebSocket(/./, (socket) => {
  socket.send(Buffer.concat(samples.map(({ frame }, place) => blockOf(frame, 1.8e15 + place * 13_217))))
})
await tabs.waitForSelector('[data-entity="r-dc"]')
await tabs.reload()
await tabs.click('[data-entity="r-dc"]')
await tabs.click('.panel >> text=Capture')
await tabs.waitForSelector('[data-protocol]')
await tabs.locator('footer').screenshot({ path: join(folder, 'dashboard-packets.png') })

scriptMesh(daemon, 16)
await tabs.click('.pages >> text=Mesh')
await tabs.click('text=Create invite')
await tabs.click('.networks summary')
await tabs.waitForSelector('.networks tbody tr')
await tabs.screenshot({ path: join(folder, 'dashboard-mesh.png') })
