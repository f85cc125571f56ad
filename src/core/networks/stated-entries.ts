/**
 * Lets members of a private network join, leave and rename themselves without an owner. Each states its own entry, and
 * every host derives the same spec from the owner's version and these entries.
 */
import { ViolinError } from '../base/errors.ts'
import type { HostId } from '../base/ids.ts'
import { isHostAddress, parseIpv4, parseSubnet } from '../ip/ipv4.ts'
import { isDeepEqual } from '../spec/equality.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { isIpv6, withoutPrefixLength } from '../layout/addresses.ts'
import { attachedEntity, freeName } from '../layout/attached-entity.ts'
import { isAttached, withEntities } from '../layout/doors.ts'
import { entryOf, offeredRoutes, withOfferedRoutes, withoutAttachedHosts } from '../layout/networks.ts'

/** Size up to which hosts can join without an owner. The owner's record must have room for all of them. */
export const maxStatedMembers = 2_000

export interface StatedEntry {
  readonly name: string
  /** Without prefix lengths. A host that the owner's version lists keeps the addresses of that version. */
  readonly addresses: readonly string[]
  /** The routes that the host still offers. Only those count that the owner's version lists for it. */
  readonly routes: readonly string[]
}

export interface Statement {
  readonly host: HostId
  readonly entry: StatedEntry | 'left'
  /** When another member last found its name and addresses free; 0: none did. */
  readonly confirmedAt: number
}

/** A private network before and after the entries of its hosts are applied. */
export interface NetworkSpecs {
  readonly signed: Spec
  readonly effective: Spec
}

/**
 * Returns the owner's spec with the entries of hosts; the same object if they change nothing. Names and addresses of the
 * owner's spec stay reserved for their hosts. Of two entries that conflict, the one with the later confirmation wins, then
 * the lower host id. So a host gains nothing by publishing an old entry again.
 */
export function withStatedEntries(signed: Spec, statements: readonly Statement[]): Spec {
  if (signed.admit === undefined) return signed
  const used = usedBy(signed)
  const changed = new Map<SpecEntity, SpecEntity>()
  const added: SpecEntity[] = []
  for (const { host, entry } of statements.toSorted(byPrecedence)) {
    if (entry === 'left') continue
    const listed = entryOf(signed, host)
    const isFull = signed.entities.length + added.length >= maxStatedMembers
    const entity =
      listed !== undefined
        ? changedEntity(listed, entry, used)
        : isFull
          ? null
          : newEntity(signed, host, entry, used)
    if (entity === null) continue
    for (const one of keysOf(entity)) used.add(one)
    if (listed === undefined) added.push(entity)
    else if (!isDeepEqual(listed, entity)) changed.set(listed, entity)
  }
  const renamed =
    changed.size === 0
      ? signed
      : { ...signed, entities: signed.entities.map((one) => changed.get(one) ?? one) }
  const left = new Set(statements.flatMap(({ host, entry }) => (entry === 'left' ? [host] : [])))
  const remaining = withoutAttachedHosts(renamed, (host) => left.has(host))
  // Sorted by address, so that a new confirmation does not reorder the candidates for the vSwitch.
  return added.length === 0 ? remaining : withEntities(remaining, sortedByAddress(added))
}

/**
 * Returns an entry that conflicts with no other member. It keeps the wanted name and addresses where they are free.
 * Throws ViolinError `topology-invalid` if the subnet is full, and `too-large`.
 */
export function chooseEntry(specs: NetworkSpecs, host: HostId, wanted: StatedEntry): StatedEntry {
  const { signed } = specs
  const others = othersOf(specs, host)
  const name = freeName({ ...signed, entities: others }, wanted.name)
  const listed = entryOf(signed, host)
  if (listed !== undefined) return { ...wanted, name, addresses: addressesOf(listed) }
  const kept = { ...wanted, name }
  if (isEntryFree(specs, host, kept)) return kept
  const entities = withoutFormerNames(others)
  if (entities.length >= maxStatedMembers)
    throw new ViolinError(
      'too-large',
      `${signed.name} has ${maxStatedMembers} members, and only an owner can admit more`,
      'start a host of its owner'
    )
  // An entry also fails for its IPv6 address alone, as when the network has just got IPv6.
  const [lan] = signed.lans
  const [ip = ''] = wanted.addresses
  const subnet = parseSubnet(lan?.subnet ?? '')
  const address = parseIpv4(ip)
  const isUsable = subnet !== null && address !== null && isHostAddress(subnet, address)
  const former = isUsable && !usedBy({ ...signed, entities }).has(ip) ? { ip } : {}
  const entity = attachedEntity({ ...signed, entities }, { name, host, lan: lan?.name ?? '', ...former })
  return { ...kept, addresses: addressesOf(entity) }
}

/** Returns whether an entry would take effect without displacing another member. */
export function isEntryFree(specs: NetworkSpecs, host: HostId, entry: StatedEntry): boolean {
  const { signed } = specs
  const others = othersOf(specs, host)
  const used = usedBy({ ...signed, entities: others })
  const listed = entryOf(signed, host)
  if (listed !== undefined) return !used.has(entry.name) && isDeepEqual(addressesOf(listed), entry.addresses)
  return withoutFormerNames(others).length < maxStatedMembers && newEntity(signed, host, entry, used) !== null
}

/** What a host has to do about its own entry. */
export type EntryState =
  /** The entry changes the owner's version as stated. */
  | 'effective'
  /** Another member has its name or an address: the host must choose again. */
  | 'displaced'
  /** The owner's version says the same, or does not admit the host: the host can withdraw the entry. */
  | 'obsolete'

export function entryState(
  { signed, effective }: NetworkSpecs,
  host: HostId,
  entry: Statement['entry']
): EntryState {
  const listed = entryOf(signed, host)
  if (entry === 'left') return listed === undefined ? 'obsolete' : 'effective'
  if (listed === undefined && signed.admit !== 'members') return 'obsolete'
  const current = entryOf(effective, host)
  if (current?.name !== entry.name) return 'displaced'
  return isDeepEqual(listed, current) ? 'obsolete' : 'effective'
}

/** Returns whether only an owner can let a host offer these routes. */
export function needsApproval(signed: Spec, host: HostId, routes: readonly string[]): boolean {
  const listed = entryOf(signed, host)
  const approved = listed === undefined ? [] : offeredRoutes(listed)
  return routes.some((route) => !approved.includes(route))
}

export function addressesOf({ nics }: SpecEntity): readonly string[] {
  return nics.flatMap(({ ips }) => ips.map(withoutPrefixLength))
}

function changedEntity(listed: SpecEntity, entry: StatedEntry, used: ReadonlySet<string>): SpecEntity {
  const offered = offeredRoutes(listed)
  const kept = offered.filter((route) => entry.routes.includes(route))
  const entity = kept.length === offered.length ? listed : withOfferedRoutes(listed, kept)
  return used.has(entry.name) ? entity : { ...entity, name: entry.name }
}

/** Returns the entity of a host that the owner's version does not list; null: its entry is not valid, or not free. */
function newEntity(
  signed: Spec,
  host: HostId,
  entry: StatedEntry,
  used: ReadonlySet<string>
): SpecEntity | null {
  const { name, addresses } = entry
  const lan = signed.lans[0]?.name
  if (signed.admit !== 'members' || lan === undefined || addresses.length === 0) return null
  if ([name, ...addresses].some((one) => used.has(one))) return null
  const ip = addresses.find((one) => !isIpv6(one))
  const ipv6 = addresses.find(isIpv6)
  const stated = { ...(ip === undefined ? {} : { ip }), ...(ipv6 === undefined ? {} : { ipv6 }) }
  try {
    const entity = attachedEntity(withoutMembers(signed), { name, host, by: host, lan, ...stated })
    // Another spelling of an address would escape the comparison above.
    return isDeepEqual(addressesOf(entity), addresses) ? entity : null
  } catch (error: unknown) {
    if (error instanceof ViolinError) return null
    throw error
  }
}

const specsWithoutMembers = new WeakMap<Spec, Spec>()

/** Returns what the entity of a new member depends on, once its addresses are known to be free. */
function withoutMembers(signed: Spec): Spec {
  return specsWithoutMembers.getOrInsertComputed(signed, () => ({
    ...signed,
    entities: signed.entities.filter((one) => !isAttached(one))
  }))
}

/** Returns the entities of all other hosts. A renamed one is there twice, first with its reserved former name. */
function othersOf({ signed, effective }: NetworkSpecs, host: HostId): SpecEntity[] {
  const own = [entryOf(signed, host), entryOf(effective, host)]
  return [...new Set([...signed.entities, ...effective.entities])].filter((one) => !own.includes(one))
}

function withoutFormerNames(entities: readonly SpecEntity[]): SpecEntity[] {
  return [...new Map(entities.map((one) => [addressesOf(one)[0] ?? one.name, one])).values()]
}

/** Returns all names and addresses. One set holds both, because a name has neither dots nor colons. */
function usedBy({ lans, entities }: Spec): Set<string> {
  return new Set([...lans.map(({ name }) => name), ...entities.flatMap(keysOf)])
}

function keysOf(entity: SpecEntity): readonly string[] {
  return [entity.name, ...addressesOf(entity)]
}

function byPrecedence(a: Statement, b: Statement): number {
  return b.confirmedAt - a.confirmedAt || (a.host < b.host ? -1 : 1)
}

function sortedByAddress(entities: readonly SpecEntity[]): SpecEntity[] {
  return entities
    .map((entity) => ({ entity, number: parseIpv4(addressesOf(entity)[0] ?? '') ?? 0 }))
    .toSorted((a, b) => a.number - b.number || (a.entity.name < b.entity.name ? -1 : 1))
    .map(({ entity }) => entity)
}
