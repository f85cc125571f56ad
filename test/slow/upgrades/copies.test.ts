/** Moves between hosts of the previous release and this one, and the copies and checkpoints that it has stored. */
import assert from 'node:assert/strict'
import { globSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { setTimeout } from 'node:timers/promises'
import { oldestPeer } from '#core/spec/capabilities.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { readHistory } from '#slice/copies/archive-history.ts'
import { apply, inside, nearMs, show, until } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

const topology = `
name: net
driver: netns
lans: { l: { subnet: 10.0.0.0/24 } }
hosts:
  folder: { lan: l, keep: true }
  disk: { lan: l, keep: true, driver: uml }
  copied: { lan: l, snapshot: 10s }
`
const names = ['folder', 'disk', 'copied']
const copiesOn = ({ folder }: LabHost): string[] => globSync(join(folder, 'snapshots/*/copied.tiny'))

test(`machines move to and from a host of release ${oldestPeer} with their files`, async () => {
  using release = unpackRelease()
  await using lab = await Lab.create(['new', 'old'].map((name) => ({ name, delayMs: nearMs })))
  const home = lab.host('new')
  lab.host('old').program = release.program
  await lab.foundMesh()
  await apply(home, `${topology}  plain: { lan: l }\n  vm: { lan: l, driver: uml }\n`)
  for (const name of [...names, 'plain', 'vm']) {
    for (const to of ['old', 'new', 'old']) {
      await inside(home, `net/${name}`, 'sh', '-c', `echo ${to} >>/root/notes`)
      await home.violin('migrate', `net/${name}`, '--to', to)
    }
    assert.equal(await inside(home, `net/${name}`, 'cat', '/root/notes'), 'old\nnew\nold')
  }
})

test(`kept files, checkpoints and another host's copy of release ${oldestPeer} open after an upgrade`, async () => {
  using release = unpackRelease()
  await using lab = await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  for (const host of lab.hosts) host.program = release.program
  await lab.foundMesh()
  await apply(h1, topology)
  await h1.violin('migrate', 'net/copied', '--to', 'h1')
  for (const name of names) await inside(h1, `net/${name}`, 'sh', '-c', 'echo mine >/root/notes; sync')
  const writtenAt = Date.now()
  await h1.violin('checkpoint', 'net')
  await until(
    'a copy with the notes',
    () => setTimeout(100, copiesOn(h2).flatMap(readHistory)),
    (history) => history.some((run) => run.until > writtenAt)
  )
  await h1.killAll()
  for (const path of copiesOn(h1)) rmSync(path)

  await rebootUpgraded(lab.hosts)
  await until(
    'all machines',
    () => show(h1, 'net'),
    ({ state, stale }) => state === 'running' && stale.length === 0
  )
  for (const name of names)
    assert.equal(await inside(h1, `net/${name}`, 'sh', '-c', 'cat /root/notes && rm /root/notes'), 'mine')
  await h1.violin('rollback', 'net')
  for (const name of ['folder', 'disk'])
    assert.equal(await inside(h1, `net/${name}`, 'cat', '/root/notes'), 'mine')
})
