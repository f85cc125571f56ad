/** The selected part of the picture, and the parts related to it. */
import type { Show } from '#api/results.ts'

export interface Selection {
  readonly kind: 'entity' | 'lan' | 'host' | 'link'
  /** A link has the name of one of its vNICs, as `ENTITY:NIC`. */
  readonly name: string
}

export type Select = (selection: Selection | null) => void

/** Returns the entities and vLANs that stay visible with a selection; null: all. */
export function relatedTo(show: Show, selection: Selection | null): ReadonlySet<string> | null {
  if (selection === null) return null
  const { kind, name } = selection
  const entities = show.entities.filter((entity) => {
    if (kind === 'entity' || kind === 'link') return entity.name === name.split(':')[0]
    return kind === 'host' ? entity.host === name : entity.nics.some(({ lan }) => lan === name)
  })
  const lans = kind === 'lan' ? [name] : entities.flatMap(({ nics }) => nics.map(({ lan }) => lan))
  return new Set([...entities.map((entity) => `entity ${entity.name}`), ...lans.map((lan) => `lan ${lan}`)])
}

/** Finds entities, vLANs and hosts by name or address; names that begin with the text come first. */
export function find(show: Show, text: string): Selection[] {
  const searchText = text.trim().toLowerCase()
  if (searchText === '') return []
  const all = [
    ...show.entities.map(({ name, nics }) => ({
      kind: 'entity' as const,
      name,
      more: nics.flatMap(({ ips, mac }) => [...ips, mac])
    })),
    ...show.lans.map(({ name, subnet }) => ({ kind: 'lan' as const, name, more: [subnet ?? ''] })),
    ...show.hosts.map((name) => ({ kind: 'host' as const, name, more: [] as string[] }))
  ]
  const rank = (one: (typeof all)[number]): number => {
    const name = one.name.toLowerCase()
    if (name === searchText) return 0
    if (name.startsWith(searchText)) return 1
    if (name.includes(searchText)) return 2
    return one.more.some((value) => value.includes(searchText)) ? 3 : 4
  }
  return all
    .filter((one) => rank(one) < 4)
    .toSorted((a, b) => rank(a) - rank(b))
    .map(({ kind, name }) => ({ kind, name }))
}
