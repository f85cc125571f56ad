/** All front ends show the daemon's list of problems. */
import assert from 'node:assert/strict'
import { chmodSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { test } from 'node:test'
import type { Status } from '#cli/host/status.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { clientOf, meshOf, succeeded, until } from '../../support/world.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'

const metricsAddress = '127.0.0.1:9478'
/** The machine's reason of failure has markup. */
const topology = `name: net
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts:
  a:
    lan: lan
    on: h1
    restart: never
    run: |
      echo '<img src=x>' >&2; exit 3
`

async function problemsInPython(host: LabHost): Promise<unknown> {
  const env = {
    PATH: process.env['PATH'] ?? '',
    PYTHONPATH: resolve(import.meta.dirname, '../../../python'),
    PYTHONDONTWRITEBYTECODE: '1',
    VIOLIN: host.violinArgv().join(' ')
  }
  const script = 'import json, violin; print(json.dumps(violin.connect().problems()))'
  return JSON.parse(succeeded(await host.run(['python3', '-c', script], { env })).stdout)
}

async function codesInMetrics(host: LabHost): Promise<string[]> {
  const script = `console.log(await (await fetch("http://${metricsAddress}/metrics")).text())`
  const { stdout } = succeeded(await host.run([process.execPath, '--input-type=module', '-e', script]))
  return Array.from(stdout.matchAll(/^violin_problems\{code="(.*?)".*\} 1$/gm), ([, code = '']) => code)
}

test('status, both libraries, the metrics and the dashboard have the same problems', async () => {
  await using stack = new AsyncDisposableStack()
  const lab = stack.use(await meshOf('h1', 'h2'))
  const h1 = lab.host('h1')
  await h1.stopDaemon()
  h1.presetSettings({ metrics: metricsAddress })
  await h1.startDaemon()
  await lab.waitUntilConverged()
  assert.equal((await h1.runViolin(['apply', '-'], { input: topology })).status, 1)
  chmodSync(join(h1.folder, 'identity/host.key'), 0o644)
  await lab.host('h2').killAll()

  const codes = ['secrets-exposed', 'too-few-admins', 'members-lost', 'violin-degraded']
  const { attention: all } = await until(
    'the lost host',
    async () => (await h1.json('status')) as Status,
    (status) => status.attention.some(({ code }) => code === 'members-lost')
  )
  // The kernel of this computer can add a problem.
  const expected = all.filter(({ code }) => codes.includes(code))
  assert.deepEqual(
    expected.map(({ code }) => code),
    codes
  )
  assert.deepEqual(
    expected.map(({ severity }) => severity),
    ['error', 'warning', 'warning', 'error']
  )

  const client = clientOf(h1)
  assert.deepEqual(await client.problems(), all)
  assert.deepEqual(await problemsInPython(h1), all)
  const allCodes = all.map(({ code }) => code)
  const scraped = await until(
    'the first list',
    () => codesInMetrics(h1),
    (found) => found.length > 0
  )
  assert.deepEqual(scraped.toSorted(), allCodes.toSorted())

  const { address } = await openDashboard(client.api, stack)
  const { page, errors } = await openPage(
    await openBrowser(stack),
    address,
    { width: 1280, height: 800 },
    stack
  )
  assert.equal(await page.textContent('.pages .severity.error'), String(all.length))
  await page.click('.pages >> text=Problems')
  await page.waitForSelector('.problems li')
  assert.deepEqual(await page.locator('.problems .subject code').allTextContents(), allCodes)
  assert.match(await page.innerText('.problems li:last-child'), /<img src=x>[^]*→ violin show net/)
  assert.deepEqual(errors, [])
})
