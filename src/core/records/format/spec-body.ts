/**
 * Encodes the resolved topology in a VIOLIN's record. Each host is listed once, in the order of its first appearance,
 * and is referred to by its index. So every spec has exactly one encoding.
 */
import { fromFields } from '../../base/fields.ts'
import type { HostId } from '../../base/ids.ts'
import {
  type Offer,
  type Spec,
  type SpecLan,
  lanServices,
  maxLanMtu,
  maxThreads,
  minLanMtu,
  placementPolicies
} from '../../spec/spec.ts'
import { specLimits } from '../../spec/limits.ts'
import { isPrefix } from '../../base/address.ts'
import {
  MalformedDataError,
  addUnique,
  readExtensibleMap,
  readInteger,
  readList,
  readMap,
  readName,
  readOneOf,
  readOpenMap,
  readOptional,
  readText
} from '../../base/cbor.ts'
import { hostsFromWire, hostsToWire, readHostIndexes } from './host-list.ts'
import { entityFromWire, entityToWire } from './entity-body.ts'

/** Encodes a spec as plain data for CBOR. */
export function specToWire(spec: Spec): unknown {
  const table = new Map<HostId, number>()
  const indexesOf = (hosts: readonly HostId[]): readonly number[] =>
    hosts.map((host) => {
      const index = table.get(host) ?? table.size
      table.set(host, index)
      return index
    })
  const lans = spec.lans.map((lan) => ({
    ...lan.unknown,
    // Release 0.1.0 rejects a record with these fields.
    ...(lan.mtu === undefined ? {} : { mtu: lan.mtu }),
    ...(lan.reliability === undefined ? {} : { reliability: lan.reliability }),
    ...(lan.thread === undefined ? {} : { thread: lan.thread }),
    ...({
      name: lan.name,
      subnet: lan.subnet ?? null,
      ipv6: lan.ipv6 ?? null,
      services: lan.services ?? {},
      hosts: indexesOf(lan.hosts)
    } satisfies Record<Exclude<keyof SpecLan, 'mtu' | 'reliability' | 'thread' | 'unknown'>, unknown>)
  }))
  const entities = spec.entities.map((entity) => entityToWire(entity, indexesOf))
  const offers = (spec.offers ?? []).map(({ lan, to }) => ({ lan, to: indexesOf([to]) }))
  const rendezvous = spec.rendezvous ?? null
  return {
    ...spec.unknown,
    // Release 0.1.0 rejects a record with these fields.
    ...(spec.placement === undefined ? {} : { placement: spec.placement }),
    ...(spec.threads === undefined ? {} : { threads: spec.threads }),
    name: spec.name,
    hosts: hostsToWire([...table.keys()]),
    lans,
    entities,
    rendezvous,
    offers
  }
}

/** Decodes a spec and checks its shape, limits and references. Throws {@link MalformedDataError}. */
export function specFromWire(value: unknown): Spec {
  const knownFields = ['name', 'hosts', 'lans', 'entities', 'rendezvous', 'offers'] as const
  const { fields: wire, unknown: others = {} } = readExtensibleMap(value, 'spec', knownFields)
  const { placement, threads, ...unknown } = others
  const hosts = hostsFromWire(wire.hosts, 'hosts', specLimits.hosts)
  const lans = readList(wire.lans, 'lans', 0, specLimits.lans).map((lan) => lanFromWire(lan, hosts))
  const names = new Set<string>()
  for (const lan of lans) addUnique(names, lan.name)
  const lanNames = new Set(names)
  const entities = readList(wire.entities, 'entities', 0, specLimits.entities).map((item) => {
    const entity = entityFromWire(item, hosts, lanNames)
    addUnique(names, entity.name)
    return entity
  })
  const rendezvous = readOptional(wire.rendezvous, (name) => readName(name, 'rendezvous'))
  if (rendezvous !== undefined && !names.has(rendezvous))
    throw new MalformedDataError('the rendezvous point is not an entity')
  const offers = readList(wire.offers, 'offers', 0, specLimits.offers).map((item) =>
    offerFromWire(item, hosts, lanNames)
  )
  return fromFields<Spec>({
    name: readName(wire.name, 'name'),
    lans,
    entities,
    rendezvous,
    placement: readOptional(placement ?? null, (word) => readOneOf(word, 'placement', placementPolicies)),
    threads: readOptional(threads ?? null, (value) => readInteger(value, 'threads', 2, maxThreads)),
    offers: offers.length === 0 ? undefined : offers,
    unknown: Object.keys(unknown).length === 0 ? undefined : unknown
  })
}

function lanFromWire(value: unknown, hosts: readonly HostId[]): SpecLan {
  const knownFields = ['name', 'subnet', 'ipv6', 'services', 'hosts'] as const
  const { fields: wire, unknown: others = {} } = readExtensibleMap(value, 'lan', knownFields)
  const { mtu, reliability, thread, ...unknown } = others
  const network = (text: unknown): string => {
    const subnet = readText(text, 'subnet', 49)
    if (!isPrefix(subnet)) throw new MalformedDataError('the subnet is not a prefix')
    return subnet
  }
  const services = servicesFromWire(wire.services)
  return fromFields<SpecLan>({
    name: readName(wire.name, 'name of a lan'),
    subnet: readOptional(wire.subnet, network),
    ipv6: readOptional(wire.ipv6, network),
    mtu: readOptional(mtu ?? null, (value) => readInteger(value, 'mtu', minLanMtu, maxLanMtu)),
    reliability: readOptional(reliability ?? null, (word) =>
      readOneOf(word, 'reliability', ['fec'] as const)
    ),
    thread: readOptional(thread ?? null, (value) => readInteger(value, 'thread', 1, maxThreads - 1)),
    services,
    hosts: readHostIndexes(wire.hosts, hosts, 0, specLimits.hosts),
    unknown: Object.keys(unknown).length === 0 ? undefined : unknown
  })
}

function servicesFromWire(value: unknown): SpecLan['services'] {
  const entries = Object.entries(readOpenMap(value, 'services', lanServices.length))
  const services = entries.map(
    ([service, by]) =>
      [readOneOf(service, 'service', lanServices), readName(by, 'server of a service')] as const
  )
  return services.length === 0 ? undefined : Object.fromEntries(services)
}

function offerFromWire(value: unknown, hosts: readonly HostId[], lans: ReadonlySet<string>): Offer {
  const wire = readMap(value, 'offer', ['lan', 'to'])
  const lan = readName(wire.lan, 'lan of an offer')
  if (!lans.has(lan)) throw new MalformedDataError('an offer refers to an unknown vLAN')
  return { lan, to: readHostIndexes(wire.to, hosts, 1, 1)[0] as HostId }
}
