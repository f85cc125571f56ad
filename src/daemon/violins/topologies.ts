/** Plans and applies topologies, and deletes their VIOLINs. Stores the parts of a topology that no record has. */
import { rulesOf } from '#core/faults/pairs.ts'
import { ruleId } from '#core/faults/active.ts'
import { describePathRule, lackOfRules } from '#core/spec/path-rules.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Service } from '#api/contract.ts'
import type { Plan, Progress } from '#api/results.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { WantedPort } from '#core/doors/port-choice.ts'
import { withoutFormerHosts } from '#core/files/carried-files.ts'
import type { Update } from '#core/layout/inherited.ts'
import { withoutWaiting, withStartOrder } from '#core/layout/start-order.ts'
import { hostsNamedIn, type ViolinView } from '#core/records/view.ts'
import { withoutMulticast6 } from '#core/routing/multicast-tree.ts'
import { replacesAll, startedBy } from '#core/plan/plan.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import { withNextStart } from '#core/layout/edits.ts'
import { type Condition, isService } from '#core/spec/service-words.ts'
import type { Check } from '#core/spec/check.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Spec, SpecEntity, Topology } from '#core/spec/spec.ts'
import { asText } from '#store/codecs.ts'
import { Table } from '#store/table.ts'
import type { OpenedTopology } from '../images/topology-files.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import { Deadline } from '../status/deadline.ts'
import { entityState, meets, type StatusMap } from '../status/show.ts'
import { refusalError, withRetry } from '../status/start-errors.ts'
import type { StateWaiter } from '../status/state-waiter.ts'
import { AppliedLabs } from './applied-labs.ts'
import { DefinedMachines } from './defined-machines.ts'
import { warnOfFurtherLinks } from './distorted-links.ts'
import type { Forecast } from './dry-run/dry-runs.ts'
import type { ViolinEditor } from './editor.ts'
import { untilFilesArrive } from './file-arrival.ts'
import { MachineInputs } from './machine-inputs.ts'
import { endPinnedMoves, findCarryProblem } from './pinned-moves.ts'
import { type Planned, Planner, type PlannerParts } from './planner.ts'
import {
  describeRenewal,
  findOutdatedSlice,
  findPreviousRelease,
  hostsToRenew,
  type RenewalParts,
  renewSlices
} from './renew-slices.ts'
import { draftVersion } from './version-draft.ts'
import { type BindGrant, noGrant } from '#core/files/bind-grants.ts'
import type { Binds } from '../files/binds.ts'
import { withFormerPower, withUntouched } from '#core/plan/untouched.ts'
import { diagnoseFaults, type MachineFaults } from '#core/faults/machine-faults.ts'

/**
 * Maximum number of other members that keep the deletion of a VIOLIN when its owner leaves the mesh. They pass the
 * deletion on to hosts that are disconnected now.
 */
const maxDeletionHolders = 3

interface Parts extends PlannerParts, RenewalParts, HostParts<'store' | 'eventLog'> {
  readonly waiting: StateWaiter
  readonly binds: Binds
}

type ApplyOptions = Pick<Parameters<Service['apply']>[0], 'update' | 'outlastsServices'>

/** A plan with the results of its dry run. */
interface Tried extends Planned, Forecast {
  /** The spec to sign. */
  readonly next: Spec
  readonly grant: BindGrant
  readonly untouched: readonly string[]
}

export class Topologies {
  readonly #parts: Parts
  readonly #editor: ViolinEditor
  readonly #defined: DefinedMachines
  readonly #inputs: MachineInputs
  readonly #planner: Planner
  /** Labs are often named after their folder, so names clash. */
  readonly labs: AppliedLabs
  /** The checks of each topology, as JSON. */
  readonly #checks: Table<ViolinId, string>
  #onApplied: (violin: ViolinView) => Promise<void> = () => Promise.resolve()

  constructor(parts: Parts, editor: ViolinEditor) {
    this.#parts = parts
    this.#editor = editor
    this.#defined = new DefinedMachines(parts.store)
    this.#inputs = new MachineInputs(parts.store)
    this.#planner = new Planner(parts, this.#defined, this.#inputs)
    this.labs = new AppliedLabs(parts.store)
    this.#checks = new Table(parts.store, 'checks', asText)
  }

  /** Returns the ports of this host for the VIOLIN that `apply` would change or create. */
  choosePorts(name: string, wanted: readonly WantedPort[]): Promise<number[]> {
    return this.#parts.doors.choosePorts(this.#planner.findExisting(name), wanted)
  }

  /** Returns the steps that `apply` would take now. Throws ViolinError if `apply` would. */
  async plan(requested: Topology, update: boolean = false): Promise<Plan> {
    const opened = await this.#parts.images.topologyFiles.open(requested)
    const { topology } = opened
    const planned = await this.#resolve(opened, await this.#effectOf(update, topology))
    const { existing, next: spec, refusal } = planned
    const owner = signingKeyFor(this.#parts.host.ownerKeys, existing).signer
    if (existing === null || !isDeepEqual(existing.spec, spec))
      await this.#parts.records.assertPublishable(
        await draftVersion(this.#parts, existing, { spec, ended: null }),
        owner
      )
    const renewed = update && existing !== null ? await hostsToRenew(this.#parts, existing) : []
    const notes = [
      ...planned.notes,
      ...planned.warnings,
      ...renewed.map((host) => describeRenewal(this.#parts, host))
    ]
    const plan = {
      ...this.#formatPlan(topology, { ...planned, notes }),
      ...this.#replacedBy(topology, planned)
    }
    if (refusal === null) return plan
    const { entity, host, reason } = refusal
    const { message, remedy } = refusalError(
      this.#parts.peers.nameOf(host),
      entity,
      reason,
      existing ?? { owner: owner.publicKey, sharing: null }
    )
    return { ...plan, refused: { message, remedy } }
  }

  async #effectOf(update: boolean, { name }: Topology): Promise<Update> {
    if (!update) return 'none'
    const existing = this.#planner.findExisting(name)
    return existing !== null && (await hostsToRenew(this.#parts, existing)).length > 0 ? 'upgrade' : 'values'
  }

  /** Returns what a lab would replace only because it has the same name. */
  #replacedBy(
    { labFolder }: Topology,
    { existing, changes }: Planned
  ): Pick<Plan, 'replacesLab' | 'replacesViolin'> {
    if (labFolder === undefined || existing === null) return {}
    const folder = this.labs.folderOf(existing.id)
    if (folder !== undefined) return folder === labFolder ? {} : { replacesLab: folder }
    // Machines that this host does not remember may be those of this lab before an edit.
    const mayRestart = new Set(this.#defined.others(existing).map(({ name }) => name))
    return replacesAll(changes, mayRestart) ? { replacesViolin: true } : {}
  }

  /** Returns the plan with a change of the checks, which is in no version. */
  #formatPlan(topology: Topology, planned: Tried): Plan {
    const plan = this.#planner.format(topology, planned)
    const { name, checks = [] } = topology
    if (planned.existing?.spec == null || isDeepEqual(checks, this.checksOf(planned.existing.id))) return plan
    const own = plan.steps.find(({ what, kind }) => what === 'violin' && kind !== 'keep')
    const why = `${own === undefined ? '' : `${own.why}; `}checks ${checks.length === 0 ? 'removed' : 'changed'}`
    const step = { kind: 'change', what: 'violin', name, hosts: [], ...own, why } as const
    return { ...plan, steps: [step, ...plan.steps.filter(({ what }) => what !== 'violin')] }
  }

  /** Calls back with the version of each file that is applied on this host. */
  onApplied(listener: (violin: ViolinView) => Promise<void>): void {
    this.#onApplied = listener
  }

  /** Returns the checks of the topology that this host applied last. */
  checksOf(violin: ViolinId): readonly Check[] {
    return JSON.parse(this.#checks.get(violin) ?? '[]') as Check[]
  }

  /** Creates or changes a VIOLIN to match the topology; reports the progress until it runs. */
  async *apply(
    requested: Topology,
    wait: boolean,
    timeoutMs: number,
    { update = false, outlastsServices = false }: ApplyOptions = {}
  ): AsyncGenerator<Progress, void, void> {
    const startedAt = performance.now()
    using limit = new Deadline(timeoutMs, outlastsServices)
    const deadline = limit.signal
    const effect = await this.#effectOf(update, requested)
    const opened = await this.#parts.images.topologyFiles.open(requested)
    const { topology } = opened
    if (update) yield* this.#renewBeforeChange(opened, deadline, timeoutMs)
    const { planned, violin } = await this.#sign(opened, effect)
    await this.#onApplied(violin)
    await this.labs.remember(violin.id, topology)
    const plan = this.#formatPlan(topology, planned)
    await this.#checks.update(violin.id, topology.checks && JSON.stringify(topology.checks))
    yield { kind: 'plan', plan }
    yield { kind: 'step', text: `${topology.name} ${outcomeOf(planned, violin)}` }
    const unable = withoutMulticast6(planned.spec)
    if (unable.length > 0)
      yield {
        kind: 'warning',
        text: `${unable.join(', ')}: no IPv6 multicast, because the kernel of virtual machines does not support it; use \`driver: netns\``
      }
    for (const warning of [...planned.warnings, ...this.#parts.images.warningsOf(planned.loaded.entities)])
      yield { kind: 'warning', text: warning }
    yield* this.#editor.distribute(violin, planned.existing)
    const { away } = planned
    for (const [name, why] of away) {
      const host = findByName(planned.spec.entities, name)?.hosts[0]
      // The host may be reachable but draining, and may be this host.
      const later =
        host !== undefined && this.#parts.peers.isConnected(host)
          ? 'changes that need a restart wait for `violin drain --off` there'
          : 'it gets this version when it is reachable again'
      yield { kind: 'warning', text: `${name} ${why}: ${later}` }
    }
    const faulty = await this.#faultyIn(violin, planned)
    for (const text of describeRemainingFaults(violin, faulty)) yield { kind: 'warning', text }
    const crashed = faulty.flatMap(({ name, faults }) => (faults.isCrashed ? name : []))
    const ignored = new Map(away)
    for (const name of [...planned.untouched, ...crashed]) ignored.set(name, 'untouched')
    const goal = {
      kind: 'all',
      away: ignored,
      onWork: (isWorking: boolean) => limit.setWorking(isWorking)
    } as const
    const untilRunning = (version = violin) =>
      this.#parts.waiting.waitUntilRunning(version, goal, deadline, timeoutMs)
    const renewed = update ? await hostsToRenew(this.#parts, violin) : []
    if (renewed.length > 0) yield* renewSlices(this.#parts, violin, renewed, untilRunning(), deadline)
    if (wait) yield* untilRunning()
    if (wait && planned.spec.access !== undefined)
      yield* this.#parts.waiting.waitUntilEnforced(violin, deadline)
    if (wait) yield* untilFilesArrive(this.#parts, violin, deadline)
    if (wait) yield* warnOfFurtherLinks(this.#parts, violin, planned.distorted)
    if (violin.sharing !== null) this.#editor.assertCurrent(violin)
    if (wait) yield* endPinnedMoves(this.#parts, this.#editor, violin, untilRunning)
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
    yield {
      kind: 'done',
      text: wait
        ? `${topology.name} is running${away.size === 0 ? '' : `, except ${[...away.keys()].join(', ')}`} (${seconds} s)`
        : `${topology.name} is starting`
    }
  }

  /** Returns the machines whose faults stay. A machine that the change restarts loses them. */
  async #faultyIn(
    violin: ViolinView,
    { existing, changes }: Planned
  ): Promise<{ name: string; faults: MachineFaults }[]> {
    if (existing === null) return []
    const statuses = await this.#parts.violins.statusesOf(existing)
    const restarting = startedBy(changes)
    return (violin.spec?.entities ?? []).flatMap((entity) => {
      const { faults } = entityState(existing, entity, statuses)
      return faults !== undefined && !restarting.has(entity.name) ? { name: entity.name, faults } : []
    })
  }

  /** Renews the slices of the previous release before a change starts machines, which may need this release. */
  async *#renewBeforeChange(
    opened: OpenedTopology,
    deadline: AbortSignal,
    timeoutMs: number
  ): AsyncGenerator<Progress> {
    const { waiting } = this.#parts
    const existing = this.#planner.findExisting(opened.topology.name)
    const hosts = existing === null ? [] : await hostsToRenew(this.#parts, existing)
    if (existing === null || hosts.length === 0) return
    const { changes, away } = await this.#resolve(opened, 'upgrade')
    if (startedBy(changes).size === 0) return
    const starts = waiting.waitUntilRunning(existing, { kind: 'all', away }, deadline, timeoutMs)
    yield* renewSlices(this.#parts, existing, hosts, starts, deadline)
  }

  /** Returns why the hosts cannot apply a spec as planned; null: they can. `renews`: slices get this release first. */
  async #findLack(
    existing: ViolinView | null,
    spec: Spec,
    statuses: StatusMap,
    renews: boolean
  ): Promise<Diagnosis | null> {
    const lacks = lackOfRules(rulesOf(spec))
    const hosts = [...hostsNamedIn(spec), ...(existing?.holders ?? [])]
    const ofRules =
      lacks === null ? null : await findPreviousRelease(this.#parts, renews ? null : existing, hosts, lacks)
    const lack = ofRules ?? (renews ? null : await findOutdatedSlice(this.#parts, spec, statuses))
    return lack ?? (existing && findCarryProblem(this.#parts, existing, spec, statuses, renews))
  }

  /** Plans the changes for a topology, and signs the new version. */
  #sign(
    opened: OpenedTopology,
    update: Update
  ): Promise<{ readonly planned: Tried; readonly violin: ViolinView }> {
    const { topology } = opened
    return this.#editor.inTurn(async () => {
      for (;;) {
        const planned = await this.#resolve(opened, update)
        const { existing, next: spec } = planned
        if (existing !== null && isDeepEqual(existing.spec, spec)) {
          await this.#parts.doors.agreed.set(existing.id, spec.entities)
          await this.#inputs.remember(existing.id, planned)
          await this.#parts.binds.set(existing.id, planned.grant)
          return { planned, violin: this.#editor.acknowledge(existing) }
        }
        if (existing !== null) await this.#parts.binds.prepare(existing.id, planned.grant)
        if (
          existing === null
            ? this.#planner.findExisting(topology.name) !== null
            : !this.#editor.isCurrent(existing)
        )
          continue
        const violin = await this.#editor.publish(existing, {
          spec,
          ended: null
        })
        await this.#parts.binds.set(violin.id, planned.grant)
        await this.#parts.doors.agreed.set(violin.id, spec.entities)
        const others = new Set(
          existing === null || update === 'values'
            ? []
            : this.#defined.others(existing).map(({ name }) => name)
        )
        const started = startedBy(planned.changes)
        await this.#defined.update(violin, (name) => started.has(name) || !others.has(name))
        await this.#inputs.remember(violin.id, planned)
        return { planned, violin }
      }
    })
  }

  /**
   * Returns the spec to sign. Failed entities get a new generation, so that they are retried, beginning with their first
   * host. Services that have ended start again. Entities with `after:` wait for those that do not run yet.
   */
  async #nextSpec(
    topology: Topology,
    { existing, spec, changes, away }: Planned,
    update: boolean
  ): Promise<Spec> {
    const statuses = existing === null ? new Map() : await this.#parts.violins.statusesOf(existing)
    const lack = await this.#findLack(existing, spec, statuses, update)
    if (lack !== null) throw new ViolinError('refused', lack.detail, lack.remedy)
    const states = new Map(
      existing === null
        ? []
        : spec.entities.map((entity) => [entity.name, entityState(existing, entity, statuses)])
    )
    const { untouched = [], recreated = [] } = topology
    const starting = new Set(startedBy(changes))
    const entities = spec.entities.map((entity): SpecEntity => {
      if (existing === null || untouched.includes(entity.name)) return entity
      const mustRestart = recreated.includes(entity.name) && !starting.has(entity.name)
      const retried = mustRestart
        ? { ...entity, generation: entity.generation + 1 }
        : withRetry(existing, entity, statuses)
      const hasEnded = isService(entity) && states.get(entity.name)?.program?.state === 'exited'
      if (retried !== entity || hasEnded) starting.add(entity.name)
      return starting.has(entity.name) ? withNextStart(retried) : retried
    })
    const isMet = (name: string, condition: Condition): boolean => {
      const machine = findByName(entities, name)
      const state = states.get(name)
      return machine !== undefined && state !== undefined && meets(machine, state, condition)
    }
    const former = existing?.spec ?? null
    const ordered = withStartOrder({ ...spec, entities }, topology, { former, starting, away, isMet })
    return withFormerPower(ordered, topology, former)
  }

  async #resolve(opened: OpenedTopology, update: Update): Promise<Tried> {
    const existing = this.#planner.findExisting(opened.topology.name)
    this.#editor.assertOwnerValid(existing)
    const topology = withUntouched(
      opened.topology,
      existing && this.#parts.images.topologyFiles.specOf(existing)
    )
    const planned = await this.#planner.resolve({ ...opened, topology }, existing, update)
    const grant = this.#parts.binds.grantFor(existing, topology, planned.loaded)
    const next = await this.#nextSpec(topology, planned, update !== 'none')
    const afterMoves = { spec: withoutFormerHosts(next), loaded: withoutFormerHosts(planned.loaded) }
    const forecast = await this.#parts.dryRuns.ofVersion({ ...planned, ...afterMoves }, topology.labFolder)
    const warnings = [...forecast.displaced, ...planned.warnings, ...forecast.warnings]
    return { ...planned, ...forecast, warnings, next, grant, untouched: topology.untouched ?? [] }
  }

  /**
   * Deletes a VIOLIN permanently; reports the progress until no reachable host runs any part of it. `isLeaving`: this
   * host leaves the mesh afterwards, so other members also keep the deletion for hosts that are disconnected.
   */
  async *delete(name: string, timeoutMs: number, isLeaving = false): AsyncGenerator<Progress, void, void> {
    const deadline = AbortSignal.timeout(timeoutMs)
    // Runs in turn with changes, because a simultaneous change would sign another body for the same version.
    const { violin, deletionHolders, end } = await this.#editor.inTurn(async () => {
      const backup = await this.#parts.host.lastBackup()
      const violin = this.#parts.violins.findOwned(name)
      const hosts = namedHosts(violin.spec as Spec)
      // If no other host knew of the deletion, the recovery file would bring the VIOLIN back.
      const isOnlyHere = violin.holders.size === 1 && backup?.violins.includes(violin.id) === true
      const deletionHolders =
        isOnlyHere || (isLeaving && this.#isAnyAway(hosts)) ? this.#deletionHolders(hosts) : []
      const ended = { name: violin.name, hosts: [...new Set([...hosts, ...deletionHolders])] }
      const end = await this.#editor.publish(violin, { spec: null, ended })
      await this.#defined.update(end, () => false)
      await this.#inputs.forget(end.id)
      await this.labs.forget(end.id)
      await this.#parts.binds.set(end.id, noGrant)
      await this.#parts.doors.agreed.set(end.id, [])
      await this.#checks.update(end.id, undefined)
      return { violin, deletionHolders, end }
    })
    yield { kind: 'step', text: 'the deletion is stored' }
    const names = deletionHolders.map((host) => this.#parts.peers.nameOf(host)).join(', ')
    const noHolders = `no other member can pass on the deletion; stop it there with \`violin refuse ${violin.name}\``
    yield* this.#editor.distribute(
      end,
      violin,
      isLeaving ? (names === '' ? noHolders : `${names} will pass on the deletion`) : undefined
    )
    yield* this.#parts.waiting.waitUntilGone(violin, deadline, timeoutMs)
  }

  #isAnyAway(hosts: readonly HostId[]): boolean {
    const { peers } = this.#parts
    return hosts.some((host) => !peers.isConnected(host) && !peers.isFormerMember(host))
  }

  /** Returns members that keep a deletion, the VIOLIN's own hosts first. */
  #deletionHolders(hosts: readonly HostId[]): readonly HostId[] {
    const others = [...this.#parts.records.view.members.keys()].filter(
      (host) => host !== this.#parts.host.identity.id && this.#parts.peers.isConnected(host)
    )
    const isOwn = (host: HostId): number => Number(hosts.includes(host))
    return others.toSorted((a, b) => isOwn(b) - isOwn(a)).slice(0, maxDeletionHolders)
  }
}

/** Returns what `apply` has done, after the name of the VIOLIN. */
function outcomeOf({ existing, spec }: Planned, signed: ViolinView): string {
  if (existing?.spec == null) return 'is created'
  const isUnchanged = isDeepEqual(withoutWaiting(existing.spec), spec)
  const { entities } = signed.spec as Spec
  const differsIn = (field: 'generation' | 'starts'): boolean =>
    isUnchanged &&
    entities.some((entity) => entity[field] !== findByName(spec.entities, entity.name)?.[field])
  if (differsIn('generation')) return 'is unchanged; failed machines are retried'
  if (differsIn('starts')) return 'is unchanged; ended services start again'
  return signed === existing ? 'is unchanged' : 'is changed'
}

function describeRemainingFaults(
  { name, spec }: ViolinView,
  machines: readonly { readonly name: string; readonly faults: MachineFaults }[]
): string[] {
  return [
    ...(spec?.faults ?? []).map(
      (rule) => `${describePathRule(rule)}: violin fault heal ${name} ${ruleId(rule)}`
    ),
    ...machines
      .flatMap((one) => diagnoseFaults(name, one))
      .map(({ detail, remedy }) => `${detail}: ${remedy}`)
  ]
}
