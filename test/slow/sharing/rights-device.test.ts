/**
 * Generated from the row `device` of the threat model. A device has only its tunnel, so it tries each method at each
 * port of its portal, which is also the admin and the owner of the network.
 */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { type Method, methodPath } from '#api/methods.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { Device } from '../../support/nat/device.ts'
import { methodsIn } from '../../support/rights/methods.ts'
import { columns, isAllowed } from '../../support/rights/table.ts'
import { clientOf, nearMs, succeeded, until } from '../../support/world.ts'

const lab = await Lab.create(['portal', 'phone'].map((name) => ({ name, delayMs: nearMs })))
const [portal, phone] = lab.hosts as [LabHost, LabHost]
const device = new Device(phone)
after(async () => {
  await device.down()
  await lab[Symbol.asyncDispose]()
})
const portalAddress = '10.84.3.1'
const metricsPort = '9464'
mkdirSync(portal.folder, { recursive: true, mode: 0o700 })
const settings = { hostsFile: null, metrics: `127.0.0.1:${metricsPort}` }
writeFileSync(join(portal.folder, 'settings.json'), JSON.stringify(settings))

/** Prints the URLs among its arguments that give any answer in HTTP. It closes its side, so that no server waits for more. */
const probe = `
for (const url of process.argv.slice(1).map((text) => new URL(text))) {
  const socket = require('node:net').connect(url.port, url.hostname)
  socket.end('POST ' + url.pathname + ' HTTP/1.1\\r\\nHost: portal\\r\\nContent-Length: 2\\r\\n\\r\\n{}')
  const answer = await require('node:stream/consumers').text(socket).catch(() => '')
  if (answer.startsWith('HTTP/')) console.log(url.href)
}`

async function answering(from: LabHost, urls: readonly string[]): Promise<string[]> {
  const { stdout } = succeeded(
    await from.run([process.execPath, '-e', `(async () => {${probe}})()`, ...urls])
  )
  return stdout.split('\n').filter(Boolean)
}

test('a device can do what the table says at the ports of its portal, and reads no metrics', async () => {
  await portal.violin('network', 'create', 'home', '--name', 'portal', '--subnet', '10.84.3.0/24')
  await device.up(await portal.violin('network', 'device', 'add', 'home', 'phone'))
  await until(
    'an answer over TCP in the tunnel',
    () => device.run('dig', '+tcp', '+short', 'portal.home.violin'),
    ({ stdout }) => stdout === `${portalAddress}\n`
  )
  const metrics = [`http://127.0.0.1:${metricsPort}/metrics`]
  await until(
    'the metrics on the portal itself',
    () => answering(portal, metrics),
    ({ length }) => length === 1
  )
  const { stdout } = succeeded(await portal.run(['ss', '--no-header', '--listening', '--tcp', '--numeric']))
  // Port 53 is redirected to one of the others.
  const ports = [...new Set(stdout.match(/(?<=:)\d+(?=\s)/g)), '53']
  assert.ok(ports.includes(metricsPort), stdout)

  const { api } = clientOf(portal)
  const state = async (): Promise<unknown> => [
    (await api.show({ name: 'home' })).version,
    await api.invites({})
  ]
  const before = await state()
  const urlsOf = (path: string): string[] => ports.map((port) => `http://${portalAddress}:${port}${path}`)
  const urls = columns.map((column) => methodsIn(column).flatMap((one) => urlsOf(methodPath(one as Method))))
  const answered = await answering(phone, [...urls.flat(), ...urlsOf('/metrics')])
  const allowed = columns.flatMap((column, index) => (isAllowed('device', column) ? (urls[index] ?? []) : []))
  assert.deepEqual(answered, allowed)
  assert.deepEqual(await state(), before)
})
