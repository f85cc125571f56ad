import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nextGeneration } from '#daemon/local/start-counter.ts'
import { memoryStore } from '../../store/memory-store.ts'

function storeWith(generation: string): ReturnType<typeof memoryStore> {
  return memoryStore(new Map([['daemon', new Map([['generation', new TextEncoder().encode(generation)]])]]))
}

test('each start increases the generation', async () => {
  const store = storeWith('7')
  assert.deepEqual([await nextGeneration(store, false), await nextGeneration(store, false)], [8, 9])
})

test('the generation never decreases, even after the store was lost or repaired', async () => {
  const seconds = Math.floor(Date.now() / 1000)
  for (const store of [memoryStore(), storeWith('rubbish'), storeWith('7')])
    assert.ok((await nextGeneration(store, true)) >= seconds)
  assert.ok((await nextGeneration(memoryStore(), false)) >= seconds)
  assert.equal(await nextGeneration(storeWith('9000000000'), true), 9_000_000_001)
})
