/**
 * Transfers images between hosts in compressed parts: the manifest and the pieces, of an image or of its layers. The receiver verifies each part with
 * hashes from the owner, so any member can send it.
 */
import { existsSync } from 'node:fs'
import { open, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { zstdCompress, zstdDecompress } from 'node:zlib'
import * as z from 'zod'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId } from '#core/base/ids.ts'
import {
  Extents,
  type ImageHash,
  imageHashOf,
  isImageHash,
  decodeManifest,
  layeredFormat,
  type LayerHash,
  pieceBytes
} from '#core/spec/image.ts'
import { layerLimits } from '#core/spec/layer.ts'
import { isDigestName } from '#core/spec/image-reference.ts'
import { layerFolder } from '#images/layers/stored.ts'
import { layerHashOf } from '#images/layers/writer.ts'
import type { FetchPart } from '#images/pull.ts'
import type { ImageStore, ImageMatch } from '#images/store.ts'
import { readExtents } from '#images/tree.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import { requestTimeout } from '#mesh/limits/request-timeout.ts'
import type { Mesh } from '#mesh/contract.ts'
import { crypto } from '../local/crypto.ts'
import { decodeJson, encodeJson, jsonProtocol } from '../local/wire.ts'

/** Time limit for one part. It permits paths with only 100 kB/s. */
const partTimeoutMs = 30_000
const lookupTimeoutMs = 3_000
/**
 * Size of the parts in which a long manifest is sent, compressed.
 */
const manifestPartBytes: number = 1792 * 1024
/** Maximum number of cached layouts of requested images. */
const maxLayouts = 4
/** Maximum number of images on a host that a name can match. */
const maxMatches = 8

const compress = promisify(zstdCompress)
const decompress = promisify(zstdDecompress)
const imageHash = z.string().refine(isImageHash)
const partRequest = z.strictObject({
  image: imageHash,
  /** A layer of that image; absent: the image itself. */
  layer: z.custom<LayerHash>((value) => typeof value === 'string' && hex256.test(value)).optional(),
  /** Null: the manifest. */
  piece: z.int().min(0).nullable(),
  /** Offset in the compressed manifest. */
  from: z.int().min(0).optional()
})
type PartRequest = z.infer<typeof partRequest>
/** Its answers are bytes. */
const partProtocol = jsonProtocol('image', partRequest, z.never())
const matchRequest = z.strictObject({ word: z.string().max(64) })
const imageMatches: z.ZodType<readonly ImageMatch[]> = z
  .array(z.strictObject({ hash: imageHash, name: z.string().max(64).nullable() }))
  .max(maxMatches)

const imageMeaningProtocol = jsonProtocol('image-meaning', matchRequest, imageMatches)

export interface ImageAccess {
  /** Returns whether a member may fetch an image, and find it by its name. */
  readonly canFetch: (member: HostId, image: ImageHash) => Promise<boolean>
}

export class ImageExchange {
  readonly #mesh: Mesh
  readonly #store: ImageStore
  readonly #layouts = new Map<ImageHash, Extents>()
  /** `MEMBER IMAGE` for each member that named the digest of a container image, and could pull it from its registry. */
  readonly #permitted = new Set<string>()

  constructor(mesh: Mesh, store: ImageStore, { canFetch }: ImageAccess) {
    this.#mesh = mesh
    this.#store = store
    mesh.serve('image', { maxRequestBytes: 1_024 }, async (body, from) => {
      const request = decodeJson(body, partProtocol.question, () => mesh.nameOf(from))
      const { image, layer, piece } = request
      if (!this.#permitted.has(`${from} ${image}`) && !(await canFetch(from, image)))
        throw new ViolinError(
          'refused',
          'the image is only for hosts of VIOLINs that use it',
          'ask the operator of the host to add it to publicImages in settings.json'
        )
      const packed = await compress(
        await (layer === undefined ? this.#readPart(image, piece) : this.#readLayerPart(image, layer, piece))
      )
      return piece === null ? packed.subarray(request.from ?? 0).subarray(0, manifestPartBytes) : packed
    })
    imageMeaningProtocol.serve(mesh, async ({ word }, from) => {
      const found: ImageMatch[] = []
      for (const one of await store.match(word)) {
        const isDigest = isDigestName(word) && one.name === word
        if (isDigest) this.#permitted.add(`${from} ${one.hash}`)
        if (isDigest || (await canFetch(from, one.hash))) found.push(one)
      }
      return found.slice(0, maxMatches)
    })
  }

  /** Returns the images that match a name, or the beginning of a hash, on a member. Throws ViolinError. */
  async matchesAt(host: HostId, word: string): Promise<readonly ImageMatch[]> {
    const signal = requestTimeout(this.#mesh, host, lookupTimeoutMs)
    const matches = await imageMeaningProtocol.ask(this.#mesh, host, { word }, signal)
    return matches.filter(({ hash, name }) => (name === null ? hash.startsWith(word) : name === word))
  }

  /** Returns whether a host can prove that it has an image, by sending its manifest and those of its layers. */
  async showsImage(host: HostId, image: ImageHash): Promise<boolean> {
    const ask = (layer?: LayerHash): Promise<Uint8Array> =>
      this.#requestPart(host, { image, layer, piece: null }, answerTimeout(partTimeoutMs))
    try {
      const bytes = await ask()
      if (imageHashOf(bytes, crypto) !== image) return false
      const manifest = decodeManifest(bytes)
      for (const { hash } of manifest.format === layeredFormat ? manifest.layers : [])
        if (layerHashOf(await ask(hash)) !== hash) return false
      return true
    } catch {
      return false
    }
  }

  /**
   * Returns a function that fetches parts of an image. It uses one host as long as that host sends valid data, then the
   * next host.
   */
  partFetcher(image: ImageHash, hosts: () => readonly HostId[]): FetchPart {
    const failedHosts = new Set<HostId>()
    return async (piece, isValid, signal, layer) => {
      for (;;) {
        signal.throwIfAborted()
        const host = hosts().find((one) => !failedHosts.has(one))
        if (host === undefined)
          throw new ViolinError(
            'image-missing',
            'no reachable member has it',
            'check with `violin image list` on other hosts'
          )
        const bytes = await this.#requestPart(host, { image, layer, piece }, signal).catch(() => null)
        if (bytes !== null && isValid(bytes)) return bytes
        signal.throwIfAborted()
        failedHosts.add(host)
      }
    }
  }

  async #requestPart(host: HostId, wanted: PartRequest, signal: AbortSignal): Promise<Uint8Array> {
    const request = (one: PartRequest): Promise<Uint8Array> => {
      const anySignal = AbortSignal.any([signal, answerTimeout(partTimeoutMs)])
      return this.#mesh.request(host, 'image', encodeJson(one), anySignal)
    }
    if (wanted.piece !== null) return decompress(await request(wanted), { maxOutputLength: pieceBytes })
    let packed = await request(wanted)
    for (
      let length = packed.length;
      length === manifestPartBytes && packed.length < layerLimits.manifestBytes;
    ) {
      const part = await request({ ...wanted, from: packed.length })
      packed = Buffer.concat([packed, part])
      length = part.length
    }
    return decompress(packed, { maxOutputLength: layerLimits.manifestBytes })
  }

  async #readPart(image: ImageHash, piece: number | null): Promise<Uint8Array> {
    const cachedLayout = piece === null ? undefined : this.#layouts.get(image)
    if (cachedLayout !== undefined && piece !== null)
      return readExtents(this.#store.rootOf(image), cachedLayout.ofPiece(piece))
    const stored = await this.#store.manifest(image)
    if (stored === null) throw missingError()
    if (piece === null) return stored.bytes
    if (stored.manifest.format === layeredFormat) throw missingError()
    const layout = new Extents(stored.manifest.entries)
    const [oldest] = this.#layouts.keys()
    if (this.#layouts.size >= maxLayouts && oldest !== undefined) this.#layouts.delete(oldest)
    this.#layouts.set(image, layout)
    return readExtents(this.#store.rootOf(image), layout.ofPiece(piece))
  }

  /** The right to fetch an image covers only the layers in its folder. */
  async #readLayerPart(image: ImageHash, layer: LayerHash, piece: number | null): Promise<Uint8Array> {
    const folder = layerFolder(this.#store.folderOf(image), layer)
    if (!existsSync(folder)) throw missingError()
    if (piece === null) return readFile(join(folder, 'manifest'))
    await using content = await open(join(folder, 'content'))
    const { buffer, bytesRead } = await content.read(
      Buffer.alloc(pieceBytes),
      0,
      pieceBytes,
      piece * pieceBytes
    )
    return buffer.subarray(0, bytesRead)
  }
}

function missingError(): ViolinError {
  return new ViolinError('image-missing', 'this host does not have the image', 'ask another member')
}
