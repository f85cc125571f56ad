import assert from 'node:assert/strict'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { ImageStore } from '#images/store.ts'

function storeIn(context: TestContext): ImageStore {
  const folder = mkdtempSync(join(tmpdir(), 'violin-images-'))
  context.after(() => rmSync(folder, { recursive: true, force: true }))
  return new ImageStore(folder)
}

async function make(store: ImageStore, lay: (root: string) => void): Promise<ImageHash> {
  const staging = await store.staging()
  mkdirSync(join(staging, 'root'))
  lay(join(staging, 'root'))
  return store.seal(staging)
}

const small = (root: string): void => {
  mkdirSync(join(root, 'bin'))
  writeFileSync(join(root, 'bin/sh'), '#!', { mode: 0o711 })
  writeFileSync(join(root, 'motd'), 'hello', { mode: 0o600 })
  symlinkSync('bin', join(root, 'sbin'))
}

test('stores equal trees once, read-only', async (t) => {
  const store = storeIn(t)
  const one = await make(store, small)
  const two = await make(store, small)
  assert.equal(one, two)
  const root = store.rootOf(one)
  assert.equal(readFileSync(join(root, 'sbin/sh'), 'utf8'), '#!')
  assert.equal(statSync(join(root, 'bin/sh')).mode & 0o777, 0o555)
  assert.equal(statSync(join(root, 'motd')).mode & 0o777, 0o444)
  assert.deepEqual(await store.list(), [{ hash: one, names: [], bytes: 7, files: 2 }])
  const other = await make(store, (folder) => writeFileSync(join(folder, 'motd'), 'hullo'))
  assert.notEqual(other, one)
})

test('images share equal files on the disk', async (t) => {
  const store = storeIn(t)
  const withRest = (rest: string): Promise<ImageHash> =>
    make(store, (root) => {
      mkdirSync(join(root, 'lib'))
      writeFileSync(join(root, 'lib/common'), 'x'.repeat(10_000))
      writeFileSync(join(root, 'lib/own'), rest.repeat(10_000))
    })
  const one = await withRest('1')
  await store.name('one', one)
  const two = await withRest('2')
  const node = (image: ImageHash, path: string): number => statSync(join(store.rootOf(image), path)).ino
  assert.equal(node(one, 'lib/common'), node(two, 'lib/common'))
  assert.notEqual(node(one, 'lib/own'), node(two, 'lib/own'))
  await store.remove(one)
  assert.equal(readFileSync(join(store.rootOf(two), 'lib/common'), 'utf8').length, 10_000)
})

test('a name refers to one image until that is removed', async (t) => {
  const store = storeIn(t)
  const image = await make(store, small)
  assert.equal(await store.find('router'), null)
  await store.name('router', image)
  await store.name('mine', image)
  assert.equal(await store.find('router'), image)
  assert.deepEqual((await store.list())[0]?.names.toSorted(), ['mine', 'router'])
  await store.remove(image)
  assert.equal(await store.find('router'), null)
  assert.equal(existsSync(store.rootOf(image)), false)
  assert.deepEqual(await store.list(), [])
  assert.equal(await store.find('../names'), null)
})

test('reports a damaged manifest', async (t) => {
  const store = storeIn(t)
  const image = await make(store, small)
  const path = join(store.folder, image, 'manifest')
  rmSync(path)
  writeFileSync(path, 'something else')
  await assert.rejects(
    store.manifest(image),
    (error) => error instanceof ViolinError && error.code === 'store-damaged'
  )
})
