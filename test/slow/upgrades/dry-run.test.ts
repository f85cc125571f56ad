/** Hosts of the previous release answer no dry run, and send none. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, clientOf, inside, nearMs, refused, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease()
const lab = await Lab.create(['ada', 'bob', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const ada = lab.host('ada')
const old = lab.host('old')
old.program = release.program
await lab.foundMesh()

const topology = (name: string, ...machines: readonly string[]): string => `
name: ${name}
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24, vswitch: [old, ada] } }
hosts: { ${machines.join(', ')} }
`
const kept = 'kept: { lan: lan1, on: old, keep: true }'
const free = 'free: { lan: lan1, near: kept }'
const peer = 'peer: { lan: lan1, on: ada }'
const added = 'added: { lan: lan1, on: bob }'
const upgradeOld = /old runs release 0\.6\.0, which cannot report .*; upgrade old/

test('a change leaves the machines and the vSwitch on a host of the previous release', async () => {
  await apply(ada, topology('net', kept, free, peer))
  await ada.violin('migrate', 'net/lan1', '--to', 'old')
  await inside(ada, 'net/free', 'touch', '/mark')
  const before = await show(ada, 'net')
  assert.deepEqual(
    before.entities.map(({ host }) => host),
    ['old', 'old', 'ada']
  )
  const yaml = topology('net', kept, free, peer, added)
  const { steps, notes = [] } = await clientOf(ada).plan({ yaml }, { folder: '/' })
  assert.deepEqual(
    steps.flatMap(({ what, kind }) => (what === 'entity' ? kind : [])),
    ['keep', 'keep', 'keep', 'add']
  )
  assert.doesNotMatch(notes.join(), upgradeOld)
  await apply(ada, yaml)
  const { entities, lans } = await show(ada, 'net')
  assert.deepEqual(
    entities.map(({ host }) => host),
    ['old', 'old', 'ada', 'bob']
  )
  assert.equal(lans[0]?.vswitch?.active, 'old')
  await inside(ada, 'net/free', 'test', '-e', '/mark')
})

test('a plan names the host to upgrade where it could not ask', async () => {
  const yaml = topology('net', 'other: { lan: lan1, on: old }', added)
  const { steps, displaced = [], notes = [] } = await clientOf(ada).plan({ yaml }, { folder: '/' })
  assert.match(steps.find(({ name }) => name === 'kept')?.why ?? '', /go to the trash if that has room/)
  assert.match(displaced.join(), upgradeOld)
  assert.match(notes.find((note) => note.includes('deleted for good')) ?? '', upgradeOld)
})

test('a further owner, which could stop machines there, waits for the upgrade', async () => {
  refused(await ada.runViolin(['share', 'net', '--with', 'bob', '--role', 'owner']), upgradeOld)
})

test('each release joins a private network of the other, which can get a further owner', async () => {
  for (const { folder } of [ada, old])
    writeFileSync(join(folder, 'settings.json'), JSON.stringify({ netns: true, hostsFile: null }))
  for (const [index, [owner, member]] of [[ada, old] as const, [old, ada] as const].entries()) {
    const name = `of-${owner.name}`
    await owner.violin('network', 'create', name, '--subnet', `10.84.${index}.0/24`)
    await until(
      'the network',
      () => member.runViolin(['network', 'join', name]),
      ({ status }) => status === 0
    )
    succeeded(await owner.runViolin(['share', name, '--with', 'bob', '--role', 'owner']))
    await until(
      'an answer',
      () => member.run(['ping', '-c', '1', '-W', '2', `10.84.${index}.1`]),
      ({ status }) => status === 0
    )
  }
})

test('each release shows the loads of the other, and places machines there', async () => {
  for (const host of [ada, old]) {
    const rows = (await host.json('hosts')) as HostRow[]
    assert.deepEqual(
      rows.map(({ state, load }) => [state, typeof load]),
      rows.map(() => ['alive', 'number'])
    )
    await host.violin('status')
  }
  await apply(old, topology('theirs', added))
})

test('a host of the previous release drains onto upgraded hosts', async () => {
  await apply(ada, topology('net', free.replace(', near: kept', ''), added))
  assert.equal((await show(ada, 'net')).entities[0]?.host, 'old')
  await old.violin('drain')
  const { entities } = await show(ada, 'net')
  assert.deepEqual(
    entities.filter(({ host, state }) => host === 'old' || state !== 'running'),
    []
  )
  await inside(ada, 'net/free', 'test', '-e', '/mark')
})
