import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { cp, readFile, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { openOrRepair, openStore } from '#store/level.ts'
import { asNamespaceRoot, needs, program } from '../support/abilities.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

const run = promisify(execFile)

test(
  'keeps records in memory while the disk is full, and writes them later',
  needs('namespaces', program('mount')),
  async (t) => {
    const folder = scratchFolder(t)
    const child = fileURLToPath(new URL('full-disk.ts', import.meta.url))
    const script = 'mount -t tmpfs -o size=1m none "$1" && exec "$2" "$3" "$1"'
    const { stdout } = await run('unshare', [
      ...asNamespaceRoot,
      '-m',
      'sh',
      '-c',
      script,
      'sh',
      folder,
      process.execPath,
      child
    ])
    const seen = JSON.parse(stdout) as Record<string, unknown> & {
      loggedEvents: string[]
      published: number
    }
    assert.deepEqual(seen.loggedEvents, ['store-failed', 'store-well'])
    assert.ok(seen.published < 100)
    assert.equal(seen['own'], `full-${seen.published - 1}`, 'what it says of itself goes on')
    assert.equal(seen['refused'], 'disk-full', 'an owner is not told that a version is kept')
    assert.equal(seen['listed'], 0, 'and what was refused does not come about')
    assert.equal(seen['readable'], 1, 'what was on the disk is read as ever')
    assert.equal(seen['kept'], seen['own'])
    assert.equal(seen['violins'], 0)
  }
)

/** Creates a database of two tables and a log, as after long use. */
async function grown(folder: string): Promise<void> {
  for (let life = 0; life < 3; life++) {
    const store = await openStore(folder)
    for (let n = 0; n < 40; n++) {
      const value = Uint8Array.from({ length: 900 }, (_, i) => (n * 7 + i * 13 + life) & 0xff)
      await store.write([{ section: `life-${life}`, key: `k${n}`, value }])
    }
    await store.close()
  }
}

test('opens with any damaged file, and keeps a copy of the damaged store', async (t) => {
  const base = scratchFolder(t)
  const whole = join(base, 'whole')
  await grown(whole)
  const names = (await readdir(join(whole, 'db'))).filter((name) => !/^(LOCK|LOG)/.test(name))
  assert.ok(names.some((name) => name.endsWith('.ldb')) && names.includes('CURRENT'))
  const damages: [string, (bytes: Buffer) => Buffer | null][] = [
    ['gone', () => null],
    ['cut', (bytes) => bytes.subarray(0, bytes.length >> 1)],
    ['zeroed', (bytes) => Buffer.alloc(bytes.length)],
    ['flipped', (bytes) => Buffer.from(bytes.map((byte, i) => (i % 97 === 13 ? byte ^ 0x55 : byte)))]
  ]
  let mendedCount = 0
  for (const name of names)
    for (const [how, damage] of damages) {
      const folder = join(base, `${name}-${how}`)
      await cp(whole, folder, { recursive: true })
      const path = join(folder, 'db', name)
      const bytes = damage(await readFile(path))
      if (bytes === null) await rm(path)
      else await writeFile(path, bytes)
      const { store, repair } = await openOrRepair(folder)
      if (repair !== null) {
        mendedCount++
        assert.ok((await readdir(folder)).includes('db.damaged-1'), repair)
      }
      await store.write([{ section: 'after', key: 'k', value: new Uint8Array([1]) }], { sync: true })
      await store.close()
      const again = await openStore(folder)
      assert.deepEqual(again.get('after', 'k'), new Uint8Array([1]), `${name} ${how}`)
      await again.close()
      await rm(folder, { recursive: true })
    }
  assert.ok(mendedCount >= 6, `${mendedCount} were mended`)
})
