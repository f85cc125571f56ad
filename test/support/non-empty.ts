import assert from 'node:assert/strict'

/** Returns a list that must have items. A loop over an empty list would check nothing. */
export function nonEmpty<T>(items: readonly T[]): readonly T[] {
  assert.ok(items.length > 0, 'the list is empty')
  return items
}
