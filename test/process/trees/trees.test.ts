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
import { measureGuestFiles, removeGuestFiles } from '#process/trees/guest-files.ts'
import { TreeFolder, walkTree } from '#process/trees/tree.ts'
import { measureAtStart, watchUsage } from '#slice/kept-usage.ts'
import { forMachines, needs } from '../../support/abilities.ts'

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
  return Math.floor((await measureGuestFiles(root, 'guest')).bytes / 2 ** 20)
}

test('files below a long path, or with a name that is not UTF-8, are counted and removed', async (t) => {
  const root = scratch(t)
  const long = `${'0'.repeat(200)}/`.repeat(24)
  for (const branch of ['a', 'b', 'c']) writeBelow(root, `guest/${branch}/${long}`, Buffer.of(0xff, 0xfe))
  mkdirSync(Buffer.concat([Buffer.from(join(root, 'guest/')), Buffer.of(0xc3)]))
  assert.equal(await usedMiB(root), 3)
  await removeGuestFiles(join(root, 'guest'))
  assert.deepEqual(readdirSync(root), ['host'])
  assert.equal((await measureGuestFiles(root, 'guest')).bytes, 0)
})

test('a walk of 2,000 levels keeps few descriptors, and leaves none', async (t) => {
  const root = scratch(t)
  writeBelow(root, `guest/${'d/'.repeat(2_000)}`, 'file')
  using top = TreeFolder.root(root)
  const open = (): number => readdirSync('/proc/self/fd').length
  const before = open()
  let most = 0
  let entries = 0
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
    leave: async () => {
      left++
    }
  }
  assert.equal(await walkTree(top, 'guest', visitor), false)
  assert.equal(left, 30)
})

test('an ordinary user measures and removes folders with the mode 000', needs(...forMachines), (t) => {
  const root = scratch(t)
  writeBelow(root, 'guest/locked/below', 'file')
  for (const path of ['guest/locked/below', 'guest/locked']) chmodSync(join(root, path), 0)
  const script = `import { measureGuestFiles, removeGuestFiles } from '${import.meta.resolve('#process/trees/guest-files.ts')}'
    console.log((await measureGuestFiles('${root}', 'guest')).bytes >> 20)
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
    (await watchUsage(
      usage,
      () => ++checks < 3,
      (work) => work()
    )) ?? '',
    /^its files cannot be measured: no such file/
  )
})

/**
 * Watches a guest with a limit of 16 MiB that renames the folder of its files in every turn of the event loop. Returns the
 * reason for its stop, and the number of pauses. `stepMs`: the time between two readings of the clock.
 */
async function watchRenaming(
  t: TestContext,
  { sizeMiB, stepMs, obeysPause }: { sizeMiB: number; stepMs: number; obeysPause: boolean }
): Promise<[string | null, number]> {
  const root = scratch(t)
  const usage = await measureAtStart(root, 'guest', 16)
  for (let file = 0; file < sizeMiB; file++) writeBelow(root, 'guest/0', `${file}`)
  let nowMs = 0
  let names = 0
  let checks = 0
  let pauses = 0
  let isPaused = false
  t.mock.method(performance, 'now', () => (nowMs += stepMs))
  const rename = (): void => {
    if (!isPaused) renameSync(join(root, `guest/${names}`), join(root, `guest/${++names}`))
    renaming = setImmediate(rename)
  }
  let renaming = setImmediate(rename)
  const problem = await watchUsage(
    usage,
    () => ++checks < 2 || pauses > 1,
    async (work) => {
      pauses++
      isPaused = obeysPause
      return work().finally(() => (isPaused = false))
    }
  )
  clearImmediate(renaming)
  return [problem, pauses]
}

test('a guest above its limit that keeps renaming its folder is stopped', async (t) => {
  const [problem, pauses] = await watchRenaming(t, { sizeMiB: 20, stepMs: 600_000, obeysPause: true })
  assert.match(problem ?? '', /^its files have 20 MiB, above the limit/)
  assert.equal(pauses, 1)
})

test('a busy guest below its limit is paused and continues', async (t) => {
  assert.deepEqual(await watchRenaming(t, { sizeMiB: 1, stepMs: 600_000, obeysPause: true }), [null, 1])
})

test('a busy guest is not paused for a routine measurement', async (t) => {
  assert.deepEqual(await watchRenaming(t, { sizeMiB: 1, stepMs: 60_000, obeysPause: true }), [null, 0])
})

test('a guest that renames during its pauses is stopped', async (t) => {
  const [problem] = await watchRenaming(t, { sizeMiB: 1, stepMs: 600_000, obeysPause: false })
  assert.match(problem ?? '', /^its files cannot be measured: its folders keep changing/)
})
