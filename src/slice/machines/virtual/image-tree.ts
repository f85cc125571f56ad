/** The tree in which a virtual machine finds its image (src/guest/root). */
import { statSync } from 'node:fs'
import { join } from 'node:path'
import { readRoot } from '#images/layers/stored.ts'
import { type FolderNode, newFolder, ofRoot } from '#images/layers/tree.ts'

/** Returns a folder with the image's `manifest`, and its files in `root`. Throws as `readRoot` does. */
export function imageTree(image: string): FolderNode {
  const source = join(image, 'manifest')
  const tree = newFolder()
  tree.children
    .set('manifest', { kind: 'file', attributes: ofRoot(0o644), source, at: 0, bytes: statSync(source).size })
    .set('root', readRoot(image))
  return tree
}
