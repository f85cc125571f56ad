/** Answers the dry runs of members and of this host. */
import { once } from 'node:events'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Space } from '#core/files/needed-space.ts'
import { ownsViolin } from '#core/files/trash.ts'
import { isOperatorsDoor, newOwnerRefusal, refusals, type ResourceClaim } from '#core/layout/limits.ts'
import { lossAtRefusal } from '#core/plan/plan.ts'
import { hostAsOwner, ownersOf } from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { KernelGaps } from '#core/run/kernel-needs.ts'
import type { RefusedValues } from '#core/run/kernel-settings/refusals.ts'
import { findMemoryLimitGap } from '#core/run/unlimited-memory.ts'
import { isNamespace } from '#core/spec/drivers.ts'
import { kernelImageName } from '#core/spec/image.ts'
import { kernelFeatures } from '#core/spec/kernel-features.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import {
  type Evictions,
  type FileEntry,
  noEvictions,
  type TrashForecast
} from '../../files/trash-forecast.ts'
import type { Images } from '../../images/images.ts'
import type { HostParts } from '../../peers/host-parts.ts'
import { probeKernel, probeSettings } from '../../peers/kernel-probe.ts'
import type { Loads } from '../../peers/loads.ts'
import type { Reconciler } from '../../runtime/reconciler.ts'
import { groupSupport } from '../../slices/control-groups.ts'
import type { Violins } from '../../status/violins.ts'
import {
  type Answer,
  dryRunProtocol,
  type Part,
  partTimeoutsMs,
  type PlannedEntity,
  type Question
} from './protocol.ts'

export interface ServerParts extends HostParts<'host' | 'records' | 'mesh' | 'slices' | 'settings'> {
  readonly loads: Pick<Loads, 'localClaims'>
  readonly violins: Pick<Violins, 'fullName'>
  readonly reconciler: Pick<Reconciler, 'displacedBy'>
  readonly images: Pick<Images, 'findByName'>
  readonly trashForecast: TrashForecast
}

export class DryRunServer {
  readonly #parts: ServerParts
  readonly #self: HostId
  readonly #probeKernel = reusing(5_000, () => probeKernel().catch(() => []))
  readonly #probeSettings = reusing(1_000, () => probeSettings().catch(() => ({})))
  readonly #probeGroups = reusing(5_000, async () => ({ gap: findMemoryLimitGap(groupSupport()) }))

  constructor(parts: ServerParts) {
    this.#parts = parts
    this.#self = parts.host.identity.id
    dryRunProtocol.serve(parts.mesh, (question, from) => this.answer(question, from))
  }

  async answer(question: Question, from: HostId): Promise<Answer> {
    const { violin } = question
    // A part that fails or is late must not withhold the others.
    const inTime = <T>(part: Part, work: Promise<T>): Promise<T | undefined> => {
      const late =
        from === this.#self ? [] : [once(answerTimeout(partTimeoutsMs[part]), 'abort').then(() => undefined)]
      return Promise.race([work.catch(() => undefined), ...late])
    }
    const [trash, space, kernelGaps, kernelSettings, memoryLimits] = await Promise.all([
      question.trash && inTime('trash', this.#evictions(violin, question.trash, from)),
      question.space && inTime('space', this.#space(violin, from)),
      question.kernelGaps && inTime('kernelGaps', this.#kernelGaps()),
      question.kernelSettings && inTime('kernelSettings', this.#refusedSettings()),
      question.memoryLimits && inTime('memoryLimits', this.#probeGroups())
    ])
    return {
      ...(question.entities && { entities: this.#admit(this.#claimOf(violin, question.entities, from)) }),
      ...(question.owner && { owner: { refusal: this.#ownerRefusal(violin, question.owner, from) } }),
      ...(trash && { trash }),
      ...(space && { space }),
      ...(kernelGaps && { kernelGaps }),
      ...(kernelSettings && { kernelSettings }),
      ...(memoryLimits && { memoryLimits })
    }
  }

  #viewOf(violin: ViolinId | null): ViolinView | undefined {
    return violin === null ? undefined : this.#parts.records.view.violins.get(violin)
  }

  #claimOf(violin: ViolinId | null, entities: readonly PlannedEntity[], from: HostId): ResourceClaim {
    const { host, records } = this.#parts
    const known = this.#viewOf(violin)
    const owner = records.view.members.get(from)?.body.owner?.key
    const isSharedOwner = known?.sharing != null && known.ownerHosts.includes(from)
    return {
      violin: violin ?? ('' as ViolinId),
      owners: known?.founding.owners ?? (owner === undefined ? [] : [owner]),
      ownerHost: from,
      self: this.#self,
      ...(isSharedOwner && ownersOf(known, records.view, this.#self)),
      unjailedOn: host.runsWithoutJail() ? this.#self : undefined,
      entities: entities.map(({ jetway, ...rest }) => (jetway === null ? rest : { ...rest, jetway }))
    }
  }

  #admit(claim: ResourceClaim): NonNullable<Answer['entities']> {
    const { loads, settings, reconciler, violins } = this.#parts
    const others = loads.localClaims().filter(({ violin }) => violin !== claim.violin)
    const running = others.map((other) => ({ ...other, running: true }))
    const reasons = refusals([...running, claim], settings.limits).get(claim.violin) ?? []
    const displaced = reconciler.displacedBy(claim).flatMap(({ violin, entity: name }) => {
      const view = this.#viewOf(violin)
      const entity = findByName(view?.spec?.entities ?? [], name)
      if (view === undefined || entity === undefined) return []
      return { name: `${violins.fullName(view)}/${name}`, loss: lossAtRefusal(entity) }
    })
    return { refused: Array.from(reasons, ([name, reason]) => ({ name, reason })), displaced }
  }

  async #evictions(id: ViolinId | null, files: readonly FileEntry[], from: HostId): Promise<Evictions> {
    return id !== null && this.#isOwner(id, from)
      ? this.#parts.trashForecast.evictionsOf(id, files)
      : noEvictions
  }

  async #space(id: ViolinId | null, from: HostId): Promise<Space | undefined> {
    const { trashForecast, settings } = this.#parts
    if (id === null || !this.#isOwner(id, from)) return undefined
    return { ...(await trashForecast.spaceFor(id)), limitMiB: settings.keptMiB }
  }

  #isOwner(id: ViolinId, host: HostId): boolean {
    return host === this.#self || ownsViolin(this.#parts.records.view, host, { id, keys: [], hosts: [] })
  }

  #ownerRefusal(id: ViolinId | null, owner: HostId, from: HostId): string | null {
    const { records, slices, settings } = this.#parts
    const self = this.#self
    const violin = this.#viewOf(id)
    if (violin === undefined || (from !== self && !violin.ownerHosts.includes(from))) return null
    const here = (violin.spec?.entities ?? []).filter(({ hosts }) => hosts.includes(self))
    const jetways = here.flatMap(({ jetway }) => (jetway?.enabled === true ? [jetway] : []))
    const added = owner === self ? [] : [hostAsOwner(violin, records.view, owner)]
    const unjailedOn = slices.isUnjailed(violin.id) ? self : undefined
    const lendsNothing = unjailedOn === undefined && here.length > 0 && here.every(isOperatorsDoor)
    const limits = lendsNothing ? { ...settings.limits, allow: null } : settings.limits
    const owners = { ...ownersOf(violin, records.view, self), unjailedOn }
    return newOwnerRefusal(owners, added, jetways, limits, here.some(isNamespace))
  }

  async #kernelGaps(): Promise<KernelGaps> {
    const { host, images } = this.#parts
    const netns = host.missingDrivers().has('netns') ? [] : await this.#probeKernel()
    const hasBuiltKernel = (await images.findByName([kernelImageName])).size > 0
    const uml = Object.entries(kernelFeatures).flatMap(([name, { needsBuiltKernel }]) =>
      needsBuiltKernel === true && !hasBuiltKernel ? [name] : []
    )
    return { netns, uml, hasBuiltKernel }
  }

  async #refusedSettings(): Promise<RefusedValues> {
    return this.#parts.host.missingDrivers().has('netns') ? {} : this.#probeSettings()
  }
}

/** Reuses the result of a probe for some time, so that members cannot start probes at any rate. */
function reusing<T>(reuseMs: number, probe: () => Promise<T>): () => Promise<T> {
  let last: { readonly atMs: number; readonly result: Promise<T> } | null = null
  return () => {
    if (last === null || performance.now() - last.atMs > reuseMs)
      last = { atMs: performance.now(), result: probe() }
    return last.result
  }
}
