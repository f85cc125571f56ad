/** A join of a network with `--approve` is a request that waits for the owner. */
import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Problem } from '#core/status/problems/problem.ts'
import { openOrRepair } from '#store/level.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { emptyHosts } from '../../support/joining.ts'
import { clientOf, refused, succeeded, until } from '../../support/world.ts'
import { openBrowser, openDashboard, openPage } from '../dashboard/browser.ts'

const lab = await emptyHosts(2)
after(() => lab[Symbol.asyncDispose]())
const [office, laptop] = lab.hosts as [LabHost, LabHost]

const create = (name: string, subnet: string): Promise<string> =>
  office.violin('network', 'create', name, '--approve', '--subnet', subnet, '--name', 'office', '--no-lend')
const ask = async (...words: string[]): Promise<void> =>
  refused(await laptop.runViolin(['network', 'join', ...words]), /has asked office with the key 12D3KooW/)
const requestsOn = async (host: LabHost): Promise<Problem[]> =>
  (await clientOf(host).api.problems({})).problems.filter(({ code }) => code.startsWith('join-'))
const untilNoRequest = (host: LabHost): Promise<unknown> =>
  until(
    'the end of the request',
    () => requestsOn(host),
    (rows) => rows.length === 0
  )
const untilReached = (address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => office.run(['ping', '-c', '1', '-W', '1', address]),
    ({ status }) => status === 0
  )

async function restart(host: LabHost): Promise<void> {
  await host.killDaemon()
  await host.startDaemon()
}

/** Makes the requests in the store of a stopped daemon a day older. */
async function age(host: LabHost, section: 'sent-join-requests' | 'received-join-requests'): Promise<void> {
  const { store } = await openOrRepair(join(host.folder, 'store'))
  const changes = store.entries(section).map(({ key, value }) => {
    const row = JSON.parse(Buffer.from(value).toString()) as { until: number }
    return { section, key, value: Buffer.from(JSON.stringify({ ...row, until: row.until - 24 * 3600_000 })) }
  })
  assert.notEqual(changes.length, 0)
  await store.write(changes, { sync: true })
  await store.close()
}

const [token = ''] = /violin1-\S+/.exec(await create('home', '10.84.3.0/24')) ?? []

test('the owner sees a waiting host with its key, in `status` and in the dashboard', async () => {
  await ask(token, '--name', 'laptop', '--ip', '10.84.3.77', '--lend')
  const { id } = await clientOf(laptop).api.about({})
  const command = `violin offer home/lan --to ${id}`
  assert.match(await office.violin('status'), new RegExp(`laptop asks to join.*${command}`, 's'))
  assert.match(await laptop.violin('status'), new RegExp(`waits for approval.*${id}`, 's'))
  assert.match(await laptop.violin('network', 'list'), /^home +awaits approval/m)
  assert.doesNotMatch(await laptop.violin('events'), /network-not-joined/)
  await using stack = new AsyncDisposableStack()
  const { address } = await openDashboard(clientOf(office).api, stack)
  const window = { width: 1280, height: 720 }
  const { page, errors } = await openPage(await openBrowser(stack), address, window, stack)
  await page.click('.pages >> text=Mesh')
  await page.getByText('1 waiting').click()
  await page.getByText(command).waitFor()
  await page.click('.mesh .pages >> text=Problems')
  await page.getByText(`laptop asks to join, with the key ${id}`).waitFor()
  assert.deepEqual(errors, [])
})

test('a request survives both daemons, and its join completes with its options after the approval', async () => {
  await laptop.killDaemon()
  await restart(office)
  const [request] = await requestsOn(office)
  const [, words = ''] = /`violin (offer .*?)`/.exec(request?.remedy ?? '') ?? []
  await office.violin(...words.split(' '))
  assert.deepEqual(await requestsOn(office), [])
  await laptop.startDaemon()
  await untilReached('10.84.3.77')
  assert.deepEqual(await requestsOn(laptop), [])
})

test('a refused host stops asking, and cannot ask again until an offer', async () => {
  await create('lab', '10.85.3.0/24')
  await ask('lab', '--no-lend')
  assert.equal((await laptop.violin('settings', 'get', 'allow')).trim(), '[]')
  const { stderr } = succeeded(await office.runViolin(['offer', 'lab/lan', '--to', 'laptop', '--withdraw']))
  assert.match(stderr, /refused the request of laptop to join lab/)
  await restart(laptop)
  await until(
    'the refusal',
    () => laptop.violin('events'),
    (text) => /lab has refused this host/.test(text)
  )
  refused(await laptop.runViolin(['network', 'join', 'lab']), /the owner of lab has refused this host/)
  for (const host of lab.hosts) assert.deepEqual(await requestsOn(host), [])
  await office.violin('offer', 'lab/lan', '--to', 'laptop')
  await laptop.violin('network', 'join', 'lab')
})

test('`network leave` withdraws only the named request, and an approval ends the other at once', async () => {
  await create('one', '10.86.3.0/24')
  await create('two', '10.87.3.0/24')
  for (const name of ['one', 'two']) await ask(name)
  assert.match(succeeded(await laptop.runViolin(['network', 'leave', 'one'])).stderr, /no longer tries/)
  assert.deepEqual(
    (await requestsOn(office)).map(({ name }) => name),
    ['private network two']
  )
  for (const name of ['one', 'two']) await office.violin('offer', `${name}/lan`, '--to', 'laptop')
  await untilReached('10.87.3.2')
  assert.match(await laptop.violin('network', 'list'), /^one +can join/m)
})

test('a request expires on each host, also while the other one is off', async () => {
  await create('late', '10.88.3.0/24')
  await ask('late')
  for (const host of lab.hosts) await host.stopDaemon()
  await age(office, 'received-join-requests')
  await age(laptop, 'sent-join-requests')
  await office.startDaemon()
  assert.deepEqual(await requestsOn(office), [])
  await office.stopDaemon()
  await laptop.startDaemon()
  await untilNoRequest(laptop)
  await until(
    'the event',
    () => laptop.violin('events'),
    (text) => /request to join late has expired/.test(text)
  )
})
