/** Tests that a host's folder survives a power cut, and the remedies for a damaged identity. */
import assert from 'node:assert/strict'
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { errorData } from '#core/base/errors.ts'
import { loadIdentity, loadRootSeed } from '#daemon/local/identity.ts'
import { foundMesh } from '#daemon/membership/founding.ts'
import { ImageStore } from '#images/store.ts'
import { run } from '#process/spawn.ts'
import { needs, program } from '../../support/abilities.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

test(
  'identity, settings, images and events survive a power cut',
  needs('root', program('mount'), program('mke2fs', 'e2fsprogs'), 'loop devices'),
  async (t) => {
    const folder = scratchFolder(t)
    const script = `set -e; cd "$1"; mkdir mounted; /sbin/mke2fs -q -t ext4 disk 8M
    mount -o loop,commit=300,noauto_da_alloc disk mounted; "$2" "$3" disk mounted; umount mounted
    for step in init settings image events; do mount -o loop disk.$step mounted; cp -a mounted/host $step; umount mounted; done`
    const child = fileURLToPath(new URL('power-cut.ts', import.meta.url))
    await run('/usr/bin/unshare', ['-m', 'sh', '-c', script, 'sh', folder, process.execPath, child])
    assert.equal((await loadIdentity(join(folder, 'init'))).name, 'a')
    assert.notEqual(await loadRootSeed(join(folder, 'init')), null)
    assert.match(readFileSync(join(folder, 'settings/settings.json'), 'utf8'), /e{64}/)
    const images = new ImageStore(join(folder, 'image/images'))
    const image = await images.find('mine')
    assert.ok(image !== null && (await images.manifest(image)) !== null)
    assert.equal(readFileSync(join(images.rootOf(image), '49'), 'utf8'), 'file 49')
    assert.match(readFileSync(join(folder, 'events/events/current'), 'utf8'), /first event.*second event/s)
  }
)

test('`init` replaces an identity whose files are all empty', async (t) => {
  const dir = scratchFolder(t)
  mkdirSync(join(dir, 'identity'))
  for (const name of [
    'root.key',
    'host.key',
    'owner.key',
    'membership',
    'addresses',
    'announce',
    'host.json'
  ])
    writeFileSync(join(dir, 'identity', name), '')
  const { message, remedy } = errorData(await loadIdentity(dir).catch((error: unknown) => error))
  assert.match(`${message}; ${remedy}`, /^the keys in .* are lost.*`violin init` or `violin join TOKEN`$/)
  const { id } = await foundMesh(dir, { name: 'a' })
  assert.equal((await loadIdentity(dir)).id, id)
})

test('the remedy for each damaged file works, and keeps the other keys', async (t) => {
  const dir = scratchFolder(t)
  const names = ['host.json', 'host.key', 'owner.key', 'membership', 'network.key']
  for (const name of names) {
    await foundMesh(dir, { name: 'a', networkKey: 'new' })
    if (name === 'host.json') rmSync(join(dir, 'identity', name))
    else writeFileSync(join(dir, 'identity', name), 'damaged')
    const { message, remedy } = errorData(await foundMesh(dir, {}).catch((error: unknown) => error))
    assert.equal(message, `${join(dir, 'identity', name)} is missing or damaged`)
    await run('/bin/sh', ['-c', /: (mv .*), then/.exec(remedy)?.[1] ?? 'false'])
  }
  assert.equal(
    readdirSync(dir).filter((name) => existsSync(join(dir, name, 'root.key'))).length,
    names.length
  )
})

test('one of two simultaneous `init`s succeeds', async (t) => {
  const dir = scratchFolder(t)
  const found = (): Promise<string> =>
    foundMesh(dir, { name: 'a' }).then(
      () => 'founded',
      (error: unknown) => errorData(error).code
    )
  assert.deepEqual((await Promise.all([found(), found()])).toSorted(), ['already-initialised', 'founded'])
  assert.deepEqual(readdirSync(dir), ['identity'])
})
