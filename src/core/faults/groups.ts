/** Expands the names in the groups of a fault to those of single machines. */
import { copyNames } from '../layout/counts.ts'
import { type Aliases, aliasesOf } from '../spec/aliases.ts'
import { isService } from '../spec/service-words.ts'
import type { SpecEntity } from '../spec/spec.ts'

/** Stands for the vHosts that no other name of a fault covers, unless a machine or a vLAN has this name. */
export const allOthers = 'others'

type Machine = Aliases &
  Pick<SpecEntity, 'name' | 'kind' | 'container'> & { readonly nics: readonly { readonly lan: string }[] }

export interface Named {
  readonly entities: readonly Machine[]
  readonly lans: readonly { readonly name: string }[]
  readonly counts?: Readonly<Record<string, number>>
}

/** The names of vLANs stay, and so do unknown names. */
export function expandGroups(named: Named, groups: readonly (readonly string[])[]): string[][] {
  const expanded = groups.map((group) => group.flatMap((name) => machinesNamed(named, name) ?? name))
  const isTaken = [...named.entities, ...named.lans].some(({ name }) => name === allOthers)
  const covered = new Set(expanded.flat())
  const others = named.entities
    .filter(
      ({ name, kind, nics }) =>
        kind === 'host' && !covered.has(name) && !nics.some(({ lan }) => covered.has(lan))
    )
    .map(({ name }) => name)
  return expanded.map((group) => [
    ...new Set(group.flatMap((name) => (name === allOthers && !isTaken ? others : name)))
  ])
}

/** Returns a name that stands for this machine alone. The first replica of a service `db` is `db-1`. */
export function soleName(named: Named, machine: string): string {
  return replicasOf(named, machine).length > 1 ? `${machine}-1` : machine
}

/** Returns the replicas of a service, the copies of a `count:`, or the services with an alias; undefined: the name stands for itself. */
export function machinesNamed(named: Named, name: string): string[] | undefined {
  const { entities, lans, counts = {} } = named
  const replicas = replicasOf(named, name)
  if (replicas.length > 0) return replicas
  if ([...entities, ...lans].some((one) => one.name === name)) return undefined
  const [, service = ''] = /^(.+)-1$/.exec(name) ?? []
  if (replicasOf(named, service).length > 0) return [service]
  const count = Object.hasOwn(counts, name) ? (counts[name] as number) : 0
  const names = new Set(copyNames(name, count))
  const copies = entities.filter((one) => names.has(one.name))
  const machines =
    count > 0 ? copies : entities.filter((one) => isService(one) && aliasesOf(one).includes(name))
  return machines.length > 0 ? machines.map((one) => one.name) : undefined
}

/** The first replica has the name of its service, and the others have it as an alias. */
function replicasOf({ entities }: Named, name: string): string[] {
  const services = entities.filter(isService)
  if (!services.some((one) => one.name === name)) return []
  const isFurther = (one: Machine): boolean =>
    one.name.startsWith(`${name}-`) && aliasesOf(one).includes(name)
  return [name, ...services.filter(isFurther).map((one) => one.name)]
}
