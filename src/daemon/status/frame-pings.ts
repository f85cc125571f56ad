/** Tests the way to another host with frames, through the slices of this host. */
import type { FramePing, FrameWay, HostPing } from '#api/results.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { runsOlderRelease } from '#core/spec/releases.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { findPingFailure, type PingEvidence, type PingRoute, pingRoutes } from '#core/status/ping.ts'
import type { Spec } from '#core/spec/spec.ts'
import type { SliceStatus } from '#slice/status.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { Slice } from '../slices/slice.ts'
import type { PathRates } from '../trunks/path-rates.ts'
import { findDetours } from './detours.ts'
import { wayTo } from './paths.ts'
import type { Statuses } from './statuses.ts'

/** Time for a reply. It includes the failover of a vSwitch that was lost while its network rested. */
const pingReplyMs = 3_000
/** vLANs of one VIOLIN that a ping tests. */
const maxPingedLans = 8

export interface FramePingParts extends HostParts<'host' | 'slices' | 'records' | 'peers'> {
  readonly pathRates: PathRates
  readonly statuses: Statuses
}

/** A VIOLIN that runs on this host, and the routes to another host in it. */
interface Target {
  readonly slice: Slice
  readonly violin: ViolinView & { readonly spec: Spec }
  readonly peer: HostId
  readonly entity: string | undefined
  readonly routes: readonly PingRoute[]
  /** Why no frame can test the routes; null: one can. */
  readonly obstacle: string | null
}

type Rows = NonNullable<HostPing['frames']>

const noWay: FrameWay = { path: 'none', via: null, rttMs: null, datagramBytes: null, vswitch: null }

/** Returns the way of each VIOLIN's frames to a host, or to one of its entities, with the result of its test. */
export async function pingFrames(
  parts: FramePingParts,
  peer: HostId,
  only?: { readonly violin: string; readonly entity: string }
): Promise<Rows> {
  const targets = targetsOf(parts, peer, only?.entity).filter(
    ({ violin }) => only === undefined || violin.id === only.violin
  )
  const rows = targets.map((target) =>
    pingInViolin(parts, target).catch((error: unknown) => {
      if (target.slice.isEnding) return []
      throw error
    })
  )
  const withoutSlice = [...parts.records.view.violins.values()]
    .filter(({ id }) => id === (only?.violin ?? id) && parts.slices.get(id) === null)
    .flatMap((violin) => missingSliceRows(parts, violin, peer, only?.entity))
  return [...(await Promise.all(rows)).flat(), ...withoutSlice]
}

/** Returns the failure of a VIOLIN without a slice, if this host should have a port on a vLAN of the peer. */
function missingSliceRows(
  { host }: FramePingParts,
  { name, spec, runs }: ViolinView,
  peer: HostId,
  entity: string | undefined
): Rows {
  const [route] = spec === null ? [] : pingRoutes(spec, runs, { self: host.identity.id, peer, entity })
  if (route === undefined) return []
  const ends = { lan: route.lan, from: route.source.entity, to: route.destination.entity }
  const failure = { reason: `${name} does not run on this host`, remedy: `see violin show ${name}` }
  return [{ violin: name, ...noWay, ping: { result: 'failed', step: 'own-port', ...ends, ...failure } }]
}

/** Returns whether a host replies to a frame in any VIOLIN; null: no frame can test that. */
export async function repliesToFrames(
  parts: FramePingParts,
  peer: HostId,
  timeoutMs: number
): Promise<boolean | null> {
  const replies = targetsOf(parts, peer).flatMap(({ slice, routes, obstacle }) =>
    routes.slice(0, obstacle === null ? maxPingedLans : 0).map(async (route) => {
      const { kind } = await slice.unlessLate(() => slice.call('ping', { ...route, timeoutMs, peer }))
      if (kind !== 'reply') throw new Error(kind)
    })
  )
  if (replies.length === 0) return null
  return Promise.any(replies).then(
    () => true,
    () => false
  )
}

function targetsOf(
  { host, slices, records, peers }: FramePingParts,
  peer: HostId,
  entity?: string
): Target[] {
  return slices.all().flatMap((slice) => {
    const violin = records.view.violins.get(slice.violin)
    if (violin?.spec == null || !violin.holders.has(peer)) return []
    const { spec, runs } = violin
    const routes = pingRoutes(spec, runs, { self: host.identity.id, peer, entity })
    const obstacle =
      routes.length === 0
        ? 'the hosts have no ports on a common vLAN'
        : records.isOlderHost(peer)
          ? `${peers.nameOf(peer)} ${runsOlderRelease}`
          : null
    return [{ slice, violin: { ...violin, spec }, peer, entity, routes, obstacle }]
  })
}

async function pingInViolin(parts: FramePingParts, target: Target): Promise<Rows> {
  const { host, records, peers, pathRates } = parts
  const { slice, violin, peer, obstacle } = target
  const self = host.identity.id
  // Traffic would start a shortcut, so the frame has to take it, too.
  const { status } = await findDetours(slice, self, records.view, (one) => one === peer)
  // Routes through one vSwitch share their trunks.
  const routes = Map.groupBy(target.routes, ({ lan }) => vswitchOf(status, lan))
  const pings = await Promise.all(
    [...routes.values()]
      .slice(0, maxPingedLans)
      .map(([route]) => pingRoute(parts, target, route as PingRoute))
  )
  const detours = await findDetours(slice, self, records.view, () => false)
  const way = wayTo(peer, detours, pathRates.share(detours.status.trunks), (one) => peers.nameOf(one))
  if (way === null && pings.length === 0) return []
  const ping = pings.find(({ result }) => result === 'failed') ??
    pings[0] ?? { result: 'untested', reason: obstacle ?? '' }
  const isStopped = ping.result === 'failed' && (ping.step === 'vswitch' || ping.step === 'path')
  return [{ violin: violin.name, ...(isStopped ? noWay : (way ?? noWay)), ping }]
}

async function pingRoute(parts: FramePingParts, target: Target, route: PingRoute): Promise<FramePing> {
  const { slice, violin, peer, entity, obstacle } = target
  const outcome = obstacle === null ? await slice.call('ping', { ...route, timeoutMs: pingReplyMs }) : null
  const remote = outcome?.kind === 'reply' ? null : await askPeer(parts, target, route)
  const status = await slice.call('status', {})
  const failure = findPingFailure({
    spec: violin.spec,
    self: parts.host.identity.id,
    peer,
    entity,
    route,
    outcome,
    remote,
    vswitch: vswitchOf(status, route.lan),
    isWire: status.switches.some(({ lan, isWire }) => lan === route.lan && isWire === true),
    hasTrunk: (host) => status.trunks.some((trunk) => trunk.peer === host && trunk.up),
    nameOf: (host) => parts.peers.nameOf(host)
  })
  const { lan, source, destination } = route
  const ends = { lan, from: source.entity, to: destination.entity }
  if (failure !== null)
    return { result: 'failed', ...ends, step: failure.step, reason: failure.detail, remedy: failure.remedy }
  return outcome?.kind === 'reply'
    ? { result: 'passed', ...ends, rttMs: outcome.rttMs }
    : { result: 'untested', reason: obstacle ?? '' }
}

/** Asks only a connected daemon. */
async function askPeer(
  { statuses }: FramePingParts,
  { violin, peer }: Target,
  { lan, destination }: PingRoute
): Promise<PingEvidence['remote']> {
  const status = await statuses.of(peer, violin.id)
  if (status === null) return null
  const isRunning = findByName(status.entities, destination.entity)?.state === 'running'
  return { vswitch: vswitchOf(status, lan), isRunning }
}

function vswitchOf({ switches }: Pick<SliceStatus, 'switches'>, lan: string): HostId | null {
  return switches.find((one) => one.lan === lan)?.active ?? null
}
