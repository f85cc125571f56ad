/** Finds the image that a user names, on this host or on other members. */
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { type ImageHash, isImageHash, isImageHashStart } from '#core/spec/image.ts'
import { digestNameOf, imageNameOf, parseReference } from '#core/spec/image-reference.ts'
import { findRemoteImage } from '#images/container/registry.ts'
import { RegistrySession } from '#images/container/registry-session.ts'
import { listPartials } from '#images/partial.ts'
import type { ImageStore } from '#images/store.ts'
import type { Settings } from '../local/settings.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { findMember } from '../peers/peers.ts'
import type { ImageExchange } from './image-exchange.ts'
import { shortHash } from './image-progress.ts'

/** Time for a registry to tell the digest of an image. */
const registryTimeoutMs = 5_000

export interface ImageLookupParts extends HostParts<'mesh' | 'records' | 'peers'> {
  readonly store: ImageStore
  readonly exchange: ImageExchange
  readonly settings: Pick<Settings, 'insecureRegistries'>
}

/** An image that a member has. */
export interface MemberImage {
  readonly image: ImageHash
  /** Its name there; null: the user gave its hash. */
  readonly name: string | null
  /** The member that has it; null: any. */
  readonly host: HostId | null
}

export class ImageLookup {
  readonly #parts: ImageLookupParts

  constructor(parts: ImageLookupParts) {
    this.#parts = parts
  }

  /**
   * Finds an image on members by its hash, name or reference. `from`: only on this member. Throws ViolinError
   * `image-missing`, `ambiguous-name`, or the reason of an aborted signal.
   */
  async onMembers(text: string, from: string | undefined, signal: AbortSignal): Promise<MemberImage> {
    return this.#findAtMembers(await this.#nameAtMembers(text, from, signal), from)
  }

  /**
   * Finds a complete or partial image of this host by its name or the beginning of its hash. Throws `image-missing`,
   * `ambiguous-name`.
   */
  async onThisHost(word: string): Promise<ImageHash> {
    const nameOrHash = imageNameOf(word)
    const matches = await this.#parts.store.match(nameOrHash)
    const partials = isImageHashStart(nameOrHash) ? await listPartials(this.#parts.store) : []
    const hashes = new Set([
      ...matches.map(({ hash }) => hash),
      ...partials.map(({ hash }) => hash).filter((hash) => hash.startsWith(nameOrHash))
    ])
    const [image] = hashes
    if (image === undefined)
      throw new ViolinError('image-missing', `this host has no image ${word}`, 'see violin image list')
    if (hashes.size === 1) return image
    throw new ViolinError(
      'ambiguous-name',
      `${word} matches ${hashes.size} images`,
      `use the hash of one: ${[...hashes].join(', ')}`
    )
  }

  /**
   * Returns the name that members have for an image. For a container image it is that of the digest in the registry, so
   * that an older version of a tag is not taken. If `from` is given, or the registry cannot be reached, it is that of the
   * reference.
   */
  async #nameAtMembers(text: string, from: string | undefined, signal: AbortSignal): Promise<string> {
    const reference = parseReference(text)
    if (reference === null) return text
    if (from !== undefined || this.#parts.mesh.members().length === 0) return imageNameOf(text)
    try {
      const limited = AbortSignal.any([signal, AbortSignal.timeout(registryTimeoutMs)])
      const { insecureRegistries } = this.#parts.settings
      const session = new RegistrySession(reference, {
        insecureRegistries,
        env: process.env,
        isAnonymous: true
      })
      return digestNameOf((await findRemoteImage(session, limited)).digest)
    } catch (error: unknown) {
      signal.throwIfAborted()
      const { code } = errorData(error)
      // The user may reach the registry, with a login or a proxy that this daemon does not have.
      if (code === 'image-missing') throw error
      return imageNameOf(text)
    }
  }

  /** Finds an image by its hash, or by its name on members. Throws `image-missing`, `ambiguous-name`. */
  async #findAtMembers(nameOrHash: string, from: string | undefined): Promise<MemberImage> {
    const host = from === undefined ? null : findMember(from, this.#parts.records).id
    if (isImageHash(nameOrHash)) return { image: nameOrHash, name: null, host }
    const hosts = host === null ? this.#parts.mesh.members() : [host]
    const answers = await Promise.all(
      hosts.map(async (one) => {
        const matches = await this.#parts.exchange.matchesAt(one, nameOrHash).catch(() => [])
        return matches.map((match) => ({ one, ...match }))
      })
    )
    const candidates = answers.flat()
    const hashes = new Set(candidates.map(({ hash }) => hash))
    const first = candidates[0]
    if (first === undefined)
      throw new ViolinError(
        'image-missing',
        `no reachable member has an image ${nameOrHash} for this host`,
        nameOrHash === 'router'
          ? 'build it: violin image build router'
          : 'see `violin image list` there, and add the image to publicImages in its settings.json'
      )
    if (hashes.size > 1) {
      const choices = candidates.map(
        ({ one, hash }) => `${this.#parts.peers.nameOf(one)} (${shortHash(hash)})`
      )
      throw new ViolinError(
        'ambiguous-name',
        `members have ${hashes.size} different images named ${nameOrHash}`,
        `choose one with --from HOST: ${choices.join(', ')}`
      )
    }
    return { image: first.hash, name: first.name, host: first.one }
  }
}
