/** Finds out from the statuses of its hosts why an entity or a vSwitch does not start. All functions are pure. */
import { ViolinError } from '#core/base/errors.ts'
import { exceededSetting } from '#core/status/reasons.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { expectedRunner } from '#core/run/claims.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { type EntityState, entityState, jetwayRemedy, type StatusMap } from './show.ts'

interface SliceFailure {
  readonly host: HostId
  readonly message: string
  readonly remedy: string
}

/** Returns why the host of an entity cannot start its slice for this version; null: no such failure is known. */
export function sliceFailureOf(
  violin: ViolinView,
  entity: SpecEntity,
  statuses: StatusMap
): SliceFailure | null {
  const host = expectedRunner(violin.runs, entity)
  if (host === null) return null
  // A host that has refused the entity leaves it to the next one.
  if (findByName(statuses.get(host)?.entities ?? [], entity.name)?.state === 'failed') return null
  return sliceFailureOn(violin, host, statuses)
}

/** Returns the error for a vLAN that none of its candidates can switch; null: there is no such vLAN. */
export function switchError(
  violin: ViolinView,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): ViolinError | null {
  const failureOn = (host: HostId): SliceFailure | null => {
    const message = statuses.get(host)?.ownerRefusal
    if (message == null) return sliceFailureOn(violin, host, statuses)
    return { host, message, remedy: 'change the setting `allow` or `refuse`' }
  }
  for (const { name, hosts } of violin.spec?.lans ?? []) {
    const failures = hosts.map(failureOn)
    const [first] = failures
    if (first == null || failures.includes(null)) continue
    const where = nameOf(first.host)
    return new ViolinError(
      'boot-failed',
      `the vSwitch of ${name} cannot start on ${where}: ${first.message}`,
      `name another host in \`vswitch:\`, or on ${where}: ${first.remedy}`
    )
  }
  return null
}

function sliceFailureOn(violin: ViolinView, host: HostId, statuses: StatusMap): SliceFailure | null {
  const status = statuses.get(host)
  if (status == null || status.holds < violin.version) return null
  const { startFailure } = status
  return startFailure != null && startFailure.version >= violin.version ? { host, ...startFailure } : null
}

/** Returns an entity in a new generation if its start has failed. Its hosts then try again at once, from the first one. */
export function withRetry(violin: ViolinView, entity: SpecEntity, statuses: StatusMap): SpecEntity {
  const { state, program } = entityState(violin, entity, statuses)
  const hasFailed =
    (program?.cannotStart === true && program.state === 'exited') ||
    state === 'failed' ||
    state === 'refused' ||
    (state === 'pending' && sliceFailureOf(violin, entity, statuses) !== null)
  return hasFailed ? { ...entity, generation: entity.generation + 1 } : entity
}

/** Returns the error for an entity that has failed. */
export function bootError(
  violin: string,
  { name, keptSince }: SpecEntity,
  { reason, canEnter, failure, host }: EntityState,
  nameOf: (host: HostId) => string
): ViolinError {
  if (failure !== undefined && host !== null)
    return new ViolinError(
      'boot-failed',
      `${name} did not start on ${nameOf(host)}: ${failure.detail}`,
      failure.remedy
    )
  const target = `${violin}/${name}`
  const change = 'change the file and run `violin up FILE` again'
  const mend =
    keptSince === undefined
      ? `look inside with \`violin console ${target}\`, then ${change}`
      : `mend it with \`violin console ${target}\` and \`violin restart ${target}\`, or ${change}`
  const remedy = canEnter ? mend : `${change}, or remove it: violin down ${violin}`
  return new ViolinError('boot-failed', `${name} did not start: ${reason.replace(/: ?$/, '')}`, remedy)
}

/** Returns the error for a machine that stays up, although its program cannot start. */
export function programError(violin: string, { name }: SpecEntity, reason: string): ViolinError {
  const target = `${violin}/${name}`
  const remedy = `see \`violin logs ${target}\`; mend it with \`violin console ${target}\`, or change the file and run \`violin up FILE\` again`
  return new ViolinError('boot-failed', `${name} did not start: ${reason}`, remedy)
}

export function serviceError(violin: string, service: string, reason: string): ViolinError {
  const remedy = `see \`violin logs ${violin}/${service}\`, correct the cause, and run \`violin up\` again`
  return new ViolinError('boot-failed', `${service} ${reason}`, remedy)
}

/** Returns the error for an entity that a host refused or would refuse. */
export function refusalError(
  host: string,
  { name, jetway }: Pick<SpecEntity, 'name' | 'jetway'>,
  reason: string,
  violin: Pick<ViolinView, 'owner' | 'sharing'>
): ViolinError {
  return new ViolinError(
    'refused',
    `${name} was refused by ${host}: ${reason}`,
    jetway === undefined ? machineRemedy(host, reason) : jetwayRemedy(violin, jetway, host)
  )
}

function machineRemedy(host: string, reason: string): string {
  const setting = exceededSetting(reason)
  const raise = setting === null ? '' : `, or run on ${host}: violin settings set ${setting} N`
  return `place it on another host with \`on:\`${setting === 'vms' ? '' : ', or reduce its memory'}${raise}`
}
