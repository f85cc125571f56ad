/** Writes a tree to the disk with its owners and modes, for overlays. copy-tree does that in a jail with only one folder. */
import { closeSync, constants, openSync, readSync } from 'node:fs'
import type { Attributes } from '#core/spec/layer.ts'
import { receiveTree, startInFolder } from '#process/copy/program.ts'
import { StreamWriter, streamWords } from '#process/copy/stream-writer.ts'
import { machineIds } from '#process/ids/subordinate-ids.ts'
import { type FileNode, type FolderNode, ofRoot, sortedChildren, type TreeNode } from './tree.ts'

export interface UnpackOptions {
  /** False: root owns all files. */
  readonly hasUsers: boolean
  /** Leaves out the attributes that the file system cannot store. The tree must have no whiteouts. */
  readonly isLenient: boolean
}

const types = {
  folder: constants.S_IFDIR,
  file: constants.S_IFREG,
  link: constants.S_IFLNK,
  pipe: constants.S_IFIFO,
  whiteout: constants.S_IFCHR
} as const
const dataBytes = 64 * 1_024

/** Creates the folder `name` in `folder`. The caller removes it after a failure. Throws ViolinError, and the system's errors. */
export async function unpackTree(
  root: FolderNode,
  folder: string,
  name: string,
  options: UnpackOptions
): Promise<void> {
  using encoder = new Encoder(options.hasUsers)
  const child = startInFolder(folder, [options.isLenient ? 'unpack' : 'create', name])
  await receiveTree(child, ReadableStream.from(encoder.frames(root)))
}

/** The format is that of process/copy/stream.h. */
class Encoder implements Disposable {
  readonly #hasUsers: boolean
  readonly #stream = new StreamWriter()
  /** The number of each node's first entry. */
  readonly #numbers = new Map<TreeNode, number>()
  #entries = 0
  /** The files of a layer have the same source, which stays open. */
  #source: { readonly path: string; readonly fd: number } | null = null

  constructor(hasUsers: boolean) {
    this.#hasUsers = hasUsers
  }

  *frames(root: FolderNode): Generator<Uint8Array> {
    yield* this.#entry(null, root)
    yield* this.#stream.end()
  }

  [Symbol.dispose](): void {
    if (this.#source !== null) closeSync(this.#source.fd)
    this.#source = null
  }

  *#entry(name: string | null, node: TreeNode): Generator<Uint8Array> {
    const stream = this.#stream
    const number = this.#entries++
    const first = node.kind === 'whiteout' ? number : this.#numbers.getOrInsert(node, number)
    stream.number(first === number ? types[node.kind] : streamWords.hardLink)
    if (name !== null) stream.text(Buffer.from(name, 'latin1'))
    if (first !== number) return stream.number(first)
    if (node.kind === 'folder') {
      for (const child of sortedChildren(node)) yield* this.#entry(...child)
      stream.number(streamWords.endOfFolder)
    } else if (node.kind === 'file') yield* this.#content(node)
    else if (node.kind === 'link') stream.text(Buffer.from(node.target, 'latin1'))
    // A whiteout is the device with these numbers.
    else stream.number(0, 0)
    this.#attributes(
      node.kind === 'whiteout' ? ofRoot(0) : node.attributes,
      node.kind === 'folder' && node.isOpaque
    )
    yield* stream.fullFrames()
  }

  *#content({ source, at, bytes }: FileNode): Generator<Uint8Array> {
    const isPatch = 0
    this.#stream.number(isPatch, bytes)
    for (let done = 0; done < bytes; done += dataBytes) {
      const length = Math.min(dataBytes, bytes - done)
      this.#stream.number(streamWords.newData, length)
      if (readSync(this.#open(source), this.#stream.reserve(length), 0, length, at + done) < length)
        throw new Error(`${source} is shorter than it was`)
      yield* this.#stream.fullFrames()
    }
  }

  #attributes({ uid, gid, mode, modified, capabilities }: Attributes, isOpaque: boolean): void {
    const stream = this.#stream
    // Root stands in for the ids that a machine lacks.
    stream.number(...[uid, gid].map((id) => (this.#hasUsers && id < machineIds ? id : 0)))
    if (capabilities !== undefined)
      stream.text(Buffer.from('security.capability'), Buffer.from(capabilities, 'hex'))
    if (isOpaque) stream.text(Buffer.from('user.overlay.opaque'), Buffer.from('y'))
    stream.number(0, mode, modified, 0, modified, 0)
  }

  #open(path: string): number {
    if (this.#source?.path === path) return this.#source.fd
    this[Symbol.dispose]()
    this.#source = { path, fd: openSync(path, constants.O_RDONLY | constants.O_NOFOLLOW) }
    return this.#source.fd
  }
}
