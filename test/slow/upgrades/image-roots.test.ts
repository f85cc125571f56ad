/** Images that the previous release has imported, and the files that its machines have written over them. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { inside, refused } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'
import { assertChanged, changes, importImage, meshWithImage, projectOf } from './web-image.ts'

const release = unpackRelease()
after(() => release[Symbol.dispose]())

test('a renewal keeps the new and the deleted files of a root', async () => {
  await using lab = await meshWithImage(release, 'home')
  const home = lab.host('home')
  const project = projectOf(lab, 'a: { lan: l }, kept: { lan: l, keep: true }')
  await home.violin('up', project)
  for (const name of ['a', 'kept']) await inside(home, `net/${name}`, 'sh', '-ec', changes)
  await upgrade(home)
  await home.violin('up', project, '--update')
  for (const name of ['a', 'kept']) await assertChanged(home, name)
  await inside(home, 'net/a', 'sed', '-i', 's/page/edited/', '/usr/share/site/page')
})

test('machines keep their files although the previous release raised their memory for the image', async () => {
  await using lab = await meshWithImage(release, 'home')
  const home = lab.host('home')
  await importImage(home, ['var/large', Buffer.alloc(60 * 2 ** 20, 'x')])
  const hosts = 'a: { lan: l }, limited: { lan: l, memory: 100M }, kept: { lan: l, keep: true }'
  const project = projectOf(lab, hosts)
  const names = ['a', 'limited', 'kept']
  await home.violin('up', project)
  for (const name of names) await inside(home, `net/${name}`, 'sh', '-ec', changes)
  await upgrade(home)
  assert.doesNotMatch(await home.violin('plan', project, '--update'), /loses|kept from/)
  for (const flags of [['--update'], ['--update'], []]) {
    await home.violin('up', project, ...flags)
    for (const name of names) await assertChanged(home, name)
  }
})

test('a newly imported image needs the renewal, which then starts it', async () => {
  await using lab = await meshWithImage(release, 'home')
  const home = lab.host('home')
  const project = projectOf(lab, 'a: { lan: l }, kept: { lan: l, keep: true }')
  await home.violin('up', project)
  await inside(home, 'net/kept', 'sh', '-ec', changes)
  await upgrade(home)
  await importImage(home, ['version', '2'])
  refused(await home.runViolin(['up', project]), /cannot run the newly imported image web.*--update/s)
  await inside(home, 'net/a', 'test', '!', '-e', '/version')
  await home.violin('up', project, '--update')
  assert.equal(await inside(home, 'net/a', 'cat', '/version'), '2')
  await assertChanged(home, 'kept')
})

test('a machine moves from a host of the previous release with its files, and not back', async () => {
  await using lab = await meshWithImage(release, 'old', 'new')
  const old = lab.host('old')
  await upgrade(lab.host('new'))
  await old.violin('up', projectOf(lab, 'a: { lan: l, on: old }'))
  await old.violin('up', projectOf(lab, 'a: { lan: l }'))
  await inside(old, 'net/a', 'sh', '-ec', changes)
  await old.violin('migrate', 'net/a', '--to', 'new')
  await assertChanged(old, 'a')
  refused(
    await old.runViolin(['migrate', 'net/a', '--to', 'old', '--timeout', '10s']),
    /old runs release 0\.6\.0/
  )
  await assertChanged(old, 'a')
})

test('a renewal keeps the changed mode of a folder below /usr, and the modes of the image', async () => {
  await using lab = await meshWithImage(release, 'home')
  const home = lab.host('home')
  await importImage(home, ['usr/private/', '', { mode: 0o750 }])
  const project = projectOf(lab, 'a: { lan: l }')
  await home.violin('up', project)
  await inside(home, 'net/a', 'chmod', '700', '/usr/local/bin')
  await upgrade(home)
  await home.violin('up', project, '--update')
  const script = 'cd /usr; stat -c %a local/bin private share/site; find . -maxdepth 1 -name ".?*"'
  assert.equal(await inside(home, 'net/a', 'sh', '-c', script), '700\n750\n750')
})
