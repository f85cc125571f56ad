/**
 * Decides where entities run and which hosts can switch a vLAN, from the topology, the state of the hosts and the
 * former version. Pure. Runs on the owner's host during `apply`, never in the background.
 */
import { findByName } from '../../base/find-by-name.ts'
import { findBestPlaces, type Quality } from './best-places.ts'
import { isGuest } from '../doors.ts'
import { doctorRemedy, ViolinError } from '../../base/errors.ts'
import type { HostId } from '../../base/ids.ts'
import {
  assertDriverBoots,
  type ImageNeeds,
  imageObjection,
  imageRemedy,
  type ImageSupport,
  qemuObjection
} from './image-needs.ts'
import { memoryOf, type EntitySize } from '../limits.ts'
import { needOfJail, offerWithoutJail } from '../without-jail.ts'
import type { EntityPlace, Placement } from '../resolve.ts'
import { describeGap, describeLack, type DriverGap, isJailGap } from '../../spec/driver-gaps.ts'
import { type Acceleration, type DriverName, driverTraits, isNamespace } from '../../spec/drivers.ts'
import { tinyImage } from '../../spec/image.ts'
import { hostsPerEntity, lacksKeptCopies, type Spec, survivesHost, type Topology } from '../../spec/spec.ts'
import type { SpecEntity, TopologyEntity } from '../../spec/spec.ts'
import { oldestPeer } from '../../spec/capabilities.ts'
import { lackOfPreviousRelease } from '../../spec/new-features.ts'
import { volumeGroups } from '../../spec/volumes.ts'
import { cableCosts } from './cable-costs.ts'
import { type CostlyPair, type RoundTrip, shortenPaths } from './shorten-paths.ts'
import { distancesBetween, type Located } from './distances.ts'
import { isUnbound, type Unchosen, unchosenReasons } from './unchosen-hosts.ts'
import { findHost, type NamedHost } from './find-host.ts'
import { compareRanks, placeSwitch } from './switch-hosts.ts'
import { isOwnJetway } from '../../spec/own-jetways.ts'

/** A member as input of the placement. */
export interface PlacementHost extends Located, NamedHost {
  /** Reachable, not draining, and a member. */
  readonly available: boolean
  /** Why the host is not available: the end of a sentence that begins with the host's name. */
  readonly unavailableWhy: string
  /** It is unavailable only because it did not report its load. */
  readonly isSilent?: boolean
  /** Present if it is unavailable because of its release. */
  readonly upgradeRemedy?: string
  /** It would run the machines of this VIOLIN with the previous release. */
  readonly isPrevious?: boolean
  /** Only entities with `on:` may run there. */
  readonly isExcluded?: true
  /** It keeps its entities, and gets those with `on:`. Unless it is refused, it also gets those that fit nowhere else. */
  readonly unchosen?: Unchosen | undefined
  /** Its settings exclude this owner. */
  readonly excludesOwner?: boolean
  readonly drivers: readonly DriverName[]
  /** Why it lacks the other drivers, as far as it says so. */
  readonly missingDrivers?: ReadonlyMap<DriverName, DriverGap>
  /** Absent: it runs all images. */
  readonly images?: ImageSupport
  /** How it runs `qemu` machines; absent or null: it runs none. */
  readonly acceleration?: Acceleration | null
  /** It can run machines with `users:`; absent: it cannot. */
  readonly hasSubordinateIds?: boolean
  /** It runs machines with `usr: host`; absent: it does not. */
  readonly sharesUsr?: boolean
  readonly runsPreviousRelease?: boolean
  /** It runs machines without a jail; absent: it does not. */
  readonly isUnjailed?: boolean
  /** How it gets the jails that it lacks. Only the host itself knows that. */
  readonly jailRemedy?: string | undefined
  /** Memory that entities of this owner can still use. */
  readonly freeMemoryMiB: number
  /** Entities that run there already. */
  readonly load: number
}

/** An entity, with the needs of its image if they are known. */
type Needing<Entity> = Entity & { readonly needs?: ImageNeeds | undefined }
type Placeable = Needing<EntitySize> & Pick<TopologyEntity, 'apart' | 'on' | 'jetway'>
type Candidate = Needing<TopologyEntity> & {
  readonly strandedOn?: HostId | undefined
  readonly current?: Reservation | undefined
  /** A machine that volumes connect to this one, with its place. */
  readonly leader?: Leader | undefined
}

interface Leader {
  readonly name: string
  readonly host: HostId
}

/** The host that runs an entity now, and the memory that no other entity gets there before this one is placed. */
interface Reservation {
  readonly room: Room
  readonly sizeMiB: number
}

interface Room {
  readonly host: PlacementHost
  freeMiB: number
  load: number
  /** Entities that were placed here. */
  readonly entities: Set<string>
}

/**
 * Chooses the hosts of all entities. Pinned entities are placed first. Existing entities follow, and each stays on the
 * host that runs it while it fits there; no other entity gets its memory. A new entity gets a host that need not emulate it, then the one with the fewest
 * entities, then the one with the most free memory, then the first by `rank`. This rendezvous hash distributes entities evenly over equal hosts. If the hosts are
 * at several sites, new entities then move closer to the others of their vLANs. An entity that is not pinned also gets
 * two hosts for failover, which are chosen in the same way and reserve no memory. The order of `hosts` does not matter.
 * An entity whose only host is unreachable stays there, so that other entities can still change. So do the `stranded`
 * ones, on the given hosts. Machines that volumes connect get the same hosts, and a new one prefers its host in `volumeHosts`.
 * Throws ViolinError
 * `unknown-host`, `ambiguous-name`, or `no-placement` with the reason of every host.
 */
export function placeEntities(
  topology: Topology,
  hosts: readonly PlacementHost[],
  previous: Spec | null,
  rank: (name: string, host: HostId) => string,
  needsByImage: ReadonlyMap<string, ImageNeeds> = new Map(),
  stranded: ReadonlyMap<string, HostId> = new Map(),
  runnerOf: (entity: SpecEntity) => HostId | null = (entity) => entity.hosts[0] ?? null,
  volumeHosts: ReadonlyMap<string, HostId> = new Map()
): Placement {
  const rooms = hosts.map(roomOf)
  const reservations = releaseFormer(topology, previous, rooms, runnerOf)
  const entities = new Map<string, EntityPlace>()
  const formerHosts = new Map(previous?.entities.map(({ name, hosts: list }) => [name, list]))
  // A new entity never displaces an existing one, whatever their order in the file.
  const priority = ({ name, on }: TopologyEntity): number =>
    on !== undefined ? 0 : (formerHosts.has(name) ? 1 : 3) + (volumeHosts.has(name) ? 0 : 1)
  const all = withMutualApart(topology.entities).map((entity) => ({
    ...entity,
    needs: needsByImage.get(entity.imageHash ?? entity.image),
    strandedOn: stranded.get(entity.name),
    current: reservations.get(entity.name)
  }))
  for (const entity of all) assertDriverBoots(entity, entity.image, entity.needs?.format)
  const groups = volumeGroups(topology.entities)
  const leaders = new Map<string, Leader>()
  for (const entity of all.toSorted((a, b) => priority(a) - priority(b))) {
    const { name } = entity
    const before = formerHosts.get(name) ?? [volumeHosts.get(name) ?? []].flat()
    const placed = placeEntity({ ...entity, leader: leaders.get(name) }, rooms, before, rank)
    entities.set(name, placed)
    if (leaders.has(name)) continue
    for (const other of groups.get(name) ?? [])
      if (other.name !== name) leaders.set(other.name, { name, host: placed.hosts[0] as HostId })
  }
  const bound = [...groups].flatMap(([name, { length }]) => (length > 1 || volumeHosts.has(name) ? name : []))
  const { exact, bySite: roundTrip } = distancesBetween(hosts)
  const cables = cableCosts(topology, exact, roundTrip ?? (() => 0))
  const quality = moveCloser(all, entities, rooms, new Set([...formerHosts.keys(), ...bound]), {
    roundTrip,
    cables
  })
  for (const entity of all) {
    const placed = entities.get(entity.name) as EntityPlace
    if (!placed.pinned)
      entities.set(
        entity.name,
        addSpares(entity, placed, rooms, formerHosts.get(entity.name) ?? [], rank, roundTrip)
      )
  }
  for (const [name, leader] of leaders) {
    const placed = entities.get(name) as EntityPlace
    if (!placed.pinned) entities.set(name, { ...placed, hosts: entities.get(leader.name)?.hosts ?? [] })
  }
  const lans = new Map<string, { hosts: readonly HostId[]; why: string }>()
  for (const lan of topology.lans)
    lans.set(lan.name, placeSwitch(lan, topology, entities, hosts, previous, rank, roundTrip))
  return { entities, lans, ...(quality === null ? {} : { quality }) }
}

/** Releases the memory of the former version, except what its unpinned entities still need. Returns that by entity. */
function releaseFormer(
  topology: Topology,
  previous: Spec | null,
  rooms: readonly Room[],
  runnerOf: (entity: SpecEntity) => HostId | null
): Map<string, Reservation> {
  const reservations = new Map<string, Reservation>()
  for (const former of previous?.entities ?? []) {
    const runner = runnerOf(former)
    const room = rooms.find(({ host }) => host.id === runner)
    if (room === undefined) continue
    const entity = findByName(topology.entities, former.name)
    const leaves = room.host.unchosen === 'refused' && isUnbound(former)
    const isFree = entity !== undefined && entity.on === undefined && !leaves
    const sizeMiB = isFree ? Math.min(memoryOf(former), memoryOf(entity)) : 0
    room.freeMiB += memoryOf(former) - sizeMiB
    room.load -= 1
    if (isFree) reservations.set(former.name, { room, sizeMiB })
  }
  return reservations
}

function roomOf(host: PlacementHost): Room {
  return { host, freeMiB: host.freeMemoryMiB, load: host.load, entities: new Set() }
}

/** Adds each entity to the `apart` list of those that it must be apart from. */
function withMutualApart(entities: readonly TopologyEntity[]): readonly TopologyEntity[] {
  const pairs = entities.flatMap(({ name, apart = [] }) =>
    apart.flatMap((other) => [
      { name, other },
      { name: other, other: name }
    ])
  )
  if (pairs.length === 0) return entities
  const apartOf = Map.groupBy(pairs, ({ name }) => name)
  return entities.map((entity) => {
    const apart = apartOf.get(entity.name)?.map(({ other }) => other)
    return apart === undefined ? entity : { ...entity, apart: [...new Set(apart)] }
  })
}

function placeEntity(
  entity: Candidate,
  rooms: readonly Room[],
  before: readonly HostId[],
  rank: (name: string, host: HostId) => string
): EntityPlace {
  const { current } = entity
  const take = (room: Room, why: string): EntityPlace => {
    room.freeMiB -= memoryOf(entity)
    room.load += 1
    room.entities.add(entity.name)
    const place = { hosts: [room.host.id], pinned: entity.on !== undefined, away: !room.host.available, why }
    return current === undefined || current.room === room ? place : { ...place, isUnfit: true }
  }
  if (current !== undefined) current.room.freeMiB += current.sizeMiB
  const [first] = before
  const formerRoom = rooms.find(({ host }) => host.id === first)
  const stayAway = (id = first): EntityPlace | null => {
    const room = rooms.find(({ host }) => host.id === id)
    return room === undefined || room.host.available || room.host.left
      ? null
      : take(room, `stays on ${room.host.name}, which ${room.host.unavailableWhy}`)
  }
  // A guest stays on its host, even if that host is unreachable now.
  if (isGuest(entity))
    return { hosts: [entity.on as HostId], pinned: true, away: false, why: 'attached host' }
  const { leader, on = leader?.host } = entity
  if (on !== undefined) {
    const room = pinnedRoom(entity, on, rooms)
    const objection = unsuitableReason({ ...entity, on }, room)
    const away = room.host.id === first ? stayAway() : null
    if (away !== null) return away
    if (objection !== null) throw cannotPin(entity, room, objection)
    assertCanHandOver(entity.name, rooms.find(({ host }) => host.id === entity.strandedOn)?.host)
    return take(
      room,
      entity.on === undefined ? `has volumes in common with ${leader?.name}` : 'pinned by the file'
    )
  }
  const stranded = entity.strandedOn === undefined ? null : stayAway(entity.strandedOn)
  if (stranded !== null) return stranded
  if (current !== undefined && unfitReason(entity, current.room) === null)
    return take(current.room, 'stays on its host')
  // Takes the first host of the former list on which the entity fits, as a failover would.
  for (const host of before) {
    const currentHost = rooms.find((room) => room.host.id === host && unsuitableReason(entity, room) === null)
    if (currentHost === undefined) continue
    const objection = formerRoom === undefined ? 'left the mesh' : unsuitableReason(entity, formerRoom)
    const reason = `${formerRoom?.host.name ?? 'its host'} ${objection}; fails over to ${currentHost.host.name}`
    return take(currentHost, host === first ? 'stays on its host' : reason)
  }
  const best = bestFirst(entity, rooms, rank)[0]
  if (best === undefined) {
    const keptPlace = stayAway()
    if (keptPlace !== null) return keptPlace
    const others = rooms.filter(({ host }) => host.unchosen !== 'refused')
    const [lastResort] = bestFirst(entity, others, rank, unfitReason)
    if (lastResort === undefined) throw cannotPlace(entity, rooms)
    return { ...take(lastResort, 'no chosen host can run it'), isLastResort: true }
  }
  const usesKvm = driverTraits[entity.driver].canUseKvm && !emulates(best.host, entity)
  return take(best, `${usesKvm ? 'KVM, then ' : ''}fewest machines, then most memory free`)
}

/** Throws ViolinError if no host has that name, or if the volumes of the entity are on another one. */
function pinnedRoom({ name, leader }: Candidate, on: string, rooms: readonly Room[]): Room {
  const hosts = rooms.map(({ host }) => host)
  const { id } = findHost(on, hosts, name)
  if (leader !== undefined && leader.host !== id)
    throw new ViolinError(
      'no-placement',
      `${name} and ${leader.name} mount the same volumes, so they must run on one host`,
      'give them the same `on:`'
    )
  return rooms.find(({ host }) => host.id === id) as Room
}

/** Throws ViolinError `no-placement` if the host that has a machine is too old to send its files to another one. */
export function assertCanHandOver(entity: string, host: PlacementHost | undefined): void {
  if (host?.upgradeRemedy === undefined) return
  const what = `${entity} cannot move from ${host.name}, which ${host.unavailableWhy}`
  throw new ViolinError('no-placement', what, host.upgradeRemedy)
}

function cannotPlace(entity: Candidate, rooms: readonly Room[]): ViolinError {
  const reasons = rooms.map((room) => `${room.host.name} ${unsuitableReason(entity, room)}`).join('; ')
  return new ViolinError(
    'no-placement',
    `no host can run ${entity.name} (${reasons})`,
    imageRemedy(
      entity.needs,
      rooms.flatMap(({ host }) => (host.available ? [host.images] : []))
    ) ??
      driverRemedy(entity, rooms) ??
      'add a host, or reduce the memory of the machine, or raise `ownerMemoryMiB` and `vms` with `violin settings set`'
  )
}

function cannotPin(entity: Candidate, room: Room, objection: string): ViolinError {
  const beside = entity.leader === undefined ? '' : `with the volumes of ${entity.leader.name} `
  return new ViolinError(
    'no-placement',
    `${entity.name} cannot run ${beside}on ${room.host.name}, which ${objection}`,
    room.host.upgradeRemedy ??
      imageRemedy(entity.needs, [room.host.images]) ??
      (entity.jetway?.mode === 'ports'
        ? 'correct this, or remove the published ports from the file'
        : (driverRemedy(entity, [room]) ?? `pin it to another host${beside === '' ? ', or omit `on:`' : ''}`))
  )
}

/** Returns how one of the available hosts gets an entity's driver; null: one of them has it, or none is available. */
function driverRemedy(entity: EntitySize, rooms: readonly Room[]): string | null {
  const { driver } = entity
  const hosts = rooms.map(({ host }) => host).filter(({ available }) => available)
  const capable = hosts.filter(({ drivers }) => drivers.includes(driver))
  if (capable.some((host) => lackOf(host, entity) === null)) return null
  if (capable[0] !== undefined)
    return `use another host, or run \`${lackOf(capable[0], entity)?.command}\` on ${capable[0].name}`
  const host = hosts.find(({ missingDrivers }) => missingDrivers?.has(driver) === true) ?? hosts[0]
  if (host === undefined) return null
  const gap = host.missingDrivers?.get(driver)
  if (isJailGap(gap)) {
    const remedy = host.jailRemedy ?? describeGap(gap).remedy
    return `on ${host.name}: ${needOfJail(entity) === null ? offerWithoutJail(remedy) : remedy}`
  }
  const isForbidden = gap === 'root' || gap === 'off' || gap === 'own-only'
  const instead = isForbidden && driver === 'netns' ? 'use `--driver uml` or `driver: uml`, or ' : ''
  return `${instead}on ${host.name}: ${gap === undefined ? doctorRemedy : describeGap(gap).remedy}`
}

/**
 * Moves new entities that are not pinned to hosts from which their vLANs are reached faster. `roundTrip` null: all hosts
 * are at one site. Returns null if there are no such entities.
 */
function moveCloser(
  all: readonly Candidate[],
  entities: Map<string, EntityPlace>,
  rooms: readonly Room[],
  existing: ReadonlySet<string>,
  { roundTrip, cables }: { roundTrip: RoundTrip | null; cables: ReadonlyMap<string, CostlyPair> }
): Quality | null {
  const lans = new Map(
    all.map(({ name, nics }) => [name, nics.flatMap(({ lan }) => (cables.has(lan) ? [] : lan))])
  )
  const hosts = new Map(Array.from(entities, ([name, placed]) => [name, placed.hosts[0] as HostId]))
  const isFree = (place?: EntityPlace): boolean => place?.pinned === false && place.isLastResort !== true
  const movable = all.filter(({ name }) => !existing.has(name) && isFree(entities.get(name)))
  if (movable.length === 0) return null
  const roomsById = new Map(rooms.map((room) => [room.host.id, room]))
  const places = {
    hosts,
    lans,
    cables: [...cables.values()],
    rooms: roomsById,
    near: all.flatMap(({ name, near = [] }) => near.map((other) => [name, other] as const)),
    movable: new Map(
      movable.map((entity) => [
        entity.name,
        {
          memoryMiB: memoryOf(entity),
          apart: entity.apart ?? [],
          runsOn: (id: HostId) => {
            const [from, to] = [entities.get(entity.name)?.hosts[0] ?? id, id].map(
              (one) => roomsById.get(one)?.host
            )
            return runsOn(entity, to) && to?.unchosen === undefined && !slowsDown(entity, from, to)
          }
        }
      ])
    )
  }
  // The entities are distributed evenly already, which is best within a site.
  if (roundTrip === null && places.near.length + cables.size === 0) return findBestPlaces(places, () => 0, 0)
  shortenPaths(places, roundTrip ?? (() => 0))
  const quality = findBestPlaces(places, roundTrip ?? (() => 0))
  for (const { name, near, nics } of movable) {
    const placed = entities.get(name) as EntityPlace
    const host = hosts.get(name) as HostId
    if (host === placed.hosts[0]) continue
    for (const room of rooms) room.entities.delete(name)
    roomsById.get(host)?.entities.add(name)
    const reason =
      near === undefined
        ? `shortest delay in ${[...new Set(nics.map(({ lan }) => lan))].join(', ')}`
        : `near ${near.join(', ')}`
    entities.set(name, { ...placed, hosts: [host], why: reason })
  }
  return quality
}

function runsOn(entity: Needing<EntitySize>, host: PlacementHost | undefined): boolean {
  return (
    host !== undefined &&
    host.available &&
    host.isExcluded !== true &&
    host.drivers.includes(entity.driver) &&
    lackOf(host, entity) === null &&
    (imageObjection(entity.needs, host.images) ?? qemuObjection(entity, host.images)) === null
  )
}

/** Returns why a host with the driver cannot run an entity, and the command for its operator; null: it can. */
function lackOf(host: PlacementHost, entity: EntitySize): { text: string; command: string } | null {
  const { users, usr } = entity
  const need = host.isUnjailed === true ? needOfJail(entity) : null
  if (need !== null) return { text: `lacks the jail that ${need} needs`, command: 'violin doctor' }
  if (users === true && host.hasSubordinateIds !== true)
    return { text: 'has no ids for `users:`', command: 'violin doctor' }
  const lack = lackOfPreviousRelease(entity) ?? (survivesHost(entity) ? lacksKeptCopies : null)
  if (host.runsPreviousRelease === true && lack !== null)
    return { text: `runs release ${oldestPeer}, which ${lack}`, command: 'violin upgrade --check' }
  if (usr === 'host' && host.sharesUsr !== true)
    return { text: 'does not share its /usr', command: 'violin settings set shareUsr true' }
  return null
}

function emulates(host: PlacementHost | undefined, { driver }: EntitySize): boolean {
  return driverTraits[driver].canUseKvm && host?.acceleration !== 'kvm'
}

/** Returns whether a move would take KVM from a machine. Emulation costs more than any shorter path gains. */
export function slowsDown(
  entity: EntitySize,
  from: PlacementHost | undefined,
  to: PlacementHost | undefined
): boolean {
  return emulates(to, entity) && !emulates(from, entity)
}

/** Returns the hosts for failover: the former ones that are available, then the best others. */
function addSpares(
  entity: Candidate,
  placed: EntityPlace,
  rooms: readonly Room[],
  before: readonly HostId[],
  rank: (name: string, host: HostId) => string,
  roundTrip: RoundTrip | null
): EntityPlace {
  const first = placed.hosts[0] as HostId
  const candidates = roomsForCopies(entity, first, rooms)
  const isUsable = (id: HostId): boolean =>
    candidates.some(
      ({ host }) =>
        host.id === id && runsOn(entity, host) && (host.unchosen === undefined || id === placed.hosts[0])
    )
  // A fresh root or a new volume begins a new generation, which starts on the first host.
  const needsFirst = entity.keep === 'until-change' || entity.volumes !== undefined
  // Its claim keeps an entity on a later host of its list, so the order need not change.
  const stays = !placed.away && !needsFirst && placed.hosts[0] === entity.current?.room.host.id
  const hosts = new Set([...(stays ? [] : placed.hosts), ...before.filter(isUsable), ...placed.hosts])
  if (hosts.size >= hostsPerEntity) return { ...placed, hosts: [...hosts].slice(0, hostsPerEntity) }
  const delay = ({ host }: Room): number => roundTrip?.(host.id, first) ?? 0
  // The sort is stable: hosts of one site keep their order.
  const spares = bestFirst(entity, candidates, rank).toSorted(
    (a, b) => byEmulation(entity, a, b) || delay(a) - delay(b)
  )
  for (const { host } of spares) hosts.add(host.id)
  return { ...placed, hosts: [...hosts].slice(0, hostsPerEntity) }
}

/**
 * Omits the hosts that cannot restore the copies of `snapshot:` from `first` (`lacksOverlays` in files/copies.ts). The present
 * host stays, because the machine moves from there.
 */
function roomsForCopies(entity: Candidate, first: HostId, rooms: readonly Room[]): readonly Room[] {
  if (entity.snapshotSeconds === undefined || !isNamespace(entity) || entity.image === tinyImage.name)
    return rooms
  const renewed = rooms.filter(({ host }) => host.isPrevious !== true)
  if (!renewed.some(({ host }) => host.id === first)) return rooms
  return entity.current === undefined ? renewed : [...renewed, entity.current.room]
}

function bestFirst(
  entity: Candidate,
  rooms: readonly Room[],
  rank: (name: string, host: HostId) => string,
  objectionOf = unsuitableReason
): Room[] {
  const ranks = new Map<Room, string>()
  const rankOf = (room: Room): string =>
    ranks.get(room) ?? (ranks.set(room, rank(entity.name, room.host.id)).get(room) as string)
  return rooms
    .filter((room) => objectionOf(entity, room) === null)
    .toSorted(
      (a, b) =>
        byEmulation(entity, a, b) ||
        a.load - b.load ||
        b.freeMiB - a.freeMiB ||
        compareRanks(rankOf(a), rankOf(b))
    )
}

function byEmulation(entity: EntitySize, a: Room, b: Room): number {
  return Number(emulates(a.host, entity)) - Number(emulates(b.host, entity))
}

/**
 * Returns why a host cannot run another entity, as the end of a sentence that begins with the host's name; null: it
 * can.
 */
export function hostUnsuitableReason(entity: Placeable, host: PlacementHost): string | null {
  return unsuitableReason(entity, roomOf(host))
}

/** As {@link unfitReason}, and also for a host that the owner has not chosen. */
function unsuitableReason(entity: Placeable, room: Room): string | null {
  const { unchosen } = room.host
  const isChosen = unchosen === undefined || entity.on !== undefined
  return unfitReason(entity, room) ?? (isChosen ? null : unchosenReasons[unchosen])
}

/** Returns why `room` cannot run `entity`, as the end of a sentence that begins with the host's name; null: it can. */
function unfitReason(entity: Placeable, room: Room): string | null {
  if (!room.host.available) return room.host.unavailableWhy
  if (room.host.isExcluded === true && entity.on === undefined) return 'is not among the chosen hosts'
  const other = entity.apart?.find((name) => room.entities.has(name))
  if (other !== undefined) return `runs ${other}, and the two must be apart`
  const objection = imageObjection(entity.needs, room.host.images) ?? qemuObjection(entity, room.host.images)
  if (objection !== null) return objection
  // The host that applies the topology checks the needs of its own jetways itself.
  if (!isOwnJetway(entity.jetway) && !room.host.drivers.includes(entity.driver))
    return describeLack(entity.driver, room.host.missingDrivers?.get(entity.driver))
  const lack = lackOf(room.host, entity)
  if (lack !== null) return lack.text
  // A host reports no free memory to an owner that it excludes.
  if (room.host.freeMemoryMiB <= 0 && room.freeMiB <= 0 && room.host.isUnjailed === true)
    return 'is full, or has no jails and lacks the id of this host (`violin hosts --wide`) in its setting `allow`'
  if (room.freeMiB <= 0 && room.host.excludesOwner === true)
    return 'does not lend to this host (its setting `allow` or `refuse`)'
  if (room.freeMiB <= 0) return 'is full: its memory or the limits in its settings are used up'
  if (room.freeMiB < memoryOf(entity))
    return `has ${Math.max(0, Math.floor(room.freeMiB))} MiB free, but ${memoryOf(entity)} are needed`
  return null
}
