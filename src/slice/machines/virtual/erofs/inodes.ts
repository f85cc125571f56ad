/** Lists the inodes of a tree, which have no places on a disk yet. */
import type { FileNode, FolderNode, TreeNode } from '#images/layers/tree.ts'
import {
  encodeXattrs,
  folderBytes,
  type FolderEntry,
  type Inode,
  splitEntries,
  type Xattr
} from './format.ts'

type ShownNode = Exclude<TreeNode, { readonly kind: 'whiteout' }>

export interface TreeInode extends Inode {
  readonly node: ShownNode
  /** The entries of a folder, by blocks. */
  blocks: FolderEntry[][]
  /** Whether an overlay reads the data of this file from another file system. */
  readonly isRedirected: boolean
}

/** Returns the path of a file's data in the data-only layer of an overlay; null: the disk has the data. */
export type Redirect = (file: FileNode) => string | null

/** Returns the inodes depth first, in the order of each folder's children. The first is the root. */
export function listInodes(root: FolderNode, redirect: Redirect = () => null): TreeInode[] {
  const inodes = new Map<TreeNode, TreeInode>()
  const add = (node: ShownNode, parent?: TreeInode): TreeInode => {
    const inode = newInode(node, node.kind === 'file' && node.bytes > 0 ? redirect(node) : null)
    inodes.set(node, inode)
    if (node.kind !== 'folder') return inode
    const entries: FolderEntry[] = [
      ['.', inode],
      ['..', parent ?? inode]
    ]
    for (const [name, child] of node.children)
      if (child.kind !== 'whiteout') entries.push([name, inodes.get(child) ?? add(child, inode)])
    for (const [, named] of entries) named.links++
    inode.blocks = splitEntries(entries)
    inode.bytes = folderBytes(inode.blocks)
    return inode
  }
  add(root)
  return [...inodes.values()]
}

function newInode(node: ShownNode, dataPath: string | null): TreeInode {
  const { kind, attributes } = node
  const xattrs: Xattr[] = []
  if (attributes.capabilities !== undefined)
    xattrs.push(['security', 'capability', Buffer.from(attributes.capabilities, 'hex')])
  if (dataPath !== null)
    xattrs.push(
      ['trusted', 'overlay.metacopy', Buffer.alloc(0)],
      ['trusted', 'overlay.redirect', Buffer.from(dataPath)]
    )
  return {
    node,
    kind,
    attributes,
    xattrs: encodeXattrs(xattrs),
    isRedirected: dataPath !== null,
    bytes: kind === 'file' ? node.bytes : kind === 'link' ? node.target.length : 0,
    blocks: [],
    number: 0,
    links: 0,
    at: 0,
    isInline: false
  }
}
