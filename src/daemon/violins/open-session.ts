/** Opens the sessions and captures of the local API on the right host. */
import type { Duplex } from 'node:stream'
import { ViolinError } from '#core/base/errors.ts'
import { nearestNames } from '#core/base/suggest.ts'
import type { HostId } from '#core/base/ids.ts'
import type { CaptureRequest, FreezeRequest, SessionRequest } from '#core/base/session.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { Mesh } from '#mesh/contract.ts'
import type { Host } from '../peers/host.ts'
import type { Peers } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import { findRunningHost } from './running-host.ts'
import type { Violins } from '../status/violins.ts'
import type { Sessions } from './sessions.ts'
import { isService } from '#core/spec/service-words.ts'

export type SessionParts = Parameters<typeof findRunningHost>[0] & {
  readonly host: Host
  readonly records: Records
  readonly mesh: Pick<Mesh, 'rttMs'>
  readonly peers: Peers
  readonly violins: Violins
  readonly sessions: Sessions
}

/** Throws ViolinError `unknown-entity`. */
export function entityNamed(violin: ViolinView, machine: string): SpecEntity {
  const entity = violin.spec?.entities.find(({ name }) => name === machine)
  if (entity !== undefined) return entity
  const entityNames = nearestNames(machine, violin.spec?.entities ?? [])
  throw new ViolinError('unknown-entity', `${violin.name} has no machine ${machine}`, `it has ${entityNames}`)
}

/** Returns the host on which a session reaches a machine. `named`: the host that the caller demands. Throws ViolinError. */
export async function sessionHost(
  parts: SessionParts,
  violin: ViolinView,
  machine: string,
  named?: string
): Promise<HostId> {
  const entity = entityNamed(violin, machine)
  if (entity.stopped === true && entity.waitsFor === undefined)
    throw new ViolinError(
      'not-running-here',
      `${entity.name} is stopped`,
      `start it: violin start ${violin.name}/${entity.name}`
    )
  const runningHost =
    named === undefined ? await findRunningHost(parts, violin, entity.name) : (named as HostId)
  if (named !== undefined && !entity.hosts.includes(runningHost))
    throw new ViolinError(
      'not-running-here',
      `${entity.name} does not run on that host`,
      `see \`violin show ${violin.name}\``
    )
  return runningHost
}

export async function session(
  parts: SessionParts,
  { host: named, ...request }: SessionRequest | FreezeRequest
): Promise<Duplex> {
  const { violins, sessions, peers, host } = parts
  const violin = violins.find(request.violin)
  const runningHost = await sessionHost(parts, violin, request.entity, named)
  if (runningHost !== host.identity.id)
    violins.assertRole(
      violin,
      'operator',
      `run it on ${peers.nameOf(runningHost)}, where ${request.entity} runs`
    )
  await peers.connect(runningHost)
  return sessions.open(violin.id, runningHost, forMachine(request, entityNamed(violin, request.entity)))
}

/** A host of the previous release runs no services, and would reject the field. */
function forMachine(request: SessionRequest | FreezeRequest, machine: SpecEntity): typeof request {
  if (!('asService' in request) || isService(machine)) return request
  const { asService: _, ...plain } = request
  return plain
}

/** Captures traffic. Only owners and operators of the VIOLIN may do this, even on hosts of others. */
export async function capture(
  { violins, sessions, peers, records, host }: SessionParts,
  request: CaptureRequest
): Promise<Duplex> {
  const violin = violins.find(request.violin)
  violins.assertRole(violin, 'operator')
  const captureHost = request.host as HostId
  if (!records.view.members.has(captureHost))
    throw new ViolinError('unknown-host', `no member has the id ${request.host}`, 'see `violin hosts`')
  if (captureHost !== host.identity.id) await peers.connect(captureHost)
  return sessions.open(violin.id, captureHost, request)
}
