/** Limits a change to the chosen services. Everything else of the running VIOLIN stays as it is. */
import { findByName } from '#core/base/find-by-name.ts'
import { aliasesOf } from '#core/spec/aliases.ts'
import { parsePublishedPort } from '#core/spec/published-port.ts'
import { isOneOff, isService } from '#core/spec/service-words.ts'
import type { Topology, TopologyEntity } from '#core/spec/spec.ts'
import type { Choice } from '#importer/formats/compose/choice.ts'
import type { Converted } from '#importer/formats/compose/convert.ts'

/** Returns the text of the topology, in which the machines of other services need no images and no files. */
export function textOfChosen({ content, others }: Converted): string {
  const hosts = Object.entries(content.hosts ?? {}).map(([name, machine]) => [
    name,
    others.includes(name) ? { nics: machine?.nics } : machine
  ])
  return JSON.stringify({ ...content, hosts: Object.fromEntries(hosts) as unknown })
}

/** `parsed` comes from {@link textOfChosen}. As in Compose, a service keeps running when its profile is off. */
export function withUnchosen(
  parsed: Topology,
  running: Topology | null,
  { chosen, others, inactive }: Converted,
  { services, recreates = false, withoutDependencies = false }: Choice
): Topology {
  const isWhole = services.length === 0
  const machines = [...chosen.values()].flat()
  const former = running?.entities ?? []
  const known = [...machines, ...others]
  const concerned = withJetways(former, [...machines, ...machinesOf(former, [...chosen.keys()], known)])
  const idle = withJetways(former, machinesOf(former, inactive, known))
  const untouched = former.filter((one) =>
    isWhole ? idle.has(one.name) || isOneOff(one) : !concerned.has(one.name)
  )
  const omitted = withJetways(parsed.entities, others)
  const own = parsed.entities.filter(
    ({ name }) => !omitted.has(name) && findByName(untouched, name) === undefined
  )
  const isAwaited = (name: string): boolean =>
    (isWhole || !withoutDependencies) && findByName(own, name) !== undefined
  const ordered = own.map((one) => (one.after ? { ...one, after: one.after.filter(isAwaited) } : one))
  const used = new Set(untouched.flatMap(({ nics }) => nics.map(({ lan }) => lan)))
  const lans = running?.lans.filter(
    ({ name }) => used.has(name) && findByName(parsed.lans, name) === undefined
  )
  return {
    ...parsed,
    lans: [...parsed.lans, ...(lans ?? [])],
    entities: [...ordered, ...untouched],
    ...(untouched.length > 0 && { untouched: untouched.map(({ name }) => name) }),
    ...(!isWhole && { removed: [...concerned].filter((name) => findByName(own, name) === undefined) }),
    ...(recreates && { recreated: isWhole ? machines : services.flatMap((name) => chosen.get(name) ?? []) })
  }
}

/** Returns the running VIOLIN without one of its machines. */
export function withoutMachine(running: Topology, machine: string): Topology {
  const entities = running.entities.filter(({ name }) => name !== machine)
  return { ...running, entities, untouched: entities.map(({ name }) => name), removed: [machine] }
}

/** Returns the running machines of some services, other than the `known` ones of the file. A replica has its service as an alias. */
function machinesOf(
  entities: readonly TopologyEntity[],
  services: readonly string[],
  known: readonly string[]
): string[] {
  return entities
    .filter((entity) => isService(entity) && !known.includes(entity.name))
    .filter((entity) => [entity.name, ...aliasesOf(entity)].some((name) => services.includes(name)))
    .map(({ name }) => name)
}

/** Adds the jetways that publish ports of these machines. */
function withJetways(entities: readonly TopologyEntity[], machines: readonly string[]): Set<string> {
  const jetways = entities.filter((entity) => targetsOf(entity).some((name) => machines.includes(name)))
  return new Set([...machines, ...jetways.map(({ name }) => name)])
}

/** Returns the machines whose ports a jetway publishes. */
function targetsOf({ jetway }: TopologyEntity): string[] {
  return jetway?.ports?.flatMap((text) => parsePublishedPort(text)?.entity ?? []) ?? []
}
