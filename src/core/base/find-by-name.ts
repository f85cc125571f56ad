interface Named {
  readonly name: string
}

/** Below this length, a search is as fast as an index. */
const minIndexed = 16
const indexes = new WeakMap<readonly Named[], Map<string, number>>()

/**
 * Returns the position of the first item with a name; -1: there is none. Keeps an index of each long list, which must not
 * change: callers look up thousands of entities in the same record.
 */
export function indexOfName(items: readonly Named[], name: string): number {
  if (items.length < minIndexed) return items.findIndex((item) => item.name === name)
  let index = indexes.get(items)
  if (index === undefined) {
    index = new Map()
    for (let position = items.length - 1; position >= 0; position--)
      index.set((items[position] as Named).name, position)
    indexes.set(items, index)
  }
  return index.get(name) ?? -1
}

/** Returns the first item with a name, by {@link indexOfName}. */
export function findByName<T extends Named>(items: readonly T[], name: string): T | undefined {
  const position = indexOfName(items, name)
  return position < 0 ? undefined : items[position]
}
