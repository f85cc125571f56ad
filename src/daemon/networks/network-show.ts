/** Lists networks, and shows the paths from this host to the members of a network. */
import { withDiagnoses } from '#api/diagnoses.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { accessWarnings, missingVswitch } from '#core/access/bind.ts'
import { canUseRoute, forbiddenRouteWarnings } from '#core/access/routes.ts'
import { overlapWarnings } from '#core/access/sites.ts'
import { nullOn, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { isIpv6, withoutPrefixLength } from '#core/layout/addresses.ts'
import { dnsWarnings } from '#core/names/bind.ts'
import { exitWarnings } from '#core/networks/devices.ts'
import { isAttached } from '#core/layout/doors.ts'
import { joinedSubnets, lanOfMember, unjoinedWarnings } from '#core/networks/joined-subnets.ts'
import { entryOf, offeredRoutes, ownAddress, routeOffers, routesToOtherLans } from '#core/layout/networks.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import { missingVswitchProblem } from '#core/status/vswitch-problems.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { NetworkMember, NetworkRow, NetworkShow } from '#api/results.ts'
import type { Doors } from '../doors/doors.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { SliceStatus } from '#slice/status.ts'
import { memberName } from './absent-owner.ts'
import type { NetworkAdmission } from './joins/network-admission.ts'
import type { ReceivedRequests } from './joins/received-requests.ts'
import type { SentRequests } from './joins/sent-requests.ts'
import { type NetworkMemberships, siteWarnings } from './network-memberships.ts'
import type { Violins } from '../status/violins.ts'
import type { Exits } from './exits.ts'
import { knownNetworks } from './find-network.ts'
import type { JoinedNetworks } from './joined-networks.ts'
import { type Detours, findDetours } from '../status/detours.ts'
import type { Reconciler } from '../runtime/reconciler.ts'
import type { FrameContacts } from '../status/frame-contacts.ts'
import { meshWarnings } from '../status/mesh-warnings.ts'
import { wayTo } from '../status/paths.ts'
import { ownerOf } from '../status/show.ts'

interface Parts extends HostParts<'host' | 'mesh' | 'records' | 'peers' | 'slices'> {
  readonly doors: Pick<Doors, 'firewalls'>
  readonly violins: Violins
  readonly memberships: NetworkMemberships
  readonly admission: NetworkAdmission
  readonly receivedRequests: Pick<ReceivedRequests, 'waitingFor'>
  readonly sentRequests: Pick<SentRequests, 'list'>
  readonly reconciler: Reconciler
  readonly frameContacts: FrameContacts
  readonly joined: Pick<
    JoinedNetworks,
    'detachedReason' | 'failuresOf' | 'routeWarningsOf' | 'nameWarnings' | 'installedRoutes'
  >
  readonly exits: Pick<Exits, 'show'>
}

/** Returns the networks of this host and of connected members. */
export async function listNetworks(parts: Parts): Promise<readonly NetworkRow[]> {
  const { admission, sentRequests } = parts
  const requested = new Set(sentRequests.list().map(({ id }) => id))
  const ownNetworks = listOwnNetworks(parts)
  const others = (await admission.offered()).filter(({ id }) => !ownNetworks.some((one) => one.id === id))
  const rows = [
    ...ownNetworks,
    ...others.map(({ id, name, ownerName, subnet, open }) => ({
      name,
      id,
      owner: ownerName,
      subnet,
      address: null,
      detached: null,
      members: null,
      open,
      ...(requested.has(id) && { awaitsApproval: true as const })
    }))
  ]
  return rows.toSorted(byName)
}

/** Returns the networks whose records this host has. Asks no member. */
export function listOwnNetworks(parts: Parts): readonly NetworkRow[] {
  return knownNetworks(parts)
    .map((violin) => rowOf(violin, parts))
    .toSorted(byName)
}

function byName(a: NetworkRow, b: NetworkRow): number {
  return a.name < b.name ? -1 : a.name > b.name ? 1 : a.id < b.id ? -1 : 1
}

/** Shows a network of this host, with the ways to its members. Throws ViolinError `not-running-here`. */
export async function showNetwork(parts: Parts, name: string): Promise<NetworkShow> {
  const { memberships } = parts
  const matches = knownNetworks(parts).filter((violin) => violin.name === name || violin.id === name)
  const [violin] = matches
  if (violin === undefined || matches.length > 1)
    throw new ViolinError(
      violin === undefined ? 'not-running-here' : 'ambiguous-name',
      violin === undefined
        ? `this host is not in a private network ${name}`
        : `this host is in ${matches.length} private networks ${name}`,
      violin === undefined ? `join it: violin network join ${name}` : 'use an id: violin network list --json'
    )
  const attached = (violin.spec?.entities ?? []).filter(isAttached)
  const ways = await findWays(
    parts,
    violin,
    attached.flatMap(({ hosts }) => hosts)
  )
  const members = attached.map((entity) => memberOf(parts, violin, entity, ways))
  // The row of this host as an exit uses these probes.
  const dropped = await parts.doors.firewalls.problems(violin.id)
  const exits = await parts.exits.show(violin, ways.silent)
  const ownName = memberships.get(violin.id)?.entity ?? ''
  const warnings = [
    ...dropped,
    ...meshWarnings(parts, violin),
    ...parts.violins.restrictionsOf(violin),
    ...consentWarnings(parts, violin),
    ...accessWarnings(violin.spec as Spec),
    ...overlapWarnings(violin.spec as Spec),
    ...forbiddenRouteWarnings(violin.spec as Spec),
    ...unusableRouteWarnings(parts, violin),
    ...exitWarnings(violin.spec as Spec),
    ...dnsWarnings(violin.spec as Spec),
    ...parts.joined.nameWarnings(violin.id)
  ]
  const ipv6 = violin.spec?.lans[0]?.ipv6
  return {
    ...withDiagnoses(rowOf(violin, parts), { warnings }),
    ...(ipv6 === undefined ? {} : { ipv6 }),
    ...exits,
    members,
    acceptsRoutes: memberships.get(violin.id)?.acceptsRoutes === true,
    installedRoutes: await parts.joined.installedRoutes(violin.id, ownName)
  }
}

/** Returns what the record has for this host, and only a command here installs. */
function consentWarnings({ memberships, host }: Parts, { id, name, spec }: ViolinView): Diagnosis[] {
  const row = memberships.get(id)
  const entry = entryOf(spec, host.identity.id)
  if (row?.entity == null || entry === undefined) return []
  const lan = lanOfMember(spec, host.identity.id)
  const unused = {
    detail: 'routes to the other vLANs are not used',
    remedy: `to use them: violin network join ${name} --accept-routes`
  }
  return [
    ...siteWarnings(row, spec as Spec, host.identity.id),
    ...unjoinedWarnings(name, lan, joinedSubnets(row.subnets, lan)),
    ...(row.acceptsRoutes || routesToOtherLans(entry).length === 0 ? [] : [unused])
  ]
}

/** Returns a warning for each route that this host would accept, if the access rules gave it a use. */
function unusableRouteWarnings({ memberships, host }: Parts, { id, spec }: ViolinView): Diagnosis[] {
  const entry = entryOf(spec, host.identity.id)
  if (spec === null || entry === undefined || memberships.get(id)?.acceptsRoutes !== true) return []
  return [...new Set(routeOffers(spec, entry.name).map(({ to }) => to))]
    .filter((to) => !canUseRoute(spec.access, entry, to))
    .map((to) => ({
      detail: `the route to ${to} is not used`,
      remedy: `an owner must add a rule from ${entry.name} to it`
    }))
}

function rowOf(violin: ViolinView, parts: Parts): NetworkRow {
  const { peers, joined, memberships, host } = parts
  const entities = violin.spec?.entities ?? []
  const row = memberships.get(violin.id)
  const ownEntity = row?.entity === null ? undefined : entryOf(violin.spec, host.identity.id)
  const detachedReason = ({ name }: SpecEntity): string | null =>
    row === undefined
      ? `it has no settings for it, as after a restore; run \`violin network join ${violin.name}\``
      : (joined.detachedReason(violin.id, name) ?? missingVswitch(violin.spec as Spec))
  const detached = ownEntity === undefined ? null : detachedReason(ownEntity)
  const requests = parts.receivedRequests.waitingFor(violin.id)
  const network: NetworkRow = {
    name: violin.name,
    id: violin.id,
    owner: ownerOf(
      { ownerHosts: parts.violins.actingOwners(violin) },
      (one) => memberName(peers, violin, one),
      (one) => peers.isFormerMember(one)
    ),
    subnet: violin.spec?.lans[0]?.subnet ?? null,
    address: ownEntity === undefined ? null : ownAddress(ownEntity),
    detached,
    members: entities.filter(isAttached).length,
    open: true,
    ...(requests.length > 0 && { requests })
  }
  return withDiagnoses(network, {
    trouble: detached === null ? vswitchTrouble(violin, parts) : null,
    failures: joined.failuresOf(violin.id),
    routeWarnings: joined.routeWarningsOf(violin.id)
  })
}

/** Returns why this host exchanges no broadcast frames with the other members; null: it has a vSwitch, or no slice. */
function vswitchTrouble({ id, spec }: ViolinView, { reconciler, peers }: Parts): Diagnosis | null {
  const running = reconciler.violins.get(id)
  const lan = running?.part?.lans[0]?.name
  if (spec === null || lan === undefined || running?.switches.get(lan)?.active != null) return null
  return missingVswitchProblem(spec, lan, (host) => peers.nameOf(host))
}

/** What this host knows of the ways to all members. */
interface Ways {
  /** Null: no frame leaves this host. */
  readonly detours: Detours | null
  readonly framesOnly: ReadonlySet<HostId>
  /** The members whose daemon is lost, and that do not reply to a frame. */
  readonly silent: ReadonlySet<HostId>
}

/** Dials no member, so that those that are off cause no delay. */
async function findWays(parts: Parts, violin: ViolinView, hosts: readonly HostId[]): Promise<Ways> {
  const { frameContacts, slices, mesh, records } = parts
  const framesOnly = await frameContacts.amongLost(hosts)
  const silent = new Set(hosts.filter((host) => frameContacts.isLost(host) && !framesOnly.has(host)))
  const slice = slices.get(violin.id)
  if (slice === null) return { detours: null, framesOnly, silent }
  // A large private network has trunks only between the members that exchange frames.
  const tries = (host: HostId, { trunks }: SliceStatus): boolean =>
    !silent.has(host) && trunks.some(({ peer, up }) => peer === host && up)
  // A slice that does not answer knows no ways.
  const detours = await findDetours(slice, mesh.self, records.view, tries).catch(nullOn('timeout'))
  const hasVswitch = vswitchTrouble(violin, parts) === null
  return { detours: detours === null || hasVswitch ? detours : onlyShortcuts(detours), framesOnly, silent }
}

/** Omits the trunks that carry no frames without a vSwitch. */
function onlyShortcuts({ status, vswitches }: Detours): Detours {
  const trunks = status.trunks.filter(({ shortcuts = [] }) => shortcuts.length > 0)
  return { status: { ...status, trunks }, vswitches }
}

/** Returns a member with the way of frames to it. */
function memberOf(
  { mesh, records, peers }: Parts,
  { runs }: ViolinView,
  entity: SpecEntity,
  { detours, framesOnly, silent }: Ways
): NetworkMember {
  const host = entity.hosts[0] as HostId
  const self = host === mesh.self
  const ipv6 = records.hasCapability(host, 'ipv6Off') ? undefined : entity.nics[0]?.ips.find(isIpv6)
  const member = {
    name: entity.name,
    host: peers.nameOf(host),
    self,
    address: ownAddress(entity),
    ...(ipv6 === undefined ? {} : { ipv6: withoutPrefixLength(ipv6) }),
    routes: offeredRoutes(entity)
  }
  if (self) return { ...member, path: null, via: null, rttMs: null }
  const isDetached = runs
    .get(host)
    ?.body.entities.every(({ name, state }) => name !== entity.name || !isAlive(state))
  const way =
    detours === null || silent.has(host) || isDetached === true || peers.isFormerMember(host)
      ? null
      : wayTo(host, detours, detours.status.trunks, (one) => peers.nameOf(one))
  if (way === null || way.path === 'none')
    return { ...member, path: 'none', via: null, vswitch: null, rttMs: null }
  const { path, via, vswitch = null, rttMs } = way
  return { ...member, path, via, vswitch, rttMs, ...(framesOnly.has(host) && { framesOnly: true }) }
}

function isAlive(state: RunState): boolean {
  return state === 'running' || state === 'booting' || state === 'pending'
}
