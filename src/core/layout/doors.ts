/**
 * Doors between a VIOLIN and real hosts: jetways, which its owner opens and closes, attached hosts, and devices. All are
 * entities without a machine, so claims, ports and elections treat them like other entities.
 */
import { entitiesOn } from '../spec/lan-index.ts'
import { isMachine } from '../spec/drivers.ts'
import { withoutPrefixLength, isIpv6 } from './addresses.ts'
import { ViolinError } from '../base/errors.ts'
import { findByName } from '../base/find-by-name.ts'
import type { HostId } from '../base/ids.ts'
import {
  byDhcp,
  type Offer,
  type Spec,
  type SpecEntity,
  type SpecLan,
  type Topology,
  type TopologyEntity,
  type TopologyLan
} from '../spec/spec.ts'

/**
 * Returns whether an entity is an attached real host. It runs only while a command on that host keeps the host
 * attached.
 */
export function isAttached(entity: Pick<SpecEntity, 'kind' | 'driver' | 'device'>): boolean {
  return !isMachine(entity) && entity.kind === 'host' && !isDevice(entity)
}

/** Returns whether an entity is a device. Its port is on the portal through which it sent last. */
export function isDevice({ device }: Pick<SpecEntity, 'device'>): boolean {
  return device !== undefined
}

/** Returns whether an attached host requests its IPv4 address by DHCP: the vLAN has IPv4, and the record no address. */
export function usesDhcp(
  entity: Pick<SpecEntity, 'kind' | 'driver' | 'nics'>,
  lans: readonly Pick<SpecLan, 'name' | 'subnet'>[]
): boolean {
  const [nic] = entity.nics
  if (!isAttached(entity) || nic === undefined || nic.ips.some((address) => !isIpv6(address))) return false
  return lans.find(({ name }) => name === nic.lan)?.subnet !== undefined
}

/**
 * Returns the names of the jetways that should be open. If a vLAN has several enabled bridges, only the first is open,
 * because two would form a loop.
 */
export function openJetways(spec: Pick<Spec, 'entities'>): ReadonlySet<string> {
  const open = new Set<string>()
  const bridged = new Set<string>()
  for (const { name, jetway, nics } of spec.entities) {
    if (jetway?.enabled !== true) continue
    const lan = nics[0]?.lan ?? ''
    if (jetway.mode === 'bridge' && bridged.has(lan)) continue
    if (jetway.mode === 'bridge') bridged.add(lan)
    open.add(name)
  }
  return open
}

/** Returns the entities that a running VIOLIN must have: neither attached hosts nor closed jetways. */
export function expectedEntities(spec: Pick<Spec, 'entities'>): readonly SpecEntity[] {
  const open = openJetways(spec)
  return spec.entities.filter(
    (entity) =>
      (entity.stopped !== true || entity.waitsFor !== undefined) &&
      (isMachine(entity) || open.has(entity.name))
  )
}

/**
 * Returns whether an entity is an attached host or a device, or was added through an offer. Topology files do not list
 * such guests.
 */
export function isGuest(entity: Pick<SpecEntity, 'kind' | 'driver' | 'device' | 'by'>): boolean {
  return isAttached(entity) || isDevice(entity) || entity.by !== undefined
}

/** Returns whether a host takes part only through offers: it then sees only its own entities. */
export function isGuestHost({ lans, entities, offers = [] }: Spec, host: HostId): boolean {
  const runs = [...lans, ...entities.filter(({ by }) => by !== host)]
  return offers.some(({ to }) => to === host) && !runs.some(({ hosts }) => hosts.includes(host))
}

/**
 * Returns a topology with the current guests, except those whose vLAN it removes. A private network stays one, and keeps
 * its IPv6 prefix. Throws ViolinError `name-taken` if the topology gives a guest's name to another entity, and
 * `topology-invalid` if it would remove the members of a private network.
 */
export function withGuests(topology: Topology, formerSpec: Spec | null): Topology {
  const lans = new Set(topology.lans.map(({ name }) => name))
  const membersLan = formerSpec?.admit === undefined ? undefined : formerSpec.lans[0]?.name
  if (
    membersLan !== undefined &&
    !lans.has(membersLan) &&
    entitiesOn(formerSpec?.entities ?? [], membersLan).some(isGuest)
  )
    throw new ViolinError(
      'topology-invalid',
      `the file lacks the vLAN ${membersLan}, on which the members of the private network ${topology.name} are`,
      `begin with \`violin network export ${topology.name}\`, or give the file another \`name:\``
    )
  const guests = (formerSpec?.entities ?? [])
    .filter((entity) => isGuest(entity) && entity.nics.every(({ lan }) => lans.has(lan)))
    .map((entity) => topologyOf(entity, formerSpec?.lans ?? []))
  const named = new Set([...lans, ...topology.entities.map(({ name }) => name)])
  const duplicate = guests.find(({ name }) => named.has(name))
  if (duplicate !== undefined)
    throw new ViolinError(
      'name-taken',
      `${duplicate.name} is already the name of a host attached to ${duplicate.nics[0]?.lan}`,
      'rename it in the file, or detach the other: `violin detach` on its host, or `violin offer NAME/LAN --to HOST --withdraw` here'
    )
  const admit = topology.admit ?? formerSpec?.admit
  const withPrefix = (lan: TopologyLan): TopologyLan => {
    const ipv6 = lan.ipv6 ?? findByName(formerSpec?.lans ?? [], lan.name)?.ipv6
    return ipv6 === undefined ? lan : { ...lan, ipv6 }
  }
  return {
    ...topology,
    ...(admit === undefined ? {} : { admit, lans: topology.lans.map(withPrefix) }),
    entities: [...topology.entities, ...guests]
  }
}

/** Returns a spec that offers a vLAN to another owner's host. */
export function withOffer(spec: Spec, { lan, to }: Offer): Spec {
  const offers = spec.offers ?? []
  const alreadyOffered = offers.some((offer) => offer.lan === lan && offer.to === to)
  return alreadyOffered ? spec : { ...spec, offers: [...offers, { lan, to }] }
}

/** Returns a spec without that offer and its guests. */
export function withoutOffer(spec: Spec, { lan, to }: Offer): Spec {
  const { offers = [], ...rest } = spec
  const others = offers.filter((offer) => offer.lan !== lan || offer.to !== to)
  const withoutGuests = withoutEntities(
    rest,
    ({ by, nics }) => by === to && nics.some((nic) => nic.lan === lan)
  )
  return others.length === 0 ? withoutGuests : { ...withoutGuests, offers: others }
}

/** Converts a resolved entity back to the form of a topology, with its host and addresses. */
export function topologyOf(entity: SpecEntity, lans: readonly SpecLan[]): TopologyEntity {
  const { name, kind, driver, image, memoryMiB, hosts, restart, nics, env, files, run, jetway, by } = entity
  return {
    name,
    kind,
    driver,
    image: image.name,
    memoryMiB,
    ...(hosts[0] === undefined ? {} : { on: hosts[0] }),
    restart,
    nics: nics.map(({ name: nic, lan, ips }) => {
      const ip = usesDhcp(entity, lans) ? byDhcp : ips.find((address) => !isIpv6(address))
      const ipv6 = ips.find(isIpv6)
      const addresses = {
        ...(ip === undefined ? {} : { ip: withoutPrefixLength(ip) }),
        ...(ipv6 === undefined ? {} : { ipv6: withoutPrefixLength(ipv6) })
      }
      return { name: nic, lan, ...addresses }
    }),
    env,
    files,
    run,
    ...(jetway === undefined ? {} : { jetway }),
    ...(entity.device === undefined ? {} : { device: entity.device }),
    ...(by === undefined ? {} : { by })
  }
}

/** Returns a spec with another guest. */
export function withEntity(spec: Spec, entity: SpecEntity): Spec {
  return withEntities(spec, [entity])
}

/** Returns a spec with more guests. On a vLAN with no other entities, guests are candidates for the vSwitch. */
export function withEntities(spec: Spec, added: readonly SpecEntity[]): Spec {
  const lans = spec.lans.map((lan) => {
    const joining = entitiesOn(added, lan.name).flatMap(({ hosts }) => hosts.slice(0, 1))
    const hosts = [...new Set([...lan.hosts, ...joining])]
    return hosts.length > lan.hosts.length && isOfGuests(spec, lan) ? { ...lan, hosts } : lan
  })
  return { ...spec, lans, entities: [...spec.entities, ...added] }
}

/** Returns a spec without a guest. */
export function withoutEntity(spec: Spec, name: string): Spec {
  return withoutEntities(spec, (entity) => entity.name === name)
}

/**
 * Returns a spec without some guests; the same object if it has none of them. A host that leaves a private network is no
 * longer a portal there.
 */
export function withoutEntities(spec: Spec, isGone: (entity: SpecEntity) => boolean): Spec {
  const gone = new Set(spec.entities.filter(isGone))
  if (gone.size === 0) return spec
  const rest = withRemaining(
    spec,
    spec.entities.filter((entity) => !gone.has(entity))
  )
  const left = new Set([...gone].filter(isAttached).flatMap(({ hosts }) => hosts))
  return spec.admit === undefined ? rest : withoutPortals(rest, (host) => left.has(host))
}

/** Returns a spec without some portals, and without the devices that have no other; the same object if it has none. */
export function withoutPortals(spec: Spec, isGone: (host: HostId) => boolean): Spec {
  const isAffected = (entity: SpecEntity): boolean => isDevice(entity) && entity.hosts.some(isGone)
  if (!spec.entities.some(isAffected)) return spec
  const entities = spec.entities.flatMap((entity) => {
    if (!isAffected(entity)) return entity
    const hosts = entity.hosts.filter((host) => !isGone(host))
    return hosts.length === 0 ? [] : { ...entity, hosts }
  })
  return withRemaining(spec, entities)
}

/** Returns a spec with fewer ports. A guest's host without a port is no longer a candidate for the vSwitch. */
function withRemaining(spec: Spec, entities: readonly SpecEntity[]): Spec {
  const rest = { ...spec, entities }
  const lans = spec.lans.map((lan) => {
    if (!isOfGuests(spec, lan)) return lan
    const remainingHosts = portHosts(rest, lan)
    return { ...lan, hosts: lan.hosts.filter((host) => remainingHosts.has(host)) }
  })
  return { ...rest, lans }
}

/** Returns whether only guests have ports on a vLAN and are candidates for its vSwitch. */
function isOfGuests(spec: Spec, lan: SpecLan): boolean {
  const hosts = portHosts(spec, lan)
  return entitiesOn(spec.entities, lan.name).every(isGuest) && lan.hosts.every((host) => hosts.has(host))
}

function portHosts(spec: Spec, lan: SpecLan): ReadonlySet<HostId> {
  return new Set(entitiesOn(spec.entities, lan.name).flatMap(({ hosts }) => hosts))
}
