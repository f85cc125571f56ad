/**
 * Compares the records with the slices that run here, and returns the necessary steps, which can be repeated.
 * daemon/runtime/reconciler.ts carries them out.
 */
import { type LanAccess, lanAccessOf, trustedCandidates } from '../access/policy.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import { findByName } from '../base/find-by-name.ts'
import { partitionedLans, rulesOf } from '../faults/pairs.ts'
import { pathTables, type PortPaths } from '../faults/tables.ts'
import { maxClaimOf } from './claims.ts'
import type { MachineSpec } from './machine-change.ts'
import type { HostId, ViolinId } from '../base/ids.ts'
import type { MacOf } from '../routing/dnsmasq.ts'
import { servicesOf } from '../routing/services.ts'
import { isDeepEqual } from '../spec/equality.ts'
import { slowdownOf } from './slowdown.ts'
import { holderNeighbours } from '../records/holders.ts'
import { mayRest } from '../records/quiet.ts'
import { hostsNamedIn, type MeshView } from '../records/view.ts'
import { edgeTrunks, fullMeshHosts } from '../base/trunk-limits.ts'
import { hostsRowsOf, withoutPrefixLength } from '../layout/addresses.ts'
import { isAttached, isDevice } from '../layout/doors.ts'
import { type RouteGraph, routeGraphOf } from '../layout/shortest-paths.ts'
import { type VswitchOrder, vswitchOrder } from '../records/vswitch-order.ts'
import { type Endpoint, multihomedOf } from '../routing/reachable-names.ts'
import type { Spec, SpecEntity, SpecLan, SpecNic } from '../spec/spec.ts'
import { canBeWire, endsOf, type WireEnd } from '../wires/wired-lans.ts'
import { type ServiceName, serviceNamesOf } from '../routing/service-names.ts'
import { isService } from '../spec/service-words.ts'

export interface DesiredViolin {
  readonly violin: ViolinId
  /** Null: this host has no part in it. */
  readonly part: LocalPart | null
  /** Its owner deleted it. */
  readonly deleted: boolean
}

/** This host's part of one VIOLIN, in the format of slice/contract.ts's SliceSpec. */
export interface LocalPart {
  readonly name: string
  readonly version: number
  /** Hash of the record: two owners can sign different records with the same version. */
  readonly hash: string
  /** vLANs, each with the hosts that have a port on it or are candidates for its vSwitch. */
  readonly lans: readonly (SpecLan & {
    readonly members: readonly HostId[]
    /** As in slice/contract.ts. */
    readonly eligible?: readonly HostId[]
    readonly connected?: readonly HostId[]
    readonly lastChoices?: readonly HostId[]
    /** Its vNICs, the hosts that may run them, and the highest valid claim of each. */
    readonly ports: readonly {
      readonly entity: string
      readonly nic: string
      readonly hosts: readonly HostId[]
      readonly maxClaim: number
      readonly addresses?: readonly string[]
    }[]
    readonly isPrivate?: true
    readonly access?: LanAccess
    readonly wire?: readonly WireEnd[]
  })[]
  /** Entities, each with the files of its services. */
  readonly entities: readonly (GeneratedMachine & { readonly claim: number })[]
  readonly names: readonly { readonly name: string; readonly ip: string }[]
  readonly multihomed?: readonly Endpoint[]
  readonly serviceNames?: readonly ServiceName[]
  readonly routeGraph?: RouteGraph
  readonly paths?: Readonly<Record<string, PortPaths>>
  readonly peers: readonly HostId[]
  /** As in {@link Spec}. */
  readonly threads?: number
  readonly mayRest?: true
  readonly slowdown?: number
  /** The host's operator forbids relaying frames between other hosts; absent: it is permitted. */
  readonly relays?: false
  /** As in slice/contract.ts. */
  readonly waitsForMirror?: true
}

type GeneratedMachine = MachineSpec & Required<Pick<MachineSpec, 'generated' | 'services'>>

export type ReconcileStep =
  | { readonly kind: 'run'; readonly violin: ViolinId; readonly part: LocalPart }
  | { readonly kind: 'stop'; readonly violin: ViolinId; readonly why: string }

/**
 * Returns the steps that bring the slices in line with the records; none if nothing differs. `running`: the last
 * configuration of each slice, null if it is unknown.
 */
export function reconcile(
  desired: readonly DesiredViolin[],
  running: ReadonlyMap<ViolinId, LocalPart | null>
): ReconcileStep[] {
  const steps: ReconcileStep[] = []
  const desiredIds = new Set<ViolinId>()
  for (const { violin, part, deleted: ended } of desired) {
    desiredIds.add(violin)
    const applied = running.get(violin)
    if (part !== null && !isSamePart(part, applied ?? null)) steps.push({ kind: 'run', violin, part })
    if (part === null && applied !== undefined)
      steps.push({ kind: 'stop', violin, why: ended ? 'deleted by its owner' : 'moved off this host' })
  }
  for (const violin of running.keys())
    if (!desiredIds.has(violin)) steps.push({ kind: 'stop', violin, why: 'this host has no record of it' })
  return steps
}

/** Returns whether two configurations are equal. Even for the same record, claims, revoked hosts and settings can differ. */
function isSamePart(part: LocalPart, applied: LocalPart | null): boolean {
  if (applied?.hash !== part.hash || applied.relays !== part.relays) return false
  const hasClaim = ({ name, claim }: LocalPart['entities'][number], index: number): boolean =>
    applied.entities[index]?.name === name && applied.entities[index].claim === claim
  if (part.entities.length !== applied.entities.length || !part.entities.every(hasClaim)) return false
  if (part.lans === applied.lans && part.peers === applied.peers) return true
  const hosts = ({ peers, lans }: LocalPart): unknown => [
    peers,
    lans.map((lan) => [
      lan.hosts,
      lan.members,
      lan.connected ?? [],
      lan.eligible ?? [],
      lan.lastChoices ?? []
    ])
  ]
  return isDeepEqual(hosts(part), hosts(applied))
}

/** Returns the part of host `self` in a VIOLIN, with the entities that the host claims; null: it has no part. */
export function localPart(
  self: HostId,
  { version, hash }: Pick<LocalPart, 'version' | 'hash'>,
  spec: Spec,
  claims: ReadonlyMap<string, number>,
  macOf: MacOf,
  order: VswitchOrder | null = null
): LocalPart | null {
  const entities = spec.entities.flatMap((entity) => {
    const claim = claims.get(entity.name)
    return claim === undefined ? [] : [{ ...machineSpecOf(spec, entity, macOf), claim }]
  })
  const membersOf = new Map(spec.lans.map((lan) => [lan.name, lanMembers(spec, lan.name)]))
  const lans = lansOf(self, spec, membersOf, order)
  if (entities.length === 0 && lans.length === 0) return null
  const wires = new Set(spec.lans.flatMap((lan) => (canBeWire(spec, lan) ? lan.name : [])))
  const slowdown = slowdownOf([...membersOf].filter(([lan]) => !wires.has(lan)).map(([, members]) => members))
  const partitioned = partitionedLans(spec)
  const peers = new Set<HostId>()
  for (const lan of lans)
    for (const peer of trunkPeers(self, lan.hosts, membersOf.get(lan.name) ?? [])) peers.add(peer)
  return {
    name: spec.name,
    version,
    hash,
    lans: lans.map((lan) => {
      const members = membersOf.get(lan.name) ?? []
      const isPrivate = privateLanOf(spec)?.name === lan.name
      const ports = portsOn(spec, lan.name, isPrivate)
      const hosts = switchCandidates(lan.hosts, members)
      const access = lanAccessOf(spec, lan)
      const eligible = hosts.length < lan.hosts.length && { eligible: lan.hosts }
      const wire = wires.has(lan.name) && { wire: endsOf(spec, lan) }
      return {
        ...withoutUnknownFields(lan),
        hosts,
        ...eligible,
        ...(order?.lan === lan.name && { lastChoices: order.lastChoices }),
        members,
        ports,
        ...(isPrivate && { isPrivate }),
        ...(access && { access }),
        ...(partitioned.has(lan.name) && { isPartitioned: true as const }),
        ...wire
      }
    }),
    entities,
    names: hostsRowsOf(spec),
    multihomed: multihomedOf(spec),
    ...(spec.entities.some(isService) && { serviceNames: serviceNamesOf(spec) }),
    ...(entities.some((one) => one.computesRoutes) && { routeGraph: routeGraphOf(spec.lans, spec.entities) }),
    ...(rulesOf(spec).length > 0 && { paths: pathTables(spec, macOf, (name) => claims.has(name)).tables }),
    peers: [...peers].toSorted(),
    ...(spec.threads === undefined ? {} : { threads: spec.threads }),
    ...(mayRest(spec) ? { mayRest: true } : {}),
    ...(slowdown === 1 ? {} : { slowdown })
  }
}

/** Returns an entity with the files of its services. The daemon adds the script that starts them. */
export function machineSpecOf(spec: Spec, entity: SpecEntity, macOf: MacOf): GeneratedMachine {
  const { files, services } = servicesOf(spec, entity, macOf)
  return {
    ...withoutUnknownFields(entity),
    nics: entity.nics.map((nic) => withLanSettings(withoutUnknownFields(nic), spec.lans)),
    files: [...files, ...entity.files],
    generated: files.map(({ path }) => path),
    services
  }
}

/** Removes the fields of a newer release, which slices do not need. */
function withoutUnknownFields<T extends { readonly unknown?: unknown }>(part: T): T {
  if (part.unknown === undefined) return part
  const copy = { ...part }
  delete (copy as { unknown?: unknown }).unknown
  return copy
}

function withLanSettings(nic: SpecNic, lans: readonly SpecLan[]): SpecNic {
  const { mtu, cable } = findByName(lans, nic.lan) ?? {}
  return { ...nic, ...(mtu === undefined ? {} : { mtu }), ...(cable === undefined ? {} : { cable }) }
}

/** Returns the configuration without revoked hosts, which get no trunk, no vote and no vSwitch. */
export function withoutHosts(part: LocalPart, out: ReadonlySet<HostId>): LocalPart {
  if (out.size === 0) return part
  const stays = (host: HostId): boolean => !out.has(host)
  return {
    ...part,
    peers: part.peers.filter(stays),
    lans: part.lans.map((lan) => ({
      ...lan,
      hosts: lan.hosts.filter(stays),
      ...(lan.eligible && { eligible: lan.eligible.filter(stays) }),
      members: lan.members.filter(stays)
    }))
  }
}

/** Returns the configuration in which each large vLAN lists those of its first hosts whose daemons are connected. */
export function withConnectedHosts(part: LocalPart, isConnected: (host: HostId) => boolean): LocalPart {
  if (part.lans.every(({ eligible }) => eligible === undefined)) return part
  const lans = part.lans.map((lan) =>
    lan.eligible ? { ...lan, connected: lan.hosts.filter(isConnected) } : lan
  )
  return { ...part, lans }
}

/** Returns the hosts that have, or may get, a port on the vLAN or its vSwitch. */
export function lanMembers(spec: Spec, lan: string): HostId[] {
  const members = new Set<HostId>(findByName(spec.lans, lan)?.hosts)
  for (const entity of entitiesOn(spec.entities, lan)) for (const host of entity.hosts) members.add(host)
  return [...members].toSorted()
}

/** Returns the vLAN whose members exchange frames directly; undefined: the VIOLIN is no private network, or has `switching:`. */
export function privateLanOf({ admit, lans: [lan] }: Spec): SpecLan | undefined {
  return admit === undefined || lan?.switching !== undefined ? undefined : lan
}

function portsOn(spec: Spec, lan: string, isPrivate: boolean): LocalPart['lans'][number]['ports'] {
  return entitiesOn(spec.entities, lan).flatMap((entity) => {
    const { name, nics, hosts, generation } = entity
    // Claims decide where a machine is, or a device with several portals. Only the vSwitch compares claims.
    const isFixed = isPrivate && hosts.length === 1 && (isAttached(entity) || isDevice(entity))
    return nics
      .filter((nic) => nic.lan === lan)
      .map((nic) => ({
        entity: name,
        nic: nic.name,
        hosts,
        maxClaim: maxClaimOf(generation),
        ...(isFixed && { addresses: nic.ips.map(withoutPrefixLength) })
      }))
  })
}

/** Returns the candidates for the vSwitch while all hosts live. The election replaces lost ones (election/candidates.ts). */
export function switchCandidates<T>(candidates: readonly T[], members: readonly unknown[]): readonly T[] {
  return members.length <= fullMeshHosts ? candidates : candidates.slice(0, edgeTrunks)
}

/** Returns the hosts to which a host always has trunks for a vLAN. */
export function trunkPeers<T>(self: T, candidates: readonly T[], members: readonly T[]): T[] {
  const others = members.filter((member) => member !== self)
  const switches = switchCandidates(candidates, members)
  return members.length <= fullMeshHosts || switches.includes(self) ? others : [...switches]
}

/** Returns the vLANs of a host, with their trusted candidates. */
function lansOf(
  self: HostId,
  spec: Spec,
  membersOf: ReadonlyMap<string, readonly HostId[]>,
  order: VswitchOrder | null
): Spec['lans'] {
  return spec.lans.flatMap((lan) => {
    const members = membersOf.get(lan.name) ?? []
    if (!members.includes(self)) return []
    return { ...lan, hosts: order?.lan === lan.name ? order.hosts : trustedCandidates(spec, lan, members) }
  })
}

/** Returns the hosts to which a host needs connections for its VIOLINs: for their gossip, and for the keys of its trunks. */
export function violinPeers({ violins, members }: MeshView, self: HostId): HostId[] {
  return [...violins.values()].flatMap(({ spec, holders }) => {
    if (spec === null) return []
    const membersOf = new Map(spec.lans.map((lan) => [lan.name, lanMembers(spec, lan.name)]))
    const trunks = lansOf(self, spec, membersOf, vswitchOrder(spec, members)).flatMap(({ name, hosts }) =>
      trunkPeers(self, hosts, membersOf.get(name) ?? [])
    )
    return [...holderNeighbours(holders, self), ...trunks]
  })
}

/** Returns all hosts that a spec names, sorted by id: they hold its records. */
export function namedHosts(spec: Spec): HostId[] {
  return [...hostsNamedIn(spec)].toSorted()
}
