/** The dashboard of a running lab: what it does to entities, and what it shows while the host of a vSwitch is killed. */
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import { after, before, describe, it } from 'node:test'
import type { FrameLocator, Page } from 'playwright-core'
import { connectApi } from '#api/client.ts'
import type { EventRow, ShowEntity } from '#api/results.ts'
import type { ConditionName } from '#core/spec/link/conditions.ts'
import { serveDashboard } from '#web/ui/server.ts'
import type { Lab } from '#test-mesh/lab.ts'
import { hasFailed, isAnswered } from '../../support/failures.ts'
import { recordTime } from '../../support/time-limits.ts'
import { apply, exec, meshOf, show, until } from '../../support/world.ts'
import { openBrowser, openPage } from './browser.ts'

/** Longest time until the page shows that a host is gone and another one switches. */
const promisedMs = 500

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [s1, s2] }
hosts:
  a: { lan: lan1, on: p1, ip: 10.0.0.1 }
  b: { lan: lan1, on: s1, ip: 10.0.0.2 }
`

describe('the dashboard of a running lab', { timeout: 180_000 }, () => {
  const stack = new AsyncDisposableStack()
  let lab: Lab
  let page: Page
  let errors: readonly string[]
  before(async () => {
    lab = stack.use(await meshOf('p1', 's1', 's2'))
    const user = lab.host('p1')
    await apply(user, topology)
    const { api } = user
    const service = connectApi(api)
    const dashboard = stack.use(await serveDashboard({ service, api, port: 0, opened: () => undefined }))
    const browser = await openBrowser(stack)
    const opened = await openPage(browser, dashboard.address, { width: 1280, height: 800 }, stack)
    ;({ page, errors } = opened)
    await page.waitForSelector('[data-entity="b"].good')
  })
  after(() => stack.disposeAsync())

  it('opens consoles, saves captures and changes links', async () => {
    await page.click('[data-entity="a"]')
    await page.click('.panel >> text=Capture')
    await page.waitForSelector('[aria-label="Filter packets"]:focus')
    await page.press('[data-entity="a"]', 'c')
    const terminal = page.frameLocator('iframe.console')
    await terminal.locator('.xterm-screen').waitFor()
    await page.keyboard.type('ping -c 2 10.0.0.2\n')
    await terminal.locator('text=2 packets transmitted').waitFor()
    await page.click('[aria-label="Capture of a:eth0"][role=tab]')
    // The capture may have started after the first pings.
    const replies = async (): Promise<number> => {
      await exec(lab.host('p1'), 'net/a', 'ping', '-c', '1', '10.0.0.2')
      return page.locator('[data-protocol="ICMP"] >> text=echo reply').count()
    }
    await until('a listed reply', replies, (count) => count > 0)
    await page.locator('[data-protocol="ICMP"] >> text=echo reply').first().click()
    const marked = async (): Promise<string> => (await page.locator('.hex mark').allTextContents()).join('')
    await page.click('.packet [role=option]:has-text("Source 10.0.0.2")')
    assert.equal(await marked(), '0a000002')
    await page.keyboard.press('ArrowDown')
    assert.equal(await marked(), '0a000001')
    await page.keyboard.press('Escape')
    await page.waitForSelector('.packet', { state: 'detached' })
    await page.keyboard.press('Enter')
    await page.click('.packet .hex > * >> nth=12')
    await page.waitForSelector('.packet [aria-selected=true] >> text=Type')
    const [download] = await Promise.all([page.waitForEvent('download'), page.click('.panel >> text=Save')])
    const bytes = await readFile(await download.path())
    // A section header, then frames of the pings.
    assert.equal(bytes.readUInt32LE(0), 0x0a0d0d0a)
    assert.ok(bytes.includes(Buffer.from([10, 0, 0, 1, 10, 0, 0, 2])))
    await page.click('.panel >> text=Conditions…')
    await page.fill('[aria-label="a:eth0"] [name=delay]', '20ms')
    await page.keyboard.press('Enter')
    const delay = async (): Promise<string | undefined> =>
      (await show(lab.host('p1'), 'net')).entities.find(({ name }) => name === 'a')?.nics[0]?.link['delay']
    await until('a delay', delay, (text) => text === '20ms')
    await page.click('text=What happened')
    await page.waitForSelector('.event >> text=sets a:eth0 (delay 20ms)')
    assert.deepEqual(errors, [])
  })

  it('keeps the sessions of hidden consoles, and sends them their new size', async () => {
    const consoleOf = (entity: string): FrameLocator => page.frameLocator(`[title="Console of ${entity}"]`)
    let marks = 0
    /** Returns the output of a command, which the terminal's echo of the command does not match. */
    const run = async (entity: string, command: string): Promise<string> => {
      await consoleOf(entity).locator('textarea:focus').waitFor({ state: 'attached' })
      await page.keyboard.type(`echo "${++marks}"=$(${command})=\n`)
      const line = consoleOf(entity).locator('.xterm-rows > div', { hasText: new RegExp(`^${marks}=.*=`) })
      return (await line.innerText()).split('=')[1] ?? ''
    }
    const rowsOf = async (entity: string): Promise<number> => Number.parseInt(await run(entity, 'stty size'))
    await page.click('[data-entity="b"]')
    await page.keyboard.press('c')
    const shell = await run('b', 'echo $$')
    const before = await rowsOf('b')
    await page.click('[role=tab][aria-label="Console of a"]')
    const { x, y } = (await page.locator('.panes .handle').boundingBox()) ?? assert.fail()
    await page.mouse.move(x + 300, y + 5)
    await page.mouse.down()
    await page.mouse.move(x + 300, y - 145)
    await page.mouse.up()
    await page.click('.pages >> text=Mesh')
    await page.click('.mesh .pages >> text=VIOLINs')
    await page.click('[role=tab][aria-label="Console of a"]')
    await consoleOf('a').locator('textarea:focus').waitFor({ state: 'attached' })
    for (const key of ['Control+]', 'ArrowRight']) {
      await page.keyboard.press(key)
      await page.waitForSelector(`[aria-label="Console of ${key === 'ArrowRight' ? 'b' : 'a'}"]:focus`)
    }
    await page.keyboard.press('Enter')
    await consoleOf('b').locator(`text=1=${shell}=`).waitFor()
    assert.equal(await run('b', 'echo $$'), shell)
    const larger = await until(
      'more rows',
      () => rowsOf('b'),
      (rows) => rows > before
    )
    await page.press('.panes .handle', 'ArrowDown')
    await page.click('[role=tab][aria-label="Console of b"]')
    await until(
      'fewer rows',
      () => rowsOf('b'),
      (rows) => rows < larger
    )
    await page.press('[role=tab][aria-label="Console of b"]', 'Delete')
    await page.waitForSelector('[title="Console of b"]', { state: 'detached' })
    await until(
      'the end of the shell',
      () => exec(lab.host('p1'), 'net/b', 'kill', '-0', shell),
      (outcome) => hasFailed(outcome, /No such process/)
    )
    await page.click('text=What happened')
    assert.deepEqual(errors, [])
  })

  it('cuts, restores and shapes a link, and stops and starts a machine', async () => {
    const answers = async (): Promise<boolean> =>
      isAnswered(await exec(lab.host('p1'), 'net/a', 'ping', '-c', '1', '-W', '1', '10.0.0.2'))
    const entity = async (name: string): Promise<ShowEntity | undefined> =>
      (await show(lab.host('p1'), 'net')).entities.find((one) => one.name === name)
    await page.click('[data-link="a:eth0"] em')
    await page.click('.panel button:text-is("Cut")')
    await page.waitForSelector('text=The link of a:eth0 is cut')
    await page.waitForSelector('.link.cut em >> text=cut')
    assert.equal(await answers(), false)
    await page.click('.panel >> text=Restore')
    await page.waitForSelector('text=The link of a:eth0 is restored')
    await until('an answer', answers, Boolean)
    await page.click('.panel >> text=Unplug')
    await page.waitForSelector('.link.cut em >> text=unplugged')
    await page.click('.panel >> text=Restore')
    await page.waitForSelector('.link.cut', { state: 'detached' })
    const form = page.locator('[aria-label="b:eth0"]')
    await form.locator('text=Clear').press('Enter')
    await page.waitForSelector('[role=alert] >> text=This end has no conditions')
    const chosen = { distribution: 'normal', discipline: 'codel', ecn: 'true' }
    const typed = {
      delay: '2ms',
      jitter: '1ms',
      loss: '1%',
      duplicate: '2%',
      reorder: '3%',
      rate: '5mbit',
      queue: '50',
      seed: '7',
      bursts: '1% 25%',
      corrupt: '0.1%',
      target: '6ms',
      interval: '90ms'
    }
    const all: Record<ConditionName | 'seed', string> = { ...typed, ...chosen, trace: 'lte.csv' }
    for (const [word, value] of Object.entries(chosen))
      await form.locator(`[name=${word}]`).selectOption(value)
    await form
      .locator('[name=trace]')
      .setInputFiles({ name: all.trace, mimeType: 'text/csv', buffer: Buffer.from('time,rate\n0,5\n1,8\n') })
    for (const [word, value] of Object.entries({ ...typed, loss: 'much' }))
      await form.locator(`[name=${word}]`).fill(value)
    await page.keyboard.press('Enter')
    await form.locator('text=Not a valid loss: write it as 1%, or 0').waitFor()
    assert.deepEqual((await entity('b'))?.nics[0]?.link, {})
    await form.locator('[name=loss]').fill(all.loss)
    await form.locator('button:text-is("Set")').click()
    await page.waitForSelector('text=The link of b:eth0 changed')
    assert.deepEqual((await entity('b'))?.nics[0]?.link, all)
    await form.locator('button:text-is("Send")').click()
    await form.locator('[name=discipline]').selectOption('pie')
    await form.locator('button:text-is("Set")').click()
    await form.locator('text=Both ways').click()
    await form.locator('text=Also: send discipline pie, receive discipline codel').waitFor()
    await form.locator('text=Clear').click()
    await until(
      'a plain link',
      () => entity('b'),
      (b) => Object.keys(b?.nics[0]?.link ?? all).length === 0
    )
    await page.click('[data-entity="b"]')
    await page.click('.panel button:text-is("Stop")')
    await page.waitForSelector('[data-entity="b"].stopped')
    assert.equal(await answers(), false)
    await page.click('.panel button:text-is("Start")')
    await page.waitForSelector('.message >> text=b runs')
    await until('an answer', answers, Boolean)
    assert.deepEqual(errors, [])
  })

  it('restarts and moves an entity, and moves a vSwitch', async () => {
    const entity = async (): Promise<ShowEntity | undefined> =>
      (await show(lab.host('p1'), 'net')).entities.find(({ name }) => name === 'c')
    const move = async (title: string, to: string): Promise<void> => {
      await page.click(`[title="${title}"]`)
      await page.click(`[aria-label="${title}"] >> text=${to}`)
    }
    await page.keyboard.press('Escape')
    await page.keyboard.press('e')
    await page.click('.cm-line >> text=/^ {2}b:/')
    await page.keyboard.press('End')
    await page.keyboard.type('\nc: { lan: lan1, env: { A: b } }')
    await page.click('text=Apply 1')
    await page.waitForSelector('[data-entity="c"].good')
    await page.keyboard.press('Escape')
    await page.click('text=Edit')
    await page.click('[data-entity="c"]')
    await page.click('.panel >> text=Restart')
    await page.waitForSelector('text=c runs again')
    const before = (await entity())?.host
    const to = ['s1', 's2'].find((name) => name !== before) as string
    await move('Move c to another host', to)
    await page.waitForSelector(`text=c runs on ${to}`)
    assert.equal((await entity())?.host, to)
    await page.click('text=By host')
    await page.click('.lan >> text=lan1')
    // If s1 started more slowly, s2 has the vSwitch.
    const { active } = (await show(lab.host('p1'), 'net')).lans[0]?.vswitch ?? {}
    for (const next of active === 's2' ? ['s1', 's2', 's1'] : ['s2', 's1']) {
      await move('Move the vSwitch of lan1', next)
      await page.waitForSelector(`text=${next} switches lan1`)
    }
    assert.deepEqual(errors, [])
  })

  it('draws the path between the two other hosts', async () => {
    await page.click('.pages >> text=Mesh')
    await page.hover('[data-drawn-host="s1"] button')
    await page.waitForSelector('[data-drawn-host="s2"] .full.direct >> text=/\\d ms/')
    assert.equal(await page.locator('.ring .faint .direct line').count(), 3)
    await page.click('.mesh .pages >> text=VIOLINs')
  })

  it('shows a failover', async () => {
    await until(
      'an active and a standby',
      async () => (await show(lab.host('p1'), 'net')).lans[0]?.vswitch,
      (vswitch) => vswitch?.active === 's1' && vswitch.standby === 's2'
    )
    const killedAt = Date.now()
    const shown = Promise.all(
      ['.column.silent', '.trail'].map(async (sign) => {
        // This looks in every frame; `waitForSelector` soon pauses for 500 ms.
        await page.waitForFunction(
          (selector) => Reflect.get(globalThis, 'document').querySelector(selector) !== null,
          sign
        )
        return Date.now() - killedAt
      })
    )
    await lab.host('s1').killAll()
    const times = await shown
    recordTime('dashboard shows a killed host', Math.max(...times), promisedMs)
    await page.waitForSelector('[data-entity="b"].broken')
    assert.deepEqual(errors, [])
  })

  it('lists the lost host in the events of the VIOLIN, and so after a reload', async () => {
    const events = async (): Promise<EventRow[]> => {
      const rows: EventRow[] = []
      for await (const row of connectApi(lab.host('p1').api).events({ follow: false, violin: 'net' }))
        rows.push(row)
      return rows
    }
    await until('the loss of s1', events, (rows) => rows.some(({ kind }) => kind === 'host-lost'))
    assert.doesNotMatch(JSON.stringify(await events()), /nobody is/)
    await page.reload()
    await page.waitForSelector('.event[aria-disabled] >> text=s1 is down')
  })

  it('creates and withdraws invites, and revokes a member', async () => {
    const admin = lab.host('p1')
    const service = connectApi(admin.api)
    const openUses = async (): Promise<number[]> =>
      (await service.invites({})).map(({ uses }) => uses).filter((uses) => uses > 70)
    await page.context().grantPermissions(['clipboard-read', 'clipboard-write'])
    await page.click('.pages >> text=Mesh')
    for (const uses of [71, 72]) {
      await page.fill('.invites input', String(uses))
      await page.click('text=Create invite')
      await page.waitForSelector(`tr:has-text("${uses} members") .badge`)
    }
    assert.deepEqual(
      (await openUses()).toSorted((a, b) => a - b),
      [71, 72]
    )
    await page.click('tr:has-text("71 members") >> text=Withdraw')
    await page.waitForSelector('text=71 members', { state: 'detached' })
    assert.deepEqual(await openUses(), [72])
    await page.click('text=Copy token')
    await page.waitForSelector('text=Copied')
    const token = await page.evaluate<string>('navigator.clipboard.readText()')
    assert.equal(await page.innerText('.token code'), `violin join --start ${token}`)
    await service.cancelInvite({ token })
    assert.deepEqual(await openUses(), [])
    await page.click('[aria-label="Revoke s2"]')
    await page.click('dialog .danger')
    await page.waitForSelector('[data-member="s2"]', { state: 'detached' })
    assert.ok((await service.hosts({})).every(({ name }) => name !== 's2'))
    assert.deepEqual(errors, [])
  })

  it('reports a vLAN without a vSwitch, once all its eligible hosts are gone', async () => {
    await page.click('.mesh .pages >> text=VIOLINs')
    await page.waitForSelector('text=lan1 without a vSwitch')
    assert.deepEqual(errors, [])
  })
})
