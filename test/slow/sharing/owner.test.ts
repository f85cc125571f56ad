/** Checks that only the owner can change or delete a VIOLIN and enter its machines. */
import assert from 'node:assert/strict'
import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { fileURLToPath } from 'node:url'
import type { Show } from '#api/results.ts'
import { apply, exec, inside, meshOf, refused, remove, show, succeeded, until } from '../../support/world.ts'

const lab = await meshOf('owner', 'runner', 'other')
after(() => lab[Symbol.asyncDispose]())
const owner = lab.host('owner')
const runner = lab.host('runner')
const other = lab.host('other')

const topology = `
name: net
driver: netns
lans:
  lan1: { subnet: 10.0.0.0/24 }
hosts:
  a: { lan: lan1, on: runner }
  b: { lan: lan1, on: other }
`

test('other members cannot delete a VIOLIN', async () => {
  await apply(owner, topology)
  for (const host of [runner, other])
    refused(await host.runViolin(['delete', 'net', '--yes']), /owner|belongs/)
  await until(
    'running',
    () => show(owner, 'net'),
    ({ state }) => state === 'running'
  )
})

test('other members cannot change a VIOLIN by applying its name', async () => {
  const { version } = await show(owner, 'net')
  const changed = topology.replace('  b: { lan: lan1, on: other }\n', '')
  const { stdout } = succeeded(await other.runViolin(['plan', '-'], { input: changed }))
  assert.match(stdout, /this is a new VIOLIN beside that of another owner/)
  await apply(other, changed)
  await remove(other, 'net')
  const after = await show(owner, 'net')
  assert.equal(after.version, version)
  assert.equal(after.entities.length, 2)
})

test('other members can open sessions only on their own host', async () => {
  assert.equal(await inside(owner, 'net/a', 'hostname'), 'a')
  // The operator of its host can read its memory in any case.
  assert.equal(await inside(other, 'net/b', 'hostname'), 'b')
  const outcome = await exec(other, 'net/a', 'hostname')
  assert.equal(outcome.status, 125)
  assert.match(outcome.stderr, /owner|belongs/)
})

test('hosts reject forged requests of a modified daemon', async () => {
  const { id } = await show(owner, 'net')
  await other.stopDaemon()
  const program = fileURLToPath(new URL('hostile-member.ts', import.meta.url))
  for (const host of [runner, owner]) {
    const address = `/ip4/${host.address}/tcp/4780`
    const { stdout } = succeeded(await other.run([process.execPath, program, other.folder, address, id]))
    assert.deepEqual(JSON.parse(stdout), { handoff: 'not-owner', session: 'not-owner' })
  }
  await other.startDaemon()
  assert.equal((await show(owner, 'net')).entities.length, 2)
})

test('other hosts get the hosts of a VIOLIN in the error message', async () => {
  const [far] = topology.replace('name: net', 'name: far').split('  b:')
  await apply(owner, far as string)
  const elsewhere = /far@owner does not run on this host.* run the command on .*runner/
  for (const args of [
    ['link', 'show', 'far@owner'],
    ['capture', 'far@owner/lan1'],
    ['migrate', 'far@owner/a', '--to', 'owner'],
    ['wait', 'far@owner', '--for', 'gone']
  ])
    refused(await other.runViolin(args), elsewhere)
  await remove(owner, 'far')
  succeeded(await other.runViolin(['wait', 'far@owner', '--for', 'gone']))
  refused(
    await other.runViolin(['wait', 'never@owner', '--for', 'gone']),
    /knows no VIOLIN never@owner; choose one of net$/
  )
})

test('reports a change that a concurrent version replaced', async () => {
  await other.stopDaemon()
  copyFileSync(join(owner.folder, 'identity', 'owner.key'), join(other.folder, 'identity', 'owner.key'))
  await other.startDaemon()
  const isOwned = ({ owner: names }: Show): boolean => names === 'owner, other' || names === 'other, owner'
  for (const host of [owner, other]) await until('owned on both', () => show(host, 'net'), isOwned)
  const { version } = await show(owner, 'net')
  other.disconnect()
  for (const delay of ['1ms', '2ms']) await other.violin('link', 'set', 'net/b:eth0', '--delay', delay)
  await owner.violin('link', 'set', 'net/a:eth0', '--delay', '33ms')
  assert.equal((await show(owner, 'net')).version, version + 1)
  other.reconnect()
  const { lost } = await until(
    'the later one stands',
    () => show(owner, 'net'),
    (shown) => shown.version === version + 2
  )
  const says = `version ${version + 1}, signed here at .*, was replaced by version ${version + 2}, which other signed at`
  assert.match(lost ?? '', new RegExp(`^${says}`))
  assert.match(await owner.violin('show', 'net'), new RegExp(`^${says}`, 'm'))
  // The versions can arrive through the third host before these two are connected again.
  const answered = await until(
    'the events of all hosts',
    () => other.violin('events', 'net'),
    (text) => !text.includes('its events are missing')
  )
  const events = answered.split('\n').filter((line) => new RegExp(says).test(line))
  assert.equal(events.length, 1)
  assert.match(events[0] as string, /owner: version/)
  await owner.violin('link', 'set', 'net/a:eth0', '--delay', '33ms')
  const repeated = await show(owner, 'net')
  assert.deepEqual([repeated.version, repeated.lost], [version + 3, null])
})

test('the owner can delete it', async () => {
  await remove(owner, 'net')
  assert.deepEqual(await owner.json('list'), [])
})
