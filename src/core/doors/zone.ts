/** The names of a VIOLIN in the DNS: `ENTITY.VIOLIN.violin`, and the reverse names of its addresses. Pure. */
import { formatIpv4 } from '../ip/ipv4.ts'
import { formatIpv6 } from '../ip/ipv6.ts'
import { overlaps, type Network, parseNetwork } from '../ip/networks.ts'
import { isIpv6, type namesOf } from '../layout/addresses.ts'
import type { Spec } from '../spec/spec.ts'
import { wellKnown } from './hosts-file.ts'

export const topLevelDomain = 'violin'

/** The addresses that a host uses of an owner's `dns:`, by full name (names/owner-names.ts). */
export interface OwnerNames {
  readonly records: ReadonlyMap<string, readonly string[]>
  readonly servers: ReadonlyMap<string, readonly string[]>
}

export interface Zone {
  /** Such as `home.violin`. */
  readonly domain: string
  /** The addresses of each short name. */
  readonly addresses: ReadonlyMap<string, readonly string[]>
  /** Reverse names in these networks belong to the zone. */
  readonly networks: readonly Network[]
  /** These take precedence over the names of members. */
  readonly owner?: OwnerNames
}

export interface ZoneRecord {
  readonly type: 'A' | 'AAAA' | 'PTR'
  readonly data: string
}

/** The zone's answer to a question. */
export interface Lookup {
  /** Whether the name exists, with records of any type. */
  readonly exists: boolean
  readonly records: readonly ZoneRecord[]
  /** The name whose SOA record covers the question. */
  readonly apex: string
}

export function domainOf(violin: string): string {
  return `${violin}.${topLevelDomain}`
}

/** Returns whether a name is a domain, or below it. */
export function isInDomain(name: string, domain: string): boolean {
  return name === domain || name.endsWith(`.${domain}`)
}

/** Returns the most specific record, wildcard or domain that covers a name in lower case; null: none does. */
export function ownerEntry(
  names: OwnerNames | undefined,
  name: string
): { readonly kind: keyof OwnerNames; readonly apex: string; readonly addresses: readonly string[] } | null {
  const labels = name.split('.')
  for (const index of labels.keys()) {
    const apex = labels.slice(index).join('.')
    const record = names?.records.get(index === 0 ? apex : `*.${apex}`)
    const addresses = record ?? names?.servers.get(apex)
    if (addresses !== undefined)
      return { kind: record === undefined ? 'servers' : 'records', apex, addresses }
  }
  return null
}

/** Returns the zone of a VIOLIN, with these names. */
export function zoneOf(spec: Spec, rows: ReturnType<typeof namesOf>): Zone {
  // A search domain would turn the automatic look-up of `wpad` into one of `wpad.home.violin`.
  const named = rows.filter(({ name }) => !wellKnown.has(name))
  const subnets = spec.lans.flatMap(({ subnet = '', ipv6 = '' }) => [subnet, ipv6])
  return {
    domain: domainOf(spec.name),
    addresses: new Map(
      [...Map.groupBy(named, ({ name }) => name)].map(([name, all]) => [name, all.map(({ ip }) => ip)])
    ),
    networks: subnets.flatMap((subnet) => parseNetwork(subnet) ?? [])
  }
}

/** Answers a question, whose name has no final dot; null: another server is responsible for it. */
export function lookUp(zone: Zone, asked: string, type: string): Lookup | null {
  const { domain, owner } = zone
  const name = asked.toLowerCase()
  const ofType = (records: readonly ZoneRecord[] | undefined, apex: string): Lookup => ({
    exists: records !== undefined,
    records: (records ?? []).filter((record) => type === 'ANY' || record.type === type),
    apex
  })
  const addressesOf = (short: string): ZoneRecord[] | undefined => {
    const defined = ownerEntry(owner, `${short}.${domain}`)
    if (defined === null) return zone.addresses.get(short)?.map(addressRecord)
    return defined.kind === 'records' ? defined.addresses.map(addressRecord) : undefined
  }
  const entry = ownerEntry(owner, name)
  if (entry?.kind === 'records')
    return ofType(entry.addresses.map(addressRecord), isInDomain(name, domain) ? domain : entry.apex)
  if (name === domain || name === topLevelDomain) return ofType([], name)
  if (isInDomain(name, domain)) {
    if (entry !== null) return null
    const records = addressesOf(name.slice(0, -domain.length - 1))
    return ofType(records ?? (hasNamesBelow(zone, name) ? [] : undefined), domain)
  }
  // The names of this host's other networks are not for the members of this one.
  if (name.endsWith(`.${topLevelDomain}`)) return ofType(undefined, topLevelDomain)
  // Not every device has a search domain. Other types are about top-level domains.
  if (!name.includes('.')) return type === 'A' || type === 'AAAA' ? ofType(addressesOf(name), '.') : null
  const address = addressOfReverse(name)
  if (address === null || !zone.networks.some((network) => overlaps(network, address))) return null
  const short = nameOf(zone, address)
  const isNamed = short !== undefined && ownerEntry(owner, `${short}.${domain}`) === null
  const pointers = isNamed ? [{ type: 'PTR', data: `${short}.${domain}` } as const] : undefined
  return ofType(pointers, name.slice(name.indexOf('.') + 1))
}

function addressRecord(data: string): ZoneRecord {
  return { type: isIpv6(data) ? 'AAAA' : 'A', data }
}

/** A resolver concludes from an unknown name that none exists below it (RFC 8020). */
function hasNamesBelow({ owner }: Zone, name: string): boolean {
  return [...(owner?.records.keys() ?? []), ...(owner?.servers.keys() ?? [])].some((one) =>
    isInDomain(one, name)
  )
}

/** Built at the first reverse question, because every change of a record creates a new zone. */
const namesByAddress = new WeakMap<Zone['addresses'], ReadonlyMap<string, string>>()

function nameOf(zone: Zone, { isIpv6: ipv6, first }: Network): string | undefined {
  const names = namesByAddress.getOrInsertComputed(
    zone.addresses,
    () =>
      new Map([...zone.addresses].flatMap(([name, all]) => all.map((address) => [address, name] as const)))
  )
  return names.get(ipv6 ? formatIpv6(first) : formatIpv4(Number(first)))
}

/** Reads a name in `in-addr.arpa` (RFC 1035) or `ip6.arpa` (RFC 3596); null: it is not that of one address. */
function addressOfReverse(name: string): Network | null {
  const labels = name.split('.').slice(0, -2).toReversed()
  if (/^(\d+\.){4}in-addr\.arpa$/.test(name)) return parseNetwork(labels.join('.'))
  if (!/^([\da-f]\.){32}ip6\.arpa$/.test(name)) return null
  const address = BigInt(`0x${labels.join('')}`)
  return { isIpv6: true, first: address, last: address }
}
