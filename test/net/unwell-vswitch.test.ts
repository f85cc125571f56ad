/** Two hosts need the relay of a public member, and their vSwitch is at the home of a fourth. */
import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import type { HostPing } from '#api/results.ts'
import type { LabHost } from '#lab/host.ts'
import { apply, inside, until } from '../e2e/world.ts'
import { describePath, firstPing, startMesh } from './nat/pairs.ts'
import { measureRate } from './nat/rate.ts'
import { Sites } from './nat/sites.ts'

const sites = await Sites.create([
  { nat: 'public', hosts: ['office'] },
  { nat: 'cone', hosts: ['home'] },
  { nat: 'symmetric', hosts: ['phone'] },
  { nat: 'symmetric', hosts: ['train'] }
])
after(() => sites[Symbol.asyncDispose]())
const [office, home, phone, train] = sites.lab.hosts as [LabHost, LabHost, LabHost, LabHost]

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [home] }
hosts:
  a: { lan: lan1, on: phone, ip: 10.0.0.1 }
  b: { lan: lan1, on: train, ip: 10.0.0.2 }
`

before(async () => {
  await startMesh(sites)
  await apply(office, topology)
  assert.notEqual(await firstPing(phone, 'net'), null)
  await until(
    'a relayed path',
    async () => JSON.parse((await phone.runViolin(['ping', 'train', '--json'])).stdout) as HostPing,
    ({ frames }) => frames.map(describePath).join() === 'relayed by office'
  )
})

test('a transfer does not pass the slow uplink of the vSwitch', async (context) => {
  const measure = () => measureRate({ host: phone, ip: '10.0.0.1' }, { host: train, ip: '10.0.0.2' }, 3)
  sites.limitUplink(phone, 60)
  const healthy = await measure()
  // Only the bytes of the second transfer count.
  sites.freeUplink(phone)
  sites.limitUplink(phone, 60)
  sites.limitUplink(home, 2)
  const slow = await measure()
  const [sent, passed] = [sites.freeUplink(phone), sites.freeUplink(home)]
  context.diagnostic(`${healthy} Mb/s with a healthy vSwitch, ${slow} Mb/s with a slow one`)
  // A transfer through the vSwitch would make both counts similar. Its host also sends 565 kB to measure each path.
  assert.ok(slow !== null && passed < 0.2 * sent, `the vSwitch sent ${passed} of ${sent} bytes`)
})

test('pings are answered while the site of the vSwitch loses 15 % of its packets', async (context) => {
  sites.setLoss(home, 15)
  context.after(() => sites.setLoss(home, 0))
  const output = await inside(phone, 'net/a', 'ping', '-c', '200', '-i', '0.05', '-W', '1', '10.0.0.2')
  const answered = Number(/(\d+) packets received/.exec(output)?.[1])
  context.diagnostic(`${answered} of 200 pings`)
  assert.ok(answered > 196)
})

test('`ping` and `show` name the relay of a shortcut', async () => {
  assert.match(await phone.violin('ping', 'train'), /^frames of net: relayed by office/m)
  assert.match(await office.violin('show', 'net'), /^(phone – train|train – phone) +relayed by office/m)
})
