/** The guest images of this host: answers the commands about them, and provides those that entities need. */
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import { type ImageHash, tinyImage } from '#core/spec/image.ts'
import { imageNameOf, isDigestName, parseReference } from '#core/spec/image-reference.ts'
import type { ImageNeeds } from '#core/layout/placement/image-needs.ts'
import type { Programs } from '#core/layout/inits.ts'
import type { Limits } from '#core/layout/limits.ts'
import type { ViolinView } from '#core/records/view.ts'
import { usesImage } from '#core/run/image-access.ts'
import type { SpecEntity, TopologyEntity } from '#core/spec/spec.ts'
import type { ImageRow, Progress, RemovedImage } from '#api/results.ts'
import { cancellable } from '#api/cancellable.ts'
import { unpackedFolderName, UnpackedLayers } from '#images/layers/unpacked.ts'
import { keptDays, listPartials, type PartialImage, removePartial, sweepPartials } from '#images/partial.ts'
import type { PullProgress } from '#images/pull.ts'
import type { ImageStore } from '#images/store.ts'
import type { Store } from '#store/contract.ts'
import type { Settings } from '../local/settings.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { ImageExchange } from './image-exchange.ts'
import { ImageLookup } from './image-lookup.ts'
import { ImageOwners } from './image-owners.ts'
import { LatestProgress, progressText, shortHash, sizeText } from './image-progress.ts'
import { ImagePulls } from './image-pulls.ts'
import { declaredVolumes, imageWarnings, programsOf } from './image-warnings.ts'
import { QemuKernel } from './qemu-kernel.ts'
import { TopologyFiles } from './topology-files.ts'
import { type WantedImage, WantedImages } from './wanted-images.ts'

export interface ImagesParts extends HostParts<'mesh' | 'records' | 'peers' | 'eventLog'> {
  readonly store: ImageStore
  readonly database: Store
  /** The owner key of this host. */
  readonly owners: () => readonly PublicKey[]
  readonly settings: Pick<Settings, 'insecureRegistries'>
  readonly limits: () => Pick<Limits, 'imagesMiB' | 'publicImages'>
  /** Describes the checkpoints and the items of the trash that need an image. */
  readonly savedWith: (image: ImageHash) => Promise<string[]>
}

export class Images {
  readonly topologyFiles: TopologyFiles
  readonly qemuKernel: QemuKernel
  readonly #parts: ImagesParts
  readonly #store: ImageStore
  readonly #exchange: ImageExchange
  readonly #pulls: ImagePulls
  readonly #owners: ImageOwners
  readonly #wanted: WantedImages
  readonly #lookup: ImageLookup
  #changed: () => void = () => undefined

  constructor(parts: ImagesParts) {
    this.#parts = parts
    const { store, database, mesh, records, peers, eventLog, settings, limits } = parts
    const onChange = (): void => this.#changed()
    this.#store = store
    this.#exchange = new ImageExchange(parts.mesh, parts.store, {
      canFetch: (member, image) => this.#owners.canFetch(member, image)
    })
    this.#owners = new ImageOwners({
      store,
      database,
      records,
      onChange,
      owners: parts.owners,
      self: parts.mesh.self,
      publicImages: () => parts.limits().publicImages,
      showsImage: async (host, image) => {
        await parts.peers.connect(host).catch(() => undefined)
        return this.#exchange.showsImage(host, image)
      }
    })
    this.#pulls = new ImagePulls({ store, mesh, peers, exchange: this.#exchange })
    this.#lookup = new ImageLookup({ store, mesh, records, peers, settings, exchange: this.#exchange })
    this.#wanted = new WantedImages({
      store,
      eventLog,
      limits,
      onChange,
      pulls: this.#pulls,
      owners: this.#owners
    })
    this.topologyFiles = new TopologyFiles({
      store,
      records,
      eventLog,
      onChange,
      owners: this.#owners,
      checkDiskLimit: (bytes) => this.#wanted.checkDiskLimit(null, bytes)
    })
    this.qemuKernel = new QemuKernel(store, onChange)
    parts.mesh.on(({ kind }) => {
      if (kind === 'member-connected') this.#wanted.retryAll()
    })
  }

  /** Sets the function to call when an image is complete or its download progressed. */
  onChange(listener: () => void): void {
    this.#changed = listener
  }

  close(): void {
    this.#wanted.close()
    this.qemuKernel.close()
    this.#owners.close()
    this.#pulls.close()
  }

  /** Permits a shared VIOLIN to use images that this host's owner put into it. */
  async share(violin: ViolinId, images: Iterable<ImageHash>): Promise<void> {
    for (const image of images) await this.#owners.addShared(image, violin)
  }

  /** Returns the images of this host that have one of these names or references. */
  async findByName(wanted: readonly string[]): Promise<ReadonlyMap<string, ImageHash>> {
    const names = new Set(wanted)
    names.delete(tinyImage.name)
    const matches = await Promise.all(
      Array.from(names, async (name) => [name, await this.#store.find(imageNameOf(name))] as const)
    )
    return new Map(matches.flatMap(([name, hash]) => (hash === null ? [] : [[name, hash]])))
  }

  /** Returns the needs of those images that this host has, by their keys. Throws `store-damaged`. */
  async needsOf(
    images: Iterable<readonly [string, ImageHash | null]>
  ): Promise<ReadonlyMap<string, ImageNeeds>> {
    const all = new Map<string, ImageNeeds>()
    for (const [key, image] of images) {
      const needs = image === null ? undefined : await this.#store.needsOf(image)
      if (needs !== undefined) all.set(key, needs)
    }
    return all
  }

  /** As {@link WantedImages.set}. */
  setWanted(images: ReadonlyMap<ImageHash, WantedImage>): ReadonlyMap<ImageHash, string> {
    return this.#wanted.set(images)
  }

  /**
   * Returns whether a VIOLIN can use an image of this host. If it cannot, the listener of {@link onChange} is called
   * when this may have changed.
   */
  canUse(violin: ViolinView, image: ImageHash): boolean {
    return this.#owners.canUse(violin, image)
  }

  /** Returns whether a host has an image, and sends it to this one. */
  isOn(host: HostId, image: ImageHash): Promise<boolean> {
    return this.#exchange.showsImage(host, image)
  }

  /** Returns warnings about images that need more than the drivers of these entities give. */
  warningsOf(entities: readonly SpecEntity[]): string[] {
    return imageWarnings(this.#store, entities)
  }

  /** As {@link programsOf}. */
  programsOf(entities: readonly TopologyEntity[], images: ReadonlyMap<string, ImageHash>): Programs {
    return programsOf(this.#store, entities, images)
  }

  volumesOf(
    entities: readonly TopologyEntity[],
    images: ReadonlyMap<string, ImageHash>
  ): Map<string, readonly string[]> {
    return declaredVolumes(this.#store, entities, images)
  }

  async rows(): Promise<ImageRow[]> {
    const stored = await this.#store.list()
    const rows = stored.map((image): ImageRow => {
      const names = image.names.filter((name) => !isDigestName(name))
      return { ...image, names, usedBy: this.#usersOf(image.hash), reason: '' }
    })
    const partials = new Map((await listPartials(this.#store)).map((partial) => [partial.hash, partial]))
    const hashes = new Set([...this.#wanted.missing(), ...this.#pulls.images(), ...partials.keys()])
    for (const { hash } of stored) hashes.delete(hash)
    const incomplete = Array.from(hashes, (hash): ImageRow => ({
      hash,
      names: this.#namesOf(hash),
      bytes: null,
      files: null,
      usedBy: this.#usersOf(hash),
      reason: this.#wanted.find(hash)?.reason ?? this.#downloadState(hash, partials.get(hash) ?? null)
    }))
    return [...rows, ...incomplete]
  }

  /** Returns the names that waiting requests use for an image. */
  #namesOf(image: ImageHash): string[] {
    const wanted = this.#wanted.find(image)
    return [...new Set([...(wanted === undefined ? [] : [wanted.name]), ...this.#pulls.namesOf(image)])]
  }

  #downloadState(image: ImageHash, partial: PartialImage | null): string {
    const progress = this.#pulls.progressOf(image)
    if (this.#pulls.has(image))
      return progress === null ? 'downloading' : `downloading: ${sizeText(progress)}`
    const { bytes = 0, totalBytes = null } = partial ?? {}
    const position = totalBytes === null ? 'at the start' : `at ${sizeText({ bytes, totalBytes })}`
    return `download interrupted ${position}; resume it: violin image pull ${shortHash(image)}`
  }

  /**
   * Fetches an image from members, given by its hash or by its name on a member, and stores it under that name. Stops
   * when the caller ends the iteration.
   */
  pull(nameOrHash: string, from: string | undefined): AsyncIterableIterator<Progress> {
    return cancellable(({ signal }) => this.#runPull(nameOrHash, from, signal))
  }

  async *#runPull(
    nameOrHash: string,
    from: string | undefined,
    signal: AbortSignal
  ): AsyncGenerator<Progress, void, void> {
    const { image, name, host } = await this.#lookup.onMembers(nameOrHash, from, signal)
    const hosts = host === null ? [] : [host]
    const latest = new LatestProgress()
    const waiter = { name, onProgress: (progress: PullProgress) => latest.set(progress), signal }
    const done = this.#pulls.wait(image, hosts, waiter).finally(() => latest.end())
    // Prevent an unhandled rejection if the caller ends the iteration before `await done`.
    done.catch(() => undefined)
    for await (const progress of latest) yield { kind: 'step', text: progressText(image, progress) }
    await done
    await this.#owners.addOwn(image)
    if (name !== null) await this.#store.name(name, image)
    const reference = parseReference(nameOrHash) === null ? null : nameOrHash
    if (reference !== null) await this.#store.name(imageNameOf(reference), image)
    const provider = reference === null || host === null ? '' : `, from ${this.#parts.peers.nameOf(host)}`
    yield {
      kind: 'done',
      text: `${reference ?? name ?? 'the image'} (${shortHash(image)}) is on this host${provider}`
    }
    this.#changed()
  }

  /** Removes an image that no known VIOLIN and no saved state needs, or the partial image of an interrupted pull. Throws ViolinError. */
  async remove(word: string): Promise<RemovedImage> {
    const image = await this.#lookup.onThisHost(word)
    const names = (await this.#store.namesOf(image)).filter((name) => !isDigestName(name))
    const saved = await this.#parts.savedWith(image)
    const users = this.#usersOf(image)
    if (users.length > 0)
      throw new ViolinError(
        'refused',
        `${word} is used by ${users.join(', ')}`,
        'delete them first, or change their image'
      )
    if (saved.length > 0)
      throw new ViolinError(
        'refused',
        `${word} is needed by ${saved.join(', ')}`,
        'delete them first: `violin checkpoint --delete`, and then `violin trash empty`'
      )
    if (this.#pulls.has(image))
      throw new ViolinError('refused', `${word} is being downloaded`, 'cancel the download first: Ctrl-C')
    if (this.#store.has(image)) await this.#store.remove(image)
    await removePartial(this.#store, image)
    await this.#sweepLayers(Date.now())
    return { hash: image, names }
  }

  /** Removes the partial images of interrupted pulls that were not resumed for some days. */
  async sweep(nowMs: number): Promise<void> {
    const { eventLog } = this.#parts
    await this.topologyFiles.collect()
    await this.#sweepLayers(nowMs)
    const isUsed = (image: ImageHash): boolean => this.#pulls.has(image) || this.#wanted.has(image)
    try {
      for (const image of await sweepPartials(this.#store, nowMs, isUsed))
        eventLog.add(
          'image-dropped',
          null,
          `removed the partial image ${shortHash(image)}, whose download stopped ${keptDays} days ago`
        )
    } catch (error: unknown) {
      eventLog.add('image-not-dropped', null, errorData(error).message)
    }
  }

  async #sweepLayers(nowMs: number): Promise<void> {
    await new UnpackedLayers(this.#store.folder).sweep(nowMs).catch((error: unknown) => {
      const text = `an unused layer stays in the host's folder \`${unpackedFolderName}\`: ${errorData(error).message}`
      this.#parts.eventLog.add('image-not-dropped', null, text)
    })
  }

  /** Returns the names of the VIOLINs that use an image. */
  #usersOf(image: ImageHash): string[] {
    return [...this.#parts.records.view.violins.values()]
      .filter((violin) => usesImage(violin, image))
      .map(({ name }) => name)
  }
}
