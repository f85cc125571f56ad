/** The stored folders of all releases open whole. No daemon of those releases runs. */
import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import type { ImageRow } from '#api/results.ts'
import type { TrashList } from '#api/trash.ts'
import { folderVersion, readFolderVersion } from '#daemon/local/folder-version.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import {
  copiedMachines,
  hostNames,
  recoveryName,
  type Release,
  releases,
  stores,
  unpackFolders
} from '../../daemon/migrations/folders.ts'
import { bootsOf } from '../../support/boot-sectors.ts'
import { setDay } from '../../support/calendar.ts'
import { apply, clientOf, inside, nearMs, until } from '../../support/world.ts'

const dayMs = 24 * 3600_000
const sh = (host: LabHost, machine: string, script: string): Promise<string> =>
  inside(host, machine, 'sh', '-ec', script)

async function assertKeptFiles(h1: LabHost): Promise<void> {
  await h1.violin('wait', 'kept', '--for', 'running')
  const assertNotes = async (text: string): Promise<void> => {
    for (const name of ['folder', 'disk'])
      assert.equal(
        await sh(h1, `kept/${name}`, 'cd /root; cat link second; stat -c "%u %a %h" note'),
        `${text}\n${text}\n1000 640 2`
      )
    assert.equal(await sh(h1, 'kept/folder', 'test ! -L /sbin; cat /shared/note'), 'common')
  }
  await assertNotes('later')
  await h1.violin('rollback', 'kept', '--yes')
  await assertNotes('saved')
}

async function assertCopies(release: Release, h1: LabHost): Promise<void> {
  await h1.violin('wait', 'copies', '--for', 'running')
  for (const name of Object.keys(copiedMachines(release)))
    assert.equal(await sh(h1, `copies/${name}`, 'cat /root/link; stat -c %a /root/own'), 'copied\n750')
  assert.equal(await inside(h1, 'copies/copied', 'cat', '/sbin/note'), 'replaced')
  if (!stores(release, 'disk image')) return
  await h1.violin('wait', 'disks', '--for', 'running')
  assert.equal(await bootsOf(h1, 'disks'), 2)
}

async function assertClass(h1: LabHost): Promise<void> {
  await h1.violin('wait', 'ex-ada', '--for', 'running')
  await inside(h1, 'ex-ada/a', 'sh', '/root/solution')
  assert.match(await h1.violin('class', 'grade', 'ex'), /ada +1\/1/)
}

async function assertTrash(h1: LabHost): Promise<void> {
  const { items } = (await h1.json('trash')) as TrashList
  await apply(h1, 'name: bin\nlans: { l: {} }\nhosts: { a: { lan: l, driver: netns, on: h1, keep: true } }')
  await h1.violin('trash', 'restore', items[0]?.id ?? '', 'bin/a')
  assert.equal(await inside(h1, 'bin/a', 'cat', '/root/note'), 'trashed')
}

for (const release of releases)
  test(`the folders of release ${release} open whole`, async () => {
    await using lab = await Lab.create([...hostNames, 'late'].map((name) => ({ name, delayMs: nearMs })))
    const [h1, h2, late] = lab.hosts as [LabHost, LabHost, LabHost]
    const { writtenAt, token, labFolder } = unpackFolders(release, dirname(h1.folder))
    for (const host of lab.hosts) setDay(host, (writtenAt - Date.now()) / dayMs + 0.01)
    await Promise.all([h1.startDaemon(), h2.startDaemon()])
    assert.equal(await readFolderVersion(h1.folder), folderVersion)

    await h1.violin('wait', 'plain', '--for', 'running')
    assert.equal(await sh(h1, 'plain/a', 'ping -c 1 -w 30 10.0.0.2 >/dev/null; echo $WORD'), 'stored')
    assert.ok(((await h1.json('image', 'list')) as ImageRow[]).some(({ names }) => names.includes('small')))
    if (stores(release, 'private network'))
      await until(
        'the private network',
        () => h2.run(['ping', '-c', '1', '-W', '2', '10.84.3.1']),
        ({ status }) => status === 0
      )
    if (stores(release, 'copies')) await assertCopies(release, h1)
    if (stores(release, 'kept files')) await assertKeptFiles(h1)
    if (stores(release, 'class')) await assertClass(h1)
    if (stores(release, 'trash')) await assertTrash(h1)
    if (stores(release, 'roles')) await h2.violin('link', 'set', 'plain/a:eth0', '--delay', '2ms')
    if (stores(release, 'lab'))
      assert.equal((await clientOf(h1).api.topology({ name: 'shop' })).labFolder, labFolder)
    await joinMesh(late, token)
  })

for (const release of releases.filter((one) => stores(one, 'recovery file')))
  test(`the recovery file of release ${release} restores its host`, async () => {
    await using lab = await Lab.create([{ name: 'h1', delayMs: nearMs }])
    const h1 = lab.host('h1')
    const { writtenAt } = unpackFolders(release, dirname(h1.folder))
    await h1.wipe()
    setDay(h1, (writtenAt - Date.now()) / dayMs + 0.01)
    await h1.violin('restore', join(h1.folder, '..', recoveryName))
    assert.equal(await readFolderVersion(h1.folder), folderVersion)
    assert.match(await h1.violin('hosts'), /^h2 /m)
  })
