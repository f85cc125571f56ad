/** Members join, leave and rename themselves while the owner of their private network is off. */
import assert from 'node:assert/strict'
import { cpSync, lstatSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow, NetworkShow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { failed } from '../../support/failures.ts'
import { nearMs, refused, show, succeeded, until } from '../../support/world.ts'
import { wipe } from '../../support/joining.ts'

const lab = await Lab.create(['h1', 'h2', 'h3', 'h4'].map((name) => ({ name, delayMs: nearMs })))
after(() => lab[Symbol.asyncDispose]())
const h1 = lab.host('h1')
const h2 = lab.host('h2')
const h3 = lab.host('h3')
const h4 = lab.host('h4')
const hostsFile = (host: LabHost): string => join(host.folder, 'hosts')

/** Waits until the hosts file of a host has exactly these members, each as `NAME LAST-BYTE-OF-ADDRESS`. */
function lists(host: LabHost, ...members: readonly string[]): Promise<unknown> {
  const listed = (): string[] =>
    Array.from(
      readFileSync(hostsFile(host), 'utf8').matchAll(/^10\.84\.3\.(\d+) (\S+)\.home\.violin/gm),
      ([, last, name]) => `${name} ${last}`
    )
  return until(
    `${members.join(', ')} on ${host.name}`,
    () => Promise.resolve(listed().toSorted().join()),
    (now) => now === members.toSorted().join()
  )
}

const reaches = (host: LabHost, last: number): Promise<unknown> =>
  until(
    `an answer of 10.84.3.${last} on ${host.name}`,
    () => host.run(['ping', '-c', '1', '-W', '1', `10.84.3.${last}`]),
    ({ status }) => status === 0
  )
const invite = async (host: LabHost, ...flags: readonly string[]): Promise<string> =>
  ((await host.json('invite', ...flags)) as { token: string }).token
const joinAs = (host: LabHost, name: string, invitation: string, via: LabHost): Promise<string> =>
  host.violin('network', 'join', invitation, '--name', name, '--via', via.address)

for (const host of lab.hosts) await wipe(host)
await h1.violin('network', 'create', 'home', '--name', 'h1', '--subnet', '10.84.3.0/24')
await joinAs(h2, 'h2', await invite(h1, '--role', 'admin'), h1)
succeeded(await h2.run(['sh', '-c', 'echo 1 >/proc/sys/net/ipv4/ip_forward']))
await h2.violin('network', 'join', 'home', '--route', '192.168.7.0/24', '--route', '192.168.8.0/24')
await joinAs(h3, 'h3', await invite(h1), h1)
await h1.violin('network', 'create', 'office', '--approve', '--subnet', '10.85.3.0/24')
await h1.violin('offer', 'office/lan', '--to', 'h3')
// The records of a shared network are merged, which must keep what the owner adopts.
await h1.violin('share', 'home', '--with', 'h2', '--role', 'viewer')
await h1.killAll()
const token = await invite(h2, '--uses', '50')

test('a new host joins, and gets an address and a name', async () => {
  await joinAs(h4, 'h4', token, h2)
  for (const host of [h2, h3, h4]) await lists(host, 'h1 1', 'h2 2', 'h3 3', 'h4 4')
  await Promise.all([reaches(h4, 3), reaches(h2, 4)])
})

test('a member drops a route by itself, but needs the owner for a new one', async () => {
  await h2.violin('network', 'join', 'home', '--route', '192.168.7.0/24')
  const { members } = (await h4.json('network', 'show', 'home')) as NetworkShow
  assert.deepEqual(
    members.flatMap(({ routes }) => routes),
    ['192.168.7.0/24']
  )
  refused(
    await h2.runViolin(['network', 'join', 'home', '--route', '192.168.9.0/24']),
    /only the owner of the private network can approve a route, and h1 cannot be reached/
  )
})

test('a network with --approve admits nobody, and the error names the owner', async () => {
  refused(await h3.runViolin(['network', 'join', 'office']), /only the owner .* h1 cannot be reached/)
})

test('a host is renamed everywhere, unless the name is in use', async () => {
  refused(await h3.runViolin(['rename', 'h4']), /another host is named h4/)
  await h3.violin('rename', 'cafe')
  for (const host of [h2, h3]) await lists(host, 'h1 1', 'h2 2', 'cafe 3', 'h4 4')
  await reaches(h4, 3)
  assert.ok(((await h2.json('hosts')) as HostRow[]).some(({ name }) => name === 'cafe'))
  refused(await h4.runViolin(['rename', 'h3']), /h3 is in use in the private network home/)
})

test('a member leaves, and joins again', async () => {
  await h3.violin('network', 'leave', 'home')
  await lists(h2, 'h1 1', 'h2 2', 'h4 4')
  failed(await h3.run(['ip', 'link', 'show', 'violin0']), /does not exist/)
  await h3.violin('network', 'join', 'home')
  await lists(h2, 'h1 1', 'h2 2', 'cafe 3', 'h4 4')
  await reaches(h3, 4)
})

test('a clone cannot remove the original, and takes a new identity', async () => {
  await wipe(h4)
  await h2.violin('revoke', 'h4', '--yes')
  await lists(h3, 'h1 1', 'h2 2', 'cafe 3')
  for (const name of ['identity', 'store'])
    cpSync(join(h3.folder, name), join(h4.folder, name), {
      recursive: true,
      filter: (path) => !lstatSync(path).isSocket()
    })
  await h4.startDaemon()
  for (const command of [
    ['network', 'leave', 'home'],
    ['leave', '--yes']
  ])
    refused(await h4.runViolin(command), /another daemon uses the key of this host; .*violin rejoin/)
  await h4.violin('rejoin', token, '--name', 'h4', '--via', h2.address)
  await h4.violin('network', 'join', 'home')
  // The revoked host has lost this name and this address.
  for (const host of [h2, h3, h4]) await lists(host, 'h1 1', 'h2 2', 'cafe 3', 'h4 4')
  await Promise.all([reaches(h4, 3), reaches(h2, 3)])
})

test('the owner adopts all entries unchanged when it returns', async () => {
  const { version } = await show(h4, 'home')
  const link = async (): Promise<string> => (await h4.run(['ip', 'link', 'show', 'violin0'])).stdout
  const before = await link()
  await h1.startDaemon()
  await until(
    'the next version',
    () => show(h4, 'home'),
    (now) => now.version > version
  )
  for (const host of lab.hosts) await lists(host, 'h1 1', 'h2 2', 'cafe 3', 'h4 4')
  await Promise.all([reaches(h1, 4), reaches(h3, 1)])
  assert.equal(await link(), before)
  // The former name is no longer reserved.
  await h4.violin('rename', 'h3')
  await lists(h1, 'h1 1', 'h2 2', 'cafe 3', 'h3 4')
})

test('of two hosts that got one address in a partition, one moves to another', async () => {
  await Promise.all([h1.killAll(), wipe(h3), wipe(h4)])
  await joinAs(h4, 'east', token, h2)
  await Promise.all([h2.killAll(), h4.stopDaemon()])
  await h1.startDaemon()
  await joinAs(h3, 'west', await invite(h1), h1)
  await h4.startDaemon()
  for (const host of [h3, h4]) await lists(host, 'h1 1', 'h2 2', 'cafe 3', 'h3 4', 'west 5', 'east 6')
  await Promise.all([reaches(h3, 6), reaches(h4, 5)])
  assert.match(
    await h4.violin('events'),
    /east \(10\.84\.3\.5, \S+::5\) conflicts .* now east \(10\.84\.3\.6, \S+::6\)/
  )
})
