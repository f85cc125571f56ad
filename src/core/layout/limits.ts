/** Applies the limits of a host's operator. Each host enforces its own limits, whatever a record says. */
import { hostBridge } from '../spec/host-interface.ts'
import type { HostId, PublicKey, ViolinId } from '../base/ids.ts'
import { reserveOf } from './reserve.ts'
import { driverTraits } from '../spec/drivers.ts'
import { kernelImageName, type ImageRef, tinyImage } from '../spec/image.ts'
import { maxHostNics, maxHostRoutes } from '../spec/limits.ts'
import type { Jetway, SpecEntity } from '../spec/spec.ts'
import { isAttached, isDevice } from './doors.ts'
import { type NetnsPermission, netnsRefusal } from './own-namespaces.ts'
import { type JailNeeds, needOfJail } from './without-jail.ts'
import type { Mounting } from '../spec/volumes.ts'
import { isOwnJetway } from '../spec/own-jetways.ts'

/** Limits that the operator sets for this host and for individual owners. */
export interface Limits {
  /** Entities at once. */
  readonly vms: number
  /** Memory of all entities together, MiB. */
  readonly memoryMiB: number
  /** Memory of one owner's entities together, MiB. */
  readonly ownerMemoryMiB: number
  /** Processor time of all VIOLINs together, in processors; fractions only count where the kernel can enforce them. */
  readonly cpus: number
  /** Total size of images on this host, MiB. Above it, the host fetches no images for VIOLINs. */
  readonly imagesMiB: number
  /** Images that every member can fetch, by name or hash. */
  readonly publicImages: readonly string[]
  /** Other owners whose VIOLINs can run, by owner key or host id; null: everybody. */
  readonly allow: readonly (PublicKey | HostId)[] | null
  /** Owners whose VIOLINs cannot run, even if `allow` names them. */
  readonly refuse: readonly (PublicKey | HostId)[]
  /** Whether machines can share the kernel of this host. */
  readonly netns: NetnsPermission
  /** Whether machines can read the /usr of this host. */
  readonly shareUsr: boolean
  /** Whether machines can run without a jail if this host cannot create one. */
  readonly withoutJail: boolean
  /** Owners who can open jetways here. */
  readonly jetways: readonly JetwayPermission[]
}

/** The operator's permission to open jetways. */
export interface JetwayPermission {
  /** An owner key, or a host, which stands for its owner keys. */
  readonly owner: PublicKey | HostId
  /** Bridges of this host that the jetways can join. */
  readonly bridges: readonly string[]
  /** Networks of this host that the jetways can reach, as CIDR; `host`: the host itself. */
  readonly reach: readonly string[]
}

/** Default for entities at once. */
export const defaultVms = 200

/** Default size of all images, MiB: some fifty routers. */
export const defaultImagesMiB = 4_096

/** Default size of the files of one machine with `keep:`, MiB. */
export const defaultKeptMiB = 8_192

/** Default public images: the same on all hosts, made of Debian packages and VIOLIN. */
export const defaultPublicImages: readonly string[] = ['router', 'host', kernelImageName]

/** Returns the default limits: all of the memory, and a quarter of it for one owner. */
export function defaultLimits(machine: { readonly memoryMiB: number; readonly cpus: number }): Limits {
  return {
    vms: defaultVms,
    memoryMiB: machine.memoryMiB,
    ownerMemoryMiB: Math.floor(machine.memoryMiB / 4),
    cpus: machine.cpus,
    imagesMiB: defaultImagesMiB,
    publicImages: defaultPublicImages,
    allow: null,
    refuse: [],
    netns: true,
    shareUsr: false,
    withoutJail: false,
    jetways: []
  }
}

interface Owner {
  /** Its owner keys. */
  readonly owners: readonly PublicKey[]
  /** The host of the owner's key. Limits apply to the host, because it can sign any number of owner keys. */
  readonly ownerHost: HostId
}

/** The creator of a VIOLIN, against whose quota it counts. */
export interface Owners extends Owner {
  /** If it is shared: all of its owners except this host. Each of them needs the operator's permission. */
  readonly others?: readonly Owner[]
  /** The id of this host, whose own VIOLINs need no entry in `allow`. */
  readonly self?: HostId
  /** The id of this host, if the VIOLIN has no jail here. */
  readonly unjailedOn?: HostId | undefined
}

/** The entities that a VIOLIN asks this host to run. */
export interface ResourceClaim extends Owners {
  readonly violin: ViolinId
  readonly entities: readonly (EntitySize &
    Pick<SpecEntity, 'name' | 'jetway' | 'device'> &
    Partial<Pick<SpecEntity, 'kind' | 'nics' | 'computesRoutes'>>)[]
  /** The subnets of the VIOLIN, to each of which a router with `computesRoutes` gets a route. */
  readonly prefixes?: number
  /** Whether the entities already run here; absent: they do not. */
  readonly running?: boolean
}

/** Memory of a namespace with an idle shell, or of a door, rounded up, MiB. It also limits the number of namespaces. */
const namespaceMiB = 2
/** Memory of a namespace with another image than `tiny`: three routing daemons and their files, MiB. */
const routerNamespaceMiB = 32

/** A resolved or unresolved entity. */
export type EntitySize = Pick<SpecEntity, 'memoryMiB' | 'users' | 'usr'> &
  Mounting &
  JailNeeds & { readonly image: string | ImageRef }

/** Returns the memory that an entity takes on its host, MiB. */
export function memoryOf({ driver, image, memoryMiB }: EntitySize): number {
  const { reservesMemory, overheadMiB = 0 } = driverTraits[driver]
  if (reservesMemory) return memoryMiB + overheadMiB
  const name = typeof image === 'string' ? image : image.name
  return name === tinyImage.name ? namespaceMiB : routerNamespaceMiB
}

interface OwnerLimits {
  readonly allow: readonly string[] | null
  readonly refuse: readonly string[]
  readonly withoutJail?: boolean
}

/**
 * Returns why a host refuses a VIOLIN because of its owners; null: it accepts the VIOLIN. One blocked owner is enough
 * to refuse it, but `allow` must name all owners: the founder of a VIOLIN can name others as its owners without their
 * knowledge.
 */
export function ownerRefusal(claim: Owners, { allow, refuse, withoutJail }: OwnerLimits): string | null {
  const all = [claim, ...(claim.others ?? [])]
  if (all.some(({ owners, ownerHost }) => [ownerHost, ...owners].some((one) => refuse.includes(one))))
    return `the operator of this host blocks ${describeOwner(claim)}`
  if (claim.unjailedOn !== undefined) {
    if (withoutJail !== true) return 'the operator of this host allows no machines without a jail'
    const trusted = [claim.unjailedOn, ...(allow ?? [])]
    return all.every((owner) => includesOwner(trusted, owner))
      ? null
      : `this host has no jails, and its setting \`allow\` does not name ${describeOwner(claim)}`
  }
  return allow === null || all.every((owner) => owner.ownerHost === claim.self || includesOwner(allow, owner))
    ? null
    : `the operator of this host does not allow ${describeOwner(claim)}`
}

/** Returns why a host refuses even the {@link isOperatorsDoor} of a VIOLIN. `allow` concerns only what a host lends. */
export function doorRefusal(claim: Owners, limits: OwnerLimits): string | null {
  return ownerRefusal(claim, { ...limits, allow: null }) === null ? null : ownerRefusal(claim, limits)
}

/** Returns whether an entity runs only after a command on this host: its own interface, or a device at its portal. */
export function isOperatorsDoor(entity: ResourceClaim['entities'][number]): boolean {
  return isHostItself(entity) || isDevice(entity)
}

function describeOwner({ others = [] }: Owners): string {
  return others.length === 0 ? 'its owner' : 'one of its owners'
}

/** Returns why further owners would stop a VIOLIN or its `netns` machines here, or close or narrow a jetway; null: they would not. */
export function newOwnerRefusal(
  claim: Owners,
  added: readonly Owner[],
  jetways: readonly Jetway[],
  limits: Limits,
  hasNamespaces: boolean = false
): string | null {
  if (ownerRefusal(claim, limits) !== null) return null
  const next = { ...claim, others: [...(claim.others ?? []), ...added] }
  const reachOf = (owners: Owners): number => jetwayPermissionOf(owners, limits)?.reach.length ?? 0
  const narrowed =
    reachOf(next) < reachOf(claim) ? 'the jetways of the new owner may reach fewer networks' : null
  const reasons = jetways
    .filter((jetway) => jetwayRefusal(claim, jetway, limits) === null)
    .map((jetway) => jetwayRefusal(next, jetway, limits) ?? (jetway.mode === 'nat' ? narrowed : null))
  const runsNamespaces = hasNamespaces && netnsRefusal(claim, limits.netns) === null
  const netnsReason = runsNamespaces ? netnsRefusal(next, limits.netns) : null
  return ownerRefusal(next, limits) ?? netnsReason ?? reasons.find((reason) => reason !== null) ?? null
}

/** Returns whether a list names the owner host of a VIOLIN, or all of its owner keys. */
function includesOwner(list: readonly string[], { owners, ownerHost }: Owner): boolean {
  return list.includes(ownerHost) || (owners.length > 0 && owners.every((owner) => list.includes(owner)))
}

type Permitted = Pick<JetwayPermission, 'bridges' | 'reach'>

/** Returns the bridges and networks that a VIOLIN's jetways can use: those that every owner can; null: no jetways. */
export function jetwayPermissionOf(claim: Owners, limits: Pick<Limits, 'jetways'>): Permitted | null {
  const all = [claim, ...(claim.others ?? [])].map((owner) => permissionOf(owner, limits))
  if (!all.every((one) => one !== null)) return null
  return all.reduce((a, b) => ({
    bridges: a.bridges.filter((bridge) => b.bridges.includes(bridge)),
    reach: a.reach.filter((network) => b.reach.includes(network))
  }))
}

/** Joins all entries that name one owner; null: there is none. */
function permissionOf(claim: Owner, { jetways }: Pick<Limits, 'jetways'>): Permitted | null {
  if (
    !includesOwner(
      jetways.map(({ owner }) => owner),
      claim
    )
  )
    return null
  const ownerEntries = jetways.filter(
    ({ owner }) => owner === claim.ownerHost || claim.owners.some((ownerKey) => ownerKey === owner)
  )
  return {
    bridges: ownerEntries.flatMap(({ bridges }) => bridges),
    reach: ownerEntries.flatMap(({ reach }) => reach)
  }
}

/**
 * Returns why a jetway stays closed on this host; null: it may be open. Published ports and `--internet` need no permission,
 * because a host opens only those of its own owner (src/daemon/doors/doors.ts). The other owners of a shared VIOLIN could
 * use them, so they need one.
 */
function jetwayRefusal(claim: Owners, jetway: Jetway, limits: Limits): string | null {
  const { mode, bridge } = jetway
  const refusal = `the operator of this host allows ${describeOwner(claim)} no jetway`
  if (isOwnJetway(jetway))
    return (claim.others ?? []).every((owner) => permissionOf(owner, limits) !== null) ? null : refusal
  const permission = jetwayPermissionOf(claim, limits)
  if (permission === null) return refusal
  if (bridge === hostBridge) return permission.reach.includes('host') ? null : `${refusal} to the host itself`
  if (mode === 'bridge' && !permission.bridges.includes(bridge)) return `${refusal} to ${bridge}`
  return null
}

/** Returns the refused entities with their reasons: those that exceed a limit of the host or of its owner. */
export function refusals(
  claims: readonly ResourceClaim[],
  limits: Limits
): ReadonlyMap<ViolinId, ReadonlyMap<string, string>> {
  const used: UsedCapacity = { vms: 0, memoryMiB: 0, routes: 0, byOwner: new Map(), nicsByViolin: new Map() }
  const refused = new Map<ViolinId, Map<string, string>>()
  for (const claim of byPrecedence(claims, limits)) {
    const ownerReason = ownerRefusal(claim, limits)
    const reasons = refused.get(claim.violin) ?? new Map<string, string>()
    for (const entity of claim.entities) {
      const jetwayReason = entity.jetway === undefined ? null : jetwayRefusal(claim, entity.jetway, limits)
      const reason =
        (isOperatorsDoor(entity) ? doorRefusal(claim, limits) : ownerReason) ??
        jailRefusal(claim, entity) ??
        machineRefusal(claim, entity, limits) ??
        jetwayReason ??
        reserveCapacity(used, claim, entity, limits)
      if (reason !== null) reasons.set(entity.name, reason)
    }
    if (reasons.size > 0) refused.set(claim.violin, reasons)
  }
  return refused
}

/** An entity among those of all VIOLINs. */
export interface EntityOfViolin {
  readonly violin: ViolinId
  readonly entity: string
}

/** Returns the entities that only the second result of {@link refusals} has. */
export function newRefusals(
  before: ReturnType<typeof refusals>,
  after: ReturnType<typeof refusals>
): EntityOfViolin[] {
  return [...after].flatMap(([violin, reasons]) =>
    [...reasons.keys()].flatMap((entity) =>
      before.get(violin)?.has(entity) === true ? [] : { violin, entity }
    )
  )
}

/** Returns the entities of other VIOLINs that a host stops when `next` replaces the machines and jetways of one VIOLIN. */
export function displacedBy(
  claims: readonly ResourceClaim[],
  next: ResourceClaim,
  limits: Limits
): EntityOfViolin[] {
  const isOther = ({ violin }: Pick<ResourceClaim, 'violin'>): boolean => violin !== next.violin
  const own = claims.filter((claim) => !isOther(claim))
  const running = new Set(
    own.flatMap((claim) => (claim.running === true ? claim.entities.map(({ name }) => name) : []))
  )
  const after = [
    ...claims.filter(isOther),
    ...own.map((claim) => ({ ...claim, entities: claim.entities.filter(isOperatorsDoor) })),
    { ...next, running: true, entities: next.entities.filter(({ name }) => running.has(name)) },
    { ...next, running: false, entities: next.entities.filter(({ name }) => !running.has(name)) }
  ]
  return newRefusals(refusals(claims, limits), refusals(after, limits)).filter(isOther)
}

function jailRefusal({ unjailedOn }: Owners, entity: EntitySize): string | null {
  const need = unjailedOn === undefined ? null : needOfJail(entity)
  return need === null ? null : `${need} needs a jail, and the VIOLIN has none on this host`
}

function machineRefusal(owners: Owners, { driver, usr }: EntitySize, limits: Limits): string | null {
  const netnsReason = driver === 'netns' ? netnsRefusal(owners, limits.netns) : null
  if (netnsReason !== null) return netnsReason
  return usr === 'host' && !limits.shareUsr ? 'the operator of this host does not share its /usr' : null
}

/**
 * Returns the claims in the order in which they get capacity: the host's own entities within its reserve, running
 * entities, new ones. Among running entities, those of the owner who takes most are last. Otherwise the ids of the
 * VIOLINs decide, so that the result is the same after every restart.
 */
function byPrecedence(claims: readonly ResourceClaim[], limits: Limits): ResourceClaim[] {
  const scarce = demandOf(claims).vms > limits.vms ? 'vms' : 'memoryMiB'
  const byOwner = Map.groupBy(
    claims.filter(({ running }) => running === true),
    ({ ownerHost }) => ownerHost
  )
  const taken = new Map(Array.from(byOwner, ([owner, ofOwner]) => [owner, demandOf(ofOwner)[scarce]]))
  const rankOf = ({ running, ownerHost }: ResourceClaim): number =>
    running === true ? (taken.get(ownerHost) ?? 0) : Number.MAX_SAFE_INTEGER
  const inOrder = claims.toSorted((a, b) => rankOf(a) - rankOf(b) || (a.violin < b.violin ? -1 : 1))
  const left = { vms: reserveOf(limits.vms), memoryMiB: reserveOf(limits.memoryMiB) }
  const reserved: ResourceClaim[] = []
  const rest = inOrder.map((claim) => {
    if (claim.ownerHost !== claim.self) return claim
    let fitting = 0
    for (const entity of claim.entities) {
      if (!isHostItself(entity)) {
        left.vms--
        left.memoryMiB -= memoryOf(entity)
      }
      if (left.vms < 0 || left.memoryMiB < 0) break
      fitting++
    }
    reserved.push({ ...claim, entities: claim.entities.slice(0, fitting) })
    return { ...claim, entities: claim.entities.slice(fitting) }
  })
  return [...reserved, ...rest]
}

function demandOf(claims: readonly ResourceClaim[]): Pick<Limits, 'vms' | 'memoryMiB'> {
  const guests = claims.flatMap(({ entities }) => entities.filter((entity) => !isHostItself(entity)))
  return { vms: guests.length, memoryMiB: guests.reduce((sum, entity) => sum + memoryOf(entity), 0) }
}

interface UsedCapacity {
  vms: number
  memoryMiB: number
  routes: number
  readonly byOwner: Map<HostId, number>
  readonly nicsByViolin: Map<ViolinId, number>
}

/** Adds an entity to the totals if it fits. Otherwise returns the reason; null: it fits. */
function reserveCapacity(
  used: UsedCapacity,
  { violin, ownerHost: owner, prefixes = 0 }: ResourceClaim,
  entity: ResourceClaim['entities'][number],
  limits: Limits
): string | null {
  const sizeMiB = memoryOf(entity)
  const nics = (used.nicsByViolin.get(violin) ?? 0) + (entity.nics?.length ?? 0)
  const vms = used.vms + 1
  const memoryMiB = used.memoryMiB + sizeMiB
  const ownerMiB = (used.byOwner.get(owner) ?? 0) + sizeMiB
  const routes = used.routes + (entity.computesRoutes ? prefixes : 0)
  if (nics > maxHostNics) return `${nics} vNICs of one VIOLIN exceed the limit of ${maxHostNics} on one host`
  if (isHostItself(entity)) {
    used.nicsByViolin.set(violin, nics)
    return null
  }
  if (vms > limits.vms) return `${vms} machines exceed the limit of ${limits.vms} on this host`
  if (ownerMiB > limits.ownerMemoryMiB)
    return `${ownerMiB} MiB for one owner exceed the limit of ${limits.ownerMemoryMiB} on this host`
  if (memoryMiB > limits.memoryMiB)
    return `${memoryMiB} MiB for all owners exceed the limit of ${limits.memoryMiB} on this host`
  if (routes > maxHostRoutes)
    return `${routes} static routes exceed the limit of ${maxHostRoutes} on one host`
  used.nicsByViolin.set(violin, nics)
  used.vms = vms
  used.routes = routes
  used.memoryMiB = memoryMiB
  used.byOwner.set(owner, ownerMiB)
  return null
}

/** An attached host uses no capacity: its operator has asked for the interface, and the limits are for guests. */
function isHostItself({ kind, ...entity }: ResourceClaim['entities'][number]): boolean {
  return kind !== undefined && isAttached({ kind, ...entity })
}

/** Returns the memory that one owner can still use on a host, MiB, for the placement. */
export function freeMemoryMiB(claims: readonly ResourceClaim[], asking: Owners, limits: Limits): number {
  if (ownerRefusal(asking, limits) !== null) return 0
  const refused = refusals(claims, limits)
  const accepted = claims.map((claim) => ({
    ...claim,
    entities: claim.entities.filter(({ name }) => refused.get(claim.violin)?.has(name) !== true)
  }))
  const all = demandOf(accepted)
  const ofOwner = demandOf(accepted.filter(({ ownerHost }) => ownerHost === asking.ownerHost))
  const unusedMiB = all.vms < limits.vms ? limits.memoryMiB - all.memoryMiB : 0
  const hasReserve = asking.ownerHost === asking.self && ofOwner.vms < reserveOf(limits.vms)
  const reservedMiB = hasReserve ? reserveOf(limits.memoryMiB) - ofOwner.memoryMiB : 0
  return Math.max(0, Math.min(limits.ownerMemoryMiB - ofOwner.memoryMiB, Math.max(unusedMiB, reservedMiB)))
}
