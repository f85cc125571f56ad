import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as z from 'zod'
import { asJson, asText } from '#store/codecs.ts'
import { sectionsInBackups } from '#store/sections.ts'
import { Table } from '#store/table.ts'
import { memoryStore } from './memory-store.ts'

test('a table stores plain JSON, and skips damaged values without deleting them', async () => {
  const store = memoryStore()
  const table = new Table(store, 'portals', asJson(z.object({ port: z.int() })))
  const texts = new Table(store, 'portals', asText)
  await table.set('good', { port: 1 })
  assert.equal(texts.get('good'), '{"port":1}')
  for (const damaged of ['', '{', '{"port":"1"}']) {
    await texts.set('bad', damaged)
    assert.deepEqual(table.all(), [['good', { port: 1 }]])
    assert.deepEqual([table.get('bad'), table.has('bad')], [undefined, true])
  }
  await table.set('good', undefined)
  assert.equal(table.has('good'), false)
})

test('a write is synced by default, and an unchanged text is not written again', async (t) => {
  const store = memoryStore()
  const write = t.mock.method(store, 'write')
  const table = new Table(store, 'checks', asText)
  for (const text of [undefined, 'a', 'a']) await table.update('key', text)
  await table.set('key', 'b', { sync: false })
  assert.deepEqual(
    write.mock.calls.map((call) => call.arguments[1]?.sync),
    [true, false]
  )
})

test('backups have the memberships of a host, and nothing of its folders or processes', () => {
  const some = ['networks', 'lab-folders', 'daemon', 'unread']
  assert.deepEqual(
    some.filter((name) => sectionsInBackups.includes(name)),
    ['networks']
  )
})
