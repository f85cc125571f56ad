/** A {@link Store} in memory, for tests and the simulator. The same tests run on it and on level. */
import assert from 'node:assert/strict'
import { assertKey, assertSection } from '#store/key.ts'
import type { Store } from '#store/contract.ts'

/** Creates a store. `disk` simulates the disk: a second store that uses the same map has the values of the first. */
export function memoryStore(disk: Map<string, Map<string, Uint8Array>> = new Map()): Store {
  let open = true
  const sectionOf = (section: string): Map<string, Uint8Array> => {
    assert.ok(open, 'the store is closed')
    assertSection(section)
    return disk.get(section) ?? new Map()
  }
  return {
    get(section, key) {
      assertKey(key)
      return sectionOf(section).get(key)?.slice() ?? null
    },
    entries(section) {
      const entries = [...sectionOf(section)].map(([key, value]) => ({ key, value: value.slice() }))
      return entries.toSorted((a, b) => (a.key < b.key ? -1 : 1))
    },
    async write(changes) {
      for (const { section, key } of changes) {
        sectionOf(section)
        assertKey(key)
      }
      for (const { section, key, value } of changes) {
        const values = sectionOf(section)
        if (value === null) values.delete(key)
        else values.set(key, value.slice())
        disk.set(section, values)
      }
    },
    async close() {
      open = false
    }
  }
}
