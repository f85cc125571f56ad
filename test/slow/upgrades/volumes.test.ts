/** The volumes of Compose projects that the previous release has started become named volumes. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { TrashList } from '#api/trash.ts'
import { Lab } from '#test-mesh/lab.ts'
import { forBuilds, needs } from '../../support/abilities.ts'
import { composeImage } from '../../support/compose-images.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { nearMs, refused, succeeded } from '../../support/world.ts'
import { idle, importApp, Project } from '../compose/volume-project.ts'
import { unpackRelease, upgrade } from './release.ts'
import { writeFiles } from '../../daemon/up.ts'

const release = unpackRelease()
after(() => release[Symbol.dispose]())

const services = (level: number): string => `services:
  db: { ${idle}, environment: { LEVEL: ${level} }, volumes: ['rows:/data', './missing:/bound', 'both:/both'] }
  web: { ${idle}, volumes: ['both:/other'] }
volumes: { rows: {}, both: {} }`
const write =
  'su web -c "echo row >>/data/seed"; for name in bound declared both; do echo $name >/$name/file; done'
const read = 'stat -c %u /data/seed; cat /data/seed /bound/file /both/file'
const written = '1000\nseed 1\nrow\nbound\nboth'

async function oldProject(lab: Lab, driver: string): Promise<Project> {
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await importApp(home, '1')
  const project = new Project(home, 'shop', driver)
  writeFiles(project.folder, { 'filled/file': '' })
  await project.up(services(1))
  await project.sh('db', write)
  return project
}

for (const driver of testedDrivers)
  test(`volumes, shared ones and binds without files keep their files: ${driver}`, async () => {
    await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
    const home = lab.host('home')
    const project = await oldProject(lab, driver)
    await home.violin('checkpoint', 'shop', 'early')
    await upgrade(home)
    refused(await project.tryUp(services(1), '--update'), /cannot return to the checkpoint early/)
    await home.violin('checkpoint', 'shop', 'early', '--delete', '--yes')
    refused(await project.tryUp(services(1)), /has no volumes and mounts.*--update/s)
    const lost = /db would lose the files that it keeps in/
    refused(await project.tryUp(services(1).replace('rows:/data', 'rows:/moved'), '--update'), lost)
    refused(await project.tryUp(services(1).replace('./missing', './filled'), '--update'), lost)
    await project.up(services(2), '--update')
    assert.equal(await project.sh('db', `${read} /declared/file; touch /scratch`), `${written}\ndeclared`)
    await project.up(services(3))
    assert.equal(await project.sh('db', `${read} /declared/file; [ ! -e /scratch ]`), `${written}\ndeclared`)
    await project.down()
    await project.up(services(3))
    assert.equal(await project.sh('db', read), written)
    assert.equal(await project.sh('web', 'cat /other/file'), 'both')
  })

test('a root in the trash fills the volumes of its service again', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  const project = await oldProject(lab, 'netns')
  await project.down()
  await upgrade(home)
  // A mount of the folder would hide the files of the root.
  await project.up(services(1).replace('./missing:', ''))
  const { items } = (await home.json('trash', 'list')) as TrashList
  await home.violin(
    'trash',
    'restore',
    items.find(({ kind, name }) => kind === 'kept' && name === 'db')?.id ?? ''
  )
  assert.equal(await project.sh('db', 'cat /data/seed /bound/file'), 'seed 1\nrow\nbound')
})

test('a host of the previous release gets no machine with a volume', async () => {
  await using lab = await Lab.create(['home', 'old'].map((name) => ({ name, delayMs: nearMs })))
  lab.host('old').program = release.program
  await lab.foundMesh()
  const input =
    'name: net\ndriver: netns\nlans: { l: {} }\nhosts: { a: { lan: l, on: old, volumes: { /data: rows } } }\n'
  refused(
    await lab.host('home').runViolin(['up', '-'], { input }),
    /old, which runs release 0\.6\.0, which has no volumes/
  )
})

test('a service without volumes keeps its root, and its copy of a bind', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await importApp(home, '1')
  const project = new Project(home, 'shop', 'netns')
  writeFiles(project.folder, { 'site/page': 'page' })
  const text = `services: { web: { ${idle}, volumes: ['./site:/site'] } }`
  await project.up(text)
  await project.sh('web', 'echo upload >/site/upload; echo note >/note; : >/run/first')
  await upgrade(home)
  refused(await project.tryUp(text), /--update/)
  await project.sh('web', 'ls /run/first')
  assert.match(await project.up(text, '--update'), /web may have written there/)
  assert.equal(await project.sh('web', 'cat /site/upload /note'), 'upload\nnote')
})

test(
  'PostgreSQL keeps its rows in a bind without files, and then in the folder',
  needs(...forBuilds),
  async () => {
    const input = readFileSync(await composeImage('postgres'))
    await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
    const home = lab.host('home')
    home.program = release.program
    await lab.foundMesh()
    succeeded(await home.runViolin(['image', 'import', '-'], { input }))
    const project = new Project(home, 'shop', 'netns')
    const folder = join(project.folder, 'pgdata')
    mkdirSync(folder)
    const text = `services:
  db:
    image: postgres:test
    environment: { POSTGRES_PASSWORD: secret }
    volumes: ['./pgdata:/var/lib/postgresql/data']
    healthcheck: { test: [CMD-SHELL, pg_isready -h localhost] }`
    const query = (sql: string): Promise<string> =>
      project.sh('db', `psql -h localhost -U postgres -qAtc '${sql}'`)
    const addRow = (): Promise<string> => query('insert into rows default values; select count(*) from rows')
    await project.up(text)
    await query('create table rows ()')
    assert.equal(await addRow(), '1')

    await upgrade(home)
    assert.equal(await addRow(), '2')
    await project.up(text, '--update')
    assert.equal(await addRow(), '3')
    const hidden = /files in \.\/pgdata would hide those that db has in the volume bind\.pgdata/
    writeFiles(folder, { README: '' })
    refused(await project.tryUp(text), hidden)
    await project.down()
    refused(await project.tryUp(text), hidden)
    rmSync(join(folder, 'README'))
    const [note = ''] = /to mount the folder.*/.exec(await project.up(text)) ?? []
    assert.equal(await addRow(), '4')

    for (const [, command = ''] of note.matchAll(/`violin (.+?)`/g)) await home.violin(...command.split(' '))
    await project.up(text)
    assert.equal(await addRow(), '5')
    await project.sh('db', 'touch /var/lib/postgresql/data/mounted')
    assert.ok(existsSync(join(folder, 'mounted')))
  }
)
