/** Looks up the entities of a vLAN and the vLANs of an entity, without a search through the whole VIOLIN. */
import { indexOfName } from '../base/find-by-name.ts'

interface Connected {
  readonly nics: readonly { readonly lan: string }[]
}

const indexes = new WeakMap<readonly Connected[], ReadonlyMap<string, readonly Connected[]>>()

/** Returns the entities with a vNIC on a vLAN, in their order. Keeps an index of the list, which must not change. */
export function entitiesOn<T extends Connected>(entities: readonly T[], lan: string): readonly T[] {
  let index = indexes.get(entities)
  if (index === undefined) {
    const byLan = new Map<string, Connected[]>()
    for (const entity of entities)
      for (const nic of entity.nics) {
        const onLan = byLan.get(nic.lan)
        if (onLan === undefined) byLan.set(nic.lan, [entity])
        else if (onLan.at(-1) !== entity) onLan.push(entity)
      }
    indexes.set(entities, (index = byLan))
  }
  return (index.get(lan) ?? []) as readonly T[]
}

/** Returns the vLANs on which an entity has a vNIC, in the order of `lans`, which must not change. */
export function lansOf<T extends { readonly name: string }>(lans: readonly T[], { nics }: Connected): T[] {
  const positions = new Set(nics.map(({ lan }) => indexOfName(lans, lan)))
  return [...positions].toSorted((a, b) => a - b).flatMap((position) => lans[position] ?? [])
}
