/**
 * Tracks which owners' VIOLINs can use the images of this host. Because an image hash is not secret, an owner must
 * prove access to an image that this host stores for another owner: one of the owner's hosts must show the manifest.
 */
import type { HostId, PublicKey, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import {
  canFetchImage,
  canUseImage,
  type ImageOrigin,
  imageOwnerOf,
  usesImage
} from '#core/run/image-access.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { ImageStore } from '#images/store.ts'
import { asBytes } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'
import type { Records } from '../records/records.ts'

/** Delay before the owner's hosts are asked again, if none of them showed the image. */
const retryMs = 10_000

export interface ImageOwnersParts {
  /** Returns the owner keys of this host. */
  readonly owners: () => readonly PublicKey[]
  readonly self: HostId
  readonly store: ImageStore
  readonly database: Store
  readonly records: Pick<Records, 'view' | 'onChange'>
  readonly publicImages: () => readonly string[]
  /** Returns whether a host shows the manifest of an image. */
  readonly showsImage: (host: HostId, image: ImageHash) => Promise<boolean>
  /** Called when an owner can use a further image. */
  readonly onChange: () => void
}

export class ImageOwners {
  readonly #parts: ImageOwnersParts
  readonly #table: Table<string, Uint8Array>
  readonly #owners = new Map<ImageHash, Set<PublicKey>>()
  /** Checks by `IMAGE OWNER`. Null: the check is running; a timer: the pause after a failed check. */
  readonly #checks = new Map<string, NodeJS.Timeout | null>()
  #closed = false

  constructor(parts: ImageOwnersParts) {
    this.#parts = parts
    this.#table = new Table(parts.database, 'image-owners', asBytes)
    for (const [key] of this.#table.all()) {
      const [image, owner] = key.split(' ') as [ImageHash, PublicKey]
      this.#ownersOf(image).add(owner)
    }
    // Check in advance: this host may have to take over an entity while the owner's hosts are unreachable.
    parts.records.onChange((changed) => {
      for (const { kind, key } of changed) {
        const violin = kind === 'violin' ? parts.records.view.violins.get(key as ViolinView['id']) : undefined
        for (const { hosts, image } of violin?.spec?.entities ?? [])
          if (violin !== undefined && image.hash !== null && hosts.includes(parts.self))
            this.canUse(violin, image.hash)
      }
    })
  }

  close(): void {
    this.#closed = true
    for (const timer of this.#checks.values()) if (timer !== null) clearTimeout(timer)
  }

  /** Returns whether a VIOLIN can use an image of this host now; otherwise asks its owner's hosts to show the image. */
  canUse(violin: ViolinView, image: ImageHash): boolean {
    const { owners, store } = this.#parts
    if (!store.has(image) || this.#ownersOf(image).has(imageOwnerOf(violin))) return true
    if (owners().includes(imageOwnerOf(violin))) {
      // If writing fails, as on a full disk, the entry is still in memory.
      this.#add(image, imageOwnerOf(violin)).catch(() => undefined)
      return true
    }
    const key = `${image} ${imageOwnerOf(violin)}`
    if (!this.#checks.has(key)) {
      this.#checks.set(key, null)
      this.#check(key, violin, image).catch(() => this.#pause(key))
    }
    return false
  }

  /** Returns whether a member can fetch an image from this host. */
  async canFetch(member: HostId, image: ImageHash): Promise<boolean> {
    const violins = [...this.#parts.records.view.violins.values()]
    return canFetchImage(member, image, violins, await this.#originOf(image))
  }

  /** Stores which owners can use an image that was fetched for their VIOLINs. */
  async addFetched(image: ImageHash): Promise<void> {
    const violins = [...this.#parts.records.view.violins.values()]
    const origin = await this.#originOf(image)
    for (const violin of violins)
      if (usesImage(violin, image) && canUseImage(imageOwnerOf(violin), image, violins, origin))
        await this.#add(image, imageOwnerOf(violin))
  }

  /** Stores that the operator of this host pulled an image. */
  async addOwn(image: ImageHash): Promise<void> {
    for (const owner of this.#parts.owners()) await this.#add(image, owner)
  }

  /** Stores that this host's owner put an image into a shared VIOLIN. */
  async addShared(image: ImageHash, violin: ViolinId): Promise<void> {
    await this.#add(image, violin as string as PublicKey)
  }

  /** Forgets the owners of a removed image. */
  async forget(image: ImageHash): Promise<void> {
    const changes = Array.from(this.#ownersOf(image), (owner) =>
      this.#table.change(`${image} ${owner}`, undefined)
    )
    this.#owners.delete(image)
    await this.#parts.database.write(changes, { sync: false })
  }

  async #check(key: string, violin: ViolinView, image: ImageHash): Promise<void> {
    const { records, showsImage, onChange } = this.#parts
    const canUse = canUseImage(
      imageOwnerOf(violin),
      image,
      records.view.violins.values(),
      await this.#originOf(image)
    )
    let isShown = canUse
    for (const host of violin.ownerHosts) isShown ||= await showsImage(host, image)
    if (isShown && !this.#closed) {
      await this.#add(image, imageOwnerOf(violin))
      this.#checks.delete(key)
      return onChange()
    }
    this.#pause(key)
  }

  /** Permits a new check some time after a failed one. */
  #pause(key: string): void {
    if (this.#closed) return
    const timer = setTimeout(() => {
      this.#checks.delete(key)
      this.#parts.onChange()
    }, retryMs)
    this.#checks.set(key, timer)
  }

  async #originOf(image: ImageHash): Promise<ImageOrigin> {
    const { store, publicImages } = this.#parts
    const matches = await Promise.all(publicImages().map((word) => store.match(word)))
    const isOwn = (await store.namesOf(image)).length > 0
    const owners = new Set(this.#ownersOf(image))
    // The image was built here, so the operator's own VIOLINs can use it.
    if (isOwn) for (const owner of this.#parts.owners()) owners.add(owner)
    return {
      isPublic: matches.flat().some(({ hash }) => hash === image),
      isOwn,
      owners
    }
  }

  async #add(image: ImageHash, owner: PublicKey): Promise<void> {
    this.#ownersOf(image).add(owner)
    await this.#table.set(`${image} ${owner}`, new Uint8Array(0))
  }

  #ownersOf(image: ImageHash): Set<PublicKey> {
    return this.#owners.getOrInsert(image, new Set())
  }
}
