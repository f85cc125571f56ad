/** Images that the previous release has imported, and the files that its machines have written over them. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { LabHost } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { writeFiles } from '../../daemon/up.ts'
import { dockerArchive, type Entry, layerOf } from '../../images/saved-image.ts'
import { inside, nearMs, refused } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'

const release = unpackRelease()
after(() => release[Symbol.dispose]())

const web = { uid: 1000, gid: 1001 }
const entries: readonly Entry[] = [
  ['etc/passwd', 'root:x:0:0::/root:/bin/sh\nweb:x:1000:1001::/:/bin/sh\n', { mode: 0o644 }],
  ['opt/deleted', 'image'],
  ['srv/old/deleted', 'image'],
  ['srv/key', 'key', { ...web, mode: 0o600 }],
  ['usr/local/bin/tool', 'tool'],
  ['usr/share/site/', '', { ...web, mode: 0o750 }],
  ['usr/share/site/page', 'page', { mode: 0o644 }]
]
const changes = `rm -r /opt/deleted /srv/old; mkdir /srv/old; echo mine >/root/note; : >/usr/local/bin/empty
echo log >/usr/share/site/log; chown 1000 /usr/share/site/log`
const listing = `cd /; find opt srv usr/local usr/share root | sort | xargs stat -c '%n %u %a'
cat usr/local/bin/tool usr/share/site/page usr/share/site/log root/note`
const expected = `opt 0 755
root 0 700
root/note 0 644
srv 0 755
srv/key 1000 600
srv/old 0 755
usr/local 0 755
usr/local/bin 0 755
usr/local/bin/empty 0 644
usr/local/bin/tool 0 755
usr/share 0 755
usr/share/site 1000 750
usr/share/site/log 1000 644
usr/share/site/page 0 644
toolpagelog
mine`

async function importImage(host: LabHost, ...further: Entry[]): Promise<void> {
  const path = join(host.folder, '../web.tar')
  writeFileSync(path, await dockerArchive({ layers: [await layerOf([...entries, ...further])] }))
  await host.violin('image', 'import', path)
}

function projectOf({ plan }: Lab, hosts: string): string {
  const topology = `name: net\ndefaults: { driver: netns, image: web }\nlans: { l: {} }\nhosts: { ${hosts} }\n`
  return writeFiles(join(plan.folder, 'net'), { 'net.violin.yaml': topology })
}

test('a renewal keeps the new and the deleted files of a root', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await importImage(home)
  const project = projectOf(lab, 'a: { lan: l }, kept: { lan: l, keep: true }')
  await home.violin('up', project)
  for (const name of ['a', 'kept']) await inside(home, `net/${name}`, 'sh', '-ec', changes)
  await upgrade(home)
  await home.violin('up', project, '--update')
  for (const name of ['a', 'kept'])
    assert.equal(await inside(home, `net/${name}`, 'sh', '-c', listing), expected)
  await inside(home, 'net/a', 'sed', '-i', 's/page/edited/', '/usr/share/site/page')
})

test('a newly imported image needs the renewal, which then starts it', async () => {
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  await importImage(home)
  const project = projectOf(lab, 'a: { lan: l }, kept: { lan: l, keep: true }')
  await home.violin('up', project)
  await inside(home, 'net/kept', 'sh', '-ec', changes)
  await upgrade(home)
  await importImage(home, ['version', '2'])
  refused(await home.runViolin(['up', project]), /cannot run the newly imported image web.*--update/s)
  await inside(home, 'net/a', 'test', '!', '-e', '/version')
  await home.violin('up', project, '--update')
  assert.equal(await inside(home, 'net/a', 'cat', '/version'), '2')
  assert.equal(await inside(home, 'net/kept', 'sh', '-c', listing), expected)
})

test('a machine moves from a host of the previous release with its files, and not back', async () => {
  await using lab = await Lab.create(['old', 'new'].map((name) => ({ name, delayMs: nearMs })))
  const old = lab.host('old')
  old.program = release.program
  await lab.foundMesh()
  await importImage(old)
  await old.violin('up', projectOf(lab, 'a: { lan: l, on: old }'))
  await old.violin('up', projectOf(lab, 'a: { lan: l }'))
  await inside(old, 'net/a', 'sh', '-ec', changes)
  await old.violin('migrate', 'net/a', '--to', 'new')
  assert.equal(await inside(old, 'net/a', 'sh', '-c', listing), expected)
  refused(
    await old.runViolin(['migrate', 'net/a', '--to', 'old', '--timeout', '10s']),
    /old runs release 0\.6\.0/
  )
  assert.equal(await inside(old, 'net/a', 'sh', '-c', listing), expected)
})
