/** Chooses the names of the machines and vLANs of a Compose project, and the further names of its services. */
import { maxNameLength, numberedName, toValidName } from '#core/base/name.ts'
import { isLongAlias } from '#core/spec/aliases.ts'
import type { Path } from '#topology/yaml/source.ts'
import type { Project, Service } from './project.ts'
import type { ComposeReader } from './reader.ts'

export interface Names {
  /** The machines of each service. The first one keeps its name, and so its files, when the number of replicas changes. */
  readonly machines: ReadonlyMap<string, readonly string[]>
  /** The name of its first machine, also for a service without replicas. */
  readonly firsts: ReadonlyMap<string, string>
  readonly lans: ReadonlyMap<string, string>
}

export function chooseNames({ services, networks }: Project): Names {
  const used = new Set<string>()
  const take = (wanted: string): string => {
    const name = numberedName(wanted, used)
    used.add(name)
    return name
  }
  // A valid name stays as it is, so these come first.
  const isValid = ({ name }: Service): boolean => toValidName(name) === name
  const sorted = services.toSorted((a, b) => Number(isValid(b)) - Number(isValid(a)))
  const firsts = sorted.map((service) => ({ service, first: take(toValidName(service.name) || 'service') }))
  const machines = firsts.map(({ service: { name, replicas }, first }): [string, string[]] => [
    name,
    Array.from({ length: replicas }, (_, index) => (index === 0 ? first : take(first)))
  ])
  const lans = networks.map(({ name }): [string, string] => {
    const valid = toValidName(name, maxNameLength - '-net'.length) || 'net'
    return [name, take(used.has(valid) ? `${valid}-net` : valid)]
  })
  return {
    machines: new Map(machines),
    firsts: new Map(firsts.map(({ service, first }) => [service.name, first])),
    lans: new Map(lans)
  }
}

interface Alias {
  readonly name: string
  readonly service: Service
  /** The service whose link has this name; absent: all services on a network know it. */
  readonly linkOf?: string
  readonly path: Path
}

/** Returns all names of each service. */
export function readAliases(reader: ComposeReader, { services }: Project): Map<Service, string[]> {
  const aliases = services.flatMap((service) => [...ownAliases(service), ...linkAliases(service, services)])
  for (const [name, group] of Map.groupBy(aliases, (alias) => alias.name)) {
    const [first] = group as [Alias]
    const other = group.find(({ service, linkOf }) => service !== first.service && linkOf !== first.linkOf)
    if (!isLongAlias(name))
      reader.refuse(
        first.path,
        `${JSON.stringify(name)} is not a host name`,
        'use letters, digits, `_`, `.` and `-`'
      )
    else if (other !== undefined)
      reader.refuse(
        other.path,
        `the name ${name} means ${first.service.name} for some services, and ${other.service.name} for others`,
        'give each its own name'
      )
  }
  const byService = Map.groupBy(aliases, ({ service }) => service)
  return new Map(
    Array.from(byService, ([service, own]) => [service, [...new Set(own.map(({ name }) => name))]])
  )
}

function ownAliases(service: Service): Alias[] {
  return [
    ...globalNames(service).map((name) => ({ name, service, path: service.path })),
    ...service.attachments.flatMap(({ aliases, path }) => aliases.map((name) => ({ name, service, path })))
  ]
}

function globalNames({ name, containerName, hostname }: Service): string[] {
  return [name, containerName ?? [], hostname ?? []].flat()
}

/** Returns the word `localAliases:` of a service. */
export function localAliasesOf(service: Service, { lans }: Names): string[] {
  const { attachments } = service
  const isLocal = (alias: string): boolean =>
    !globalNames(service).includes(alias) && attachments.some(({ aliases }) => !aliases.includes(alias))
  return attachments.flatMap(({ network, aliases }) =>
    aliases.filter(isLocal).map((alias) => `${alias}=${lans.get(network) ?? network}`)
  )
}

/** Compose knows the alias of a link only in the service that has the link. */
function linkAliases({ name, dependencies }: Service, services: readonly Service[]): Alias[] {
  return dependencies.flatMap(({ alias, service: linked, path }) => {
    const service = services.find((one) => one.name === linked)
    return alias === undefined || service === undefined ? [] : { name: alias, service, linkOf: name, path }
  })
}
