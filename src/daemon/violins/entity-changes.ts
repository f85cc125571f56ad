/**
 * Changes one entity of this host's owner: publishes a new version and waits until the entity's host has applied it.
 */
import { expectedRunner, publishedClaimHolder } from '#core/run/claims.ts'
import { entityOf, nicOf, withLink, withPower, withReset } from '#core/layout/edits.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { formatLinkSettings } from '#core/spec/link.ts'
import { addNic, type NicSpec, removeNic } from '#core/layout/nics.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { Spec, SpecEntity, SpecNic } from '#core/spec/spec.ts'
import type { EntityStatus } from '#slice/status.ts'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import type { ViolinEditor } from './editor.ts'
import { formatSeconds } from '../status/state-waiter.ts'
import { entityState, type StatusMap } from '../status/show.ts'
import type { HostStatus, Statuses } from '../status/statuses.ts'

export interface EntityChangesParts {
  readonly changes: ViolinEditor
  readonly statuses: Statuses
}

export class EntityChanges {
  readonly #parts: EntityChangesParts

  constructor(parts: EntityChangesParts) {
    this.#parts = parts
  }

  /** Changes the impairments of a vNIC's link. Throws ViolinError. */
  async link(request: Parameters<Service['link']>[0]): ReturnType<Service['link']> {
    const { changes, statuses } = this.#parts
    const deadline = AbortSignal.timeout(request.timeoutMs)
    const violin = await changes.change(request.violin, (spec) => withLink(spec, request), 'operator')
    const entity = entityOf(violin.spec as Spec, request.entity)
    void changes.distributeInBackground(violin)
    for await (const latest of statuses.follow(entity.hosts, violin.id, deadline)) {
      changes.assertCurrent(violin)
      if (!isApplied(violin.version, entity, latest)) continue
      return { version: violin.version, link: formatLinkSettings(nicOf(entity, request.nic).link ?? {}) }
    }
    throw new ViolinError(
      'timeout',
      `no host of ${entity.name} applied version ${violin.version} after ${formatSeconds(request.timeoutMs)}`,
      `it will be applied once a host is reachable: violin show ${violin.name}`
    )
  }

  /** Stops or starts an entity. Throws ViolinError. */
  async power(request: Parameters<Service['power']>[0]): ReturnType<Service['power']> {
    const { changes, statuses } = this.#parts
    const { on, timeoutMs } = request
    const deadline = AbortSignal.timeout(timeoutMs)
    const violin = await changes.change(request.violin, (spec, { runs }) => {
      const ranOn = expectedRunner(runs, entityOf(spec, request.entity))
      return withPower(
        request.reset === true ? withReset(spec, request.entity) : spec,
        request.entity,
        on,
        ranOn
      )
    })
    const { version } = violin
    const entity = entityOf(violin.spec as Spec, request.entity)
    const runner = publishedClaimHolder(violin.runs, entity)
    void changes.distributeInBackground(violin)
    for await (const latest of statuses.follow(entity.hosts, violin.id, deadline)) {
      changes.assertCurrent(violin)
      const { state, reason, again } = entityState(violin, entity, latest)
      if (on && state === 'running') return { version }
      if (on && ((state === 'failed' && !again) || state === 'refused'))
        throw new ViolinError(
          'boot-failed',
          `${entity.name} did not start: ${reason}`,
          `see \`violin show ${violin.name}\``
        )
      if (!on && latest.size === entity.hosts.length && isStopped(version, entity, runner, latest))
        return { version }
    }
    throw new ViolinError(
      'timeout',
      `${entity.name} is not ${on ? 'running' : 'stopped'} after ${formatSeconds(timeoutMs)}`,
      `it will be once its hosts are reachable: violin show ${violin.name}`
    )
  }

  /**
   * Adds a vNIC to an entity (`change` is a spec), or removes one (`change` is its name). Reports the progress until
   * the machine has applied the change.
   */
  async *changeNics(
    name: string,
    entity: string,
    change: NicSpec | string,
    timeoutMs: number
  ): AsyncGenerator<Progress, void, void> {
    const { changes, statuses } = this.#parts
    const deadline = AbortSignal.timeout(timeoutMs)
    const removed = typeof change === 'string' ? change : null
    let added = null as SpecNic | null
    const violin = await changes.change(name, (spec) => {
      if (typeof change === 'string') return removeNic(spec, entity, change)
      const { spec: changed, nic } = addNic(spec, entity, change)
      added = nic
      return changed
    })
    yield { kind: 'step', text: `version ${violin.version} is signed and stored` }
    yield* changes.distribute(violin)
    for await (const latest of statuses.follow(namedHosts(violin.spec as Spec), violin.id, deadline)) {
      changes.assertCurrent(violin)
      const entityStatuses = [...latest.values()].flatMap((status) => status?.entities ?? [])
      if (!entityStatuses.some((one) => one.name === entity && hasNicChange(one, removed, added))) continue
      const text =
        added === null
          ? `removed ${removed} from ${entity}`
          : `added ${added.name} of ${entity} on ${added.lan}: ${added.ips.join(', ')}`
      yield { kind: 'done', text }
      return
    }
    throw new ViolinError(
      'timeout',
      `${entity} has not changed its vNICs after ${formatSeconds(timeoutMs)}`,
      `see \`violin show ${violin.name}\``
    )
  }
}

/**
 * Returns whether the host that runs the entity has applied this version or a later one. If no host runs the entity,
 * all of its hosts must have applied the version.
 */
function isApplied(version: number, { name, hosts }: SpecEntity, statuses: StatusMap): boolean {
  const hasApplied = (status: HostStatus | null | undefined): boolean =>
    status != null && status.holds >= version && (status.runs ?? version) >= version
  const running = [...statuses.values()].filter((status) => status?.entities.some((one) => one.name === name))
  return running.length > 0 ? running.some(hasApplied) : hosts.every((host) => hasApplied(statuses.get(host)))
}

/**
 * Returns whether all reachable hosts of the entity have this version and none of them runs the entity. Its `runner` must
 * answer: a machine outlives the daemon of its host, which would miss a stop that a start follows.
 */
function isStopped(
  version: number,
  { name, hosts }: SpecEntity,
  runner: HostId | null,
  statuses: StatusMap
): boolean {
  return hosts.every((host) => {
    const status = statuses.get(host) ?? null
    if (status === null) return host !== runner
    const entityStatus = status.entities.find((one) => one.name === name)
    return (
      status.holds >= version &&
      (entityStatus === undefined || entityStatus.state === 'stopped' || entityStatus.state === 'failed')
    )
  })
}

/** Returns whether the machine runs with the added vNIC, or without the removed one. */
function hasNicChange(status: EntityStatus, removed: string | null, added: SpecNic | null): boolean {
  if (status.state !== 'running') return false
  return added === null
    ? !status.nics.some(({ name }) => name === removed)
    : status.nics.some(({ name, lan, up }) => name === added.name && lan === added.lan && up)
}
