/** A layer, or a stack of layers, as a tree in memory. Names are bytes, as in core/spec/layer.ts. Pure. */
import type { Attributes, LayerEntry } from '#core/spec/layer.ts'

export interface FolderNode {
  readonly kind: 'folder'
  attributes: Attributes
  isOpaque: boolean
  readonly children: Map<string, TreeNode>
}

export interface FileNode {
  readonly kind: 'file'
  readonly attributes: Attributes
  /** The file on this host that has the data from the offset `at` on. */
  readonly source: string
  readonly at: number
  readonly bytes: number
}

/** The names of a hard link have the same node. */
export type TreeNode =
  | FolderNode
  | FileNode
  | { readonly kind: 'link'; readonly attributes: Attributes; readonly target: string }
  | { readonly kind: 'pipe'; readonly attributes: Attributes }
  | { readonly kind: 'whiteout' }

/** Longest chain of links in one path, as in Linux. */
const maxLinks = 40

/** Returns the attributes of an entry of root that no archive describes. */
export function ofRoot(mode: number, modified: number = 0): Attributes {
  return { uid: 0, gid: 0, mode, modified }
}

export function newFolder(attributes: Attributes = ofRoot(0o755)): FolderNode {
  return { kind: 'folder', attributes, isOpaque: false, children: new Map() }
}

/** Returns the tree of valid entries. `sourceOf` returns the file with the data of an entry. */
export function treeOf(entries: readonly LayerEntry[], sourceOf: (path: string) => string): FolderNode {
  const root = newFolder()
  const nodes = new Map<string, TreeNode>([['', root]])
  const nodeOf = (entry: LayerEntry): TreeNode => {
    if (entry.kind === 'hard-link') return nodes.get(entry.target) as TreeNode
    if (entry.kind === 'folder') return { ...newFolder(entry.attributes), isOpaque: entry.isOpaque }
    return entry.kind === 'file' ? { ...entry, source: sourceOf(entry.path) } : entry
  }
  for (const entry of entries) {
    const node = nodeOf(entry)
    const slash = entry.path.lastIndexOf('/')
    const folder = nodes.get(entry.path.slice(0, Math.max(0, slash))) as FolderNode
    folder.children.set(entry.path.slice(slash + 1), node)
    nodes.set(entry.path, node)
  }
  return root
}

/** Returns the entries of a tree whose files all have the same source. */
export function entriesOf(root: FolderNode): LayerEntry[] {
  const firstPaths = new Map<TreeNode, string>()
  return Array.from(walk(root), ([path, node]): LayerEntry => {
    const target = node.kind === 'whiteout' ? path : firstPaths.getOrInsert(node, path)
    return target === path ? { ...node, path } : { kind: 'hard-link', path, target }
  })
}

/** Yields all that is below a folder with its path: depth first, and in the order of the names. */
export function* walk(folder: FolderNode, prefix: string = ''): Generator<[string, TreeNode], void, void> {
  for (const [name, node] of sortedChildren(folder)) {
    yield [prefix + name, node]
    if (node.kind === 'folder') yield* walk(node, `${prefix}${name}/`)
  }
}

export function sortedChildren({ children }: FolderNode): [string, TreeNode][] {
  return [...children].sort(([a], [b]) => (a < b ? -1 : 1))
}

/** Returns what an overlay of these layers shows, lowest first. The result has no whiteouts, and shares no folder with them. */
export function stackLayers(layers: readonly FolderNode[]): FolderNode {
  const root = newFolder()
  for (const layer of layers) cover(root, layer)
  return root
}

function cover(lower: FolderNode, upper: FolderNode): void {
  for (const [name, node] of upper.children) {
    if (node.kind === 'whiteout') lower.children.delete(name)
    else if (node.kind !== 'folder') lower.children.set(name, node)
    else {
      const below = lower.children.get(name)
      const folder = below?.kind === 'folder' && !node.isOpaque ? below : newFolder()
      folder.attributes = node.attributes
      lower.children.set(name, folder)
      cover(folder, node)
    }
  }
}

export interface Found {
  readonly node: TreeNode
  /** Without links. */
  readonly path: string
}

/**
 * Follows a path as a program with this root would, so no link leaves the tree. Returns null if nothing is there.
 * `create` returns the node for a name that is missing or has a whiteout.
 */
export function resolve(
  root: FolderNode,
  path: string,
  create?: (folder: FolderNode, name: string) => TreeNode
): Found | null {
  const remaining = path.split('/').reverse()
  const steps: { readonly name: string; readonly node: TreeNode }[] = []
  let links = 0
  for (let name = remaining.pop(); name !== undefined; name = remaining.pop()) {
    const folder = steps.at(-1)?.node ?? root
    if (folder.kind !== 'folder') return null
    if (name === '..') steps.pop()
    if (name === '' || name === '.' || name === '..') continue
    const child = folder.children.get(name)
    const node = child === undefined || child.kind === 'whiteout' ? create?.(folder, name) : child
    if (node === undefined) return null
    if (node.kind !== 'link') steps.push({ name, node })
    else {
      if (++links > maxLinks) return null
      if (node.target.startsWith('/')) steps.length = 0
      remaining.push(...node.target.split('/').reverse())
    }
  }
  return { node: steps.at(-1)?.node ?? root, path: steps.map(({ name }) => name).join('/') }
}

/** Returns the entry at a path; null: there is none. A link at its end is not followed. */
export function nodeAt(root: FolderNode, path: string): TreeNode | null {
  const slash = path.lastIndexOf('/') + 1
  const folder = resolve(root, path.slice(0, slash))?.node
  return folder?.kind === 'folder' ? (folder.children.get(path.slice(slash)) ?? null) : null
}
