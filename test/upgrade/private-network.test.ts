/** The interface of a private network comes back when daemon and slice are of different releases. */
import assert from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { NetworkShow } from '#api/results.ts'
import { doorLeaseMs } from '#daemon/doors/lease.ts'
import { type LabHost, type Outcome, violinProgram } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { apply, killSlices, nearMs, refused, show, succeeded, until } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

const reachesOwner = (host: LabHost, address = '10.84.3.1'): Promise<unknown> =>
  until(
    'an answer',
    () => host.run(['ping', '-c', '1', '-W', '2', address]),
    ({ status }) => status === 0
  )

test('a private network works after an upgrade from 0.2.0, and after the way back', async () => {
  using release = unpackRelease('0.2.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const [h1, h2] = [lab.host('h1'), lab.host('h2')]
  for (const host of lab.hosts) {
    host.program = release.program
    mkdirSync(host.folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  await h2.violin('network', 'join', token, '--name', 'h2', '--via', h1.address)
  const restart = async (program: string): Promise<void> => {
    await h2.stopDaemon()
    h2.program = program
    await h2.startDaemon()
    await reachesOwner(h2)
  }
  await restart(violinProgram())
  // The old slice closes its TAP with the daemon, which leaves a lease without an interface.
  await restart(violinProgram())
  const leases = (): string[] => readdirSync(join(h2.folder, 'doors'))
  assert.deepEqual(leases(), ['violin0'])
  const link = async (): Promise<string> => (await h2.run(['ip', 'link', 'show', 'violin0'])).stdout
  const former = await link()
  killSlices(h2)
  await until('a new slice', link, (now) => now.includes('LOWER_UP') && now !== former)
  await reachesOwner(h2)
  // The old daemon does not renew the lease of the new slice's door.
  await restart(release.program)
  await until(
    'the end of the lease',
    () => Promise.resolve(leases()),
    (all) => all.length === 0,
    2 * doorLeaseMs
  )
  await reachesOwner(h2)
  // The upgraded creator makes the record permanent, and writes into it who may join. The older member still leaves and joins.
  const version = async (): Promise<number> => (await show(h2, 'home')).version
  const before = await version()
  await h1.stopDaemon()
  h1.program = violinProgram()
  await h1.startDaemon()
  await until('the next version', version, (now) => now > before)
  await h2.violin('network', 'leave', 'home')
  await h2.violin('network', 'join', 'home')
  await reachesOwner(h2)
  // The network has IPv6 only when its owner asks for it.
  const shown = (): Promise<NetworkShow> => h1.json('network', 'show', 'home') as Promise<NetworkShow>
  assert.equal((await shown()).ipv6, undefined)
  await h1.violin('network', 'ipv6', 'home')
  await reachesOwner(h2, (await shown()).members[0]?.ipv6 ?? '')
})

test('a member of release 0.2.0 makes a join and a new name depend on the owner', async () => {
  using release = unpackRelease('0.2.0')
  await using lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
  const [h1, h2, h3, h4] = [lab.host('h1'), lab.host('h2'), lab.host('h3'), lab.host('h4')]
  h2.program = release.program
  for (const { folder } of lab.hosts) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: join(folder, 'hosts') }))
  }
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  const joining = ({ name }: LabHost, via: LabHost): string[] => [
    'network',
    'join',
    token,
    '--name',
    name,
    '--via',
    via.address
  ]
  for (const host of [h2, h3]) await host.violin(...joining(host, h1))
  await h3.violin('rename', 'cafe')
  await until(
    'the new name on the older host',
    () => Promise.resolve(readFileSync(join(h2.folder, 'hosts'), 'utf8')),
    (text) => text.includes('10.84.3.3 cafe.home.violin')
  )
  await reachesOwner(h3)
  await reachesOwner(h2, ((await h1.json('network', 'show', 'home')) as NetworkShow).members[0]?.ipv6 ?? '')
  await h1.killAll()
  // With the invite, `network join` would keep trying for minutes.
  await h4.violin(...joining(h4, h3).slice(1))
  await h4.startDaemon()
  refused(
    await h4.runViolin(['network', 'join', 'home']),
    /until violin is upgraded on h2, .* h1 cannot be reached/
  )
  refused(await h3.runViolin(['rename', 'h3']), /the older release on h2 would keep the name cafe/)
  const { stdout, stderr } = succeeded(await h3.runViolin(['network', 'leave', 'home']))
  assert.match(stdout + stderr, /the older release on h2 lists this host until an owner signs/)
  await h1.startDaemon()
  await until(
    'no name on the older host',
    () => Promise.resolve(readFileSync(join(h2.folder, 'hosts'), 'utf8')),
    (text) => !text.includes('cafe')
  )
  await reachesOwner(h2)
})

for (const [version, word, sites] of [
  ['0.2.0', 'access:', ''],
  ['0.3.0', 'access: sites:', 'sites: { h2: 192.168.7.0/24 },']
] as const)
  test(`access rules refuse a member of release ${version}, and replace its slice after the upgrade: ${word}`, async () => {
    using release = unpackRelease(version)
    await using lab = await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs })))
    const [h1, h2, h3] = [lab.host('h1'), lab.host('h2'), lab.host('h3')]
    h2.program = h3.program = release.program
    for (const { folder } of lab.hosts) {
      mkdirSync(folder, { recursive: true, mode: 0o700 })
      writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
    }
    const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
    const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
    const joins = (host: LabHost): Promise<Outcome> =>
      host.runViolin(['network', 'join', token, '--name', host.name, '--via', h1.address])
    succeeded(await joins(h2))
    const input = `${await h1.violin('network', 'export', 'home')}access: { ${sites} rules: [{ from: h2, to: h1 }] }\n`
    refused(await h1.runViolin(['apply', '-'], { input }), new RegExp(`h2 would not understand .${word}`))
    await h2.stopDaemon()
    h2.program = violinProgram()
    await h2.startDaemon()
    await reachesOwner(h2)
    const reachesMember = async (): Promise<boolean> =>
      (await h1.run(['ping', '-c', '2', '-W', '2', '10.84.3.2'])).status === 0
    assert.ok(await reachesMember())
    await until(
      'the rules',
      () => h1.runViolin(['apply', '-'], { input }),
      ({ status }) => status === 0
    )
    await reachesOwner(h2)
    assert.ok(!(await reachesMember()))
    assert.match(await h2.violin('events'), /cannot enforce access rules/)
    refused(await joins(h3), /h3 would not enforce the access rules of home/)
  })

test('a member of release 0.3.0 loses the routes that it never accepted, and keeps its subnet', async () => {
  using release = unpackRelease('0.3.0')
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const [h1, h2] = [lab.host('h1'), lab.host('h2')]
  h2.program = release.program
  for (const { folder } of lab.hosts) {
    mkdirSync(folder, { recursive: true, mode: 0o700 })
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ hostsFile: null }))
  }
  const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
  const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
  await h2.violin('network', 'join', token, '--name', 'h2', '--via', h1.address)
  const fileWith = (subnet: string): string => `name: home
lans: { lan: { subnet: ${subnet} }, public: { subnet: 198.51.100.0/24 } }
dns: { records: { git.home.violin: h1 } }
routers: { gate: { driver: netns, on: h1, nics: [lan, public] } }`
  const routes = async (): Promise<string> => (await h2.run(['ip', 'route'])).stdout
  const restart = async (program: string): Promise<void> => {
    await h2.stopDaemon()
    h2.program = program
    await h2.startDaemon()
    await reachesOwner(h2)
  }
  await apply(h1, fileWith('10.84.3.0/24'))
  await until('the public route', routes, (text) => text.includes('198.51.100.0/24'))
  await restart(violinProgram())
  await until(
    'the record that the older release has kept',
    () => h2.run('dig +short +tries=1 -p 253 @10.84.3.2 git.home.violin'.split(' ')),
    ({ stdout }) => stdout === '10.84.3.1\n'
  )
  assert.doesNotMatch(await routes(), /198\.51\.100/)
  await apply(h1, fileWith('10.84.0.0/16'))
  await reachesOwner(h2)
  assert.match(await routes(), /^10\.84\.3\.0\/24 dev violin0/m)
  await restart(release.program)
})
