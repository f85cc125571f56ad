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

/** `parsed` comes from {@link textOfChosen}. A one-off command that runs is never touched. */
export function withUnchosen(
  parsed: Topology,
  running: Topology | null,
  { chosen, others }: Converted,
  { services, recreates = false, withoutDependencies = false }: Choice
): Topology {
  const machines = [...chosen.values()].flat()
  // A replica that the file no longer has is known only by its alias.
  const isChosen = (entity: TopologyEntity): boolean =>
    machines.includes(entity.name) ||
    targetsOf(entity).some((name) => machines.includes(name)) ||
    (isService(entity) && !others.includes(entity.name) && aliasesOf(entity).some((name) => chosen.has(name)))
  const untouched = (running?.entities ?? []).filter((entity) =>
    services.length === 0 ? isOneOff(entity) : !isChosen(entity)
  )
  const own = parsed.entities.filter(
    (entity) =>
      !others.includes(entity.name) &&
      findByName(untouched, entity.name) === undefined &&
      (services.length === 0 || targetsOf(entity).every((name) => !others.includes(name)))
  )
  const isAwaited = (name: string): boolean =>
    !(withoutDependencies && services.length > 0) && findByName(own, name) !== undefined
  const ordered = own.map((entity) =>
    entity.after ? { ...entity, after: entity.after.filter(isAwaited) } : entity
  )
  const recreated = services.length === 0 ? machines : services.flatMap((name) => chosen.get(name) ?? [])
  return {
    ...withUntouched({ ...parsed, entities: ordered }, running, untouched),
    ...(recreates && { recreated })
  }
}

/** Returns the running VIOLIN without one of its machines. */
export function withoutMachine(running: Topology, machine: string): Topology {
  const entities = running.entities.filter(({ name }) => name !== machine)
  return { ...running, entities, untouched: entities.map(({ name }) => name) }
}

/** Adds these entities with their vLANs. The former order stays, because it decides the order of names and gateways. */
function withUntouched(
  topology: Topology,
  running: Topology | null,
  untouched: readonly TopologyEntity[]
): Topology {
  if (running === null || untouched.length === 0) return topology
  const used = new Set(untouched.flatMap(({ nics }) => nics.map(({ lan }) => lan)))
  const lans = running.lans.filter(
    ({ name }) => used.has(name) && findByName(topology.lans, name) === undefined
  )
  const places = new Map(running.entities.map(({ name }, index) => [name, index]))
  const placeOf = ({ name }: TopologyEntity): number => places.get(name) ?? places.size
  return {
    ...topology,
    lans: [...topology.lans, ...lans],
    entities: [...topology.entities, ...untouched].toSorted((a, b) => placeOf(a) - placeOf(b)),
    untouched: untouched.map(({ name }) => name)
  }
}

/** Returns the machines whose ports a jetway publishes. */
function targetsOf({ jetway }: TopologyEntity): string[] {
  return jetway?.ports?.flatMap((text) => parsePublishedPort(text)?.entity ?? []) ?? []
}
