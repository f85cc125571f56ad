/** Lists networks, and shows the paths from this host to the members of a network. */
import { maxDirectHolders } from '#core/records/holders.ts'
import { accessWarnings, missingVswitch } from '#core/access/bind.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { isIpv6, withoutPrefixLength } from '#core/layout/addresses.ts'
import { exitWarnings } from '#core/layout/devices.ts'
import { isAttached } from '#core/layout/doors.ts'
import { entryOf, offeredRoutes } from '#core/layout/networks.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import type { NetworkMember, NetworkRow, NetworkShow } from '#api/results.ts'
import type { Mesh } from '#mesh/contract.ts'
import { pingHost } from '../peers/ping.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import type { SliceStatus } from '#slice/status.ts'
import type { Slices } from '../slices/slices.ts'
import { memberName } from './absent-owner.ts'
import type { NetworkAdmission } from './network-admission.ts'
import type { NetworkMemberships } from './network-memberships.ts'
import type { Host } from '../peers/host.ts'
import type { Violins } from '../status/violins.ts'
import type { Exits } from './exits.ts'
import { knownNetworks } from './find-network.ts'
import type { JoinedNetworks } from './joined-networks.ts'
import { type Detours, findDetours } from '../status/detours.ts'
import { meshWarnings } from '../status/mesh-warnings.ts'
import { wayTo } from '../status/paths.ts'
import { ownerOf } from '../status/show.ts'

interface Parts {
  readonly host: Host
  readonly violins: Violins
  readonly mesh: Mesh
  readonly records: Records
  readonly peers: Peers
  readonly memberships: NetworkMemberships
  readonly admission: NetworkAdmission
  readonly slices: Slices
  readonly joined: Pick<JoinedNetworks, 'detachedReason' | 'dnsFailure'>
  readonly exits: Pick<Exits, 'show'>
}

/** Returns the networks of this host and of connected members. */
export async function listNetworks(parts: Parts): Promise<readonly NetworkRow[]> {
  const { admission } = parts
  const ownNetworks = knownNetworks(parts).map((violin) => rowOf(violin, parts))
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
      open
    }))
  ]
  return rows.toSorted((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : a.id < b.id ? -1 : 1))
}

/** Shows a network of this host, and pings its members. Throws ViolinError `not-running-here`. */
export async function showNetwork(parts: Parts, name: string): Promise<NetworkShow> {
  const { memberships, records, slices } = parts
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
  const slice = slices.get(violin.id)
  // A large private network has trunks only between the members that exchange frames.
  const hasTrunk = (host: HostId, { trunks }: SliceStatus): boolean =>
    trunks.some(({ peer, path }) => peer === host && path === 'direct')
  const detours = slice === null ? null : await findDetours(slice, parts.mesh.self, records.view, hasTrunk)
  const [exits, ...members] = await Promise.all([
    parts.exits.show(violin),
    ...attached.map((entity) => memberOf(parts, entity, detours, attached.length <= maxDirectHolders))
  ])
  const dnsFailure = parts.joined.dnsFailure(violin.id, memberships.get(violin.id)?.entity ?? '')
  const warnings = [
    ...meshWarnings(parts, violin),
    ...accessWarnings(violin.spec as Spec),
    ...exitWarnings(violin.spec as Spec),
    ...(dnsFailure === null ? [] : [dnsFailure])
  ]
  const ipv6 = violin.spec?.lans[0]?.ipv6
  return {
    ...rowOf(violin, parts),
    ...(warnings.length === 0 ? {} : { warnings }),
    ...(ipv6 === undefined ? {} : { ipv6 }),
    ...exits,
    members,
    acceptsRoutes: memberships.get(violin.id)?.acceptsRoutes === true
  }
}

function rowOf(violin: ViolinView, { peers, joined, memberships, host }: Parts): NetworkRow {
  const entities = violin.spec?.entities ?? []
  const row = memberships.get(violin.id)
  const ownEntity = row?.entity === null ? undefined : entryOf(violin.spec, host.identity.id)
  const detachedReason = ({ name }: SpecEntity): string | null =>
    row === undefined
      ? `it has no settings for it, as after a restore; run \`violin network join ${violin.name}\``
      : (joined.detachedReason(violin.id, name) ?? missingVswitch(violin.spec as Spec))
  return {
    name: violin.name,
    id: violin.id,
    owner: ownerOf(
      violin,
      (one) => memberName(peers, violin, one),
      (one) => peers.isFormerMember(one)
    ),
    subnet: violin.spec?.lans[0]?.subnet ?? null,
    address: ownEntity === undefined ? null : addressOf(ownEntity),
    detached: ownEntity === undefined ? null : detachedReason(ownEntity),
    members: entities.filter(isAttached).length,
    open: true
  }
}

/** Returns the way of frames to a member. Without one, returns the path to the member's daemon. */
async function memberOf(
  { mesh, records, peers }: Parts,
  entity: SpecEntity,
  detours: Detours | null,
  mayDial: boolean
): Promise<NetworkMember> {
  const host = entity.hosts[0] as HostId
  const self = host === mesh.self
  const ipv6 = records.hasCapability(host, 'ipv6Off') ? undefined : entity.nics[0]?.ips.find(isIpv6)
  const knownMember = {
    name: entity.name,
    host: peers.nameOf(host),
    self,
    address: addressOf(entity),
    ...(ipv6 === undefined ? {} : { ipv6: withoutPrefixLength(ipv6) })
  }
  const routes = offeredRoutes(entity)
  if (self) return { ...knownMember, path: null, via: null, rttMs: null, routes }
  const way =
    detours === null ? null : wayTo(host, detours, detours.status.trunks, (one) => peers.nameOf(one))
  const isThere =
    way?.vswitch == null || detours?.status.trunks.some(({ peer, up }) => peer === host && up) === true
  if (way !== null && way.path !== 'none' && isThere)
    return {
      ...knownMember,
      path: way.path,
      via: way.via,
      vswitch: way.vswitch ?? null,
      rttMs: way.rttMs,
      routes
    }
  if (!mayDial && !mesh.isMember(host)) return { ...knownMember, path: null, via: null, rttMs: null, routes }
  // The ping throws if the host left the mesh and so has no record.
  const answer = await pingHost({ mesh, records, peers }, host).catch(() => null)
  const { path = 'none', via = null, rttMs = null } = answer ?? {}
  const vswitch = path === 'none' ? null : (way?.vswitch ?? null)
  return { ...knownMember, path, via, vswitch, rttMs: vswitch === null ? rttMs : null, routes }
}

function addressOf({ nics }: SpecEntity): string | null {
  const address = nics[0]?.ips[0]
  return address === undefined ? null : withoutPrefixLength(address)
}
