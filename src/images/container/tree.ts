/**
 * Combines the layers of a container image into one file system. Links are followed as the image's programs would
 * follow them, so no path leaves the tree. Pure.
 */
import { ViolinError } from '#core/base/errors.ts'
import { imageLimits } from '#core/spec/image.ts'

/** Longest chain of links in one path, as in Linux. */
const maxLinks = 40
/** Longest name of a file in Linux, bytes. */
const maxNameBytes = 255
/** Maximum number of entries in all layers, including those that later layers hide. */
export const maxLayerEntries = 500_000

export interface Attributes {
  readonly uid: number
  readonly gid: number
  readonly mode: number
  /** Seconds since 1970; absent: 0. */
  readonly modified?: number
  /** The value of `security.capability` in hex digits; absent: none. */
  readonly capabilities?: string
}

interface Node {
  /** Number of the last layer that added or changed this node. */
  layer: number
}

export interface FolderNode extends Node {
  readonly kind: 'folder'
  readonly path: string
  readonly children: Map<string, TreeNode>
  /** Null: as in all images. */
  attributes: Attributes | null
}

export interface FileNode extends Node {
  readonly kind: 'file'
  /** File on this machine with the content. Hard links share it. */
  readonly source: string
  readonly attributes: Attributes | null
}

interface LinkNode extends Node {
  readonly kind: 'link'
  readonly target: string
  readonly attributes: Attributes | null
}

export type TreeNode = FolderNode | FileNode | LinkNode

export class FileTree {
  readonly root: FolderNode = { kind: 'folder', path: '', children: new Map(), layer: 0, attributes: null }
  #layer = 0
  #entries = 0

  /** Begins the next layer: its whiteouts hide only what earlier layers added. */
  nextLayer(): void {
    this.#layer++
  }

  /** Adds a folder, or changes the attributes of an existing one. */
  addFolder(path: string, attributes: Attributes | null = null): void {
    const [folder, name] = this.#place(path)
    if (name === '') return
    const existing = folder.children.get(name)
    const node = existing?.kind === 'folder' ? existing : this.#newFolder(folder, name)
    node.layer = this.#layer
    node.attributes = attributes
  }

  addFile(path: string, source: string, attributes: Attributes | null = null): void {
    this.#put(path, { kind: 'file', source, attributes, layer: this.#layer })
  }

  addLink(path: string, target: string, attributes: Attributes | null = null): void {
    if (target === '' || target.length > imageLimits.path || hasControls(target))
      throw imageError(`the target of the link ${JSON.stringify(path)} is not valid`)
    this.#put(path, { kind: 'link', target, attributes, layer: this.#layer })
  }

  /** Adds another name of a file or link. */
  addHardLink(path: string, target: string): void {
    const node = this.find(target)
    if (node === null || node.kind === 'folder')
      throw imageError(
        `${JSON.stringify(path)} is a hard link to ${JSON.stringify(target)}, which is not a file`
      )
    this.#put(path, { ...node, layer: this.#layer })
  }

  /** Hides the node of an earlier layer at this path. */
  hide(path: string): void {
    const [folder, name] = this.#place(path)
    const node = folder.children.get(name)
    if (node !== undefined) this.#hideNode(folder, name, node)
  }

  /** Hides the nodes of earlier layers in this folder. */
  hideContent(path: string): void {
    const folder = this.#folder(path)
    for (const [name, node] of folder.children) this.#hideNode(folder, name, node)
  }

  /** Removes the node at this path. */
  remove(path: string): void {
    const [folder, name] = this.#place(path)
    folder.children.delete(name)
  }

  /** Returns the node at this path; null if there is none. If it is a link, returns the link itself. */
  find(path: string): TreeNode | null {
    const names = namesOf(path)
    const name = names.pop()
    if (name === undefined) return this.root
    return this.#walk(names, false)?.children.get(name) ?? null
  }

  /** Returns the folder at this path, following links; null if there is none. */
  findFolder(path: string): FolderNode | null {
    return this.#walk(namesOf(path), false)
  }

  /** Returns the file at this path, following links; null if there is none. */
  findFile(path: string): FileNode | null {
    let at = path
    for (let links = 0; links <= maxLinks; links++) {
      const node = this.find(at)
      if (node?.kind !== 'link') return node?.kind === 'file' ? node : null
      const folder = this.#walk(namesOf(at).slice(0, -1), false)
      at = joinInside(node.target.startsWith('/') ? '' : (folder?.path ?? ''), node.target)
    }
    return null
  }

  #hideNode(folder: FolderNode, name: string, node: TreeNode): void {
    if (node.layer < this.#layer) folder.children.delete(name)
    else if (node.kind === 'folder')
      for (const [inner, child] of node.children) this.#hideNode(node, inner, child)
  }

  #put(path: string, node: TreeNode): void {
    const [folder, name] = this.#place(path)
    if (name === '') throw imageError('its root is not a folder')
    this.#insert(folder, name, node)
  }

  #insert(folder: FolderNode, name: string, node: TreeNode): void {
    const path = pathIn(folder, name)
    if (path.length > imageLimits.path || Buffer.byteLength(name) > maxNameBytes || hasControls(name))
      throw imageError(`the name ${JSON.stringify(path.slice(0, 100))} is too long or has control characters`)
    if (++this.#entries > maxLayerEntries)
      throw new ViolinError('too-large', `its layers have over ${maxLayerEntries} entries`, smallerImage)
    folder.children.set(name, node)
  }

  #newFolder(folder: FolderNode, name: string): FolderNode {
    const path = pathIn(folder, name)
    const created: FolderNode = {
      kind: 'folder',
      path,
      children: new Map(),
      layer: this.#layer,
      attributes: null
    }
    this.#insert(folder, name, created)
    return created
  }

  /**
   * Returns the parent folder of a path, which is created if it is missing, and the last name in the path (empty for
   * the root).
   */
  #place(path: string): [FolderNode, string] {
    const names = namesOf(path)
    const name = names.pop() ?? ''
    return [this.#folder(names.join('/')), name]
  }

  #folder(path: string): FolderNode {
    const folder = this.#walk(namesOf(path), true)
    if (folder === null) throw imageError(`${JSON.stringify(path)} is not a folder`)
    return folder
  }

  /** Returns the folder at a path, following links; null if there is none. `..` in a link cannot leave the root. */
  #walk(names: readonly string[], create: boolean): FolderNode | null {
    const remaining = names.toReversed()
    const folderStack = [this.root]
    let links = 0
    for (let name = remaining.pop(); name !== undefined; name = remaining.pop()) {
      const folder = folderStack.at(-1) ?? this.root
      if (name === '' || name === '.') continue
      if (name === '..') {
        if (folderStack.length > 1) folderStack.pop()
        continue
      }
      const node = folder.children.get(name) ?? (create ? this.#newFolder(folder, name) : null)
      if (node === null || node.kind === 'file') return null
      if (node.kind === 'link') {
        if (++links > maxLinks) return null
        if (node.target.startsWith('/')) folderStack.length = 1
        remaining.push(...node.target.split('/').toReversed())
        continue
      }
      if (create) node.layer = this.#layer
      folderStack.push(node)
    }
    return folderStack.at(-1) ?? null
  }
}

export const smallerImage = 'make a smaller image, for instance from a slim base'

/** Returns the error for an archive that breaks the rules of its format. */
export function imageError(why: string, cause?: unknown): ViolinError {
  return new ViolinError('refused', why, 'save the image again, with docker, podman or buildah', { cause })
}

/** Splits the path of an entry. Throws ViolinError `refused` if it leads out of its layer. */
function namesOf(path: string): string[] {
  const names = path.split('/').filter((name) => name !== '' && name !== '.')
  if (names.includes('..')) throw imageError(`the path ${JSON.stringify(path)} leads out of the image`)
  return names
}

/** Returns the path of a relative target from a folder; `..` ends at the root. */
function joinInside(folder: string, target: string): string {
  const names: string[] = []
  for (const name of `${folder}/${target}`.split('/')) {
    if (name === '..') names.pop()
    else names.push(name)
  }
  return names.join('/')
}

function pathIn(folder: FolderNode, name: string): string {
  return folder.path === '' ? name : `${folder.path}/${name}`
}

function hasControls(text: string): boolean {
  return /\p{Cc}/u.test(text)
}
