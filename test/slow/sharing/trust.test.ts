/** A role needs consent, and a revocation ends every right. `princeton` is the admin. */
import assert from 'node:assert/strict'
import { once } from 'node:events'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { ListRow, RoleRow } from '#api/results.ts'
import type { LabHost } from '#test-mesh/host.ts'
import {
  apply,
  clientOf,
  exec,
  inside,
  meshOf,
  refused,
  remove,
  show,
  succeeded,
  until
} from '../../support/world.ts'

const lab = await meshOf('princeton', 'purdue', 'washington', 'chicago')
after(() => lab[Symbol.asyncDispose]())
const [princeton, purdue, washington, chicago] = lab.hosts as [LabHost, LabHost, LabHost, LabHost]
for (const host of lab.hosts) await host.violin('settings', 'set', 'hostsFile', join(host.folder, 'hosts'))

const topology = (name: string, on: string, secret = 'none'): string =>
  `{ name: ${name}, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { a: { lan: lan1, on: ${on}, env: { SECRET: ${secret} } } } }`
const share = (host: LabHost, name: string, other: LabHost, role: string): Promise<string> =>
  host.violin('share', name, '--with', other.name, '--role', role)
const rolesOn = async (host: LabHost, name: string): Promise<string[]> =>
  ((await host.json('share', name)) as RoleRow[]).map(
    (row) => `${row.host} ${row.isPending ? 'pending' : row.role}`
  )
const forgets = (host: LabHost, name: string): Promise<readonly ListRow[]> =>
  until(
    `the end of ${name} on ${host.name}`,
    () => clientOf(host).api.list({}),
    (rows) => rows.every((row) => row.name !== name)
  )
const messagesOf = async (host: LabHost, ...args: string[]): Promise<string> => {
  const { stdout, stderr } = succeeded(await host.runViolin(args))
  return `${stderr}${stdout}`.replaceAll(/\s+/g, ' ')
}

/** Opens a session. The result waits for its end, and returns its messages. */
async function sessionOn(host: LabHost, entity: string): Promise<() => Promise<string>> {
  const session = host.spawn(host.violinArgv('exec', entity, '--', 'sh', '-c', 'echo in; sleep 600'))
  let messages = ''
  session.stderr?.on('data', (data: Buffer) => (messages += data.toString()))
  const ended = once(session, 'close')
  await once(session.stdout as NodeJS.ReadableStream, 'data')
  return () => ended.then(() => messages)
}

test('a file with the name of a pending role makes a VIOLIN of this host', async () => {
  await apply(purdue, topology('shop', 'purdue'))
  await share(purdue, 'shop', washington, 'owner')
  assert.deepEqual(await rolesOn(purdue, 'shop'), ['purdue owner', 'washington pending'])
  assert.equal(await inside(washington, 'shop/a', 'hostname'), 'a')
  refused(await washington.runViolin(['stop', 'shop/a']), /violin share shop@purdue --accept/)
  refused(await washington.runViolin(['stop', 'shop@washington/a']), /no VIOLIN shop@washington/)
  const { stderr } = succeeded(
    await washington.runViolin(['apply', '-'], { input: topology('shop', 'washington', 'mine') })
  )
  assert.match(stderr.replaceAll(/\s+/g, ' '), /new VIOLIN beside shop@purdue.* --accept/)
  assert.equal(await inside(purdue, 'shop/a', 'sh', '-c', 'echo $SECRET'), 'none')
  assert.equal(await inside(washington, 'shop/a', 'sh', '-c', 'echo $SECRET'), 'mine')
  await remove(washington, 'shop')
})

test('a change that names the owner accepts the role, also after a restart', async () => {
  await washington.violin('link', 'set', 'shop@purdue/a:eth0', '--delay', '1ms')
  assert.deepEqual(await rolesOn(purdue, 'shop'), ['purdue owner', 'washington owner'])
  await washington.stopDaemon()
  await washington.startDaemon()
  await apply(washington, topology('shop', 'purdue', 'ours'))
  assert.equal(await inside(purdue, 'shop/a', 'sh', '-c', 'echo $SECRET'), 'ours')
})

test('a higher role is pending again, and keeps the rights that were accepted', async () => {
  await share(purdue, 'shop', washington, 'operator')
  await share(purdue, 'shop', washington, 'owner')
  await washington.violin('link', 'set', 'shop/a:eth0', '--delay', '2ms')
  refused(await washington.runViolin(['stop', 'shop/a']), /violin share shop@purdue --accept/)
})

test('a host can give up a role while the owner is off, and the next role is pending again', async () => {
  await purdue.stopDaemon()
  await washington.violin('share', 'shop@purdue', '--decline')
  await forgets(washington, 'shop')
  await purdue.startDaemon()
  await until(
    'the decline',
    () => rolesOn(purdue, 'shop'),
    (rows) => rows.join() === 'purdue owner'
  )
  await share(purdue, 'shop', washington, 'owner')
  assert.deepEqual(await rolesOn(washington, 'shop@purdue'), ['purdue owner', 'washington pending'])
  await remove(purdue, 'shop')
})

test('a pending role decides nothing about the private networks of a host', async () => {
  await washington.violin('network', 'create', 'home', '--subnet', '10.70.1.0/24')
  await purdue.violin('network', 'create', 'home', '--subnet', '10.70.2.0/24')
  await share(purdue, 'home', princeton, 'owner')
  assert.match(await purdue.violin('network', 'show', 'home'), /owned by purdue$/m)
  refused(await princeton.runViolin(['network', 'join', 'home']), /2 such private networks/)
  await princeton.violin('network', 'create', 'home', '--subnet', '10.70.3.0/24')
  for (const host of [princeton, purdue, washington]) await host.violin('network', 'leave', 'home')
})

test('a pending role keeps no VIOLIN alive, and `revoke` lists and removes what a host leaves behind', async () => {
  await apply(chicago, topology('stay', 'princeton'))
  await share(chicago, 'stay', princeton, 'owner')
  await princeton.violin('network', 'create', 'office', '--subnet', '10.70.4.0/24')
  await princeton.violin('network', 'portal', 'open', 'office')
  await share(princeton, 'office', chicago, 'owner')
  await chicago.violin('share', 'office', '--accept')
  await chicago.violin('network', 'device', 'add', 'office', 'spare', '--portal', 'princeton')
  await chicago.violin('offer', 'office/lan', '--to', 'purdue')
  await share(chicago, 'office', washington, 'owner')
  const addSecond = ['network', 'device', 'add', 'office@princeton', 'second', '--portal', 'princeton']
  await washington.violin(...addSecond)
  // The admin does not hold this one.
  await apply(chicago, topology('far', 'purdue'))
  await share(chicago, 'far', purdue, 'owner')
  await purdue.violin('share', 'far', '--accept')

  await apply(princeton, topology('seen', 'princeton'))
  await share(princeton, 'seen', chicago, 'operator')

  const text = await messagesOf(princeton, 'revoke', 'chicago', '--yes')
  await until(
    'the revocation',
    () => clientOf(chicago).api.about({}),
    ({ isRevoked }) => isRevoked === true
  )
  refused(await chicago.runViolin(['capture', 'seen/a:eth0']), /this host was revoked/)
  assert.doesNotMatch(text, /can still give roles|violin revoke/)
  assert.deepEqual(await rolesOn(princeton, 'office'), [
    'princeton owner',
    'chicago owner',
    'washington owner'
  ])
  assert.match(text, /this ends stay of chicago/)
  assert.match(
    text,
    /stays in office: the role owner of washington; the device \w+; the device \w+; the offer of lan to purdue .* violin share office --with chicago --withdraw --purge/
  )
  assert.match(text, /stays in far: the VIOLIN itself, which continues with purdue; the role owner of purdue/)
  await forgets(princeton, 'stay')
  assert.equal(await inside(purdue, 'far/a', 'hostname'), 'a')

  assert.match(
    await messagesOf(princeton, 'share', 'office', '--with', 'chicago', '--withdraw'),
    /stays: the device spare, the offer of lan to purdue; .* --purge.* stays: the device second; .* washington --withdraw --purge/
  )
  await princeton.violin('share', 'office', '--with', 'washington', '--withdraw', '--purge')
  assert.match(
    await messagesOf(princeton, 'revoke', 'chicago', '--purge', '--yes'),
    /this ends far, although it also belongs to purdue/
  )
  assert.deepEqual(await princeton.json('network', 'device', 'list', 'office'), [])
  assert.deepEqual((await show(princeton, 'office')).offers, [])
  await forgets(purdue, 'far')
})

test('the revoked key of a creator enters no machine, and its open sessions end', async () => {
  const file = join(purdue.folder, 'recovery')
  await apply(purdue, topology('key', 'princeton'))
  await share(purdue, 'key', princeton, 'owner')
  await princeton.violin('share', 'key', '--accept')
  await purdue.violin('network', 'create', 'den', '--subnet', '10.70.5.0/24')
  await share(purdue, 'den', princeton, 'owner')
  await princeton.violin('share', 'den', '--accept')
  await princeton.violin('network', 'join', 'den')
  await princeton.violin('network', 'portal', 'open', 'den')
  await purdue.violin('backup', file)
  await washington.violin('restore', file)
  await washington.violin('network', 'device', 'add', 'den', 'thief', '--portal', 'princeton')
  assert.match(
    await messagesOf(princeton, 'revoke', 'purdue', '--yes'),
    /stays valid on washington, with all rights in .*key.*: violin refuse purdue --everywhere/
  )
  const hasEnded = await sessionOn(washington, 'key/a')
  const text = await messagesOf(princeton, 'refuse', 'purdue', '--everywhere', '--yes')
  assert.match(text, /stays in key: the VIOLIN itself, which continues with princeton/)
  assert.match(text, /the device thief .* violin share den --with purdue --withdraw --purge/)
  assert.match(await hasEnded(), /its key was revoked/)
  await princeton.violin('share', 'den', '--with', 'purdue', '--withdraw', '--purge')
  assert.deepEqual(await princeton.json('network', 'device', 'list', 'den'), [])
  assert.equal((await exec(washington, 'key/a', 'true')).status, 125)
  assert.equal(await inside(princeton, 'key/a', 'hostname'), 'a')
  assert.doesNotMatch(
    await messagesOf(princeton, 'revoke', 'purdue', '--purge', '--yes'),
    /another host|key: /
  )
  await forgets(princeton, 'key')
})
