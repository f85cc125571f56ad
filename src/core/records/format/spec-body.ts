/**
 * Encodes the resolved topology in a VIOLIN's record. Each host is listed once, in the order of its first appearance,
 * and is referred to by its index. So every spec has exactly one encoding.
 */
import { fromFields } from '../../base/fields.ts'
import type { HostId } from '../../base/ids.ts'
import { type Offer, type Spec, type SpecLan, lanServices } from '../../spec/spec.ts'
import { type LanWords, lanWords, maxThreads, type ViolinWords, violinWords } from '../../spec/words.ts'
import { specLimits } from '../../spec/limits.ts'
import {
  MalformedDataError,
  addUnique,
  readFlag,
  readInteger,
  readList,
  readMap,
  readName,
  readOneOf,
  readOpenMap,
  readOptional
} from '../../base/cbor.ts'
import { checkpointsFromWire, checkpointsToWire } from './checkpoint-body.ts'
import { hostsFromWire, hostsToWire, readHostIndexes } from './host-list.ts'
import { entityFromWire, entityToWire } from './entity-body.ts'
import { readMapWithWords, wordsToWire } from './words.ts'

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
    ...wordsToWire(lanWords, lan),
    // Format 1 lacks this field.
    ...(lan.thread === undefined ? {} : { thread: lan.thread }),
    ...(lan.hasWrittenOrder && { hasWrittenOrder: true }),
    ...({
      name: lan.name,
      services: lan.services ?? {},
      hosts: indexesOf(lan.hosts)
    } satisfies Record<
      Exclude<keyof SpecLan, keyof LanWords | 'thread' | 'hasWrittenOrder' | 'unknown'>,
      unknown
    >)
  }))
  const entities = spec.entities.map((entity) => entityToWire(entity, indexesOf))
  const offers = (spec.offers ?? []).map(({ lan, to }) => ({ lan, to: indexesOf([to]) }))
  const checkpoints = spec.checkpoints && { checkpoints: checkpointsToWire(spec.checkpoints, indexesOf) }
  return {
    ...spec.unknown,
    ...checkpoints,
    ...wordsToWire(violinWords, spec),
    name: spec.name,
    hosts: hostsToWire([...table.keys()]),
    lans,
    entities,
    offers
  }
}

/** Decodes a spec and checks its shape, limits and references. Throws {@link MalformedDataError}. */
export function specFromWire(value: unknown): Spec {
  const required = ['name', 'hosts', 'lans', 'entities', 'offers'] as const
  const {
    values,
    fields: wire,
    unknown
  } = readMapWithWords(value, 'spec', violinWords, required, ['checkpoints'])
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
  if (values.rendezvous !== undefined && !names.has(values.rendezvous))
    throw new MalformedDataError('the rendezvous point is not an entity')
  const offers = readList(wire.offers, 'offers', 0, specLimits.offers).map((item) =>
    offerFromWire(item, hosts, lanNames)
  )
  return fromFields<Spec, ViolinWords>(
    {
      name: readName(wire.name, 'name'),
      lans,
      entities,
      offers: offers.length === 0 ? undefined : offers,
      checkpoints: readOptional(wire.checkpoints ?? null, (list) => checkpointsFromWire(list, hosts)),
      unknown
    },
    values
  )
}

function lanFromWire(value: unknown, hosts: readonly HostId[]): SpecLan {
  const required = ['name', 'services', 'hosts'] as const
  const optional = ['thread', 'hasWrittenOrder'] as const
  const { values, fields: wire, unknown } = readMapWithWords(value, 'lan', lanWords, required, optional)
  return fromFields<SpecLan, LanWords>(
    {
      name: readName(wire.name, 'name of a lan'),
      thread: readOptional(wire.thread ?? null, (value) => readInteger(value, 'thread', 1, maxThreads - 1)),
      services: servicesFromWire(wire.services),
      hosts: readHostIndexes(wire.hosts, hosts, 0, specLimits.hosts),
      hasWrittenOrder: readOptional(wire.hasWrittenOrder ?? null, (value) =>
        readFlag(value, 'hasWrittenOrder')
      ),
      unknown
    },
    values
  )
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
