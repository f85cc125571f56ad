/** `violin trace`: watches the hosts of a VIOLIN while one of its machines sends a probe. */
import { randomInt } from 'node:crypto'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import type { TraceRequest } from '#api/contract.ts'
import { macOf } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import { hostsRowsOf, selfAssigned } from '#core/layout/addresses.ts'
import { multihomedOf, ReachableNames } from '#core/routing/reachable-names.ts'
import type { ViolinView } from '#core/records/view.ts'
import { rulesBetween } from '#core/faults/pairs.ts'
import { describePathRule } from '#core/spec/path-rules.ts'
import { runsOlderRelease } from '#core/spec/releases.ts'
import { isMachine } from '#core/spec/drivers.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { macsOf, type Network, type Port, portsSeenFrom } from '#core/trace/network.ts'
import {
  chooseTarget,
  defaultProbeBytes,
  defaultProbeTimeoutMs,
  type Probe,
  probeCommand
} from '#core/trace/probe.ts'
import type { Trace } from '#core/trace/result.ts'
import { isFinal, ownSightings } from '#core/trace/sighting.ts'
import { buildTrace, type Observation } from '#core/trace/trace.ts'
import { toolsOf } from '#images/layout.ts'
import { type ProgramResult, readResult } from '#process/sessions/program-result.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { crypto } from '../local/crypto.ts'
import type { Host } from '../peers/host.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import { trunkPathOf } from '../status/paths.ts'
import { entityState, type StatusMap, switchOf } from '../status/show.ts'
import type { Violins } from '../status/violins.ts'
import type { Sessions } from '../violins/sessions.ts'
import { Watches } from './watches.ts'
import { serviceNamesOf } from '#core/routing/service-names.ts'
import { describeState } from '#core/status/state-words.ts'

/** Most hosts that a trace watches: each needs a connection. */
const maxTraceHosts = 256
/** Time for a machine to start `ping`. */
const pingStartMs = 20_000
/** Longest error message of `ping` that is kept, characters. */
const maxComplaint = 200

/** Each check reads all sightings. After so many, the trace waits for its time-out. */
const maxFinalChecks = 16

export interface TraceParts {
  readonly host: Host
  readonly records: Records
  readonly peers: Peers
  readonly violins: Violins
  readonly sessions: Sessions
}

/** Concurrent probes of one daemon have different marks. */
let lastMark = randomInt(255)

/** Sends one probe and returns its hops. Only owners and operators may do this. Throws ViolinError. */
export async function trace(parts: TraceParts, request: TraceRequest): Promise<Trace> {
  const { violins } = parts
  const violin = violins.assertRole(violins.find(request.violin), 'operator')
  const observation = await observeProbe(parts, violin, request)
  const trunks = await violins.trunksOf(violin)
  const pathOf: Network['pathOf'] = (one, other) => {
    const trunk = trunks.get(one as HostId)?.find(({ peer }) => peer === other)
    const { path = null, via = null } =
      trunk === undefined ? {} : trunkPathOf(trunk, observation.network.nameOf)
    return { path, via }
  }
  const result = buildTrace({ ...observation, network: { ...observation.network, pathOf } })
  const target = result.to ?? result.request.at(-1)?.to?.entity ?? ''
  const pathRules = rulesBetween(violin.spec as Spec, result.from, target).map(describePathRule)
  return pathRules.length === 0 ? result : { ...result, pathRules }
}

/**
 * Sends one probe and returns its sightings, without the paths of trunks. With `isPatient`, the hosts watch until the
 * time-out even if the sender gives up earlier. Throws ViolinError.
 */
export async function observeProbe(
  parts: TraceParts,
  violin: ViolinView,
  request: Omit<TraceRequest, 'violin'>,
  isPatient: boolean = false
): Promise<Observation> {
  const { violins, peers } = parts
  const { from, tcp, bytes = defaultProbeBytes, timeoutMs = defaultProbeTimeoutMs } = request
  const statuses = await violins.statusesOf(violin)
  const known = { name: violin.name, ports: portsByMac(violin, statuses, from) }
  const sender = findSender(violin, from, statuses, 'send a probe')
  const spec = violin.spec as Spec
  const rows = new ReachableNames(hostsRowsOf(spec), multihomedOf(spec), serviceNamesOf(spec)).rowsFor(
    sender.entity
  )
  const target = chooseTarget(known, from, request.to, request.ipv6 === true, rows)
  lastMark = (lastMark % 255) + 1
  const kind = tcp === undefined ? { mark: lastMark } : { mark: 'tcp' as const, tcp }
  const probe = { address: target.address, ...kind, bytes, timeoutMs }
  const macs = macsOf(known, from)
  const settled = new AbortController()
  let checks = 0
  using watches = new Watches((sighting) => {
    if (settled.signal.aborted || !isFinal(sighting, macs) || ++checks > maxFinalChecks) return
    if (ownSightings(watches.sightings, macs, probe).includes(sighting)) settled.abort()
  })
  await startWatches(parts, violin, { statuses, ports: known.ports, mark: probe.mark }, watches)
  const problem = watches.unwatched.get(sender.host)
  if (problem !== undefined)
    throw new ViolinError(
      'refused',
      `cannot follow a probe of ${from}: its host ${peers.nameOf(sender.host)} ${problem}`,
      'try again, or from a machine on another host'
    )
  const endsAt = performance.now() + timeoutMs
  const pinged = await ping(parts, violin, sender, probe, settled.signal)
  if (isPatient && !pinged.isAnswered)
    await sleep(Math.max(0, endsAt - performance.now()), undefined, { signal: settled.signal }).catch(
      () => undefined
    )
  await watches.finish()
  const nameOf = (host: string): string => peers.nameOf(host as HostId)
  const network = {
    ...known,
    unwatched: watches.unwatched,
    nameOf,
    pathOf: () => ({ path: null, via: null })
  }
  return { network, sightings: watches.sightings, from, ...target, ...kind, ...pinged }
}

/** Returns all ports, with the addresses that they have for the machine `from`. */
export function portsByMac(violin: ViolinView, statuses: StatusMap, from: string): ReadonlyMap<string, Port> {
  const ports = (violin.spec?.entities ?? []).flatMap((entity) => {
    const { state, host, nics } = entityState(violin, entity, statuses)
    return entity.nics.map(({ name: nic, lan, ips, link }): Port => {
      const prefixes = [...(nics.get(nic)?.given ?? []), ...ips, ...selfAssigned(entity, nic)]
      const addresses = prefixes.map((prefix) => prefix.split('/')[0] as string)
      const mac = macOf(crypto, violin.id, entity.name, nic)
      return { entity: entity.name, nic, lan, mac, addresses, isCut: link?.down === true, link, state, host }
    })
  })
  const byMac = new Map(ports.map((port) => [port.mac, port]))
  return violin.spec === null ? byMac : portsSeenFrom(violin.spec, from, byMac)
}

interface Sender {
  readonly entity: SpecEntity
  readonly host: HostId
}

/** Returns a running machine and its host. Throws ViolinError, which names the `action`. */
export function findSender(violin: ViolinView, name: string, statuses: StatusMap, action: string): Sender {
  const entity = findByName(violin.spec?.entities ?? [], name)
  const see = `see violin show ${violin.name}`
  if (entity === undefined) {
    const names = nearestNames(name, violin.spec?.entities ?? [])
    throw new ViolinError('unknown-entity', `${violin.name} has no machine ${name}`, `choose one of ${names}`)
  }
  if (!isMachine(entity))
    throw new ViolinError(
      'refused',
      `${name} is not a machine, and cannot ${action}`,
      violin.spec?.entities.some(isMachine) === true
        ? 'swap the two ends'
        : 'use `violin ping` or `violin network explain`'
    )
  const { state, host } = entityState(violin, entity, statuses)
  if (state === 'running' && host !== null) return { entity, host }
  const remedy = state === 'stopped' ? `start it: violin start ${violin.name}/${name}` : see
  throw new ViolinError('not-running-here', `${name} ${describeState(state)}, and cannot ${action}`, remedy)
}

/** Watches the hosts of running machines and of active vSwitches. */
async function startWatches(
  parts: TraceParts,
  violin: ViolinView,
  { statuses, ports, mark }: { statuses: StatusMap; ports: Network['ports']; mark: Probe['mark'] },
  watches: Watches
): Promise<void> {
  const running = [...ports.values()].filter(({ state }) =>
    ['running', 'booting', 'unreachable'].includes(state)
  )
  const vswitches = (violin.spec?.lans ?? []).map(({ name }) => switchOf(name, statuses).active)
  const hosts = new Set([
    ...running.map(({ host }) => host as HostId),
    ...vswitches.filter((host) => host !== null)
  ])
  if (hosts.size > maxTraceHosts)
    throw new ViolinError(
      'too-large',
      `${violin.name} runs on ${hosts.size} hosts, and a trace watches at most ${maxTraceHosts}`,
      'capture single vNICs with violin capture'
    )
  const starts = Array.from(hosts, async (host) => {
    if (statuses.get(host) == null) watches.unwatched.set(host, 'does not answer')
    else if (parts.records.isOlderHost(host)) watches.unwatched.set(host, runsOlderRelease)
    else await watches.start(host, () => openSession(parts, violin, host, { probeMark: mark }))
  })
  await Promise.all(starts)
}

/** Opens a session on a host, after connecting to it if necessary. */
async function openSession(
  { host: own, peers, sessions }: TraceParts,
  { id }: ViolinView,
  host: HostId,
  request: { probeMark: Probe['mark'] } | { entity: string; argv: readonly string[] }
): Promise<Duplex> {
  if (host !== own.identity.id) await peers.connect(host)
  return sessions.open(id, host, { violin: id, ...request })
}

/** Runs a program in a machine on any host. The time-out begins when that host is reached. Throws ViolinError. */
export async function runInMachine(
  parts: TraceParts,
  violin: ViolinView,
  { entity, host }: Sender,
  argv: readonly string[],
  { timeoutMs, signal }: { readonly timeoutMs: number; readonly signal: AbortSignal }
): Promise<ProgramResult & { readonly isLate: boolean }> {
  const stream = await openSession(parts, violin, host, { entity: entity.name, argv })
  const late = answerTimeout(timeoutMs)
  return { ...(await readResult(stream, { signal: AbortSignal.any([signal, late]) })), isLate: late.aborted }
}

/** Runs the `ping` or `nc` of busybox, which every machine has, until it ends or the result is `settled`. */
async function ping(
  parts: TraceParts,
  violin: ViolinView,
  sender: Sender,
  probe: Probe,
  settled: AbortSignal
): Promise<Pick<Observation, 'isAnswered' | 'complaint'>> {
  const { entity } = sender
  const argv = probeCommand(probe, toolsOf(entity))
  const limits = { timeoutMs: probe.timeoutMs + pingStartMs, signal: settled }
  const { status, stderr } = await runInMachine(parts, violin, sender, argv, limits)
  // `nc` also reports that no answer came, which the sightings explain better.
  const complaint =
    /timed out|No route to host/.test(stderr) && probe.tcp !== undefined
      ? ''
      : printable(stderr.trim().split('\n')[0] ?? '', maxComplaint)
  if (status === 0 || status === 1 || settled.aborted) return { isAnswered: status === 0, complaint }
  throw new ViolinError(
    'refused',
    `${probe.tcp === undefined ? 'ping' : 'nc'} failed in ${entity.name}: ${complaint === '' ? 'it did not end normally' : complaint}`,
    `check the machine: violin exec ${violin.name}/${entity.name} -- ${argv[0]} ${probe.tcp === undefined ? `-c 1 ${probe.address}` : `${probe.address} ${probe.tcp}`}`
  )
}
