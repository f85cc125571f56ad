/**
 * Combines a VIOLIN's record and the statuses of its hosts into the output of `violin show`. All functions are pure.
 */
import { activeRules, type PathRule } from '#core/spec/path-rules.ts'
import { withDiagnoses } from '#api/diagnoses.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { grantedHosts } from '#core/records/sharing/shared-state.ts'
import { hostBridge, hostInterfaceOf } from '#core/spec/host-interface.ts'
import { entitiesOn } from '#core/spec/lan-index.ts'
import { selfAssigned } from '#core/layout/addresses.ts'
import { passesToNextHost, publishedClaimHolder } from '#core/run/claims.ts'
import { macOf } from '#core/base/derive.ts'
import { expectedEntities, isAttached, isDevice, openJetways } from '#core/layout/doors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import { formatLinkSettings } from '#core/spec/link.ts'
import type { SupersededVersion } from '#core/records/lineage.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { MacOf } from '#core/routing/dnsmasq.ts'
import { servicePaths } from '#core/routing/config-paths.ts'
import { machineSpecOf } from '#core/run/reconcile.ts'
import { readFailure, refusedMark, silentSliceReason, waitKind } from '#core/status/reasons.ts'
import { eligibleHosts, missingVswitchProblem } from '#core/status/vswitch-problems.ts'
import { type Jetway, type Spec, type SpecEntity, type SpecLan, survivesHost } from '#core/spec/spec.ts'
import type { EntityConfig, Show, ShowEntity, ShowJetway, ShowLan, ViolinState } from '#api/results.ts'
import { startScript } from '#process/services/start-script.ts'
import { crypto } from '../local/crypto.ts'
import type { EntityStatus, SwitchStatus } from '#slice/status.ts'
import { describeLost } from '../records/superseded-versions.ts'
import { mapInTurns } from '../records/map-in-turns.ts'
import type { HostStatus } from './statuses.ts'
import { conditionOf } from '#core/layout/start-order.ts'
import { verdictOf } from '#core/status/service-life.ts'
import type { Condition } from '#core/spec/service-words.ts'

/** Status by host; null: the host does not answer; absent: it has not answered yet. */
export type StatusMap = ReadonlyMap<HostId, HostStatus | null>

/** Reason why a host is no longer a member. */
export type MissingHost = 'left' | 'revoked'

/**
 * Returns the output of `violin show`. `nameOf` returns the display names of hosts. `goneOf` returns why a host is no
 * longer a member. `lost`: a version signed on this host that another version superseded.
 */
export async function buildShow(
  violin: ViolinView,
  statuses: StatusMap,
  nameOf: (host: HostId) => string,
  goneOf: (host: HostId) => MissingHost | null,
  lost: SupersededVersion | null = null
): Promise<Show> {
  const { spec } = violin
  const machines = (spec?.entities ?? []).filter(({ jetway }) => jetway === undefined)
  const entities = await mapInTurns(machines, (entity) => {
    const shown = showEntity(violin, entity, statuses, nameOf)
    const missingHosts = entity.hosts.map(goneOf)
    if (missingHosts.includes(null) || missingHosts.length === 0) return shown
    // Keep the state: a revoked host may still run the entity, without contact to the mesh.
    return missingHosts.includes('revoked')
      ? { ...shown, reason: 'its hosts were revoked; run `violin up FILE` again to place it' }
      : {
          ...shown,
          state: 'stopped' as const,
          reason: 'its hosts left the mesh; run `violin up FILE` again to place it'
        }
  })
  const lans =
    spec === null ? [] : await mapInTurns(spec.lans, (lan) => showLan(violin, spec, lan, statuses, nameOf))
  const trouble = silenceTrouble(statuses, nameOf) ?? vswitchTrouble(violin, statuses, nameOf)
  const olderSlices = [...statuses].flatMap(([host, status]) => (status?.needsRenewal ? nameOf(host) : []))
  const show: Show = {
    name: violin.name,
    id: violin.id,
    owner: ownerOf(violin, nameOf, (host) => goneOf(host) !== null),
    ownerKey: violin.owner,
    hosts: [...violin.holders].map(nameOf),
    state: stateOf(violin, statuses),
    version: violin.version,
    expiresAt: new Date(violin.record.endsAt).toISOString(),
    lost: lost === null ? null : describeLost(lost, nameOf(lost.current.host)),
    lans,
    entities,
    jetways: (spec?.entities ?? []).flatMap((entity) => showJetway(violin, entity, statuses, nameOf)),
    offers: (spec?.offers ?? []).map(({ lan, to }) => ({ lan, to: nameOf(to) })),
    ...(spec?.delays && { delays: spec.delays }),
    ...showFaults(spec?.faults ?? []),
    stale: [...statuses]
      .filter(([host, status]) => status === null && goneOf(host) === null)
      .map(([host]) => nameOf(host)),
    ...(olderSlices.length === 0 ? {} : { olderSlices })
  }
  return withDiagnoses(show, { trouble })
}

/** Names each host whose slice does not answer, with the evidence. */
function silenceTrouble(statuses: StatusMap, nameOf: (host: HostId) => string): Diagnosis | null {
  const troubles = [...statuses].flatMap(([host, status]) =>
    status?.silence == null ? [] : `its slice on ${nameOf(host)} does not answer: ${status.silence}`
  )
  return troubles.length === 0 ? null : { detail: troubles.join(', and '), remedy: '' }
}

function vswitchTrouble(
  violin: ViolinView,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): Diagnosis | null {
  const [dark, ...others] = lansWithoutCandidate(violin, statuses)
  const problem =
    violin.spec === null || dark === undefined ? null : missingVswitchProblem(violin.spec, dark, nameOf)
  const more =
    others.length === 0
      ? ''
      : `, nor ${others.length === 1 ? 'has 1 other vLAN' : `have ${others.length} other vLANs`}`
  return problem && { detail: `${problem.detail}${more}`, remedy: problem.remedy }
}

/** Replaces the missing statuses of some hosts by the states of entities that these hosts last published. */
export function withPublishedStates(
  violin: ViolinView,
  statuses: StatusMap,
  hosts: ReadonlySet<HostId>
): StatusMap {
  const { version, runs, spec } = violin
  const published = Array.from(hosts, (host): [HostId, HostStatus] => {
    const entities = (runs.get(host)?.body.entities ?? []).map(({ name, claim, state, reason }) => ({
      name,
      claim,
      superseded: null,
      again: false,
      bootMs: null,
      ...(state === 'refused'
        ? { state: 'failed' as const, reason: refusedMark + reason }
        : { state, reason }),
      nics: (findByName(spec?.entities ?? [], name)?.nics ?? []).map(({ name: nic, lan }) => ({
        name: nic,
        lan,
        up: state === 'running',
        mac: macOf(crypto, violin.id, name, nic)
      }))
    }))
    return [host, { holds: version, runs: version, trouble: '', entities, switches: [], digest: '' }]
  })
  return new Map([...statuses, ...published])
}

/** Returns the generated configuration of each entity's services. */
export function configOf(violin: ViolinView): EntityConfig[] {
  const { spec } = violin
  if (spec === null) return []
  const macs: MacOf = (entity, nic) => macOf(crypto, violin.id, entity, nic)
  return spec.entities.map((entity) => {
    const machine = machineSpecOf(spec, entity, macs)
    const files = machine.files.filter(
      ({ path }) => machine.generated.includes(path) || servicePaths.includes(path)
    )
    const texts = files.map(({ path, data }) => ({
      path,
      text: new TextDecoder().decode(data)
    }))
    return {
      entity: entity.name,
      files: texts,
      start: startScript(machine),
      ...(entity.routes.length > 0 && { routes: entity.routes })
    }
  })
}

/** Returns the part of the output that a guest host may see: the vLANs offered to it, and its own entities. */
export function guestView(whole: Show, guest: string): Show {
  // The trouble can name other vLANs.
  const show = { ...whole }
  delete show.trouble
  delete show.diagnoses
  const offers = show.offers.filter(({ to }) => to === guest)
  const entities = show.entities.filter(({ by }) => by === guest)
  return {
    ...show,
    lans: show.lans
      .filter(({ name }) => offers.some(({ lan }) => lan === name))
      .map((lan) => ({
        ...lan,
        ports: lan.ports.filter(({ entity }) => findByName(entities, entity) !== undefined)
      })),
    entities,
    jetways: [],
    offers
  }
}

/**
 * Formats the owner of a VIOLIN. Lists all hosts with the owner's key in a fixed order, so that every host shows the
 * same text.
 */
export function ownerOf(
  { ownerHosts }: Pick<ViolinView, 'ownerHosts'>,
  nameOf: (host: HostId) => string,
  isFormerMember: (host: HostId) => boolean
): string {
  const members = ownerHosts.filter((host) => !isFormerMember(host))
  return (members.length === 0 ? ownerHosts : members)
    .map(nameOf)
    .toSorted((a, b) => (a < b ? -1 : 1))
    .join(', ')
}

/** Returns the state of a whole VIOLIN. */
export function stateOf(violin: ViolinView, statuses: StatusMap): ViolinState {
  if (violin.spec === null)
    return [...statuses.values()].some((status) => status?.runs !== null && status !== null)
      ? 'stopping'
      : 'gone'
  const states = expectedEntities(violin.spec).map((entity) => entityState(violin, entity, statuses))
  const switched = violin.spec.lans.every(
    (lan) => lan.hosts.length === 0 || switchOf(lan.name, statuses).active !== null
  )
  if (states.every(isReady) && switched) return 'running'
  if (lansWithoutCandidate(violin, statuses).length > 0) return 'degraded'
  return states.some(
    ({ state }) => state === 'failed' || state === 'refused' || state === 'unreachable' || state === 'stopped'
  )
    ? 'degraded'
    : 'starting'
}

/** Returns the vLANs that have no vSwitch and will get none, because no eligible host answers. */
function lansWithoutCandidate({ spec }: ViolinView, statuses: StatusMap): string[] {
  const isDark = ({ name, hosts }: SpecLan): boolean =>
    hosts.length > 0 &&
    switchOf(name, statuses).active === null &&
    eligibleHosts(spec as Spec, name).every((host) => statuses.get(host) === null)
  return (spec?.lans ?? []).filter(isDark).map(({ name }) => name)
}

/** Returns the vLANs, by host, on which running entities have a vNIC although their host follows no vSwitch. */
export function lansWithoutUplink(violin: ViolinView, statuses: StatusMap): Map<HostId, Set<string>> {
  const found = new Map<HostId, Set<string>>()
  for (const entity of violin.spec?.entities ?? []) {
    const { host, state } = entityState(violin, entity, statuses)
    if (host === null || state !== 'running') continue
    for (const { lan } of entity.nics)
      if ((switchReport(statuses.get(host), lan)?.active ?? null) === null)
        found.set(host, (found.get(host) ?? new Set<string>()).add(lan))
  }
  return found
}

/** State of an entity on the host that runs it or will run it. */
export interface EntityState extends Pick<
  ShowEntity,
  'state' | 'reason' | 'bootMs' | 'canEnter' | 'program' | 'isDiskFull' | 'faults'
> {
  readonly host: HostId | null
  /** Statuses of the entity's vNICs, by name. */
  readonly nics: ReadonlyMap<string, EntityStatus['nics'][number]>
  /** Whether the entity failed and its host will start it again. */
  readonly again: boolean
  /** What the operator of its host can do about its failure; absent: no such remedy is known. */
  readonly failure?: Diagnosis
  readonly isChanging: boolean
  readonly warnings: readonly string[]
}

/** Returns whether an entity runs, and has finished all changes. */
export function isUp({ state, isChanging }: EntityState): boolean {
  return state === 'running' && !isChanging
}

/** As {@link isUp}, after the first success of its health check. */
function isReady(current: EntityState): boolean {
  return isUp(current) && current.program?.isPending !== true
}

export function meets(machine: SpecEntity, { state, program }: EntityState, condition: Condition): boolean {
  return state === 'running' && verdictOf(machine, program, condition).kind === 'met'
}

/** Returns the state of one entity. If several hosts report it, prefers a running entity, then the highest claim. */
export function entityState(violin: ViolinView, entity: SpecEntity, statuses: StatusMap): EntityState {
  const { hosts } = entity
  const none = { bootMs: null, nics: new Map<string, never>(), again: false, isChanging: false, warnings: [] }
  const reports = hosts.flatMap((host) => {
    const status = statuses.get(host) ?? null
    const report = status === null ? undefined : findByName(status.entities, entity.name)
    const isCurrent = status !== null && status.holds >= violin.version && status.runs === violin.version
    // A daemon that starts beside a silent slice has applied no version.
    const isAssumed = status?.runs === 0 && status.silence != null
    return report === undefined || !(isCurrent || isAssumed) ? [] : [{ host, report }]
  })
  if (entity.waitsFor !== undefined) {
    const reason = waitingReason(violin, entity, statuses)
    return { host: hosts[0] ?? null, state: 'pending', reason, ...none }
  }
  if (entity.stopped === true) {
    const running = reports.find(({ report }) => report.state === 'running' || report.state === 'booting')
    const state = running === undefined ? ('stopped' as const) : running.report.state
    return { host: running?.host ?? hosts[0] ?? null, state, reason: 'stopped by its owner', ...none }
  }
  const usable = reports.filter(({ report }) => report.state !== 'failed' || report.again)
  const [preferred] = usable.toSorted(
    (a, b) =>
      Number(b.report.state === 'running') - Number(a.report.state === 'running') ||
      b.report.claim - a.report.claim
  )
  // If the claim's holder does not answer, its machine may still run, because machines keep running without a daemon.
  // So ignore a stopped copy on another host, which had the entity earlier.
  const isSettled = preferred !== undefined && preferred.report.state !== 'stopped'
  const claimant = isSettled ? null : publishedClaimHolder(violin.runs, entity)
  const isSilent = claimant !== null && statuses.get(claimant) == null
  if (preferred !== undefined && !isSilent) return reportedState(preferred, statuses)
  const unansweredState = (host: HostId): EntityState =>
    statuses.has(host)
      ? { host, state: 'unreachable', reason: 'its host does not answer', ...none }
      : { host, state: 'pending', reason: 'its host has not answered yet', ...none }
  if (isSilent) return unansweredState(claimant)
  const first = hosts.find((host) => statuses.get(host) != null) ?? hosts[0] ?? null
  if (first === null) return { host: null, state: 'pending', reason: 'no host selected', ...none }
  if (statuses.get(first) == null) return unansweredState(first)
  // After a failed move, the former host still runs it, and can be the last to apply a version.
  const runner = hosts.find(
    (host) => findByName(statuses.get(host)?.entities ?? [], entity.name)?.state === 'running'
  )
  const failure =
    runner === undefined ? (reports.find(({ report }) => report.canEnter) ?? reports[0]) : undefined
  const hasUntriedHost =
    reports.every(({ report }) => passesToNextHost(readFailure(report.reason).state, entity.restart)) &&
    hosts.some((host) => statuses.get(host) !== null && !reports.some((one) => one.host === host))
  if (failure !== undefined && !hasUntriedHost)
    return {
      host: failure.host,
      ...readFailure(failure.report.reason),
      ...none,
      ...(failure.report.program && { program: failure.report.program }),
      ...(failure.report.failure && { failure: failure.report.failure }),
      ...(failure.report.canEnter && { canEnter: true })
    }
  const closedReason = closedDoorReason(entity)
  if (closedReason !== null) return { host: first, state: 'stopped', reason: closedReason, ...none }
  // An entity that does not fail over may still run on a host that does not answer.
  const unreachable = hosts.find((host) => statuses.get(host) == null)
  if (unreachable !== undefined && entity.restart !== 'failover') return unansweredState(unreachable)
  const trouble = statuses.get(runner ?? first)?.trouble ?? ''
  const reason =
    failure !== undefined
      ? `failing over to the next host: ${failure.report.reason}`
      : first !== hosts[0]
        ? 'its host does not answer; the next host will start it'
        : 'its host will start it'
  return { host: first, state: 'pending', reason: trouble === '' ? reason : trouble, ...none }
}

function reportedState(
  { host, report }: { readonly host: HostId; readonly report: EntityStatus },
  statuses: StatusMap
): EntityState {
  const { state, reason, bootMs, again, isChanging = false, warnings = [] } = report
  const nics = new Map(report.nics.map((nic) => [nic.name, nic]))
  return {
    host,
    state,
    reason,
    bootMs,
    nics,
    again: state === 'failed' && again,
    isChanging,
    warnings,
    ...(report.program && { program: report.program }),
    ...(report.faults && { faults: report.faults }),
    ...(report.isDiskFull && { isDiskFull: true }),
    ...(report.failure && { failure: report.failure }),
    ...(report.canEnter && { canEnter: true }),
    ...(statuses.get(host)?.silence != null && { state: 'unreachable', reason: silentSliceReason })
  }
}

/** Returns the entities for which an entity still waits. */
export function awaitedBy(violin: ViolinView, entity: SpecEntity, statuses: StatusMap): string[] {
  return (entity.waitsFor ?? []).filter((name) => {
    const other = findByName(violin.spec?.entities ?? [], name)
    if (other === undefined) return false
    return (
      other.stopped === true || !meets(other, entityState(violin, other, statuses), conditionOf(entity, name))
    )
  })
}

function waitingReason(violin: ViolinView, entity: SpecEntity, statuses: StatusMap): string {
  const [first, ...others] = awaitedBy(violin, entity, statuses)
  if (first === undefined) return 'the daemon of its owner will start it'
  return `starts after ${first}${others.length === 0 ? '' : ` and ${others.length} more`}`
}

const switchReports = new WeakMap<HostStatus, ReadonlyMap<string, SwitchStatus>>()

function switchReport(status: HostStatus | null | undefined, lan: string): SwitchStatus | undefined {
  if (status == null) return undefined
  const byLan = switchReports.getOrInsertComputed(
    status,
    () => new Map(status.switches.map((report) => [report.lan, report]))
  )
  return byLan.get(lan)
}

/** Returns the vSwitch of a vLAN, from the report with the highest term. */
export function switchOf(
  lan: string,
  statuses: StatusMap
): Omit<SwitchStatus, 'lan' | 'term'> & { readonly term: number | null } {
  let best: SwitchStatus | null = null
  for (const status of statuses.values()) {
    const report = switchReport(status, lan)
    // Within a term, prefer a report that names the standby: it is newer.
    if (report === undefined || report.active === null) continue
    if (best === null || report.term > best.term || (report.term === best.term && best.standby === null))
      best = report
  }
  return best ?? { active: null, standby: null, term: null }
}

/** Returns why an entity still runs on its former host, although another host has claimed it. */
function moveWarnings(
  { name, hosts }: SpecEntity,
  runner: HostId | null,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): string[] {
  const reportOf = (host: HostId | null): EntityStatus | undefined =>
    host === null ? undefined : findByName(statuses.get(host)?.entities ?? [], name)
  return hosts.flatMap((host) => {
    const report = reportOf(host)
    if (report === undefined || report.claim <= (reportOf(runner)?.claim ?? Infinity)) return []
    if (report.state !== 'pending' && report.state !== 'booting') return []
    const why = report.reason === '' ? '' : `: ${report.reason}`
    return [`moves to ${nameOf(host)}, where it is ${report.state}${why}`]
  })
}

function showFaults(rules: readonly PathRule[]): Pick<Show, 'faults'> {
  const faults = activeRules(rules, Date.now())
  return faults.length === 0 ? {} : { faults }
}

function showEntity(
  violin: ViolinView,
  entity: SpecEntity,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): ShowEntity {
  const { state, reason, bootMs, nics, host, warnings, canEnter, program, isDiskFull, faults } = entityState(
    violin,
    entity,
    statuses
  )
  const waitsForMirrorOn = entity.hosts.find(
    (one) => waitKind(findByName(statuses.get(one)?.entities ?? [], entity.name)?.reason ?? '') === 'mirror'
  )
  const command = [...(entity.container?.entrypoint ?? []), ...(entity.container?.command ?? [])]
  return {
    name: entity.name,
    kind: entity.kind === 'router' ? 'router' : 'host',
    driver: entity.driver,
    image: entity.image.name,
    ...(command.length > 0 && { command }),
    host: host === null ? null : nameOf(host),
    hostId: host,
    hosts: entity.hosts.map(nameOf),
    restart: survivesHost(entity) ? 'failover' : entity.restart,
    ...(entity.keptSince === undefined ? {} : { keep: true }),
    by: entity.by === undefined ? null : nameOf(entity.by),
    state,
    reason,
    ...(canEnter && { canEnter }),
    ...(waitsForMirrorOn && { waitsForMirrorOn }),
    bootMs,
    memoryMiB: entity.memoryMiB,
    ...(program && { program }),
    ...(entity.volumes && { volumes: entity.volumes.map(({ name, path }) => ({ name, path })) }),
    ...(faults && { faults }),
    ...(isDiskFull && { isDiskFull }),
    warnings: [...(state === 'running' ? moveWarnings(entity, host, statuses, nameOf) : []), ...warnings],
    nics: entity.nics.map((nic) => ({
      name: nic.name,
      lan: nic.lan,
      mac: macOf(crypto, violin.id, entity.name, nic.name),
      ips: [...(nics.get(nic.name)?.given ?? []), ...nic.ips, ...selfAssigned(entity, nic.name)],
      up: nics.get(nic.name)?.up === true && nic.link?.down !== true,
      link: formatLinkSettings(nic.link ?? {})
    }))
  }
}

/** Returns the remedy for a refused jetway: the command that permits it, and the host on which to run the command. */
export function jetwayRemedy(
  { owner, sharing }: Pick<ViolinView, 'owner' | 'sharing'>,
  { bridge }: Pick<Jetway, 'bridge'>,
  host: string
): string {
  const flag = bridge === '' ? '' : bridge === hostBridge ? ' --reach host' : ` --bridge ${bridge}`
  const others = grantedHosts(sharing, 'owner').length === 0 ? '' : ', and the same for each other owner'
  return `ask its operator to run on ${host}: violin jetway allow ${owner}${flag}${others} (docs/guides/jetway.md)`
}

function showJetway(
  violin: ViolinView,
  entity: SpecEntity,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): ShowJetway[] {
  const { name, jetway, nics, hosts } = entity
  const [nic] = nics
  if (jetway === undefined || nic === undefined) return []
  const { mode, bridge, ports, enabled } = jetway
  const isWanted = violin.spec !== null && openJetways(violin.spec).has(name)
  const { state, reason, host } = entityState(violin, entity, statuses)
  const blockedBy = enabled ? 'another bridge of this vLAN is open' : ''
  return [
    {
      name,
      lan: nic.lan,
      mode,
      bridge: mode === 'bridge' ? (hostInterfaceOf(entity) ?? bridge) : null,
      ...(ports === undefined ? {} : { ports }),
      host: nameOf(host ?? (hosts[0] as HostId)),
      hostId: host ?? (hosts[0] as HostId),
      ip: nic.ips[0] ?? null,
      enabled,
      state: isWanted ? openState(state) : 'shut',
      reason: isWanted ? reason : blockedBy
    }
  ]
}

function openState(state: ShowEntity['state']): ShowJetway['state'] {
  if (state === 'running') return 'open'
  return state === 'pending' || state === 'booting' || state === 'stopped' ? 'opening' : state
}

function showLan(
  violin: ViolinView,
  spec: Spec,
  { name, subnet, ipv6, switching }: SpecLan,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): ShowLan {
  const named = (host: HostId | null): string | null => (host === null ? null : nameOf(host))
  const { active, standby, term, isWire } = switchOf(name, statuses)
  const ends = entitiesOn(spec.entities, name).map((entity) => ({
    entity,
    ...entityState(violin, entity, statuses)
  }))
  // Each host of a wire names itself, but all hosts must show the same one.
  const shown = isWire ? (ends.find(({ state }) => state === 'running')?.host ?? active) : active
  return {
    name,
    subnet: subnet ?? null,
    ipv6: ipv6 ?? null,
    ...(switching === undefined ? {} : { switching }),
    ...(isWire && { isWire }),
    vswitch: { active: named(shown), standby: named(standby), term },
    ports: ends.flatMap(({ entity, host }) =>
      entity.nics
        .filter((nic) => nic.lan === name)
        .map((nic) => ({
          entity: entity.name,
          nic: nic.name,
          mac: macOf(crypto, violin.id, entity.name, nic.name),
          host: named(host)
        }))
    )
  }
}

/** Returns why no host runs an attached host or a device; null: the entity is neither. */
function closedDoorReason(entity: SpecEntity): string | null {
  if (isDevice(entity)) return 'no portal has its port; see `violin network device list`'
  return isAttached(entity) ? 'no daemon holds the attachment; remove it: violin detach' : null
}
