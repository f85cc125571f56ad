/** The rows of `violin hosts`. */
import type { HostRow } from '#api/results.ts'
import type { Chain } from '#core/admission/chain.ts'
import type { HostId } from '#core/base/ids.ts'
import { imageSupportOf } from '#core/layout/placement/image-needs.ts'
import type { HostBody } from '#core/records/format/bodies.ts'
import { hasCapability } from '#core/spec/capabilities.ts'
import { hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import type { AdmittedHost, AdmittedHosts } from '../peers/admitted-hosts.ts'
import { accelerationOf, missingDriversOf } from '../peers/drivers.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { type Host, hostBody, type HostState, localMembership } from '../peers/host.ts'
import type { Loads } from '../peers/loads.ts'
import type { FrameContacts } from './frame-contacts.ts'
import { driversWithoutKeep } from './keep-support.ts'
import { hasBackup } from './mesh-warnings.ts'

interface HostRowParts extends HostParts<'dir' | 'host' | 'mesh' | 'records' | 'peers'> {
  readonly loads: Loads
  readonly admittedHosts: AdmittedHosts
  readonly frameContacts: FrameContacts
}

/** Returns the members with their states as this host sees them. The list always includes this host. */
export async function hosts(parts: HostRowParts, maxLoads: number = Infinity): Promise<HostRow[]> {
  const { host, mesh, records, peers, loads, admittedHosts, frameContacts } = parts
  const self = host.identity.id
  const membership = localMembership(host, records)
  const listed = records.membership
    .hostRecords()
    .map(({ body, chain }) => ({ id: body.host, body, chain: chain as Chain }))
  if (!records.view.members.has(self))
    listed.push({ id: self, body: hostBody(host, records, unknownState), chain: host.chain })
  const ids = listed.toSorted((a, b) => a.body.name.localeCompare(b.body.name)).map(({ id }) => id)
  const answering = ids.filter((id) => id !== self && peers.isConnected(id) && !frameContacts.isLost(id))
  const [live, framesOnly, admitted, cannotKeep] = await Promise.all([
    loads.ofAll([self, ...answering.slice(0, maxLoads)]),
    frameContacts.amongLost(ids),
    admittedHosts.list(),
    driversWithoutKeep(parts.dir)
  ])
  const visibleState = (id: HostId): HostRow['state'] => {
    if (id === self && membership !== 'member') return membership
    if (framesOnly.has(id)) return 'frames-only'
    // If this host is no longer a member, it receives no liveness reports, and so does not know the state of
    // disconnected hosts.
    return membership === 'member' || peers.isConnected(id) ? peers.stateOf(id) : 'unknown'
  }
  const rows = listed.map(({ id, body, chain }): HostRow => {
    const isSelf = id === self
    const relay = mesh.relayOf(id)
    const load = live.get(id) ?? null
    return {
      id,
      name: body.name,
      state: visibleState(id),
      self: isSelf,
      rttMs: isSelf ? 0 : mesh.rttMs(id),
      via: relay === null ? null : peers.nameOf(relay),
      addresses: addressesOf(mesh.directAddressOf(id), body.addresses),
      ...lastSeen(mesh.lastReceivedAt(id)),
      load: load?.load ?? null,
      memoryMiB: body.capacity.memoryMiB,
      entities: load?.entities ?? null,
      version: body.software,
      architecture: imageSupportOf(body).architecture,
      acceleration: accelerationOf(body),
      ...netnsOf(body, isSelf ? host : null),
      ...(isSelf && cannotKeep.length > 0 && { cannotKeep }),
      draining: body.draining && !body.left,
      clockAheadMs: isSelf ? (records.clockAheadMs ?? 0) : body.clockAheadMs,
      role: chain.role,
      isAbsent: !isSelf && !records.view.members.has(id),
      hasBackup: hasBackup({ host }, body),
      ...(records.hasCapability(id, 'withoutJail') ? { withoutJail: true } : {}),
      ...(records.isOlderHost(id) && !body.left ? { isTooOld: true } : {}),
      membershipEndsAt: new Date(chain.endsAt).toISOString()
    }
  })
  return [...rows, ...admitted.filter(({ id }) => !ids.includes(id)).map(admittedRow)].toSorted(
    (a, b) => Number(b.self) - Number(a.self) || (a.name < b.name ? -1 : a.name > b.name ? 1 : 0)
  )
}

/** `local`: the host if it is this one, whose record omits what only its own VIOLINs can use. */
function netnsOf(body: HostBody, local: Host | null): Pick<HostRow, 'hasUsers' | 'hasOnlyOwnNetns'> {
  const missing = local?.missingForOthers() ?? missingDriversOf(body)
  if (missing.get('netns') === 'own-only')
    return { hasUsers: local !== null && hasSubordinateIds(), hasOnlyOwnNetns: true }
  const hasUsers =
    local === null ? hasCapability(body, 'subordinateIds') : !missing.has('netns') && hasSubordinateIds()
  return { hasUsers }
}

/** Returns the IP address or DNS name in each multiaddr, once. */
function addressesOf(connected: string | null, announced: readonly string[]): string[] {
  const multiaddrs = connected === null ? announced : [connected, ...announced]
  return [...new Set(multiaddrs.flatMap((multiaddr) => multiaddr.split('/')[2] ?? []))]
}

function lastSeen(receivedAt: number | null): Pick<HostRow, 'lastSeenAt'> {
  if (receivedAt === null) return {}
  return { lastSeenAt: new Date(Date.now() - (performance.now() - receivedAt)).toISOString() }
}

function admittedRow({ id, name, chain }: AdmittedHost): HostRow {
  return {
    id,
    name,
    state: 'unknown',
    hasNotStarted: true,
    self: false,
    role: chain.role,
    rttMs: null,
    via: null,
    load: null,
    memoryMiB: null,
    entities: null,
    version: null,
    architecture: null,
    acceleration: null,
    membershipEndsAt: null,
    clockAheadMs: 0,
    hasUsers: false,
    draining: false,
    isAbsent: false,
    hasBackup: false
  }
}

/** State of this host if it has no record. */
const unknownState: HostState = { addresses: [], draining: false, left: false }
