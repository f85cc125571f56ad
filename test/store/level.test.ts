import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdir, rm, truncate } from 'node:fs/promises'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { test } from 'node:test'
import { fileURLToPath } from 'node:url'
import { ViolinError } from '#core/base/errors.ts'
import { openOrRepair, openStore, repairStore } from '#store/level.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

const code = (expected: string) => (error: unknown) => error instanceof ViolinError && error.code === expected

test('rejects a second process on one folder', async (t) => {
  const folder = scratchFolder(t)
  const store = await openStore(folder)
  try {
    await assert.rejects(openStore(folder), code('already-running'))
  } finally {
    await store.close()
  }
  await (await openStore(folder)).close()
})

test('completed writes survive kill -9, and no write is partial', async (t) => {
  const folder = scratchFolder(t)
  const child = spawn(process.execPath, [fileURLToPath(new URL('writer.ts', import.meta.url)), folder], {
    stdio: ['ignore', 'pipe', 'inherit']
  })
  let resolved = -1
  for await (const line of createInterface({ input: child.stdout })) {
    resolved = Number(line)
    if (resolved === 200) child.kill('SIGKILL')
  }
  if (child.exitCode === null && child.signalCode === null) await once(child, 'exit')
  assert.ok(resolved >= 200)
  const store = await openStore(folder)
  try {
    const last = Number(new TextDecoder().decode(store.get('count', 'last') ?? new Uint8Array()))
    assert.ok(last >= resolved, `${last} < ${resolved}`)
    assert.equal(store.entries('values').length, last + 1)
    for (const { key, value } of store.entries('values')) {
      assert.deepEqual(value, new Uint8Array(200).fill(Number(key) & 0xff))
    }
  } finally {
    await store.close()
  }
})

test('rejects a store without its CURRENT file, and repairs a copy', async (t) => {
  const folder = scratchFolder(t)
  const first = await openStore(folder)
  await first.write([{ section: 's', key: 'k', value: new Uint8Array([7]) }])
  await first.close()
  await rm(join(folder, 'db', 'CURRENT'))
  await assert.rejects(openStore(folder), code('store-damaged'))
  const kept = await repairStore(folder)
  assert.ok(!(await readdir(kept)).includes('CURRENT'), 'the damaged one is as it was')
  const repaired = await openStore(folder)
  assert.deepEqual(repaired.get('s', 'k'), new Uint8Array([7]))
  await repaired.close()
})

test('rejects a damaged manifest, and repairs it', async (t) => {
  const folder = scratchFolder(t)
  const first = await openStore(folder)
  await first.write([{ section: 's', key: 'k', value: new Uint8Array([7]) }])
  await first.close()
  const manifest = (await readdir(join(folder, 'db'))).find((name) => name.startsWith('MANIFEST'))
  await truncate(join(folder, 'db', manifest ?? ''), 3)
  await assert.rejects(openStore(folder), code('store-damaged'))
  await repairStore(folder)
  const repaired = await openStore(folder)
  assert.equal(repaired.entries('s').length, 1)
  await repaired.close()
})

test('rejects a deleted database, which cannot be repaired', async (t) => {
  const folder = scratchFolder(t)
  await (await openStore(folder)).close()
  await rm(join(folder, 'db'), { recursive: true })
  await assert.rejects(openStore(folder), code('store-damaged'))
  await assert.rejects(repairStore(folder), code('store-damaged'))
})

test('replaces a deleted database by an empty one', async (t) => {
  const folder = scratchFolder(t)
  await (await openStore(folder)).close()
  await rm(join(folder, 'db'), { recursive: true })
  const { store, repair } = await openOrRepair(folder)
  await store.close()
  assert.equal(repair, 'the store was missing; created an empty one')
  assert.deepEqual((await readdir(folder)).toSorted(), ['db', 'db.made'])
})

test('an aborted start releases the folder', async (t) => {
  const folder = scratchFolder(t)
  await assert.rejects(openStore(folder, AbortSignal.abort(new Error('enough'))), /enough/)
  await (await openStore(folder)).close()
})

test('a closed store rejects requests', async (t) => {
  const folder = scratchFolder(t)
  const store = await openStore(folder)
  await store.close()
  assert.throws(() => store.get('s', 'k'), code('internal'))
  await assert.rejects(store.write([{ section: 's', key: 'k', value: null }]), code('internal'))
})
