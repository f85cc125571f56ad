/**
 * Builds the tree of one layer from the entries of its archive. As in Docker, a layer does not see those below it. Its own
 * links are followed inside it, so no path leaves the tree. Pure.
 */
import { ViolinError } from '#core/base/errors.ts'
import { type Attributes, layerLimits } from '#core/spec/layer.ts'
import { type FolderNode, newFolder, nodeAt, resolve, type TreeNode } from '../layers/tree.ts'
import { imageError, smallerImage } from './errors.ts'

/** A folder, and the name of an entry in it; empty for the root itself. */
type Place = readonly [folder: FolderNode, name: string]

/** All methods throw ViolinError `refused`, `too-large`. */
export class TreeBuilder {
  readonly root: FolderNode = newFolder()
  readonly #pathLengths = new Map<FolderNode, number>()
  #entries = 0

  /** Adds a folder, or changes the attributes of an existing one. */
  addFolder(path: string, attributes: Attributes): FolderNode {
    const [parent, name] = this.#place(path)
    if (name === '') return this.root
    const existing = parent.children.get(name)
    const folder = existing?.kind === 'folder' ? existing : this.#newFolder(parent, name)
    folder.attributes = attributes
    return folder
  }

  add(path: string, node: Exclude<TreeNode, FolderNode>): void {
    const [folder, name] = this.#place(path)
    if (name === '') throw imageError('its root is not a folder')
    if (node.kind === 'link' && !isValidText(node.target, layerLimits.path))
      throw imageError(`the target of the link ${quoted(path)} is not valid`)
    this.#insert(folder, name, node)
  }

  addHardLink(path: string, target: string): void {
    const node = nodeAt(this.root, namesOf(target).join('/'))
    if (node === null || node.kind === 'folder')
      throw imageError(
        `${quoted(path)} is a hard link to ${quoted(target)}, which is not a file of its layer`
      )
    // A device has become a whiteout, and so does each of its names.
    this.add(path, node)
  }

  /** Hides this path of lower layers. An entry of this layer stays. */
  hide(path: string): void {
    const [folder, name] = this.#place(path)
    if (name === '') return
    const own = folder.children.get(name)
    if (own === undefined) this.#insert(folder, name, { kind: 'whiteout' })
    else if (own.kind === 'folder') own.isOpaque = true
  }

  /** Hides the entries that lower layers have in this folder. */
  hideContent(path: string): void {
    this.#folder(path).isOpaque = true
  }

  /** Creates the missing folders above a path. */
  #place(path: string): Place {
    const names = namesOf(path)
    const name = names.pop() ?? ''
    return [this.#folder(names.join('/')), name]
  }

  #folder(path: string): FolderNode {
    const found = resolve(this.root, namesOf(path).join('/'), (parent, name) => this.#newFolder(parent, name))
    if (found?.node.kind !== 'folder') throw imageError(`${quoted(path)} is not a folder`)
    return found.node
  }

  #newFolder(parent: FolderNode, name: string): FolderNode {
    const folder = newFolder()
    // It replaces an entry that has hidden the lower layers.
    folder.isOpaque = parent.children.has(name)
    this.#pathLengths.set(folder, this.#insert(parent, name, folder) + 1)
    return folder
  }

  /** Returns the length of the entry's path. */
  #insert(folder: FolderNode, name: string, node: TreeNode): number {
    const pathLength = (this.#pathLengths.get(folder) ?? 0) + name.length
    if (pathLength > layerLimits.path || !isValidText(name, layerLimits.name))
      throw imageError(`the name or the path of ${quoted(name.slice(0, 100))} is too long or has a zero byte`)
    if (++this.#entries > layerLimits.entries) throw tooManyEntries()
    folder.children.set(name, node)
    return pathLength
  }
}

export function tooManyEntries(): ViolinError {
  return new ViolinError('too-large', `its layers have over ${layerLimits.entries} entries`, smallerImage)
}

/** Splits the path of an entry. */
function namesOf(path: string): string[] {
  const names = path.split('/').filter((name) => name !== '' && name !== '.')
  if (names.includes('..')) throw imageError(`the path ${quoted(path)} leads out of the image`)
  return names
}

function isValidText(text: string, maxBytes: number): boolean {
  return text !== '' && text.length <= maxBytes && !text.includes('\0')
}

function quoted(bytes: string): string {
  return JSON.stringify(Buffer.from(bytes, 'latin1').toString())
}
