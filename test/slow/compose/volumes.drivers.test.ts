/** Volumes have a life of their own, and the root and the mounts of a service are those of Docker. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import type { TrashList } from '#api/trash.ts'
import type { VolumeList } from '#api/volumes.ts'
import { writeFiles } from '../../daemon/up.ts'
import { testedDrivers } from '../../support/drivers.ts'
import { clientOf, meshOf, refused, show, until } from '../../support/world.ts'
import { idle, importApp, Project } from './volume-project.ts'

const lab = await meshOf('home', 'far')
after(() => lab[Symbol.asyncDispose]())
const home = lab.host('home')
const far = lab.host('far')
await importApp(home, '1')

const db = (name: string, mount: string, words = ''): string =>
  `services: { ${name}: { ${idle}, volumes: ['${mount}'], ${words} } }\nvolumes: { rows: {} }`

async function volumesOf(violin: string): Promise<string[]> {
  const { volumes } = (await home.json('volumes', 'list', violin)) as VolumeList
  return volumes.map(({ name, host, machines }) => `${name} ${host} ${machines.join()}`.trim()).toSorted()
}

async function trashOf(violin: string, kind: string): Promise<TrashList['items']> {
  return ((await home.json('trash', 'list', violin)) as TrashList).items.filter((item) => item.kind === kind)
}

for (const driver of testedDrivers) {
  test(`a named volume survives a change, \`down\`, a rename, another path and fewer services: ${driver}`, async () => {
    const name = `life-${driver}`
    const project = new Project(home, name, driver)
    await importApp(home, '1')
    await project.up(db('db', 'rows:/data'))
    assert.equal(
      await project.sh('db', 'stat -c "%u:%g %a" /data /data/seed'),
      '1000:1001 750\n1000:1001 640'
    )
    await project.sh(
      'db',
      'su web -c "echo row >>/data/seed"; chown -R web /code; echo a >/declared/a; echo b >/b'
    )
    await home.violin('restart', `${name}/db`)
    assert.equal(await project.sh('db', 'cat /b'), 'b')

    await importApp(home, '2')
    await project.up(db('db', 'rows:/data'))
    assert.equal(
      await project.sh('db', 'cat /data/seed /declared/a /code/version; [ ! -e /b ]'),
      'seed 1\nrow\na\n2'
    )

    await project.down()
    assert.deepEqual(await volumesOf(name), ['rows home'])
    await project.up(db('db', 'rows:/data'))
    assert.equal(await project.sh('db', 'cat /data/seed; ls /declared'), 'seed 1\nrow\nseed')
    await project.up(db('store', 'rows:/new/path'))
    assert.equal(
      await project.sh('store', 'stat -c %u /new/path/seed; cat /new/path/seed'),
      '1000\nseed 1\nrow'
    )
    await project.up(db('other', '/anonymous'))
    await project.up(db('db', 'rows:/data'))
    assert.equal(await project.sh('db', 'cat /data/seed'), 'seed 1\nrow')

    refused(await home.runViolin(['volumes', 'remove', `${name}/rows`]), /mounts the volume rows/)
    await project.down('--volumes')
    assert.deepEqual(await volumesOf(name), [])
    await project.up(db('db', 'rows:/data'))
    assert.equal(await project.sh('db', 'cat /data/seed'), 'seed 2')
    const item = (await trashOf(name, 'volume')).find((one) => one.name === 'rows')
    await home.violin('trash', 'restore', item?.id ?? '')
    assert.equal(await project.sh('db', 'cat /data/seed'), 'seed 1\nrow')
    await until(
      'three roots in the trash',
      () => trashOf(name, 'kept'),
      (items) => items.filter((one) => one.name === 'db').length === 3
    )
    await project.down('--volumes')
  })

  test(`a volume moves with its machine, and a checkpoint has it: ${driver}`, async () => {
    const name = `move-${driver}`
    const project = new Project(home, name, driver)
    await project.up(db('db', 'rows:/data'))
    await project.sh('db', 'su web -c "echo row >/data/row"')
    await project.up(db('db', 'rows:/data', 'x-violin: { on: far }'))
    assert.deepEqual(await volumesOf(name), ['db+1 far db', 'rows far db'])
    await home.violin('checkpoint', name, 'first')
    await project.sh('db', 'echo later >>/data/row')
    await home.violin('rollback', name, 'first', '--yes')
    assert.equal(await project.sh('db', 'stat -c %u /data/row; cat /data/row'), '1000\nrow')
    await project.down()
    await project.up(db('db', 'rows:/data'))
    assert.equal(await project.sh('db', 'stat -c %u /data/row; cat /data/row'), '1000\nrow')
    assert.deepEqual(await volumesOf(name), ['db+1 home db', 'rows home db'])
    await project.down('--volumes')
  })

  test(`\`ro\`, \`read_only:\`, \`tmpfs:\` and the mode of a secret hold: ${driver}`, async () => {
    const name = `mounts-${driver}`
    const project = new Project(home, name, driver)
    writeFiles(project.folder, { key: 'key\n', 'site/page': 'page\n', settings: 'settings\n' })
    const services = (more: string): string => `services:
  store: { ${idle}, volumes: ['photos:/photos', './settings:/photos/settings'] }
  viewer:
    { ${idle}, read_only: true, tmpfs: ['/scratch:size=1m'], volumes: ['photos:/photos:ro', './site:/site:ro'],
      secrets: [{ source: key, uid: '1000', mode: 0400 }] }
  ${more}
volumes: { photos: {} }
secrets: { key: { file: key } }`
    await project.up(services(''))
    assert.equal(await project.sh('store', 'echo one >/photos/one; cat /photos/settings'), 'settings')
    const denied = 'for path in /photos/one /site/page /code/version; do rm $path 2>&1 || :; done'
    assert.equal((await project.sh('viewer', denied)).match(/Read-only file system/g)?.length, 3)
    assert.equal(await project.sh('viewer', 'cat /photos/one /site/page /photos/settings'), 'one\npage')
    const readers =
      'su web -c "cat /run/secrets/key"; su nobody -c "cat /run/secrets/key" 2>/dev/null || echo denied'
    assert.equal(await project.sh('viewer', readers), 'key\ndenied')
    await project.sh('viewer', 'touch /scratch/a /declared/a; ! head -c 2000000 /dev/zero >/scratch/b')
    await project.up(services(`third: { ${idle} }`))
    await until(
      'a new name',
      () => project.sh('viewer', 'cat /etc/hosts'),
      (rows) => rows.includes('third')
    )
    await home.violin('restart', `${name}/viewer`)
    assert.equal(
      await project.sh('viewer', 'ls /scratch; ls /declared; grep -c third /etc/hosts'),
      'a\nseed\n1'
    )
    await project.down('--volumes')
  })
}

test('the machines of a volume are placed and moved together, or refused', async () => {
  const project = new Project(home, 'pair', 'netns')
  const pair = (first: string, second: string): string => `services:
  a: { ${idle}, volumes: ['both:/a'], x-violin: { ${first} } }
  b: { ${idle}, volumes: ['both:/b', 'more:/m'], x-violin: { ${second} } }
  c: { ${idle}, volumes: ['more:/m'], x-violin: { ${second} } }
volumes: { both: {}, more: {} }`
  refused(
    await project.tryUp(pair('on: home', 'on: far')),
    /b and a mount the same volumes, so they must run on one host/
  )
  await project.up(pair('near: [b]', 'near: [a]'))
  const hosts = async (): Promise<unknown[]> => [
    ...new Set((await show(home, 'pair')).entities.map(({ host }) => host))
  ]
  const [first, ...others] = await hosts()
  assert.deepEqual(others, [])
  await project.sh('a', 'echo a >/a/a')
  await project.sh('c', 'echo c >/m/c')
  const target = first === 'home' ? 'far' : 'home'
  await home.violin('migrate', 'pair/a', '--to', target)
  assert.deepEqual(await hosts(), [target])
  assert.equal(await project.sh('b', 'cat /b/a /m/c'), 'a\nc')
  await project.down('--volumes')
})

test('a library that cleans up deletes only the volumes that it has created', async () => {
  const topology = (mounts: string): { yaml: string } => ({
    yaml: `name: lib\ndriver: netns\nlans: { l: {} }\nhosts: { a: { lan: l, on: home, volumes: { ${mounts} } } }\n`
  })
  await (await clientOf(home).apply(topology('/old: old'))).delete()
  await (await clientOf(home).apply(topology('/old: old, /new: new')))[Symbol.asyncDispose]()
  assert.deepEqual(await volumesOf('lib'), ['old home'])
})

test('another member can neither list nor remove a volume', async () => {
  assert.deepEqual(((await far.json('volumes')) as VolumeList).volumes, [])
  refused(await far.runViolin(['volumes', 'remove', 'lib/old']), /no reachable host has the volume lib\/old/)
})

test('an experiment gets new volumes, and leaves those of the same name', async () => {
  const folder = writeFiles(new Project(home, 'lib', 'netns').folder, {
    'lib.violin.yaml':
      'name: lib\ndriver: netns\nlans: { l: {} }\nhosts: { a: { lan: l, on: home, volumes: { /old: old } } }\n',
    'lib.scenario.yaml':
      'name: fresh\ntopology: lib.violin.yaml\nsteps: [{ exec: a, run: "test ! -e /old/real && touch /old/test" }]\n'
  })
  await home.violin('up', `${folder}/lib.violin.yaml`)
  await home.violin('exec', 'lib/a', '--', 'touch', '/old/real')
  await home.violin('down', 'lib')
  await home.violin('run', `${folder}/lib.scenario.yaml`, '--strict', '--output', `${folder}/results`)
  await home.violin('up', `${folder}/lib.violin.yaml`)
  assert.equal((await home.violin('exec', 'lib/a', '--', 'ls', '/old')).trim(), 'real')
  await home.violin('down', 'lib')
  await home.violin('down', 'lib', '-v')
  assert.deepEqual(await volumesOf('lib'), [])
})

test('`up` refuses while the host of a volume is off, until the user gives the volume up', async () => {
  const project = new Project(home, 'away', 'netns')
  await project.up(db('db', 'rows:/data', 'x-violin: { on: far }'))
  await project.sh('db', 'echo row >/data/row')
  await project.down()
  await far.killDaemon()
  refused(await project.tryUp(db('db', 'rows:/data')), /the volume rows is on far, which does not answer/)
  await home.violin('volumes', 'remove', 'away/rows')
  await project.up(db('db', 'rows:/data'))
  await project.sh('db', 'echo new >/data/row')
  await project.down()
  await far.startDaemon()
  await until(
    'both volumes',
    () => volumesOf('away'),
    ({ length }) => length === 2
  )
  await project.up(db('db', 'rows:/data'))
  assert.equal(await project.sh('db', 'cat /data/row'), 'new')
})
