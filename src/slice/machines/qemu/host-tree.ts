/** Reads a folder of the host as a tree. The layout of a saved machine's disk depends on the order of its entries. */
import { lstatSync, readdirSync, readlinkSync } from 'node:fs'
import { join } from 'node:path'
import { type FolderNode, newFolder, ofRoot, type TreeNode } from '#images/layers/tree.ts'

/** Returns a folder that has these paths of the host under these names. All files belong to root. */
export function hostTree(paths: Readonly<Record<string, string>>): FolderNode {
  // The keys are the device and the inode on the host, for hard links.
  const files = new Map<string, TreeNode>()
  const read = (path: string): TreeNode => {
    const stats = lstatSync(path, { bigint: true })
    // The store has made the files read-only, but in a guest their owner can write them.
    const attributes = ofRoot((Number(stats.mode) & 0o7777) | 0o200, Number(stats.mtimeMs / 1_000n))
    if (!stats.isDirectory())
      return files.getOrInsertComputed(`${stats.dev}:${stats.ino}`, () =>
        stats.isSymbolicLink()
          ? { kind: 'link', attributes, target: readlinkSync(path, 'latin1') }
          : { kind: 'file', attributes, source: path, at: 0, bytes: Number(stats.size) }
      )
    const folder = newFolder(attributes)
    for (const name of readdirSync(path).toSorted())
      folder.children.set(Buffer.from(name).toString('latin1'), read(join(path, name)))
    return folder
  }
  const root = newFolder()
  for (const [name, path] of Object.entries(paths)) root.children.set(name, read(path))
  return root
}
