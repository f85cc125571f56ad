/** Measures and removes trees that a guest controls. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import {
  chmodSync,
  existsSync,
  linkSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  renameSync,
  rmdirSync,
  symlinkSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import { removeGuestFiles, usedBytes } from '#process/trees/guest-files.ts'
import { TreeFolder, walkTree } from '#process/trees/tree.ts'
import { measureAtStart, watchUsage } from '#slice/kept-usage.ts'
import { forMachines, needs } from '../abilities.ts'

const mebibyte = crypto
  .getRandomValues(Buffer.alloc(2 ** 16))
  .toString('hex')
  .repeat(8)

/** Returns a folder with the empty folder `guest`, and `host` with the file `secret`. */
function scratch(t: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), 'violin-trees-'))
  t.after(() => removeGuestFiles(root))
  for (const name of ['guest', 'host']) mkdirSync(join(root, name))
  writeFileSync(join(root, 'host/secret'), mebibyte)
  return root
}

function writeBelow(root: string, path: string, name: string | Buffer): void {
  using top = TreeFolder.root(root)
  using folder = top.below(path, true)
  writeFileSync(folder.pathOf(name), mebibyte)
}

async function usedMiB(root: string): Promise<number> {
  return Math.floor((await usedBytes(root, 'guest')) / 2 ** 20)
}

test('files below a long path, or with a name that is not UTF-8, are counted and removed', async (t) => {
  const root = scratch(t)
  const long = `${'0'.repeat(200)}/`.repeat(24)
  for (const branch of ['a', 'b', 'c']) writeBelow(root, `guest/${branch}/${long}`, Buffer.of(0xff, 0xfe))
  mkdirSync(Buffer.concat([Buffer.from(join(root, 'guest/')), Buffer.of(0xc3)]))
  assert.equal(await usedMiB(root), 3)
  await removeGuestFiles(join(root, 'guest'))
  assert.deepEqual(readdirSync(root), ['host'])
  assert.equal(await usedBytes(root, 'guest'), 0)
})

test('a walk of 2,000 levels keeps few descriptors, and leaves none', async (t) => {
  const root = scratch(t)
  writeBelow(root, `guest/${'d/'.repeat(2_000)}`, 'file')
  using top = TreeFolder.root(root)
  const open = (): number => readdirSync('/proc/self/fd').length
  const before = open()
  let [most, entries] = [0, 0]
  const enter = (): boolean => {
    most = Math.max(most, open())
    return ++entries > 0
  }
  assert.equal(await walkTree(top, 'guest', { enter }), true)
  assert.equal(entries, 2_002)
  assert.ok(most - before <= 32, `${most - before} descriptors`)
  assert.equal(open(), before)
})

test('links are not followed, and a file with two names counts once', async (t) => {
  const root = scratch(t)
  symlinkSync('../host', join(root, 'guest/folder'))
  symlinkSync(join(root, 'host/secret'), join(root, 'guest/file'))
  writeBelow(root, 'guest', 'one')
  linkSync(join(root, 'guest/one'), join(root, 'guest/two'))
  assert.equal(await usedMiB(root), 1)
  assert.throws(() => writeBelow(root, 'guest/folder', 'new'), { code: 'ENOTDIR' })
  assert.throws(() => writeBelow(root, 'guest/../host', 'new'), { code: 'EINVAL' })
  await removeGuestFiles(join(root, 'guest'))
  assert.deepEqual(readdirSync(root, { recursive: true }), ['host', 'host/secret'])
})

test('a folder that becomes a link during a walk is not entered', async (t) => {
  const root = scratch(t)
  mkdirSync(join(root, 'guest/swapped'))
  using top = TreeFolder.root(root)
  const names: string[] = []
  const enter = (path: Buffer): boolean => {
    names.push(path.toString().replace(/.*\//, ''))
    if (names.length !== 2) return true
    rmdirSync(path)
    symlinkSync('../host', path)
    return true
  }
  await walkTree(top, 'guest', { enter })
  assert.deepEqual(new Set(names), new Set(['guest', 'swapped']))
})

test('a walk does not climb out of the tree after a deep folder was moved up', async (t) => {
  const root = scratch(t)
  writeBelow(root, `guest/${'d/'.repeat(40)}`, 'file')
  using top = TreeFolder.root(root)
  let left = 0
  const visitor = {
    enter: (path: Buffer) => {
      if (path.includes('file')) renameSync(join(root, 'guest', 'd/'.repeat(10)), join(root, 'guest/up'))
      return true
    },
    leave: () => Promise.resolve(void left++)
  }
  assert.equal(await walkTree(top, 'guest', visitor), false)
  assert.equal(left, 30)
})

test('an ordinary user measures and removes folders with the mode 000', needs(...forMachines), (t) => {
  const root = scratch(t)
  writeBelow(root, 'guest/locked/below', 'file')
  for (const path of ['guest/locked/below', 'guest/locked']) chmodSync(join(root, path), 0)
  const script = `import { removeGuestFiles, usedBytes } from '${import.meta.resolve('#process/trees/guest-files.ts')}'
    console.log(await usedBytes('${root}', 'guest') >> 20)
    await removeGuestFiles('${root}/guest')`
  const node = [process.execPath, '--input-type=module', '--eval', script]
  const asUser = ['--map-user=4242', '--map-group=4242']
  assert.equal(execFileSync('unshare', [...asUser, ...node], { encoding: 'utf8' }), '1\n')
  assert.equal(existsSync(join(root, 'guest')), false)
})

test('a machine whose files cannot be measured must stop', async (t) => {
  const root = scratch(t)
  const usage = await measureAtStart(join(root, 'guest'), 'machine', 64)
  rmdirSync(join(root, 'guest'))
  let checks = 0
  assert.match(
    (await watchUsage(usage, () => ++checks < 3)) ?? '',
    /^its files cannot be measured: no such file/
  )
})
