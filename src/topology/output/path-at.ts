/** Finds the value at a place of a YAML text. */
import { isMap, isNode, isScalar, isSeq, parseDocument } from 'yaml'
import type { Path } from '../yaml/source.ts'

/** Returns the keys and indexes that lead to the key or value at an offset. */
export function pathAt(text: string, offset: number): Path {
  const contains = (node: unknown): boolean =>
    isNode(node) && node.range != null && node.range[0] <= offset && offset < node.range[1]
  const below = (node: unknown): Path => {
    if (isSeq(node)) {
      const index = node.items.findIndex(contains)
      return index < 0 ? [] : [index, ...below(node.items[index])]
    }
    const pair = isMap(node)
      ? node.items.find(({ key, value }) => contains(key) || contains(value))
      : undefined
    return isScalar(pair?.key) ? [String(pair.key.value), ...below(pair.value)] : []
  }
  return below(parseDocument(text, { uniqueKeys: false }).contents)
}
