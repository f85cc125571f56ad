/**
 * Encodes the link of a vNIC. The list `link` has a fixed length in all releases, so later settings are further fields
 * of the vNIC. A link without them has the bytes that earlier releases wrote.
 */
import {
  MalformedDataError,
  readBoolean,
  readInteger,
  readList,
  readMap,
  readOneOf,
  readOpenMap,
  readText
} from '../../base/cbor.ts'
import {
  cutOf,
  type LinkSettings,
  linkParameters,
  linkSettingsOrNull,
  mergeLinkSettings
} from '../../spec/link.ts'
import {
  type ConditionChange,
  conditionNumbers,
  disciplines,
  distributions
} from '../../spec/link/conditions.ts'
import { decodeTrace, maxTraceBytes, traceNamePattern } from '../../spec/link/trace.ts'

const listedParameters = Object.values(linkParameters).filter(({ field }) => field !== 'seed')
const formerFields: ReadonlySet<string> = new Set([
  ...Object.values(linkParameters).map(({ field }) => field),
  'down',
  'carrier'
])
/** More than a link has. */
const maxFields = 32

/** The fields of a vNIC that contain its link. */
interface LinkWire {
  readonly link: unknown
  readonly linkSeed?: unknown
  readonly linkCarrier?: unknown
  readonly linkModel?: unknown
}

/** Returns the settings that need the capability `linkModels`; null: there are none. */
export function modelOf(link: LinkSettings = {}): LinkSettings | null {
  return linkSettingsOrNull(
    Object.fromEntries(Object.entries(link).filter(([field]) => !formerFields.has(field)))
  )
}

export function linkToWire(link: LinkSettings = {}): LinkWire {
  const list = [...listedParameters.map(({ field }) => link[field] ?? 0), link.down === true]
  const model = modelOf(link)
  return {
    link: list.some(Boolean) ? list : null,
    ...(link.seed === undefined ? {} : { linkSeed: link.seed }),
    ...(link.carrier === undefined ? {} : { linkCarrier: link.carrier }),
    ...(model === null ? {} : { linkModel: model })
  }
}

/** Reverses {@link linkToWire}; null: the link has no settings. Throws {@link MalformedDataError}. */
export function linkFromWire({ link, linkSeed, linkCarrier, linkModel }: LinkWire): LinkSettings | null {
  if (link === null && [linkSeed, linkCarrier, linkModel].every((field) => field === undefined)) return null
  const seed = linkSeed === undefined ? 0 : readInteger(linkSeed, 'linkSeed', 1, linkParameters.seed.max)
  const carrier = linkCarrier === undefined || readBoolean(linkCarrier, 'linkCarrier')
  const { send = {}, receive = {}, ...both } = readOpenMap(linkModel ?? {}, 'linkModel', maxFields)
  return linkSettingsOrNull(
    mergeLinkSettings(
      { ...readListed(link), ...cutOf({ carrier }) },
      { ...readConditions(both), send: readConditions(send), receive: readConditions(receive), seed }
    )
  )
}

/** Reads the numbers in their fixed order, then whether the link is down. */
function readListed(value: unknown): LinkSettings {
  if (value === null) return {}
  const parts = readList(value, 'link', listedParameters.length + 1, listedParameters.length + 1)
  const numbers = listedParameters.flatMap(({ field, least, max }, index) =>
    parts[index] === 0 ? [] : [[field, readInteger(parts[index], field, least, max)] as const]
  )
  const down = readBoolean(parts.at(-1), 'down')
  if (numbers.length === 0 && !down) throw new MalformedDataError('a link without settings')
  return { ...Object.fromEntries(numbers), ...cutOf({ down }) }
}

function readConditions(value: unknown): ConditionChange {
  const fields = Object.entries(readOpenMap(value, 'conditions of a link', maxFields))
  return Object.fromEntries(fields.map(([field, one]) => [field, readCondition(field, one)]))
}

function readCondition(field: string, value: unknown): unknown {
  if (Object.hasOwn(conditionNumbers, field)) {
    const { least, max } = conditionNumbers[field as keyof typeof conditionNumbers]
    return readInteger(value, field, least, max)
  }
  switch (field) {
    case 'distribution':
      return readOneOf(value, field, distributions)
    case 'discipline':
      return readOneOf(value, field, disciplines)
    case 'ecn':
      return readBoolean(value, field)
    case 'bursts': {
      const shares = Object.entries(readMap(value, field, ['startPpm', 'endPpm', 'lossPpm']))
      return Object.fromEntries(
        shares.map(([key, ppm]) => [key, readInteger(ppm, key, 1, linkParameters.loss.max)])
      )
    }
    case 'trace': {
      const wire = readMap(value, field, ['name', 'data'])
      const name = readText(wire.name, 'name', 64)
      const data = readText(wire.data, field, maxTraceBytes)
      if (!traceNamePattern.test(name)) throw new MalformedDataError('the name of a trace is not valid')
      decodeTrace(data)
      return { name, data }
    }
    default:
      throw new MalformedDataError('a link has an unknown condition')
  }
}
