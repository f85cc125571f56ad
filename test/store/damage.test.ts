import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { chmod, chown, cp, readFile, readdir, rm, truncate, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { Level } from 'level'
import * as fc from 'fast-check'
import { ViolinError } from '#core/base/errors.ts'
import type { Store } from '#store/contract.ts'
import { openOrRepair, openStore, repairStore } from '#store/level.ts'
import { needs } from '../support/abilities.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

/** The user id of `nobody`. */
const nobody = 65_534

type Values = Map<string, Uint8Array>

/** Returns random bytes, or repeated words, which tables compress. */
function valueOf(n: number): Uint8Array {
  if (n % 2 === 0) return Uint8Array.from({ length: 300 }, (_, i) => (n * 31 + i * i * 7 + i) & 0xff)
  return new TextEncoder().encode(`${n}: ${'/ip4/10.0.0.1/tcp/4711 '.repeat((n % 40) + 1)}`)
}

/** Fills a store in four runs, which leave three tables and a log. */
async function lived(folder: string): Promise<Values> {
  const values: Values = new Map()
  for (let life = 0; life < 4; life++) {
    const store = await openStore(folder)
    for (let n = life * 40; n < life * 40 + 40; n++) {
      await store.write([{ section: 'records', key: `k${n}`, value: valueOf(n) }])
      values.set(`k${n}`, valueOf(n))
    }
    await store.close()
  }
  return values
}

async function filesOf(folder: string, kind: RegExp): Promise<string[]> {
  const names = await readdir(join(folder, 'db'))
  return names.filter((name) => kind.test(name)).map((name) => join(folder, 'db', name))
}

/** Flips bits of the byte at a position between 0 (first) and 1 (last). */
async function flip(path: string, index: number, bits: number): Promise<void> {
  const bytes = await readFile(path)
  const at = Math.min(bytes.length - 1, Math.floor(index * bytes.length))
  if (at < 0) return
  bytes[at] = (bytes[at] as number) ^ bits
  await writeFile(path, bytes)
}

/** Returns the number of values, and checks that each is unchanged. */
function countWhole(store: Store, values: Values): number {
  const held = store.entries('records')
  for (const { key, value } of held) assert.deepEqual(value, values.get(key), `${key} is another`)
  return held.length
}

test('keeps keys of unknown formats', async (t) => {
  const folder = scratchFolder(t)
  const store = await openStore(folder)
  await store.write([{ section: 'peers', key: 'k', value: new Uint8Array([7]) }])
  await store.close()
  const db = new Level<Buffer, Buffer>(join(folder, 'db'), {
    keyEncoding: 'buffer',
    valueEncoding: 'buffer'
  })
  const strange = ['peer\xf3!k', 'peers!k\xff', 'peers!', 'Peers!k', '!k', 'peers', '\x00', '']
  for (const key of strange.slice(0, -1)) await db.put(Buffer.from(key, 'latin1'), Buffer.from('x'))
  await db.close()
  const { store: again, repair } = await openOrRepair(folder)
  assert.equal(repair, null)
  assert.deepEqual(again.entries('peers'), [{ key: 'k', value: new Uint8Array([7]) }])
  await again.close()
  const keysLeft = async (): Promise<string[]> => {
    await db.open()
    const keys = (await db.keys().all()).map((key) => key.toString('latin1'))
    await db.close()
    return keys.toSorted()
  }
  const all = [...strange.slice(0, -1), 'peers!k'].toSorted()
  assert.deepEqual(await keysLeft(), all)
  // A repair keeps them as well.
  await repairStore(folder)
  assert.deepEqual(await keysLeft(), all)
})

test('rebuilds a store that crashes LevelDB from its intact parts', async (t) => {
  const folder = scratchFolder(t)
  for (const n of [0, 1, 2]) {
    const store = await openStore(folder)
    if (n !== 1) await store.write([{ section: 'records', key: `k${n}`, value: valueOf(2 * n) }])
    await store.close()
  }
  // The only key of a table has an invalid type, at which LevelDB's own repair fails an assertion.
  const [table] = (await filesOf(folder, /\.ldb$/)) as [string]
  const bytes = await readFile(table)
  const end = bytes.indexOf('records!k0') + 'records!k0'.length
  assert.equal(bytes[end], 1)
  bytes[end] = 0x5b
  await writeFile(table, bytes)
  for (const manifest of await filesOf(folder, /^MANIFEST/)) await truncate(manifest, 3)
  const { store, repair } = await openOrRepair(folder)
  assert.match(repair ?? '', /rebuilt from its intact parts; .*db\.damaged-1$/)
  assert.deepEqual(store.entries('records'), [{ key: 'k2', value: valueOf(4) }])
  await store.close()
})

test('reports a flipped byte in a table, and never returns a wrong value', async (t) => {
  const base = scratchFolder(t)
  const whole = join(base, 'whole')
  const values = await lived(whole)
  const names = await filesOf(whole, /\.ldb$/)
  assert.equal(names.length, 3)
  for (let index = 0.02; index < 0.9; index += 0.11) {
    const folder = join(base, 'flipped')
    await rm(folder, { recursive: true, force: true })
    await cp(whole, folder, { recursive: true })
    const [table] = (await filesOf(folder, /\.ldb$/)) as [string]
    await flip(table, index, 0x20)
    const { store, repair } = await openOrRepair(folder)
    assert.match(repair ?? '', /ldb is damaged/)
    const count = countWhole(store, values)
    assert.ok(count >= 120 && count < 160, `${count} values at ${index}`)
    await store.close()
  }
})

test('does not repair a store that another process uses', async (t) => {
  const folder = scratchFolder(t)
  await lived(folder)
  const held = await openStore(folder)
  for (const path of await filesOf(folder, /^MANIFEST/)) await flip(path, 0.5, 0xff)
  await assert.rejects(
    openOrRepair(folder),
    (error) => error instanceof ViolinError && error.code === 'already-running'
  )
  await held.close()
  assert.deepEqual((await readdir(folder)).toSorted(), ['db', 'db.made'])
})

test('opens with any flipped bytes, and never returns a wrong value', async (t) => {
  const base = scratchFolder(t)
  const whole = join(base, 'whole')
  const values = await lived(whole)
  const paths = await filesOf(whole, /^(CURRENT|MANIFEST.*|.*\.log|.*\.ldb)$/)
  // Random positions, most of them inside values, keys and indexes.
  const place = fc.noBias(fc.integer({ min: 0, max: 99_999 }).map((part) => part / 100_000))
  const flips = fc.array(fc.tuple(fc.constantFrom(...paths), place, fc.integer({ min: 1, max: 255 })), {
    minLength: 1,
    maxLength: 40
  })
  const folder = join(base, 'flipped')
  const flipped = async (all: (readonly [string, number, number])[]): Promise<void> => {
    await rm(folder, { recursive: true, force: true })
    await cp(whole, folder, { recursive: true })
    for (const [path, where, bits] of all) await flip(path.replace(whole, folder), where, bits)
    const { store, repair } = await openOrRepair(folder)
    const count = countWhole(store, values)
    // A damaged end of a log can look like a power loss.
    if (repair === null) assert.ok(count >= 120, `${count} values, and nothing is told`)
    await store.close()
    for (let life = 0; life < 4; life++) {
      const again = await openOrRepair(folder)
      assert.equal(again.repair, null)
      assert.equal(countWhole(again.store, values), count)
      await again.store.write([{ section: 'after', key: 'k', value: Uint8Array.of(life) }], { sync: true })
      await again.store.close()
    }
  }
  await fc.assert(fc.property(flips, flipped), { numRuns: 25 })
})

test('rejects a store without read permission and leaves it unchanged', needs('root'), async (t) => {
  const folder = scratchFolder(t)
  await lived(folder)
  const before = await readdir(folder)
  for (const name of ['', 'db', 'db/LOCK', 'db/LOG']) await chown(join(folder, name), nobody, nobody)
  for (const name of await readdir(join(folder, 'db')))
    if (name.endsWith('.ldb')) await chmod(join(folder, 'db', name), 0o600)
  const script = `
      const { openOrRepair } = await import(${JSON.stringify(new URL('../../src/store/level.ts', import.meta.url).href)})
      process.setuid(${nobody})
      await openOrRepair(process.argv[1]).catch(({ code, message }) => console.log(code, message))`
  const { stdout } = await promisify(execFile)(process.execPath, [
    '--input-type=module',
    '-e',
    script,
    folder
  ])
  assert.match(stdout, /^refused the store in .* cannot be opened: EACCES/)
  assert.deepEqual(await readdir(folder), before)
})
