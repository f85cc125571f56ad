/** The owner of a private network changes its file. A member installs only what was typed on its own host. */
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'
import type { NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { apply, meshOf, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('owner', 'member')
after(() => lab[Symbol.asyncDispose]())
const owner = lab.host('owner')
const member = lab.host('member')
const hostsFile = join(member.folder, 'hosts')

const shown = async (): Promise<NetworkShow> => (await member.json('network', 'show', 'home')) as NetworkShow
const installed = async (host: LabHost): Promise<string> =>
  succeeded(await host.run(['sh', '-c', 'ip -brief address; ip route show table all'])).stdout +
  (host === member ? readFileSync(hostsFile, 'utf8') : '')
const hasInstalled = (host: LabHost, pattern: RegExp): Promise<string> =>
  until(
    `${pattern.source} on ${host.name}`,
    () => installed(host),
    (text) => pattern.test(text)
  )
const warns = (pattern: RegExp): Promise<NetworkShow> =>
  until(pattern.source, shown, ({ warnings = [] }) => pattern.test(warnings.join()))
const ping = (address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => member.run(['ping', '-c', '1', '-W', '1', address]),
    ({ status }) => status === 0
  )

/** Applies a file without waiting, because a member may refuse its part. */
async function change(lan: string): Promise<void> {
  const file = join(owner.folder, 'home.yaml')
  writeFileSync(file, `name: home\nadmit: members\nlans: { lan: { ${lan} } }\n`)
  await owner.violin('apply', file, '--no-wait', '--yes')
}

before(async () => {
  writeFileSync(hostsFile, '')
  await member.violin('settings', 'set', 'hostsFile', hostsFile)
  await owner.violin('network', 'create', 'home', '--subnet', '10.70.2.0/24', '--no-ipv6')
  await member.violin('network', 'join', 'home')
})

test('a member routes to another vLAN only with --accept-routes, and never to a public one', async () => {
  await apply(
    owner,
    `name: home
admit: members
lans:
  lan: { subnet: 10.70.2.0/24 }
  public: { subnet: 198.51.100.0/24, ipv6: '2001:db8:1::/64' }
  site: { subnet: 192.168.9.0/24 }
routers: { gate: { driver: netns, on: owner, nics: [lan, public, site] } }
hosts: { bank: { driver: netns, on: owner, lan: public } }
`
  )
  await hasInstalled(member, /gate\.home/)
  await ping('10.70.2.1')
  assert.doesNotMatch(await installed(member), /198\.51\.100|192\.168\.9|2001:db8:1:/)
  await warns(/routes to the other vLANs are not used; .*--accept-routes/)
  await member.violin('network', 'join', 'home', '--accept-routes')
  await ping('192.168.9.1')
  assert.doesNotMatch(await installed(member), /198\.51\.100|2001:db8:1:/)
  assert.deepEqual(
    new Set((await shown()).installedRoutes),
    new Set([
      { to: '10.70.2.0/24', via: null },
      { to: '192.168.9.0/24', via: '10.70.2.3' }
    ])
  )
  assert.match(await member.violin('network', 'show', 'home'), /^192\.168\.9\.0\/24 +10\.70\.2\.3$/m)
})

test('a member keeps the subnets that it joined, also after a restart, until it joins again', async () => {
  await change('subnet: 10.70.2.0/24, ipv6: "fd00:7::/64"')
  await hasInstalled(member, /fd00:7::\/64 dev violin0/)
  await change('subnet: 10.70.0.0/16, ipv6: "fd00::/16"')
  await hasInstalled(owner, /10\.70\.0\.0\/16 dev violin0/)
  await warns(/the subnet 10\.70\.0\.0\/16, which this host has not joined/)
  await member.stopDaemon()
  await member.startDaemon()
  for (const address of ['10.70.2.1', 'fd00:7::1']) await ping(address)
  assert.doesNotMatch(await installed(member), /\/16\b/)
  await member.violin('network', 'join', 'home')
  await hasInstalled(member, /10\.70\.0\.0\/16 dev violin0/)
  await ping('10.70.2.1')
})
