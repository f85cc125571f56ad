/** Computes the root of a container by the OCI's rules for layers, without the code of VIOLIN. */
import { basename, dirname } from 'node:path/posix'
import { capabilities, type Entry } from '../../../images/saved-image.ts'
import { hashAttribute, type Tree } from '../../../support/tree-tool.ts'

/** Lists every folder before its entries, and no path twice. */
export type Layer = readonly Entry[]

/** The names of a hard link share one. */
export interface Inode {
  readonly isFolder: boolean
  /** As tree-tool.c prints them. */
  readonly attributes: readonly string[]
  /** Its names in its own layer. An overlay also counts those that later layers hide. */
  links: number
}

const typeBits: Readonly<Record<string, number>> = {
  directory: 0o40_000,
  file: 0o100_000,
  symlink: 0o120_000,
  fifo: 0o10_000,
  'character-device': 0o20_000
}

/** Returns the inodes by absolute path. */
export function applyLayers(layers: readonly Layer[]): Map<string, Inode> {
  const root = new Map<string, Inode>()
  const removeBelow = (folder: string): void => {
    for (const path of root.keys()) if (path.startsWith(`${folder}/`)) root.delete(path)
  }
  for (const layer of layers) {
    const isWhiteout = ([name]: Entry): boolean => basename(name).startsWith('.wh.')
    // Whiteouts apply only to lower layers.
    for (const [name] of layer.filter(isWhiteout)) {
      const path = `/${name.replace('.wh.', '')}`
      root.delete(path)
      removeBelow(name.endsWith('/.wh..wh..opq') ? dirname(path) : path)
    }
    for (const entry of layer.filter((one) => !isWhiteout(one))) {
      const [name, , header] = entry
      const path = `/${name.replace(/\/$/, '')}`
      const inode = header?.type === 'link' ? (root.get(`/${header.linkname}`) as Inode) : inodeOf(entry)
      inode.links++
      if (!inode.isFolder) removeBelow(path)
      root.set(path, inode)
    }
  }
  return root
}

/** `isFlat`: link counts include only the names that the root shows. */
export function expectedTree(layers: readonly Layer[], isFlat: boolean): Tree {
  const root = applyLayers(layers)
  const visible = Map.groupBy(root.values(), (inode) => inode)
  return new Map(
    Array.from(root, ([path, inode]) => {
      const links = isFlat ? visible.get(inode)?.length : inode.links
      return [path, inode.isFolder ? inode.attributes : [...inode.attributes, `links=${links}`]]
    })
  )
}

function inodeOf([name, content = '', header = {}]: Entry): Inode {
  const { type = name.endsWith('/') ? 'directory' : 'file', mode = 0o755, uid = 0, gid = 0 } = header
  const bits = (typeBits[type] ?? 0) | (type === 'symlink' ? 0o777 : mode)
  const attributes = [`mode=${bits.toString(8)}`, `owner=${uid}:${gid}`]
  if (type !== 'directory') attributes.push(`mtime=${Number(header.mtime) / 1_000}.000000000`)
  if (type === 'file') attributes.push(`size=${Buffer.byteLength(content)}`, hashAttribute(content))
  if (type === 'symlink') attributes.push(`target=${header.linkname}`)
  if (header.pax !== undefined) attributes.push(`security.capability=${printed(capabilities)}`)
  return { isFolder: type === 'directory', attributes, links: 0 }
}

function printed(hex: string): string {
  return Buffer.from(hex, 'hex')
    .toString()
    .replaceAll(/[^ -\uffff]/g, (byte) => `\\x${Buffer.from(byte).toString('hex')}`)
}
