/** Private networks with hosts of the previous release, and from the folders of earlier ones. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { NetworkShow } from '#api/results.ts'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, nearMs, show, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const reachesOwner = (host: LabHost, address = '10.84.3.1'): Promise<unknown> =>
  until(
    'an answer',
    () => host.run(['ping', '-c', '1', '-W', '2', address]),
    ({ status }) => status === 0
  )

/** Creates the network `home` on the first host, and joins the second one. */
async function createHome(h1: LabHost, h2: LabHost): Promise<void> {
  for (const { folder } of [h1, h2]) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  await h2.violin('network', 'join', token, '--name', 'h2', '--via', h1.address)
}

async function rebootUpgraded(host: LabHost): Promise<void> {
  await host.killAll()
  host.program = violinProgram()
  await host.startDaemon()
}

test('a private network works after an upgrade of a running member, and after the way back', async () => {
  using release = unpackRelease(oldestPeer)
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  h1.program = h2.program = release.program
  await createHome(h1, h2)
  for (const program of [violinProgram(), release.program]) {
    await h2.stopDaemon()
    h2.program = program
    await h2.startDaemon()
    await reachesOwner(h2)
    await h2.violin('network', 'leave', 'home')
    await h2.violin('network', 'join', 'home')
    await reachesOwner(h2)
  }
})

test('a private network of release 0.2.0 names its older member, and works once that is upgraded', async () => {
  using release = unpackRelease('0.2.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  h1.program = h2.program = release.program
  await createHome(h1, h2)
  // The upgraded creator makes the record permanent, and writes into it who may join.
  const version = async (): Promise<number> => (await show(h2, 'home')).version
  const before = await version()
  await rebootUpgraded(h1)
  await until('the next version', version, (now) => now > before)
  assert.match((await show(h1, 'home')).restrictions?.join() ?? '', /^h2 runs code of a release before/)
  await rebootUpgraded(h2)
  await reachesOwner(h2)
  // The network has IPv6 only when its owner asks for it.
  const shown = (): Promise<NetworkShow> => h1.json('network', 'show', 'home') as Promise<NetworkShow>
  assert.equal((await shown()).ipv6, undefined)
  await h1.violin('network', 'ipv6', 'home')
  await reachesOwner(h2, (await shown()).members[0]?.ipv6 ?? '')
})

test('a private network admits no older host', async () => {
  using release = unpackRelease('0.4.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  lab.host('h2').program = release.program
  await assert.rejects(createHome(lab.host('h1'), lab.host('h2')), /h2 runs code of a release before/)
})

test('a member of release 0.3.0 loses the routes that it never accepted, and keeps its subnet', async () => {
  using release = unpackRelease('0.3.0')
  using next = unpackRelease('0.4.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  h1.program = next.program
  h2.program = release.program
  await createHome(h1, h2)
  const fileWith = (subnet: string): string => `name: home
lans: { lan: { subnet: ${subnet} }, public: { subnet: 198.51.100.0/24 } }
dns: { records: { git.home.violin: h1 } }
routers: { gate: { driver: netns, on: h1, nics: [lan, public] } }`
  const routes = async (): Promise<string> => (await h2.run(['ip', 'route'])).stdout
  await apply(h1, fileWith('10.84.3.0/24'))
  await until('the public route', routes, (text) => text.includes('198.51.100.0/24'))
  await rebootUpgraded(h2)
  await reachesOwner(h2)
  await until(
    'the record that the older release has kept',
    () => h2.run('dig +short +tries=1 -p 253 @10.84.3.2 git.home.violin'.split(' ')),
    ({ stdout }) => stdout === '10.84.3.1\n'
  )
  assert.doesNotMatch(await routes(), /198\.51\.100/)
  await apply(h1, fileWith('10.84.0.0/16'))
  await reachesOwner(h2)
  assert.match(await routes(), /^10\.84\.3\.0\/24 dev violin0/m)
})
