/** Requests the images and files that entities need, and keeps an entity from its slice until they are on this host. */
import { findByName } from '#core/base/find-by-name.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { acceptsSeed, awaitsFetch } from '#core/files/carried-files.ts'
import { fileSetsNeededOn } from '#core/run/image-access.ts'
import type { DesiredViolin, LocalPart } from '#core/run/reconcile.ts'
import type { ImageHash } from '#core/spec/image.ts'
import { survivesHost } from '#core/spec/spec.ts'
import { storedContentsOf } from '#core/spec/stored-files.ts'
import type { KeptFiles } from '../files/kept-files.ts'
import type { MovedFiles } from '../files/moved-files.ts'
import type { PlannedRestarts } from '../files/planned-restarts.ts'
import type { SharedFiles } from '../files/shared-files.ts'
import type { Images } from '../images/images.ts'
import type { WantedImage } from '../images/wanted-images.ts'
import type { Host } from '../peers/host.ts'
import type { Slices } from '../slices/slices.ts'
import type { Claims } from './claims.ts'
import type { RunningViolins } from './running-violins.ts'
import { sentenceOf } from '#core/base/diagnosis.ts'
import { renewalNeeded } from '#core/spec/releases.ts'
import { lackOfPreviousRelease } from '#core/spec/new-features.ts'
import { isPreviousSlice } from '../peers/older-host.ts'
import type { Binds } from '../files/binds.ts'

const movesLater = 'it moves when the machines of its `after:` run'

interface ReadinessParts {
  readonly host: Host
  readonly slices: Pick<Slices, 'get'>
  readonly claims: Claims
  readonly violins: RunningViolins
  readonly images: Pick<Images, 'setWanted' | 'canUse' | 'topologyFiles' | 'qemuKernel'>
  readonly movedFiles: MovedFiles
  readonly restarts: PlannedRestarts
  readonly keptFiles: KeptFiles
  readonly binds: Binds
  readonly sharedFiles: SharedFiles
  /** Configurations that are on their way to a slice. */
  readonly configuring: ReadonlyMap<ViolinId, LocalPart>
}

/** A VIOLIN, and its part on this host according to the record. */
interface Assigned {
  readonly violin: ViolinView
  readonly part: LocalPart | null
}

export class Readiness {
  readonly #parts: ReadinessParts

  constructor(parts: ReadinessParts) {
    this.#parts = parts
  }

  /** Returns the parts with only those entities that can run now. The others become pending, each with its reason. */
  restrict(assigned: readonly Assigned[]): DesiredViolin[] {
    const missing = this.#parts.images.setWanted(this.#wantedImages(assigned))
    return assigned.map(({ violin, part }) => ({
      violin: violin.id,
      // The files of an awaited slice must stay as they are, because any of its machines may run.
      part:
        part === null || this.#parts.slices.get(violin.id)?.isAwaited === true
          ? part
          : this.#readyToStart(violin, this.#withFiles(violin, part, missing), missing),
      deleted: violin.spec === null
    }))
  }

  /** Returns the images of entities that do not run yet, and the files that this host needs now or after a failover. */
  #wantedImages(assigned: readonly Assigned[]): Map<ImageHash, WantedImage> {
    const images = new Map<ImageHash, WantedImage>()
    const self = this.#parts.host.identity.id
    for (const { violin, part } of assigned) {
      const hosts = [violin.ownerHost, ...violin.holders].filter((host) => host !== self)
      for (const { name, image } of part?.entities ?? [])
        if (image.hash !== null && !this.#parts.violins.isRunning(violin.id, name))
          images.set(image.hash, { name: image.name, hosts })
      const sets = fileSetsNeededOn(self, violin)
      const spares =
        violin.spec?.entities.filter((one) => survivesHost(one) && one.hosts.includes(self)) ?? []
      if (sets.size + spares.length === 0 || this.#parts.claims.refusesMachinesOf(violin)) continue
      // Only the host that fails may have the image of a machine whose files are copied.
      for (const { name, image } of spares) {
        if (image.hash === null || this.#parts.violins.isRunning(violin.id, name)) continue
        images.set(image.hash, { name: image.name, hosts })
        this.#parts.images.canUse(violin, image.hash)
      }
      for (const set of sets) {
        images.set(set, { name: violin.name, hosts, isFileSet: true })
        // Checks the owner's access now: the owner's hosts may be unreachable at a failover.
        this.#parts.images.canUse(violin, set)
      }
    }
    return images
  }

  /**
   * Returns the configuration without entities whose files of the topology are missing. A machine that runs stays as it is,
   * also until it is copied for a restart. The configuration then keeps its former version.
   */
  #withFiles(violin: ViolinView, part: LocalPart, missing: ReadonlyMap<ImageHash, string>): LocalPart {
    const problemOf = (entity: LocalPart['entities'][number]): string | null => {
      const { fileSets } = entity
      if (fileSets === undefined) return null
      return (
        fileSets.flatMap((set) => missing.get(set) ?? [])[0] ??
        this.#parts.images.topologyFiles.problemOf(violin, fileSets) ??
        'reading its files'
      )
    }
    const staying = new Map<string, string>()
    const entities = part.entities.flatMap((entity) => {
      const problem = problemOf(entity)
      if (problem === null) {
        const delay = this.#restartDelay(violin, entity)
        if (delay === null) return entity.stopped === true ? [] : [entity]
        // The machines of its `after:` count as running only with the new version.
        if (delay !== movesLater) staying.set(entity.name, delay)
        return [unchanged(entity)]
      }
      if (!this.#parts.violins.isRunning(violin.id, entity.name)) {
        this.#parts.violins.setPending(violin.id, entity, problem)
        return []
      }
      staying.set(entity.name, problem)
      return [entity]
    })
    const [reason] = staying.values()
    this.#parts.violins.setDelay(violin.id, reason === undefined ? '' : `it runs as before: ${reason}`)
    if (reason === undefined) return { ...part, entities }
    const version = this.#parts.violins.get(violin.id)?.part?.version ?? 0
    return {
      ...part,
      entities,
      version,
      hash: `${part.hash} without the files of ${[...staying.keys()].join()}`
    }
  }

  #restartDelay(violin: ViolinView, entity: LocalPart['entities'][number]): string | null {
    const { host, violins, restarts, keptFiles, configuring } = this.#parts
    const { state, run } = violins.get(violin.id)?.entities.get(entity.name) ?? {}
    if (state !== 'running' || run === undefined) return null
    if (run.keptSince === undefined && awaitsFetch(entity, host.identity.id, entity.claim))
      return entity.stopped === true ? movesLater : `${entity.name} moves to another host`
    const needsSeed = run.keptSince === undefined && acceptsSeed(entity)
    const keptReason = needsSeed ? keptFiles.waitsFor(violin, entity, true) : null
    if (keptReason !== null) return `${entity.name} does not restart yet: ${keptReason}`
    // No step starts beside one that is under way. That one may stop the machine, which a new copy would thaw.
    return configuring.has(violin.id) ? null : restarts.waitsFor(violin, entity, run)
  }

  /** Returns the configuration without entities whose image or files are missing, and sets their status to pending. */
  #readyToStart(violin: ViolinView, part: LocalPart, missing: ReadonlyMap<ImageHash, string>): LocalPart {
    const starting = this.#parts.configuring.get(violin.id)?.entities ?? []
    const ready = part.entities.filter((entity) => {
      const { name, image } = entity
      // The slice restarts a failed machine by itself, with the files that it has.
      const hasFiles =
        (this.#parts.violins.configured(violin.id, name) ?? findByName(starting, name)) !== undefined
      const isRunning = this.#parts.violins.isRunning(violin.id, name)
      const { run } = this.#parts.violins.get(violin.id)?.entities.get(name) ?? {}
      // It stays as it is, so it needs no kept files yet.
      if (isRunning && entity.fileSets !== undefined && run?.keptSince === undefined) return true
      const keptReason =
        this.#parts.keptFiles.waitsFor(violin, entity, isRunning || hasFiles) ??
        this.#parts.binds.waitsFor(violin, entity, isRunning)
      if (keptReason === null && isRunning) return true
      const imageReason = image.hash === null ? undefined : missing.get(image.hash)
      const canUse = image.hash === null || this.#parts.images.canUse(violin, image.hash)
      const reason =
        keptReason ??
        this.#renewalProblem(violin, entity) ??
        imageReason ??
        this.#parts.images.qemuKernel.waitsFor(entity) ??
        this.#largeFilesProblem(violin, entity) ??
        (canUse
          ? hasFiles
            ? null
            : (this.#parts.sharedFiles.waitsFor(violin, entity) ??
              this.#parts.movedFiles.waitsFor(violin, entity))
          : `waiting until its owner's host proves that it has the image ${image.name}`)
      if (reason === null) return true
      this.#parts.violins.setPending(violin.id, entity, reason)
      return false
    })
    return { ...part, entities: ready }
  }

  /** The slice would ignore a part of the machine's settings. */
  #renewalProblem({ id, name }: ViolinView, entity: LocalPart['entities'][number]): string | null {
    const { host, slices } = this.#parts
    const lack = lackOfPreviousRelease(entity)
    if (lack === null || !isPreviousSlice(slices.get(id))) return null
    return sentenceOf(renewalNeeded(name, host.identity.name, lack))
  }

  #largeFilesProblem(violin: ViolinView, entity: LocalPart['entities'][number]): string | null {
    if (storedContentsOf(entity).length === 0) return null
    const { fileSets = [] } = findByName(violin.spec?.entities ?? [], entity.name) ?? {}
    return this.#parts.images.topologyFiles.startProblemOf(violin, fileSets)
  }
}

/** A slice leaves a machine with `fileSets` as it is. */
function unchanged(entity: LocalPart['entities'][number]): LocalPart['entities'][number] {
  return { ...entity, files: [], fileSets: [] }
}
