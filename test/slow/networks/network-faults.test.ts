/** A private network mends itself after the faults that months of use bring. */
import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Check, NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { meshOf, nearMs, refused, succeeded, until } from '../../support/world.ts'
import { wipe } from '../../support/joining.ts'

const lab = await Lab.create(['h1', 'h2', 'h3'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
const hostsFile = (host: LabHost): string => join(host.folder, 'hosts')

const sh = async (host: LabHost, script: string): Promise<string> =>
  succeeded(await host.run(['sh', '-ec', script])).stdout
const shown = (host: LabHost): Promise<NetworkShow> =>
  host.json('network', 'show', 'home') as Promise<NetworkShow>
const reaches = (host: LabHost, address: string): Promise<unknown> =>
  until(
    `an answer of ${address}`,
    () => host.run(['ping', '-c', '1', '-W', '1', address]),
    ({ status }) => status === 0
  )

for (const host of lab.hosts) await wipe(host)
const created = await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
const [, token = ''] = /^violin network join (\S+)$/m.exec(created) ?? []
const joinByInvite = (host: LabHost, via: LabHost): Promise<string> =>
  host.violin('network', 'join', token, '--name', host.name, '--via', via.address)
for (const host of [h2, h3]) await joinByInvite(host, h1)

test('an interface gets its address and its link back from the daemon', async () => {
  for (const damage of ['address flush dev violin0', 'link set violin0 down']) {
    await sh(h2, `ip ${damage}`)
    await reaches(h2, '10.84.3.1')
  }
})

test('another --name for a member is a warning, and renames nothing', async () => {
  await using other = await meshOf('solo')
  const solo = other.host('solo')
  for (const verb of ['create', 'join']) {
    const { stderr } = succeeded(await solo.runViolin(['network', verb, 'home', '--name', 'other']))
    assert.match(stderr, /^warning: this host keeps its name solo,.*violin rename other$/m)
  }
  assert.match(await solo.violin('hosts'), /^solo /m)
})

test('a file without `admit:` and `ipv6:` changes nothing of a private network', async () => {
  const file = '{ name: home, lans: { lan: { subnet: 10.84.3.0/24 } } }'
  assert.match(succeeded(await h1.runViolin(['plan', '-'], { input: file })).stdout, /nothing to change/)
})

test('a wider route is no clash, and a member comes back when a clash has ended', async () => {
  await h2.killAll()
  await sh(h2, `ip route add 10.0.0.0/8 via ${h1.address}; ip route add 10.84.3.0/25 dev eth0`)
  await h2.startDaemon()
  const clash = /overlaps the route 10\.84\.3\.0\/25/
  await until(
    'the reason',
    () => shown(h2),
    ({ detached }) => clash.test(detached ?? '')
  )
  refused(await h2.runViolin(['network', 'join', 'home']), clash)
  await sh(h2, 'ip route del 10.84.3.0/25')
  await reaches(h2, '10.84.3.1')
  await sh(h2, 'ip route del 10.0.0.0/8')
})

test('a clash that appears later is reported, and leaves no trace', async () => {
  for (const route of ['10.84.3.0/25', '10.84.3.0/24']) {
    // The second one replaces the route of the interface.
    await sh(h2, `ip route replace ${route} dev eth0`)
    await until(
      'the reason',
      () => shown(h2),
      ({ detached }) => detached?.includes(`overlaps the route ${route} (eth0)`) === true
    )
    if (route.endsWith('/24')) {
      const { checks } = JSON.parse((await h2.runViolin(['doctor', '--json'])).stdout) as { checks: Check[] }
      const { ok, detail = '' } = checks.find(({ name }) => name === 'private network home') ?? {}
      assert.deepEqual([ok, detail.includes(route)], [false, true])
    }
    await sh(h2, `ip route del ${route} dev eth0`)
    await reaches(h2, '10.84.3.1')
    await until(
      'no reason',
      () => shown(h2),
      ({ detached }) => detached === null
    )
  }
})

test('the route to a site moves to its second router, and needs no owner', async () => {
  for (const router of [h1, h3]) {
    await sh(router, 'echo 1 >/proc/sys/net/ipv4/ip_forward; ip address add 192.168.7.9/24 dev lo')
    await router.violin('network', 'join', 'home', '--route', '192.168.7.0/24')
  }
  await h2.violin('network', 'join', 'home', '--accept-routes')
  assert.match(await sh(h2, 'ip route get 192.168.7.9'), /via 10\.84\.3\.1 /)
  await sh(h2, `printf 'link set violin0 down\\nlink set violin0 up\\n' | ip -batch -`)
  await reaches(h2, '192.168.7.9')
  cpSync(join(h1.folder, 'identity'), join(h2.folder, 'backup'), { recursive: true })
  await wipe(h1)
  await reaches(h2, '192.168.7.9')
  await h2.violin('network', 'join', 'home', '--no-accept-routes')
  assert.doesNotMatch(await sh(h2, 'ip route show table all; ip rule'), /proto 218/)
  refused(
    await h3.runViolin(['network', 'join', 'home', '--route', '192.168.8.0/24']),
    /h1 cannot be reached/
  )
})

test('the creator gets its address again from a copy of its identity', async () => {
  cpSync(join(h2.folder, 'backup'), join(h1.folder, 'identity'), { recursive: true })
  await h1.startDaemon()
  await until(
    'the record',
    () => h1.violin('network', 'list'),
    (text) => text.includes('run `violin network join home`')
  )
  await h1.stopDaemon()
  await h1.startDaemon()
  await h1.violin('network', 'join', 'home')
  await reaches(h2, '10.84.3.1')
})

test('the successor of a revoked host gets its name and its address', async () => {
  await wipe(h3)
  await h1.violin('revoke', 'h3', '--yes')
  await until(
    'a record without h3',
    () => shown(h2),
    ({ members }) => members.length === 2
  )
  await until(
    'a hosts file without h3',
    () => readFile(hostsFile(h2), 'utf8'),
    (text) => !text.includes('h3')
  )
  await joinByInvite(h3, h1)
  const { name, address } = (await shown(h3)).members.find(({ self }) => self) ?? {}
  assert.deepEqual([name, address], ['h3', '10.84.3.3'])
  await reaches(h2, '10.84.3.3')
})

test('a second host with the owner key admits members while the creator is off', async () => {
  await h3.violin('network', 'leave', 'home')
  await h2.stopDaemon()
  cpSync(join(h1.folder, 'identity', 'owner.key'), join(h2.folder, 'identity', 'owner.key'))
  await h2.startDaemon()
  await h1.killAll()
  await until(
    'the network of h2',
    () => h3.violin('network', 'list'),
    (text) => /^home +can join/m.test(text)
  )
  await h3.violin('network', 'join', 'home')
  await reaches(h3, '10.84.3.2')
})
