/** Access rules for two devices with the stock `wg-quick`, which enter through the same portal. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connectApi } from '#api/client.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { isAnswered } from '../../support/failures.ts'
import { Device } from '../../support/nat/device.ts'
import { apply, nearMs, until } from '../../support/world.ts'

const lab = await Lab.create(['h1', 'phone', 'tablet'].map((name) => ({ name, delayMs: nearMs })))
const [h1, phone, tablet] = lab.hosts as [LabHost, LabHost, LabHost]
const devices = [new Device(phone), new Device(tablet)] as const
after(async () => {
  for (const device of devices) await device.down()
  await lab[Symbol.asyncDispose]()
})
mkdirSync(h1.folder, { recursive: true, mode: 0o700 })
writeFileSync(join(h1.folder, 'settings.json'), JSON.stringify({ hostsFile: null }))

const answers = async (from: LabHost, address: string): Promise<boolean> =>
  isAnswered(await from.run(['ping', '-c', '1', '-W', '2', '-s', '2000', address]))
const reaches = (from: LabHost, address: string): Promise<boolean> =>
  until(`an answer of ${address}`, () => answers(from, address), Boolean)

test('a portal enforces the rules for its devices, also between two of them, and still answers their DNS', async () => {
  await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  for (const device of devices)
    await device.up(await h1.violin('network', 'device', 'add', 'home', device.host.name))
  await reaches(tablet, '10.84.3.2')
  const rules = 'access: { rules: [{ from: phone, to: [h1, tablet], ports: icmp }] }'
  await apply(h1, (await h1.violin('network', 'export', 'home')) + rules)
  const api = connectApi(h1.api)
  const [toPhone = [], toTablet = []] = (await api.devices({ violin: 'home' })).map(
    ({ addresses }) => addresses
  )
  assert.equal(toTablet.length, 2)
  for (const address of ['10.84.3.1', ...toTablet]) await reaches(phone, address)
  const denied = [answers(h1, '10.84.3.2'), ...['10.84.3.1', ...toPhone].map((one) => answers(tablet, one))]
  assert.deepEqual(await Promise.all(denied), [false, false, false, false])
  const { drops } = (await api.networkRules({ name: 'home' })).access ?? {}
  assert.deepEqual([drops?.unmatched, drops?.forged], [4, 0])
  const { stdout } = await devices[1].run('dig', '+short', 'h1.home.violin')
  assert.equal(stdout, '10.84.3.1\n')
})
