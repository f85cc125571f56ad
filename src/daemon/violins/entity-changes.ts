/**
 * Changes entities of this host's owner: publishes a new version and waits until their hosts have applied it.
 */
import { expectedRunner, publishedClaimHolder } from '#core/run/claims.ts'
import { entityOf, nicOf, withLink, withPower, withReset } from '#core/layout/edits.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { formatLinkSettings } from '#core/spec/link.ts'
import { addNic, type NicSpec, removeNic } from '#core/layout/nics.ts'
import { restartWarnings } from '#core/plan/plan.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { Spec, SpecEntity, SpecNic } from '#core/spec/spec.ts'
import type { Service } from '#api/contract.ts'
import type { Progress } from '#api/results.ts'
import type { OpenedTopology, TopologyFiles } from '../images/topology-files.ts'
import type { DryRuns } from './dry-run/dry-runs.ts'
import type { ViolinEditor } from './editor.ts'
import { failedChanges, hostsBehind, hostsWithout } from '../status/applied-version.ts'
import { bootError, withRetry } from '../status/start-errors.ts'
import { conflictError, formatSeconds, namesAre, type StateWaiter } from '../status/state-waiter.ts'
import { entityState, type StatusMap } from '../status/show.ts'
import type { Peers } from '../peers/peers.ts'
import type { Statuses } from '../status/statuses.ts'
import type { Violins } from '../status/violins.ts'

/** Entities that an error names. */
const maxNamed = 3

export interface EntityChangesParts {
  readonly peers: Peers
  readonly statuses: Statuses
  readonly changes: ViolinEditor
  readonly violins: Violins
  readonly dryRuns: DryRuns
  readonly waiting: StateWaiter
  readonly images: { readonly topologyFiles: Pick<TopologyFiles, 'open'> }
}

/** Gives the named entities the files of a topology. */
export function withFilesOf(
  spec: Spec,
  names: readonly string[],
  { topology, fileSets }: OpenedTopology
): Spec {
  const entities = spec.entities.map((former): SpecEntity => {
    const next = findByName(topology.entities, former.name)
    if (next === undefined || !names.includes(former.name)) return former
    const { fileSets: _, ...entity } = former
    return fileSets.length === 0
      ? { ...entity, files: next.files, run: next.run ?? '' }
      : { ...entity, files: [], run: '', fileSets }
  })
  return { ...spec, entities }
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
      if (hostsWithout(violin.version, entity, latest).length > 0) continue
      return { version: violin.version, link: formatLinkSettings(nicOf(entity, request.nic).link ?? {}) }
    }
    throw new ViolinError(
      'timeout',
      `no host of ${entity.name} applied version ${violin.version} after ${formatSeconds(request.timeoutMs)}`,
      `it will be applied once a host is reachable: violin show ${violin.name}`
    )
  }

  /** Stops or starts entities with one version. Throws ViolinError. */
  async power(request: Parameters<Service['power']>[0]): ReturnType<Service['power']> {
    const { changes, waiting, dryRuns } = this.#parts
    const { on, reset = false, timeoutMs } = request
    const names = [request.entity].flat()
    const deadline = AbortSignal.timeout(timeoutMs)
    const opened = request.filesOf && (await this.#parts.images.topologyFiles.open(request.filesOf))
    let warnings: string[] = []
    const violin = await changes.change(request.violin, async (former, current) => {
      if (on) warnings = (await dryRuns.ofStart(current, names)).displaced
      const stopped = names.filter((name) => findByName(former.entities, name)?.stopped === true)
      let spec = opened === undefined ? former : withFilesOf(former, stopped, opened)
      if (on) spec = await this.#withRetries(current, spec, names)
      for (const name of names) {
        const ranOn = expectedRunner(current.runs, entityOf(spec, name))
        spec = withPower(reset ? withReset(spec, name) : spec, name, on, ranOn)
      }
      return spec
    })
    void changes.distributeInBackground(violin)
    if (on) {
      for await (const row of waiting.waitUntilRunning(violin, { kind: 'named', names }, deadline, timeoutMs))
        if (row.kind === 'warning') warnings.push(row.text)
    } else await this.#waitUntilStopped(violin, names, deadline, timeoutMs)
    return { version: violin.version, ...(warnings.length === 0 ? {} : { warnings }) }
  }

  /** Lets those of the named entities start again that have failed. */
  async #withRetries(violin: ViolinView, spec: Spec, names: readonly string[]): Promise<Spec> {
    const started = new Set(
      names.map((name) => entityOf(spec, name)).filter(({ stopped }) => stopped !== true)
    )
    const statuses = await this.#parts.statuses.ofAll(
      new Set([...started].flatMap(({ hosts }) => hosts)),
      violin.id
    )
    return {
      ...spec,
      entities: spec.entities.map((one) => (started.has(one) ? withRetry(violin, one, statuses) : one))
    }
  }

  async #waitUntilStopped(
    violin: ViolinView,
    names: readonly string[],
    deadline: AbortSignal,
    timeoutMs: number
  ): Promise<void> {
    const { changes, statuses } = this.#parts
    let awaited = names.map((name) => entityOf(violin.spec as Spec, name))
    const hosts = [...new Set(awaited.flatMap((entity) => entity.hosts))]
    for await (const latest of statuses.follow(hosts, violin.id, deadline)) {
      const now = changes.latest(violin)
      awaited = awaited.filter((one) => !isStopped(violin, one, latest))
      if (awaited.length === 0) return
      if (awaited.some(({ name }) => entityOf(now.spec as Spec, name).stopped !== true))
        throw conflictError(now)
    }
    throw new ViolinError(
      'timeout',
      `${namesAre(awaited.map(({ name }) => name))} not stopped after ${formatSeconds(timeoutMs)}`,
      `it will be once its hosts are reachable: violin show ${violin.name}`
    )
  }

  /**
   * Adds a vNIC to an entity (`change` is a spec), or removes one (`change` is its name). Reports the progress until
   * all machines have applied the change.
   */
  async *changeNics(
    { violin: name, entity, timeoutMs }: Omit<Parameters<Service['removeNic']>[0], 'nic'>,
    change: NicSpec | string
  ): AsyncGenerator<Progress, void, void> {
    const { changes, statuses, peers } = this.#parts
    const deadline = AbortSignal.timeout(timeoutMs)
    const removed = typeof change === 'string' ? change : null
    let added = null as SpecNic | null
    let warnings: readonly Progress[] = []
    const violin = await changes.change(name, (spec) => {
      const { spec: changed, nic } =
        typeof change === 'string'
          ? { spec: removeNic(spec, entity, change), nic: null }
          : addNic(spec, entity, change)
      added = nic
      warnings = restartWarnings(spec, changed).map((text) => ({ kind: 'warning', text }))
      return changed
    })
    yield* warnings
    yield { kind: 'step', text: `version ${violin.version} is stored` }
    yield* changes.distribute(violin)
    const hosts = namedHosts(violin.spec as Spec)
    const nic = added?.name ?? (removed as string)
    let missing = `${entity} has not changed its vNICs`
    for await (const latest of statuses.follow(hosts, violin.id, deadline)) {
      const now = changes.latest(violin)
      const machine = entityOf(now.spec as Spec, entity)
      if (findByName(machine.nics, nic)?.lan !== added?.lan) throw conflictError(now)
      if (!hasNicChange(now, machine, nic, latest, (host) => peers.nameOf(host))) continue
      // The other machines get new routes.
      const behind = hostsBehind(violin.version, hosts, latest).map((host) => peers.nameOf(host))
      missing = `the machines on ${listFirst(behind, maxNamed)} have not applied version ${violin.version}`
      if (behind.length > 0) continue
      yield* failedChanges(violin.version, latest)
      if (machine.stopped === true)
        yield { kind: 'warning', text: `${entity} is stopped, and gets the change when it starts` }
      const text =
        added === null
          ? `removed ${removed} from ${entity}`
          : `added ${added.name} of ${entity} on ${added.lan}: ${added.ips.join(', ') || 'no address'}`
      yield { kind: 'done', text }
      return
    }
    throw new ViolinError(
      'timeout',
      `${missing} after ${formatSeconds(timeoutMs)}`,
      `see \`violin show ${violin.name}\``
    )
  }
}

/**
 * Returns whether all reachable hosts of the entity have this version and none of them runs the entity. The host that ran it
 * must answer: a machine outlives the daemon of its host, which would miss a stop that a start follows.
 */
function isStopped({ version, runs }: ViolinView, entity: SpecEntity, statuses: StatusMap): boolean {
  const { name, hosts } = entity
  const runner = publishedClaimHolder(runs, entity)
  return hosts.every((host) => {
    if (!statuses.has(host)) return false
    const status = statuses.get(host) ?? null
    if (status === null) return host !== runner
    const entityStatus = status.entities.find((one) => one.name === name)
    return (
      status.holds >= version &&
      entityStatus?.canEnter !== true &&
      (entityStatus === undefined || entityStatus.state === 'stopped' || entityStatus.state === 'failed')
    )
  })
}

/** Returns whether a machine is stopped, or runs with a vNIC as its spec says: up or absent. Throws ViolinError `boot-failed`. */
function hasNicChange(
  violin: ViolinView,
  machine: SpecEntity,
  nic: string,
  statuses: StatusMap,
  nameOf: (host: HostId) => string
): boolean {
  if (machine.stopped === true) return true
  const current = entityState(violin, machine, statuses)
  const { state, again, nics } = current
  if ((state === 'failed' && !again) || state === 'refused')
    throw bootError(violin.name, machine, current, nameOf)
  if (state !== 'running') return false
  const reported = nics.get(nic)
  return findByName(machine.nics, nic) === undefined ? reported === undefined : reported?.up === true
}
