/** Creates, changes and deletes the VIOLINs of this host's owner. Signs their versions one after the other. */
import { SerialQueue } from '#core/async/serial-queue.ts'
import { directRecipients } from '#core/records/holders.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Signer, HostId, ViolinId } from '#core/base/ids.ts'
import { publishedClaimHolder } from '#core/run/claims.ts'
import { replacesAll, startedBy } from '#core/run/plan.ts'
import { namedHosts } from '#core/run/reconcile.ts'
import type { Grant, ShareRole } from '#core/records/format/sharing-body.ts'
import { describeLostParts, lostParts } from '#core/records/sharing/access.ts'
import { keepsAlive, consentTo } from '#core/records/sharing/consent.ts'
import { may } from '#core/records/sharing/rights.ts'
import { isBasedOn, signedVersionOf } from '#core/records/lineage.ts'
import type { ViolinView } from '#core/records/view.ts'
import { summarizeEdit } from '#core/layout/edit-summary.ts'
import { withoutWaiting, withStartOrder } from '#core/layout/start-order.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { withoutMulticast6 } from '#core/routing/multicast-tree.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Spec, SpecEntity, Topology } from '#core/spec/spec.ts'
import { fileSetsOf } from '#core/spec/stored-files.ts'
import type { Plan, Progress } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { asText } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { resolveRoles, withRole } from '#core/records/sharing/grants.ts'
import { Table } from '#store/table.ts'
import type { EventLog } from '../events/event-log.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import type { OpenedTopology } from '../images/topology-files.ts'
import { untilFilesArrive } from './file-arrival.ts'
import { conflictError, refusalError, type StateWaiter } from '../status/state-waiter.ts'
import { AppliedLabs } from './applied-labs.ts'
import { DefinedMachines } from './defined-machines.ts'
import type { Check } from '#core/spec/check.ts'
import { type Planned, Planner, type PlannerParts } from './planner.ts'
import { entityState } from '../status/show.ts'
import { ownerRevocationError } from '../membership/own-revocation.ts'
import { type Content, draftCopy, draftVersion, type DraftParts } from './version-draft.ts'

/** Time limit for sending a new version to a host. A host that takes longer is reported as unreachable. */
const distributeTimeoutMs = 6_000

/**
 * Maximum number of other members that keep the deletion of a VIOLIN when its owner leaves the mesh. They pass the
 * deletion on to hosts that are disconnected now.
 */
const maxDeletionHolders = 3

export interface ViolinEditorParts extends PlannerParts {
  readonly waiting: StateWaiter
  readonly eventLog: EventLog
  readonly store: Store
}

export class ViolinEditor {
  readonly #parts: ViolinEditorParts
  readonly #defined: DefinedMachines
  readonly #planner: Planner
  /** Labs are often named after their folder, so names clash. */
  readonly labs: AppliedLabs
  /** The checks of each topology, as JSON. */
  readonly #checks: Table<ViolinId, string>
  readonly #draftParts: DraftParts
  #onApplied: (violin: ViolinView) => Promise<void> = () => Promise.resolve()
  readonly #queue = new SerialQueue()

  constructor(parts: ViolinEditorParts) {
    this.#parts = parts
    this.#defined = new DefinedMachines(parts.store)
    this.#planner = new Planner(parts, this.#defined)
    this.labs = new AppliedLabs(parts.store, parts.records.view.violins.values(), parts.images.topologyFiles)
    this.#checks = new Table(parts.store, 'checks', asText)
    this.#draftParts = parts
  }

  /** Returns the steps that `apply` would take now. Throws ViolinError if `apply` would. */
  async plan(requested: Topology, update: boolean = false): Promise<Plan> {
    const opened = await this.#parts.images.topologyFiles.open(requested)
    const { topology } = opened
    const planned = await this.#resolve(opened, update)
    const { existing } = planned
    const owner = signingKeyFor(this.#parts.host.ownerKeys, existing).signer
    const spec = await this.#nextSpec(topology, planned)
    if (existing === null || !isDeepEqual(existing.spec, spec))
      this.#parts.records.sign(draftVersion(this.#draftParts, existing, { spec, ended: null }), owner)
    const refusal = await this.#parts.loads.findRefusal(existing?.id ?? null, spec)
    const plan = {
      ...this.#formatPlan(topology, { ...planned, notes: [...planned.notes, ...planned.warnings] }),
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

  /** Returns what a lab would replace only because it has the same name. */
  #replacedBy(
    { labFolder }: Topology,
    { existing, changes }: Planned
  ): Pick<Plan, 'replacesLab' | 'replacesViolin'> {
    if (labFolder === undefined || existing === null) return {}
    const folder = this.labs.folderOf(existing.id)
    if (folder !== undefined) return folder === labFolder ? {} : { replacesLab: folder }
    // Earlier releases stored no folder, so their machines may be those of this lab before an edit.
    const mayRestart = new Set(this.#defined.others(existing).map(({ name }) => name))
    return replacesAll(changes, mayRestart) ? { replacesViolin: true } : {}
  }

  /** Returns the plan with a change of the checks, which is in no version. */
  #formatPlan(topology: Topology, planned: Planned): Plan {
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
    update: boolean = false
  ): AsyncGenerator<Progress, void, void> {
    const startedAt = performance.now()
    const deadline = AbortSignal.timeout(timeoutMs)
    const opened = await this.#parts.images.topologyFiles.open(requested)
    const { topology } = opened
    const { planned, violin } = await this.#sign(opened, update)
    await this.#onApplied(violin)
    await this.labs.remember(violin.id, topology)
    const plan = this.#formatPlan(topology, planned)
    await this.#checks.update(violin.id, topology.checks && JSON.stringify(topology.checks))
    yield { kind: 'plan', plan }
    const unchanged =
      planned.existing?.spec != null && isDeepEqual(withoutWaiting(planned.existing.spec), planned.spec)
    const retries = unchanged && !isDeepEqual(withoutWaiting(violin.spec as Spec), planned.spec)
    const outcome = violin === planned.existing ? 'is unchanged' : 'is stored'
    const text = `version ${violin.version} ${outcome}${retries ? '; failed entities are retried' : ''}`
    yield { kind: 'step', text }
    const unable = withoutMulticast6(planned.spec)
    if (unable.length > 0)
      yield {
        kind: 'warning',
        text: `${unable.join(', ')}: no IPv6 multicast, because the kernel of virtual machines does not support it; use \`driver: netns\``
      }
    for (const warning of [
      ...planned.warnings,
      ...(await this.#parts.images.warningsOf(planned.loaded.entities))
    ])
      yield { kind: 'warning', text: warning }
    yield* this.distribute(violin, planned.existing)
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
    if (wait) yield* this.#parts.waiting.waitUntilRunning(violin, away, deadline, timeoutMs)
    if (wait && planned.spec.access !== undefined)
      yield* this.#parts.waiting.waitUntilEnforced(violin, deadline)
    if (wait) yield* untilFilesArrive(this.#parts, violin, deadline)
    if (violin.sharing !== null) this.assertCurrent(violin)
    const seconds = ((performance.now() - startedAt) / 1000).toFixed(1)
    yield {
      kind: 'done',
      text: wait
        ? `${topology.name} is running${away.size === 0 ? '' : `, except ${[...away.keys()].join(', ')}`} (${seconds} s)`
        : `${topology.name} is starting`
    }
  }

  /**
   * Changes a VIOLIN of this host's owner, one change at a time, and returns the result. Throws ViolinError
   * `not-owner`, `unknown-violin`, and what `edit` throws.
   */
  change(
    name: string,
    edit: (spec: Spec, violin: ViolinView) => Spec | Promise<Spec>,
    needed: ShareRole = 'owner'
  ): Promise<ViolinView> {
    return this.inTurn(async () => {
      for (;;) {
        const current = this.#parts.violins.findToChange(name, needed)
        const spec = await edit(current.spec as Spec, current)
        if (isDeepEqual(current.signedSpec, spec)) return this.#acknowledge(current)
        if (this.#isCurrent(current)) return this.#publish(current, { spec, ended: null })
      }
    })
  }

  /** Signs the current version of a VIOLIN again, on this host. Throws as {@link change}. */
  signAgain(id: ViolinId): Promise<ViolinView> {
    return this.inTurn(() => {
      const current = this.#parts.violins.findOwned(id)
      return this.#publish(current, { spec: current.spec as Spec, ended: null })
    })
  }

  /** Makes this host an owner of a shared VIOLIN, with the key of a lost host that is one. Throws as {@link change}. */
  inherit(id: ViolinId, lostHost: Signer): Promise<ViolinView | null> {
    return this.inTurn(async () => {
      const { host, records, violins } = this.#parts
      const before = records.view.violins.get(id)
      if (before?.sharing == null || before.spec === null || violins.isMine(before)) return null
      const lost = { host: hostIdOf(lostHost.publicKey), keys: [] }
      if (!may(before, records.view, lost, 'owner') || !keepsAlive(before, lost.host)) return null
      const shared = { id, founders: before.founding.owners, roles: before.sharing.roles }
      const grants = withRole(shared, lostHost, host.identity.id, 'owner')
      const roles = grants === null ? shared.roles : resolveRoles(shared.founders, grants)
      await records.consents.set(id, consentTo(roles.grants.get(host.identity.id)))
      return this.#publish(before, { spec: before.spec as Spec, ended: null }, grants ?? undefined)
    })
  }

  /** Signs a version with other grants. Throws ViolinError as {@link change}. */
  grant(
    id: ViolinId,
    grantsOf: (violin: ViolinView) => readonly Grant[]
  ): Promise<{ readonly before: ViolinView; readonly violin: ViolinView }> {
    return this.inTurn(async () => {
      const before = this.#parts.violins.findOwned(id)
      const violin = await this.#publish(before, { spec: before.spec as Spec, ended: null }, grantsOf(before))
      return { before, violin }
    })
  }

  /** Signs the current state of a shared VIOLIN again if `isNeeded`; returns whether it did. Throws ViolinError. */
  copy(id: ViolinId, isNeeded: (violin: ViolinView) => boolean): Promise<boolean> {
    return this.inTurn(async () => {
      const { host, records } = this.#parts
      const violin = records.view.violins.get(id)
      if (violin?.sharing == null || !isNeeded(violin)) return false
      this.#assertOwnerValid(violin)
      const { signer } = signingKeyFor(host.ownerKeys, violin)
      await records.publish(draftCopy(this.#draftParts, violin, violin.sharing), signer)
      return true
    })
  }

  /**
   * Returns the current version of a VIOLIN, for a command that waits for its own: hosts report only their latest version.
   * Throws as {@link assertCurrent}.
   */
  latest(signed: ViolinView): ViolinView {
    this.assertCurrent(signed)
    return this.#parts.records.view.violins.get(signed.id) ?? signed
  }

  /** Throws ViolinError `refused` if another host replaced the change of this version, or deleted the VIOLIN. */
  assertCurrent({ id, record, hash, sharing }: ViolinView): void {
    const now = this.#parts.records.view.violins.get(id)
    if (now === undefined || now.hash === hash) return
    if (now.spec === null) throw conflictError(now)
    if (now.sharing === null) {
      if (!isBasedOn(now.record, signedVersionOf(record))) throw conflictError(now)
      return
    }
    const self = this.#parts.host.identity.id
    const known = sharing === null ? [] : lostParts(sharing, self)
    const lost = lostParts(now.sharing, self).filter((part) => !known.includes(part))
    if (lost.length > 0)
      throw new ViolinError(
        'refused',
        describeLostParts('this host', lost),
        `see \`violin show ${now.name}\``
      )
  }

  /**
   * Returns whether a version is still the current one. Another host with this owner's key may have signed a later
   * version meanwhile.
   */
  #isCurrent({ id, hash }: ViolinView): boolean {
    return this.#parts.records.view.violins.get(id)?.hash === hash
  }

  /** Accepts the current version: the loss of a version that was signed here is no longer reported. */
  #acknowledge(violin: ViolinView): ViolinView {
    this.#parts.records.superseded.acknowledge(violin)
    return violin
  }

  /** Plans the changes for a topology, and signs the new version. */
  #sign(
    opened: OpenedTopology,
    update: boolean
  ): Promise<{ readonly planned: Planned; readonly violin: ViolinView }> {
    const { topology } = opened
    return this.inTurn(async () => {
      for (;;) {
        const planned = await this.#resolve(opened, update)
        const { existing } = planned
        const spec = await this.#nextSpec(topology, planned)
        if (existing !== null && isDeepEqual(existing.spec, spec))
          return { planned, violin: this.#acknowledge(existing) }
        if (
          existing === null ? this.#planner.findExisting(topology.name) !== null : !this.#isCurrent(existing)
        )
          continue
        const violin = await this.#publish(existing, {
          spec,
          ended: null
        })
        const others = new Set(
          existing === null || update ? [] : this.#defined.others(existing).map(({ name }) => name)
        )
        const started = startedBy(planned.changes)
        await this.#defined.update(violin, (name) => started.has(name) || !others.has(name))
        return { planned, violin }
      }
    })
  }

  /** Runs changes one at a time, because the later of two changes to the same version would discard the earlier one. */
  inTurn<T>(work: () => Promise<T>): Promise<T> {
    return this.#queue.run(work)
  }

  /**
   * Returns the spec to sign. Failed entities get a new generation, so that they are retried, beginning with their first
   * host. Entities with `after:` wait for those that do not run yet.
   */
  async #nextSpec(topology: Topology, { existing, spec, changes, away }: Planned): Promise<Spec> {
    const statuses = existing === null ? new Map() : await this.#parts.violins.statusesOf(existing)
    const states = new Map(
      existing === null
        ? []
        : spec.entities.map((entity) => [entity.name, entityState(existing, entity, statuses).state])
    )
    const starting = new Set(startedBy(changes))
    const entities = spec.entities.map((entity): SpecEntity => {
      const state = states.get(entity.name)
      if (state !== 'failed' && state !== 'refused') return entity
      starting.add(entity.name)
      return { ...entity, generation: entity.generation + 1 }
    })
    const isRunning = (name: string): boolean => states.get(name) === 'running'
    return withStartOrder({ ...spec, entities }, topology, {
      former: existing?.spec ?? null,
      starting,
      away,
      isRunning
    })
  }

  /**
   * Deletes a VIOLIN permanently; reports the progress until no reachable host runs any part of it. `isLeaving`: this
   * host leaves the mesh afterwards, so other members also keep the deletion for hosts that are disconnected.
   */
  async *delete(name: string, timeoutMs: number, isLeaving = false): AsyncGenerator<Progress, void, void> {
    const deadline = AbortSignal.timeout(timeoutMs)
    // Runs in turn with changes, because a simultaneous change would sign another body for the same version.
    const { violin, deletionHolders, end } = await this.inTurn(async () => {
      const backup = await this.#parts.host.lastBackup()
      const violin = this.#parts.violins.findOwned(name)
      const hosts = namedHosts(violin.spec as Spec)
      // If no other host knew of the deletion, the recovery file would bring the VIOLIN back.
      const isOnlyHere = violin.holders.size === 1 && backup?.violins.includes(violin.id) === true
      const deletionHolders =
        isOnlyHere || (isLeaving && this.#isAnyAway(hosts)) ? this.#deletionHolders(hosts) : []
      const ended = { name: violin.name, hosts: [...new Set([...hosts, ...deletionHolders])] }
      const end = await this.#publish(violin, { spec: null, ended })
      await this.#defined.update(end, () => false)
      await this.labs.forget(end.id)
      await this.#checks.update(end.id, undefined)
      return { violin, deletionHolders, end }
    })
    yield { kind: 'step', text: 'the deletion is stored' }
    const names = deletionHolders.map((host) => this.#parts.peers.nameOf(host)).join(', ')
    const noHolders = `no other member can pass on the deletion; stop it there with \`violin refuse ${violin.name}\``
    yield* this.distribute(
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

  /** Sends the records to the holders of a version and of the previous version; reports hosts that were not reached. */
  async *distribute(
    violin: ViolinView,
    before: ViolinView | null = null,
    later = 'it gets the version when it is reachable again'
  ): AsyncGenerator<Progress, void, void> {
    const hosts = directRecipients(violin, before?.holders ?? null, this.#parts.host.identity.id)
    const signal = answerTimeout(distributeTimeoutMs)
    const failures = await Promise.all(
      hosts
        .filter((host) => this.#parts.peers.stateOf(host) !== 'left')
        .map(async (host) => {
          // The creator of a shared VIOLIN stays a holder for ever.
          if (this.#parts.peers.isRevoked(host))
            return violin.sharing !== null && host === violin.ownerHost
              ? null
              : `${this.#parts.peers.nameOf(host)} does not get the version: it was revoked`
          try {
            await this.#parts.peers.connect(host)
            await this.#parts.records.sync.run(host, [violin.id], signal)
            return null
          } catch (error: unknown) {
            return `${this.#parts.peers.nameOf(host)} did not get the version: ${errorData(error).message}; ${later}`
          }
        })
    )
    for (const text of failures) if (text !== null) yield { kind: 'warning', text }
  }

  /** Sends a version to all holders, and logs those that receive it only later. */
  async distributeInBackground(violin: ViolinView): Promise<void> {
    for await (const progress of this.distribute(violin))
      if (progress.kind === 'warning') this.#parts.eventLog.add('not-told', violin, progress.text)
  }

  /** Throws ViolinError `revoked` if members reject records that this owner signs. */
  #assertOwnerValid(violin: ViolinView | null): void {
    const { chain } = signingKeyFor(this.#parts.host.ownerKeys, violin)
    const ownerError = ownerRevocationError({ ownerChain: chain }, this.#parts.records)
    if (ownerError !== null) throw ownerError
  }

  #resolve(opened: OpenedTopology, update: boolean): Promise<Planned> {
    const existing = this.#planner.findExisting(opened.topology.name)
    this.#assertOwnerValid(existing)
    return this.#planner.resolve(opened, existing, update)
  }

  /** Permits a shared VIOLIN to use the images that this host puts into it: at first all, then those of each change. */
  #shareImages({ id, spec: former, sharing }: ViolinView, spec: Spec | null): Promise<void> {
    const imagesOf = (one: Spec | null): ImageHash[] => [
      ...(one?.entities.flatMap(({ image }) => image.hash ?? []) ?? []),
      ...fileSetsOf(one)
    ]
    const known = new Set(sharing === null ? [] : imagesOf(former))
    return this.#parts.images.share(id, new Set(imagesOf(spec).filter((image) => !known.has(image))))
  }

  /** Signs and stores a version, or the deletion. Throws ViolinError `refused` if another version outranks it. */
  async #publish(
    before: ViolinView | null,
    content: Content,
    grants?: readonly Grant[]
  ): Promise<ViolinView> {
    this.#assertOwnerValid(before)
    const draft = draftVersion(this.#draftParts, before, content, grants)
    if (before !== null && draft.body.sharing !== undefined) await this.#shareImages(before, content.spec)
    const { signer } = signingKeyFor(this.#parts.host.ownerKeys, before)
    const record = await this.#parts.records.publish(draft, signer)
    const violin = this.#parts.records.view.violins.get(record.key as ViolinId) as ViolinView
    const isInForce = (violin.sharing?.records ?? [violin.record]).some(({ hash }) => hash === record.hash)
    if (!isInForce && content.spec !== null) throw conflictError(violin)
    if (before !== null && violin.sharing !== null && content.spec !== null) this.assertCurrent(before)
    const edits =
      before?.spec == null || violin.spec === null
        ? ''
        : summarizeEdit(before.spec, violin.spec, (entity) => publishedClaimHolder(before.runs, entity))
    this.#parts.eventLog.add(
      content.spec === null ? 'deleted' : before === null ? 'created' : 'changed',
      violin,
      `version ${violin.version} ${edits}`.trimEnd()
    )
    return violin
  }
}
