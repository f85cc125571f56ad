/** Shares a VIOLIN and a private network with hosts that have none of the creator's keys. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { connectApi } from '#api/client.ts'
import type { NetworkShow, RoleRow, Show } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { apply, exec, inside, meshOf, refused, remove, until } from '../../support/world.ts'

// `runner` founds the mesh and runs all machines.
const lab = await meshOf('runner', 'ada', 'bob', 'eve')
after(() => lab[Symbol.asyncDispose]())
const runner = lab.host('runner')
const ada = lab.host('ada')
const bob = lab.host('bob')
const eve = lab.host('eve')

const topology = (...names: string[]): string => `
name: net
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts: { ${names.map((name) => `${name}: { lan: lan1, on: runner }`).join(', ')} }
`
const share = (host: LabHost, name: string, other: string, role: string): Promise<string> =>
  host.violin('share', name, '--with', other, '--role', role)
const shown = (host: LabHost, what: string, good: (show: Show) => boolean): Promise<Show> =>
  until(what, () => connectApi(host.api).show({ name: 'net' }), good)
const linkOf = ({ entities }: Show, name: string): unknown =>
  entities.find((one) => one.name === name)?.nics[0]?.link
const delay = (entity: string, time: string): string[] => [
  'link',
  'set',
  `net/${entity}:eth0`,
  '--delay',
  time
]

test('a viewer sees a VIOLIN of which it runs no part, and learns which role it lacks', async () => {
  await apply(ada, topology('a', 'b'))
  await share(ada, 'net', 'eve', 'viewer')
  assert.match(await eve.violin('show', 'net'), /^a +running +runner[^]*owned by ada.*\nviewer eve$/m)
  const outcome = await exec(eve, 'net/a', 'hostname')
  assert.match(
    outcome.stderr,
    /eve needs the role operator and is viewer.*--with eve --role operator` on ada/
  )
  refused(await eve.runViolin(delay('a', '5ms')), /needs the role operator/)
  refused(await eve.runViolin(['trace', 'net/a', 'b']), /needs the role operator/)
})

test('an operator enters machines, captures and changes links while the owner is off, and nothing else', async () => {
  await share(ada, 'net', 'eve', 'operator')
  await eve.violin('share', 'net', '--accept')
  await ada.stopDaemon()
  await eve.violin('link', 'down', 'net/a:eth0')
  assert.equal((await exec(eve, 'net/a', 'ping', '-c', '1', '-W', '1', 'b')).status, 1)
  await eve.violin('link', 'up', 'net/a:eth0')
  assert.match(await eve.violin('trace', 'net/a', 'b'), /^b answered in /m)
  const pings = eve.spawn(eve.violinArgv('exec', 'net/a', '--', 'ping', 'b'))
  const ended = once(pings, 'close')
  const capture = eve.spawn(eve.violinArgv('capture', 'net/b:eth0'))
  let frames = ''
  capture.stdout?.on('data', (data: Buffer) => (frames += data.toString('hex')))
  // The header of an IPv4 packet from a to b.
  await until(
    'a captured ping',
    () => Promise.resolve(frames),
    (hex) => /4001.{4}0a0000010a000002/.test(hex)
  )
  capture.kill()
  refused(
    await eve.runViolin(['stop', 'net/a']),
    /eve needs the role owner and is operator: net belongs to ada/
  )
  refused(await eve.runViolin(['share', 'net', '--with', 'bob', '--role', 'viewer']), /needs the role owner/)
  await ada.startDaemon()
  assert.equal(pings.exitCode, null)
  await share(ada, 'net', 'eve', 'viewer')
  // The session ends with the role.
  await ended
})

test("sharing does not widen what a host's operator permits", async () => {
  await runner.violin('refuse', 'bob')
  refused(
    await ada.runViolin(['share', 'net', '--with', 'bob', '--role', 'owner']),
    /with bob as an owner, runner would stop a part of net: .* blocks one of its owners/
  )
  await share(ada, 'net', 'bob', 'operator')
  assert.match(
    (await exec(bob, 'net/a', 'hostname')).stderr,
    /the settings of runner do not permit this host/
  )
  await runner.violin('refuse', 'bob', '--undo')
  await share(ada, 'net', 'bob', 'owner')
  await bob.violin('share', 'net', '--accept')
  const ports = `${topology('a', 'b')}jetways: { out: { lan: lan1, mode: nat, on: runner } }\n`
  await runner.violin('jetway', 'allow', 'ada')
  await apply(bob, ports)
  refused(await bob.runViolin(['jetway', 'on', 'net/out']), /allows one of its owners no jetway/)
  await apply(bob, topology('a', 'b'))
})

test('concurrent changes of two owners are merged, and a conflict is reported', async () => {
  await bob.stopDaemon()
  await apply(ada, topology('a', 'b', 'c'))
  await ada.violin(...delay('a', '1ms'))
  bob.disconnect()
  await bob.startDaemon()
  for (const args of [delay('a', '2ms'), delay('b', '3ms')])
    assert.match(
      (await bob.runViolin([...args, '--timeout', '100ms'])).stderr,
      /applied once a host is reachable/
    )
  bob.reconnect()
  const merged = await shown(runner, 'the merge', ({ lost }) => lost !== null)
  assert.deepEqual([linkOf(merged, 'a'), linkOf(merged, 'b')], [{ delay: '1ms' }, { delay: '3ms' }])
  assert.match(merged.lost ?? '', /replaced the change of link a:eth0 by bob/)
  await shown(bob, 'the merge', ({ lost }) => lost !== null)
  assert.match(await bob.violin('events'), /replaced the change of link a:eth0 by this host/)
  assert.equal(await inside(bob, 'net/c', 'hostname'), 'c')
})

test('a withdrawn owner loses the VIOLIN, its changes stay, and it can return', async () => {
  await ada.violin('share', 'net', '--with', 'bob', '--withdraw')
  await until(
    'an empty list',
    () => connectApi(bob.api).list({}),
    (rows) => rows.length === 0
  )
  assert.deepEqual(linkOf(await shown(runner, 'one owner', ({ owner }) => owner === 'ada'), 'b'), {
    delay: '3ms'
  })
  await share(ada, 'net', 'bob', 'owner')
  await bob.violin('share', 'net', '--accept')
  refused(
    await bob.runViolin(['share', 'net', '--with', 'ada', '--withdraw']),
    /ada has the key that created net/
  )
  await bob.violin(...delay('b', '4ms'))
})

test('another owner keeps a VIOLIN and a private network after their creator was revoked', async () => {
  for (const host of [ada, bob, eve]) {
    writeFileSync(join(host.folder, 'hosts'), '')
    await host.violin('settings', 'set', 'hostsFile', join(host.folder, 'hosts'))
  }
  await ada.violin('network', 'create', 'home', '--subnet', '10.99.0.0/24')
  await share(ada, 'home', 'bob', 'owner')
  await bob.violin('share', 'home', '--accept')
  await inside(bob, 'net/a', 'touch', '/tmp/before')
  await ada.killAll()
  await runner.violin('revoke', 'ada', '--yes')
  await eve.violin('network', 'join', 'home')
  await bob.violin('network', 'join', 'home')
  const { members } = await until(
    'both members',
    () => eve.json('network', 'show', 'home') as Promise<NetworkShow>,
    (network) => network.members.map(({ name }) => name).join() === 'eve,bob'
  )
  const address = members[1]?.address as string
  await until(
    'an answer',
    () => eve.run(['ping', '-c', '1', '-W', '1', address]),
    ({ status }) => status === 0
  )
  await apply(bob, topology('a', 'b', 'd'))
  await share(bob, 'net', 'eve', 'operator')
  await inside(eve, 'net/a', 'sh', '-c', 'ls /tmp/before && ping -c 1 d')
  const roles = (await eve.json('share', 'net')) as RoleRow[]
  assert.deepEqual(
    roles.map(({ host, role, by, state }) => [host, role, by, state]),
    [
      ['ada', 'owner', null, 'revoked'],
      ['bob', 'owner', 'ada', 'reachable'],
      ['eve', 'operator', 'bob', 'reachable']
    ]
  )
  await remove(bob, 'net')
  assert.deepEqual(await runner.json('list'), [])
})
