/** Writes a new layer into the folder of an image. */
import { createHash } from 'node:crypto'
import { chmod, type FileHandle, mkdir, open, rename, rm, writeFile } from 'node:fs/promises'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type LayerHash, type LayerRef, pieceBytes } from '#core/spec/image.ts'
import { type Attributes, encodeLayer, inBlocks } from '#core/spec/layer.ts'
import { layerFolder } from './stored.ts'
import { entriesOf, type FileNode, type FolderNode } from './tree.ts'

const bufferBytes = 4 * pieceBytes

export class LayerWriter implements AsyncDisposable {
  readonly #image: string
  readonly #folder: string
  readonly #content: FileHandle
  readonly #buffer = Buffer.alloc(bufferBytes)
  readonly #pieces: Uint8Array[] = []
  #writtenBytes = 0
  #bufferedBytes = 0

  private constructor(image: string, folder: string, content: FileHandle) {
    this.#image = image
    this.#folder = folder
    this.#content = content
  }

  /** `image`: the staging folder of an image, which has one writer at a time. */
  static async open(image: string): Promise<LayerWriter> {
    const folder = join(image, 'new-layer')
    await mkdir(folder)
    return new LayerWriter(image, folder, await open(join(folder, 'content'), 'wx'))
  }

  /** Appends the data of a file to the content, and returns its node. */
  async addFile(
    attributes: Attributes,
    data: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  ): Promise<FileNode> {
    const at = this.#writtenBytes + this.#bufferedBytes
    for await (const chunk of data)
      for (let done = 0; done < chunk.length;) {
        if (this.#bufferedBytes === bufferBytes) await this.#flush()
        const part = chunk.subarray(done, done + bufferBytes - this.#bufferedBytes)
        this.#buffer.set(part, this.#bufferedBytes)
        this.#bufferedBytes += part.length
        done += part.length
      }
    const bytes = this.#writtenBytes + this.#bufferedBytes - at
    this.#buffer.fill(0, this.#bufferedBytes, inBlocks(this.#bufferedBytes))
    this.#bufferedBytes = inBlocks(this.#bufferedBytes)
    return { kind: 'file', attributes, source: '', at, bytes }
  }

  /** Completes the layer with the tree of its files. Throws RangeError if its manifest is too long. */
  async finish(root: FolderNode): Promise<LayerRef> {
    await this.#flush()
    const contentBytes = this.#writtenBytes
    const manifest = encodeLayer({ entries: entriesOf(root), contentBytes, pieces: this.#pieces })
    const hash = layerHashOf(manifest)
    await writeFile(join(this.#folder, 'manifest'), manifest)
    if (!existsSync(layerFolder(this.#image, hash))) await placeLayer(this.#folder, this.#image, hash)
    return { hash, contentBytes }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#content.close()
    await rm(this.#folder, { recursive: true, force: true })
  }

  async #flush(): Promise<void> {
    const bytes = this.#buffer.subarray(0, this.#bufferedBytes)
    const writing = this.#content.appendFile(bytes)
    for (let at = 0; at < bytes.length; at += pieceBytes)
      this.#pieces.push(sha256(bytes.subarray(at, at + pieceBytes)))
    await writing
    this.#writtenBytes += bytes.length
    this.#bufferedBytes = 0
  }
}

export function layerHashOf(manifest: Uint8Array): LayerHash {
  return sha256(manifest).toString('hex') as LayerHash
}

/** Moves the folder of a complete layer into that of an image. Slices can then read it, whatever the umask was. */
export async function placeLayer(folder: string, image: string, layer: LayerHash): Promise<void> {
  const layers = join(image, 'layers')
  await mkdir(layers, { recursive: true })
  for (const path of [layers, folder]) await chmod(path, 0o755)
  for (const name of ['manifest', 'content']) await chmod(join(folder, name), 0o444)
  await rename(folder, layerFolder(image, layer))
}

function sha256(bytes: Uint8Array): Buffer {
  return createHash('sha256').update(bytes).digest()
}
