/** Reads the files of stored images, whatever their format. Each character of a path is one byte. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { readRoot } from '#images/layers/stored.ts'
import { type FolderNode, resolve } from '#images/layers/tree.ts'

export function contentAt(root: FolderNode, path: string): Buffer {
  const node = resolve(root, path)?.node
  assert.ok(node?.kind === 'file', `${path} is no file`)
  return readFileSync(node.source).subarray(node.at, node.at + node.bytes)
}

/** `image`: the folder of an image. */
export function storedFile(image: string, path: string): Buffer {
  return contentAt(readRoot(image), path)
}

export function namesAt(root: FolderNode, path: string): string[] {
  const node = resolve(root, path)?.node
  assert.ok(node?.kind === 'folder', `${path} is no folder`)
  return [...node.children.keys()].toSorted()
}
