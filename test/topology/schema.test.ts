import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { plannedKeys, keysBySection } from '#topology/schema.ts'

const published = readFileSync(new URL('../../config/topology.schema.json', import.meta.url), 'utf8')

test('the published schema has all supported keys, and no later ones', () => {
  const words = new Set([...published.matchAll(/"(\w+)": \{/g)].map(([, word]) => word as string))
  for (const word of [...keysBySection.values()].flat()) assert.ok(words.has(word), word)
  for (const word of plannedKeys) assert.ok(!words.has(word), word)
})
