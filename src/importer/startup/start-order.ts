/** Converts the start order of a lab to `after:`. */
import { startGroups } from '#core/layout/start-order.ts'
import type { Notes } from '../foreign.ts'
import type { Node } from '../node.ts'

/** Returns the `after:` of each entity that waits for others. */
export function startOrderOf(
  nodes: readonly Node[],
  notes: Notes
): Map<string, { readonly after: readonly string[] }> {
  const names = new Map(nodes.map(({ foreign, name }) => [foreign.name, name]))
  const waiting = nodes.flatMap(({ foreign, name }) => {
    const after = (foreign.after ?? []).flatMap((one) => names.get(one) ?? [])
    return after.length === 0 ? [] : [{ name, after, place: foreign.place }]
  })
  const started = new Set(startGroups(waiting).flat())
  const blocked = waiting.find(({ name }) => !started.has(name))
  if (blocked === undefined) return new Map(waiting.map(({ name, after }) => [name, { after }]))
  const why = `${blocked.name} never starts, because nodes wait for each other`
  notes.add(blocked.place, 'start order', `the start order is not imported: ${why}`)
  return new Map()
}
