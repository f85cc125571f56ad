/** A named volume is found again after a user has given up its move. */
import assert from 'node:assert/strict'
import { globSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { VolumeList } from '#api/volumes.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { nearMs, show, until } from '../../support/world.ts'
import { interrupt, noted } from './interrupt.ts'
import { idle, importApp, Project } from './volume-project.ts'

// The delay leaves time for a kill between two steps of a hand-over.
const lab = await Lab.create([
  { name: 'home', delayMs: nearMs },
  { name: 'far', delayMs: 40 }
])
after(() => lab[Symbol.asyncDispose]())
await lab.foundMesh()
const home = lab.host('home')
const far = lab.host('far')
await importApp(home, '1')

const dbOn = (host: string): string =>
  `services: { db: { ${idle}, volumes: ['rows:/data'], x-violin: { on: ${host} } } }\nvolumes: { rows: {} }`

/** Starts a move from `home`, and kills the daemon of `far` when that has the files with this key. */
async function interruptedMove(name: string, key: string): Promise<Project> {
  const project = new Project(home, name, 'netns')
  await project.up(dbOn('home'))
  await project.sh('db', 'echo row >/data/row')
  writeFiles(project.folder, { 'compose.yaml': `name: ${name}\n${dbOn('far')}` })
  await interrupt(home, ['up', project.folder, '--yes'], { host: far, at: noted(far, key) })
  return project
}

async function hostsOfVolume(violin: string): Promise<string[]> {
  const { volumes } = (await home.json('volumes', 'list', violin)) as VolumeList
  return volumes.flatMap(({ name, host }) => (name === 'rows' ? host : []))
}

async function restartFar(): Promise<void> {
  await far.startDaemon()
  await lab.waitUntilConverged()
}

test('`down` ends a hand-over that its former host has not released', async () => {
  const project = await interruptedMove('received', '_volume-rows')
  await project.down()
  // A late kill misses the release.
  const keeper = (await hostsOfVolume('received'))[0] ?? 'far'
  await restartFar()
  assert.deepEqual(await hostsOfVolume('received'), [keeper])
  await project.up(dbOn('home'))
  assert.equal(await project.sh('db', 'cat /data/row'), 'row')
  await project.down('--volumes')
})

test('`up` finds a volume on a host on which its machine never started', async () => {
  const project = await interruptedMove('undone', '_volume-db+1')
  await project.up(dbOn('home'), '--no-wait')
  await project.down()
  await restartFar()
  await project.up(dbOn('home'))
  assert.equal(await project.sh('db', 'cat /data/row'), 'row')
  await project.down('--volumes')
})

test('a machine waits if the volume that `up` has found is missing', async () => {
  const project = new Project(home, 'missing', 'netns')
  await project.up(dbOn('home'))
  await project.sh('db', 'echo row >/data/row')
  await project.down()
  await project.up(dbOn('home'))
  await home.violin('stop', 'missing/db')
  const [volume = ''] = globSync(join(home.folder, 'kept/*/files/_volume-rows.*'))
  const aside = join(home.folder, 'aside')
  renameSync(volume, aside)
  await home.runViolin(['start', 'missing/db', '--timeout', '1s'])
  await until(
    'the reason',
    async () => (await show(home, 'missing')).entities[0]?.reason ?? '',
    (reason) => reason.startsWith('no host has its volume rows')
  )
  renameSync(aside, volume)
  await home.violin('start', 'missing/db')
  assert.equal(await project.sh('db', 'cat /data/row'), 'row')
  await project.down('--volumes')
})
