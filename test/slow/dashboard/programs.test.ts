/** The program and the log of a machine in the dashboard. */
import assert from 'node:assert/strict'
import { PassThrough } from 'node:stream'
import { after, test } from 'node:test'
import type { Page } from 'playwright-core'
import type { Show } from '#api/results.ts'
import type { ProgramStatus } from '#core/status/program.ts'
import { crashNotice } from '#core/status/reasons.ts'
import { maxLogLength } from '#web/ui/logs.ts'
import { apply, clientOf, inside, sharedMesh } from '../../support/world.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { scriptedDaemon } from './network.ts'
import { ring } from './shapes.ts'

const desktop = { width: 1280, height: 800 }
const home = (await sharedMesh()).host('p1')
const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const browser = await openBrowser(stack)

async function openPanel(address: string, machine: string): Promise<Page> {
  const { page } = await openPage(browser, address, desktop, stack)
  await page.click(`[data-entity="${machine}"]`)
  return page
}

function withProgram(program: ProgramStatus): Show {
  const facts = { program, command: ['node', 'my server.js'], image: 'shop', memoryMiB: 256 }
  return { ...ring, entities: ring.entities.map((one) => (one.name === 'r1' ? { ...one, ...facts } : one)) }
}

test('the end of a program shows in the panel and on the map, and refreshes the problems', async () => {
  const daemon = scriptedDaemon([withProgram({ state: 'running', exitStatus: null, restarts: 0 })])
  const page = await openPanel((await openDashboard(daemon, stack)).address, 'r1')
  assert.match(
    await page.innerText('.facts'),
    /^Program\s+node 'my server.js'\s+runs\s+Image\s+shop\s+Memory\s+256 MiB$/
  )

  // The next regular request would come after 15 s.
  const refreshed = page.waitForRequest(/problems$/, { timeout: 5_000 })
  daemon.change(withProgram({ state: 'exited', exitStatus: 3, restarts: 0 }))
  await refreshed
  assert.equal(await page.innerText('.facts .broken'), 'exited with status 3')
  assert.equal(await page.locator('.node.broken[data-entity="r1"] .badge').count(), 1)

  daemon.change(withProgram({ state: 'running', exitStatus: 3, restarts: 1 }))
  await page.waitForSelector('.facts >> text=runs after 1 restart; last exited with status 3')
  assert.equal(await page.locator('.node.broken').count(), 0)
})

test('a fault shows in the panel and on the map, and is no failure', async () => {
  const killed = withProgram({ state: 'killed', exitStatus: 137, restarts: 0 })
  const faults = { program: 'killed', clockOffsetS: -5 } as const
  const entities = killed.entities.map((one) => (one.name === 'r1' ? { ...one, faults } : one))
  const page = await openPanel(
    (await openDashboard(scriptedDaemon([{ ...killed, entities }]), stack)).address,
    'r1'
  )
  assert.match(await page.innerText('.panel'), /the program of r1 is killed[^]*the clock of r1 is 5s behind/)
  assert.match((await page.getAttribute('.node[data-entity="r1"]', 'title')) ?? '', /r1 is killed/)
  assert.equal(await page.locator('.node[data-entity="r1"] .badge').count(), 1)
  assert.equal(await page.locator('.node.broken').count(), 0)
})

test('the commands in a reason show as code, and markup stays text', async () => {
  const warnings = ['run `<img src=x>`', "cannot link `a' to `b'"]
  const crash = { state: 'pending', reason: crashNotice, faults: { isCrashed: true }, warnings } as const
  const entities = ring.entities.map((one) => (one.name === 'r1' ? { ...one, ...crash } : one))
  const { address } = await openDashboard(scriptedDaemon([{ ...ring, entities }]), stack)
  const page = await openPanel(address, 'r1')
  await page.waitForSelector('.reason')
  assert.deepEqual(await page.locator('.reason code').allTextContents(), [
    'violin fault resume',
    '<img src=x>'
  ])
  assert.equal(await page.locator('.reason').last().textContent(), warnings[1])
  await page.click('.panel .close')
  assert.match(await page.innerText('.ill'), /its power is cut until violin fault resume/)
  assert.doesNotMatch(await page.innerText('header'), /`/)
})

test('the health of a program shows in the header, on the map and in the panel', async () => {
  const program = { state: 'running', exitStatus: null, restarts: 0 } as const
  const daemon = scriptedDaemon([withProgram({ ...program, health: 'starting', isPending: true })])
  const page = await openPanel((await openDashboard(daemon, stack)).address, 'r1')
  assert.equal(await page.innerText('.summary'), 'r1 starts its health check has not passed yet')
  daemon.change(withProgram({ ...program, health: 'unhealthy', checkOutput: 'connection refused' }))
  await page.waitForSelector('.summary.broken >> text=r1 is unhealthy')
  assert.equal(await page.locator('.node.broken[data-entity="r1"] .badge').count(), 1)
  assert.match(await page.innerText('.facts'), /Health\s+unhealthy: connection refused/)
})

test('partitions and delays show on the map and in the summary, until they end', async () => {
  const faults = [
    { from: ['r1', 'r2'], to: ['r3', 'r4'] },
    { from: ['r1'], to: ['r2'], oneWay: true, delay: '40ms' } as const
  ]
  const daemon = scriptedDaemon([ring])
  const { page } = await openPage(browser, (await openDashboard(daemon, stack)).address, desktop, stack)
  await page.waitForSelector('[data-entity="r1"]')
  daemon.change({ ...ring, faults })
  assert.equal(
    await page.innerText('.map .faults'),
    'partition between r1,r2 and r3,r4\nHeal\ndelay 40ms from r1 to r2\nHeal'
  )
  assert.match(await page.innerText('header'), /partition between r1,r2 and r3,r4, and 1 more fault/)
  daemon.change(ring)
  await page.waitForSelector('.map .faults', { state: 'detached' })
  assert.doesNotMatch(await page.innerText('header'), /partition/)
})

test('the page opens no log in a VIOLIN of another owner', async () => {
  const daemon = scriptedDaemon([ring])
  const rows = await daemon.list({})
  daemon.list = async () => rows.map((row) => ({ ...row, mine: false }))
  const page = await openPanel((await openDashboard(daemon, stack)).address, 'r1')
  await page.waitForSelector('.facts')
  assert.equal(await page.locator('.log').count(), 0)
})

test('the log keeps its lines while the machine is unreachable', async () => {
  const daemon = scriptedDaemon([ring])
  const lines = new PassThrough({ objectMode: true })
  const print = (text: string): boolean => lines.write({ lines: [{ at: '', machine: 'r1', text }] })
  daemon.logs = () => lines
  const page = await openPanel((await openDashboard(daemon, stack)).address, 'r1')
  print('first')
  await page.waitForSelector('.log >> text=first')
  daemon.change({ ...ring, entities: ring.entities.map((one) => ({ ...one, state: 'unreachable' })) })
  await page.waitForSelector('.panel .state >> text=Unreachable')
  daemon.change(ring)
  await page.waitForSelector('.panel .state >> text=Running')
  assert.equal(await page.textContent('.log'), 'first\n')
  print('second')
  await page.waitForSelector('.log >> text=first second')
})

test('the log of a virtual machine is live text, and continues after a restart', async () => {
  const topology = `name: app
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan, driver: uml, on: p2, run: "printf '<img src=x>\\\\033[2J \\\\033[1;32mstarted\\\\033[0m\\\\n'" }
`
  await apply(home, topology)
  const sh = (script: string): Promise<string> => inside(home, 'app/a', 'sh', '-c', script)
  const dashboard = await openDashboard(clientOf(home).api, stack)
  const first = await openPanel(dashboard.address, 'a')
  await first.waitForSelector('.log >> text=started')
  assert.equal(await first.textContent('.log'), '<img src=x>\\x1b[2J started\n')
  const second = await openPanel(dashboard.address, 'a')
  await second.waitForSelector('.log >> text=started')

  await first.click('.panel .close')
  await sh('seq 50000 >/run/violin/output.script')
  await second.waitForSelector('.log >> text=50000')
  assert.equal((await second.textContent('.log'))?.length, maxLogLength)

  await home.violin('restart', 'app/a', '--yes')
  await second.waitForSelector('.log >> text=started')
  // A reopened log would have only the last 200 lines.
  assert.match((await second.textContent('.log')) ?? '', /^49000$/m)
})
