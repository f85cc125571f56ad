/** Roles of release 0.3.0 after an upgrade. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { ListRow } from '#api/results.ts'
import { type LabHost, violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease('0.3.0')
const lab = await Lab.create(['ada', 'bob', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const [ada, bob, old] = lab.hosts as [LabHost, LabHost, LabHost]
for (const host of lab.hosts) host.program = release.program
await lab.foundMesh()

const topology = (name: string): string =>
  `{ name: ${name}, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { a: { lan: lan1, on: old } } }`
const listOn = async (host: LabHost): Promise<string[]> =>
  ((await host.json('list')) as ListRow[]).map(({ name, isPending }) =>
    isPending === true ? `${name} pending` : name
  )

async function upgrade(host: LabHost): Promise<void> {
  await host.killAll()
  host.program = violinProgram()
  await host.startDaemon()
}

test('only a role that a command has used for a change counts as accepted', async () => {
  for (const name of ['unused', 'used']) {
    await apply(bob, topology(name))
    await bob.violin('share', name, '--with', 'ada', '--role', 'owner')
  }
  await ada.violin('link', 'set', 'used/a:eth0', '--delay', '1ms')
  for (const host of [old, ada]) await upgrade(host)
  assert.deepEqual(await listOn(ada), ['unused pending', 'used'])
  await upgrade(bob)
  for (const name of ['unused', 'used']) await ada.violin('wait', name, '--for', 'running')
  await ada.violin('link', 'set', 'used/a:eth0', '--delay', '2ms')
  assert.match(await old.violin('link', 'show', 'used'), /2ms/)
})

test('a pending role of that release keeps its VIOLIN alive until it is declined', async () => {
  await ada.violin('revoke', 'bob', '--yes')
  for (const name of ['unused', 'used']) assert.equal(await inside(ada, `${name}/a`, 'hostname'), 'a')
  await ada.violin('link', 'set', 'used/a:eth0', '--delay', '3ms')
  await ada.violin('share', 'unused', '--decline')
  await until(
    'the end of the VIOLIN',
    () => listOn(old),
    (names) => names.join() === 'used'
  )
})
