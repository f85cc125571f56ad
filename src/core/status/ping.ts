/** Chooses the ports between which `violin ping` sends its frames, and names the step at which a frame stopped. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { describeDecision } from '../access/explain.ts'
import { describeRule } from '../access/rule-set.ts'
import type { HostId } from '../base/ids.ts'
import { expectedEntities, isAttached } from '../layout/doors.ts'
import type { RunsRecord } from '../records/record.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { expectedRunner } from '../run/claims.ts'
import { missingVswitchProblem } from './vswitch-problems.ts'

export interface PingPort {
  readonly entity: string
  readonly nic: string
  /** Whether it is the interface of the host itself. */
  readonly isAttached: boolean
}

export interface PingRoute {
  readonly lan: string
  readonly source: PingPort
  readonly destination: PingPort
}

/** `no-port`: the source has no open port. The other fields of a reply are those of frame/ping.ts. */
export type PingOutcome =
  | { readonly kind: 'no-port' | 'no-reply' }
  | {
      readonly kind: 'reply'
      readonly rttMs: number
      readonly isSourceDown: boolean
      readonly isDown: boolean
      readonly deniedBy: number | null
    }

export type PingStep = 'own-port' | 'vswitch' | 'path' | 'other-port' | 'access-rule'

export interface PingFailure extends Diagnosis {
  readonly step: PingStep
}

interface Ends {
  readonly self: HostId
  readonly peer: HostId
  /** The only entity of the peer that counts. */
  readonly entity?: string | undefined
}

/** Returns a route for each vLAN on which both hosts should have a port. */
export function pingRoutes(
  spec: Spec,
  runs: ReadonlyMap<HostId, RunsRecord>,
  { self, peer, entity }: Ends
): PingRoute[] {
  const entities = [...spec.entities.filter(isAttached), ...expectedEntities(spec)]
  const targets = entities.filter(({ name }) => name === (entity ?? name))
  const destinations = portsOf(peer, targets, runs)
  return [...portsOf(self, entities, runs)].flatMap(([lan, source]) => {
    const destination = destinations.get(lan)
    return destination === undefined ? [] : [{ lan, source, destination }]
  })
}

/** Returns a host's port by vLAN: its own interface, or else that of a machine, preferably of a running one. */
function portsOf(
  host: HostId,
  entities: readonly SpecEntity[],
  runs: ReadonlyMap<HostId, RunsRecord>
): Map<string, PingPort> {
  const states = new Map(runs.get(host)?.body.entities.map(({ name, state }) => [name, state]))
  const own = entities.filter((one) => one.hosts.includes(host) && expectedRunner(runs, one) === host)
  const inState = (...wanted: readonly (string | undefined)[]): SpecEntity[] =>
    own.filter(({ name }) => wanted.includes(states.get(name)))
  const ports = new Map<string, PingPort>()
  for (const entity of [...own.filter(isAttached), ...inState('running'), ...inState('booting', 'pending')])
    for (const { name, lan } of entity.nics)
      if (!ports.has(lan)) ports.set(lan, { entity: entity.name, nic: name, isAttached: isAttached(entity) })
  return ports
}

/** What this host knows after a ping. */
export interface PingEvidence extends Ends {
  /** The vLAN has no vSwitch, and each host names itself in its place. */
  readonly isWire?: boolean
  readonly spec: Spec
  readonly route: PingRoute
  /** Null: no frame was sent. */
  readonly outcome: PingOutcome | null
  /** The vSwitch that this host follows. */
  readonly vswitch: HostId | null
  readonly hasTrunk: (host: HostId) => boolean
  /** The report of the peer's daemon; null: it does not answer. */
  readonly remote: { readonly vswitch: HostId | null; readonly isRunning: boolean } | null
  readonly nameOf: (host: HostId) => string
}

/** Returns the first step that fails; null: there is none. */
export function findPingFailure(evidence: PingEvidence): PingFailure | null {
  const { spec, route, outcome, vswitch, self, nameOf } = evidence
  if (outcome?.kind === 'reply') return failureInReply(evidence, outcome)
  if (outcome?.kind === 'no-port') return closedPort('own-port', spec, route.source, 'this host')
  if (vswitch === null) {
    const other = evidence.remote?.vswitch ?? null
    if (other !== null) return noPath(`this host has no path to the vSwitch on ${nameOf(other)}`)
    return { step: 'vswitch', ...missingVswitchProblem(spec, route.lan, nameOf) }
  }
  if (vswitch !== self && !evidence.hasTrunk(vswitch))
    return noPath(`this host has no path to the vSwitch on ${nameOf(vswitch)}`)
  return failureAtPeer(evidence, vswitch)
}

function failureInReply(
  { spec, route: { source, destination }, entity }: PingEvidence,
  { isSourceDown, isDown, deniedBy }: Extract<PingOutcome, { kind: 'reply' }>
): PingFailure | null {
  const down = (step: PingStep, port: PingPort): PingFailure => ({
    step,
    detail: `the interface or the link of ${port.entity} is down`,
    remedy: `set it up; see violin show ${spec.name}`
  })
  // The interface of a machine says nothing about its host.
  if (isSourceDown && source.isAttached) return down('own-port', source)
  if (isDown && (destination.isAttached || entity !== undefined)) return down('other-port', destination)
  if (deniedBy === null) return null
  const rule = spec.access?.rules?.[deniedBy]
  const decision =
    deniedBy < 0
      ? { rule: null, reason: 'no access rule matches' }
      : { rule: deniedBy + 1, reason: rule === undefined ? 'of another version' : describeRule(rule) }
  return {
    step: 'access-rule',
    detail: `ICMP from ${source.entity} to ${destination.entity} is ${describeDecision({ allowed: false, ...decision })}`,
    remedy: `see violin network rules ${spec.name}`
  }
}

function failureAtPeer(evidence: PingEvidence, vswitch: HostId): PingFailure | null {
  const { spec, route, outcome, remote, self, peer, nameOf } = evidence
  const name = nameOf(peer)
  if (remote?.isRunning === false) return closedPort('other-port', spec, route.destination, name)
  if (vswitch === self && !evidence.hasTrunk(peer)) return noPath(`this host has no path to ${name}`)
  if (remote !== null && remote.vswitch !== vswitch && evidence.isWire !== true)
    return noPath(`${name} has no path to the vSwitch on ${nameOf(vswitch)}`)
  if (outcome === null) return null
  const isDetour = vswitch !== self && vswitch !== peer
  return noPath(`no reply from ${name}${isDetour ? ` through the vSwitch on ${nameOf(vswitch)}` : ''}`)
}

function closedPort(step: PingStep, { name }: Spec, port: PingPort, host: string): PingFailure {
  return port.isAttached
    ? { step, detail: `${host} is not attached`, remedy: `see violin show ${name}` }
    : { step, detail: `${port.entity} does not run on ${host}`, remedy: `see violin show ${name}` }
}

function noPath(detail: string): PingFailure {
  return { step: 'path', detail, remedy: 'check that both hosts are on, and run violin doctor on each' }
}
