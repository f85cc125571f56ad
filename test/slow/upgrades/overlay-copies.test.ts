/** The previous release would restore the files of an overlay wrongly, so its hosts and slices get none. */
import assert from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { readHistory } from '#slice/copies/archive-history.ts'
import { inside, refused, show, until } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'
import { assertChanged, changes, meshWithImage, projectOf } from './web-image.ts'

const release = unpackRelease()
after(() => release[Symbol.dispose]())

const copied = 'copied: { lan: l, snapshot: 10s }'
const kept = 'kept: { lan: l, keep: true }'
const upgradeOld = /old runs release 0\.6\.0, which cannot take the files/

const copiesOn = ({ folder }: LabHost): string[] =>
  globSync(join(folder, 'snapshots/*/copied.*')).filter((path) => !/\.(new|aside-\d)$/.test(path))
const statusOf = async (host: LabHost): Promise<string> => (await host.runViolin(['status', '--json'])).stdout
const shown = async (host: LabHost): Promise<string> => JSON.stringify(await show(host, 'net'))

async function untilCopied(host: LabHost): Promise<void> {
  const now = Date.now()
  const history = () => copiesOn(host).flatMap(readHistory)
  await until('a fresh copy', history, (runs) => runs.some((run) => run.until > now))
}

async function migrate(owner: LabHost, to: string, ...names: readonly string[]): Promise<void> {
  for (const name of names) await owner.violin('migrate', `net/${name}`, '--to', to)
}

test('an upgraded owner lists an old host as a spare only while that host can restore the copies', async () => {
  await using lab = await meshWithImage(release, 'new', 'old')
  const [home, old] = lab.hosts as [LabHost, LabHost]
  const project = projectOf(lab, `${copied}, ${kept}`)
  await home.violin('up', project)
  await migrate(home, 'new', 'copied', 'kept')
  await upgrade(home)
  await home.violin('up', project)
  await untilCopied(old)
  assert.doesNotMatch(await statusOf(home), upgradeOld)
  await migrate(home, 'old', 'copied', 'kept')
  await migrate(home, 'new', 'copied', 'kept')

  for (const name of ['copied', 'kept']) {
    await inside(home, `net/${name}`, 'sh', '-ec', changes)
    refused(await home.runViolin(['migrate', `net/${name}`, '--to', 'old']), upgradeOld)
    await assertChanged(home, name)
  }
  // A host deletes its copy when the record no longer lists it.
  await until(
    'the end of the failover',
    () => copiesOn(old),
    (paths) => paths.length === 0
  )
  assert.match((await home.runViolin(['apply', project])).stderr, /nothing to change/)
  assert.match(await statusOf(home), upgradeOld)

  await upgrade(old)
  await until(
    'the upgrade',
    () => statusOf(home),
    (text) => !upgradeOld.test(text)
  )
  await home.violin('up', project, '--update')
  await untilCopied(old)
})

test('an old spare gets no copy of an overlay, and starts the machine after its upgrade', async () => {
  await using lab = await meshWithImage(release, 'old', 'a', 'b')
  const [old, a, b] = lab.hosts as [LabHost, LabHost, LabHost]
  await old.violin('up', projectOf(lab, `${copied}, ${kept}`))
  await migrate(old, 'old', 'copied', 'kept')
  for (const host of [a, b]) await upgrade(host)
  await migrate(old, 'a', 'copied', 'kept')
  for (const name of ['copied', 'kept']) await inside(old, `net/${name}`, 'sh', '-ec', changes)
  assert.match(await statusOf(old), upgradeOld)
  await untilCopied(b)
  await until(
    'the refusal',
    () => old.violin('events'),
    (text) => upgradeOld.test(text)
  )

  refused(await old.runViolin(['migrate', 'net/kept', '--to', 'old', '--timeout', '5s']), upgradeOld)
  await assertChanged(old, 'kept')

  await a.killAll()
  await until(
    'the wait',
    () => shown(old),
    (text) => /copy of its files: old runs release 0\.6\.0/.test(text)
  )
  for (const path of copiesOn(old)) assert.doesNotMatch(readFileSync(path, 'latin1'), /"base":"overlay/)
  await upgrade(old)
  await until(
    'the start',
    () => old.runViolin(['exec', 'net/copied', '--', 'true']),
    ({ status }) => status === 0
  )
  await assertChanged(old, 'copied')
})

test('a machine that fails over to a slice of the previous release waits for the renewal', async () => {
  await using lab = await meshWithImage(release, 'home', 'other')
  const [home, other] = lab.hosts as [LabHost, LabHost]
  const project = projectOf(lab, `${copied}, stays: { lan: l, on: home }`)
  await home.violin('up', project)
  await migrate(home, 'home', 'copied')
  for (const host of lab.hosts) await upgrade(host)
  await migrate(home, 'other', 'copied')
  await inside(home, 'net/copied', 'sh', '-ec', changes)
  await untilCopied(home)
  await other.killAll()
  await until(
    'the wait',
    () => shown(home),
    (text) => /0\.6\.0 on home, which cannot take the files/.test(text)
  )
  await home.violin('up', project, '--update')
  await assertChanged(home, 'copied')
})
