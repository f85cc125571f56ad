/** Two sites behind NATs keep working as one network after their only public member is gone. */
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { unanswered } from '../../support/failures.ts'
import { until } from '../../support/world.ts'
import { pingMember } from '../../support/nat/pairs.ts'
import { Sites } from '../../support/nat/sites.ts'

const sites = await Sites.create([
  { nat: 'cone', hosts: ['home'] },
  { nat: 'cone', hosts: ['office', 'laptop'] },
  { nat: 'public', hosts: ['server'] }
])
after(() => sites[Symbol.asyncDispose]())
const [home, office, laptop, server] = sites.lab.hosts as [LabHost, LabHost, LabHost, LabHost]
const addresses = { server: '10.84.3.1', home: '10.84.3.2', office: '10.84.3.3', laptop: '10.84.3.4' }

const reaches = (host: LabHost, name: keyof typeof addresses): Promise<unknown> =>
  until(
    `an answer of ${name} on ${host.name}`,
    () => host.run(['sh', '-c', `ip neigh flush all; ping -c 1 -W 1 ${addresses[name]}`]),
    ({ status }) => status === 0
  )
const invite = async (host: LabHost, ...flags: readonly string[]): Promise<string> =>
  ((await host.json('invite', ...flags)) as { token: string }).token

/** Waits until the daemon of a host is connected to another one, and no member relays that. */
const connects = (host: LabHost, other: LabHost): Promise<unknown> =>
  until(
    `a connection of ${host.name} to ${other.name}`,
    () => host.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.some(({ name, rttMs, via }) => name === other.name && rttMs !== null && via === null)
  )

for (const host of sites.lab.hosts)
  writeFileSync(join(host.folder, 'settings.json'), JSON.stringify({ hostsFile: join(host.folder, 'hosts') }))
await server.violin('network', 'create', 'net', '--name', 'server', '--subnet', '10.84.3.0/24')
await home.violin('network', 'join', await invite(server), '--name', 'home')
await office.violin('network', 'join', await invite(server, '--role', 'admin'), '--name', 'office')
await reaches(office, 'home')
await until(
  'a direct path',
  () => pingMember(office, home),
  ({ frames }) => frames?.[0]?.path === 'direct'
)
await server.violin('migrate', 'net/lan', '--to', 'home')
server.disconnect()
await server.killAll()

test('the daemons connect through the trunk of their hosts', async () => {
  await Promise.all([connects(office, home), connects(home, office)])
})

test('a host that joins at one site exchanges packets with both sites', async () => {
  await laptop.violin('network', 'join', await invite(office), '--name', 'laptop')
  await Promise.all([reaches(laptop, 'office'), reaches(laptop, 'home')])
})

test('a daemon that restarts connects again, and a host that reboots gets new keys', async () => {
  await Promise.all([office.killDaemon(), laptop.killAll()])
  await Promise.all([office.startDaemon(), laptop.startDaemon()])
  await Promise.all([connects(office, home), reaches(laptop, 'home')])
})

test('a revocation reaches the other site', async () => {
  await office.violin('revoke', 'laptop', '--yes')
  await until(
    'the revocation at home',
    () => home.json('hosts') as Promise<HostRow[]>,
    (rows) => rows.every(({ name }) => name !== 'laptop')
  )
  unanswered(await laptop.run(['ping', '-c', '1', '-W', '1', addresses.home]))
})
