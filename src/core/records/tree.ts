/**
 * An immutable tree of records, sorted by a key of hex digits. A change creates new nodes on one path and shares the
 * rest, so copies of a set cost nothing and equal sets can share everything. Every node stores the number of its
 * records, the sum of their hashes, and the first expiry. So summaries, look-ups and the search for expired records are
 * O(log n).
 *
 * Invariant: the shape depends on the content alone. Up to {@link maxLeaf} records form one leaf; more form a branch
 * with a child for each next digit.
 */
import type { WallTime } from '../base/ids.ts'
import type { SignedRecord } from './record.ts'

/** Records in a leaf: more make changes slower, fewer need more memory for nodes. */
export const maxLeaf = 64

export interface Tree {
  readonly count: number
  /**
   * Sum of the hashes mod 2²⁵⁶. It does not depend on the order, and nobody can create two different sets with the same
   * sum.
   */
  readonly sum: bigint
  /** When the first of the records expires. */
  readonly endsAt: WallTime
  /** Sorted by key; empty for a branch. */
  readonly records: readonly SignedRecord[]
  /** By the next digit of the key; null for a leaf. */
  readonly children: readonly (Tree | null)[] | null
}

/** Returns the key of a record in a tree: hex digits, the same number for all. */
export type KeyOf = (record: SignedRecord) => string

/** Returns an existing node with the same content, or the node itself. */
export type ShareNode = (node: Tree) => Tree

const digits = '0123456789abcdef'

/** Returns a tree with a record added, or replaced if the key exists. */
export function insert(
  tree: Tree | null,
  record: SignedRecord,
  keyOf: KeyOf,
  share: ShareNode,
  depth = 0
): Tree {
  if (tree === null) return share(leafOf([record]))
  const key = keyOf(record)
  if (tree.children === null) {
    const at = lowerBound(tree.records, key, keyOf)
    const formerRecord = tree.records[at]
    const replaces = formerRecord !== undefined && keyOf(formerRecord) === key
    const records = tree.records.toSpliced(at, replaces ? 1 : 0, record)
    if (records.length > maxLeaf) return share(split(records, keyOf, share, depth))
    const sum = tree.sum + valueOf(record) - (replaces ? valueOf(formerRecord) : 0n)
    return share(leafOf(records, sum))
  }
  const digit = digitAt(key, depth)
  const child = insert(tree.children[digit] ?? null, record, keyOf, share, depth + 1)
  return share(branchOf(tree.children.with(digit, child)))
}

/** Returns a tree without the record of this key. */
export function remove(
  tree: Tree | null,
  key: string,
  keyOf: KeyOf,
  share: ShareNode,
  depth = 0
): Tree | null {
  if (tree === null) return null
  if (tree.children === null) {
    const records = tree.records.filter((record) => keyOf(record) !== key)
    if (records.length === tree.records.length) return tree
    return records.length === 0 ? null : share(leafOf(records))
  }
  const digit = digitAt(key, depth)
  const formerChild = tree.children[digit] ?? null
  const child = remove(formerChild, key, keyOf, share, depth + 1)
  if (child === formerChild) return tree
  const children = tree.children.with(digit, child)
  const remaining = children.reduce((count, part) => count + (part?.count ?? 0), 0)
  return share(
    remaining > maxLeaf ? branchOf(children) : leafOf(children.flatMap((part) => [...recordsOf(part)]))
  )
}

/** Returns the record with this key. */
export function find(tree: Tree | null, key: string, keyOf: KeyOf): SignedRecord | null {
  let node = tree
  for (let depth = 0; node !== null && node.children !== null; depth++) {
    node = node.children[digitAt(key, depth)] ?? null
  }
  const record = node?.records[lowerBound(node.records, key, keyOf)]
  return record !== undefined && keyOf(record) === key ? record : null
}

/** Returns the subtree below a prefix of the key. */
export function subtree(tree: Tree | null, prefix: string, keyOf: KeyOf): Tree | null {
  let node = tree
  for (let depth = 0; node !== null && depth < prefix.length; depth++) {
    if (node.children === null) {
      return partOf(node.records.filter((record) => keyOf(record).startsWith(prefix)))
    }
    node = node.children[digitAt(prefix, depth)] ?? null
  }
  return node
}

/** Returns the 16 parts below a prefix, by the next digit; `tree` is the result of {@link subtree}. */
export function partsOf(tree: Tree, prefix: string, keyOf: KeyOf): readonly (Tree | null)[] {
  if (tree.children !== null) return tree.children
  return Array.from(digits, (_, digit) =>
    partOf(tree.records.filter((record) => digitAt(keyOf(record), prefix.length) === digit))
  )
}

/** Returns all records in order. */
export function* recordsOf(tree: Tree | null): Generator<SignedRecord, void, void> {
  if (tree === null) return
  if (tree.children === null) yield* tree.records
  else for (const child of tree.children) yield* recordsOf(child)
}

/** Returns the records that expire at `at` or before. */
export function* expiringBy(tree: Tree | null, at: number): Generator<SignedRecord, void, void> {
  if (tree === null || tree.endsAt > at) return
  for (const record of tree.records) if (record.endsAt <= at) yield record
  for (const child of tree.children ?? []) yield* expiringBy(child, at)
}

/** Returns count and sum of the records that expire after `at`. */
export function summaryAfter(
  tree: Tree | null,
  at: number
): { readonly count: number; readonly sum: bigint } {
  let count = tree?.count ?? 0
  let sum = tree?.sum ?? 0n
  for (const record of expiringBy(tree, at)) {
    count--
    sum -= valueOf(record)
  }
  return { count, sum: BigInt.asUintN(256, sum) }
}

/**
 * Caches nodes for processes with many sets, so that sets with the same content share memory. The cache has two
 * generations, because removing the oldest entry of a large Map again and again takes linear time.
 */
export function nodeCache(limit: number): ShareNode {
  let recent = new Map<bigint, Tree>()
  let older = new Map<bigint, Tree>()
  return (node) => {
    const cached = recent.get(node.sum) ?? older.get(node.sum)
    const shared = cached !== undefined && isSame(cached, node) ? cached : node
    if (2 * recent.size >= limit) [recent, older] = [new Map(), recent]
    recent.set(node.sum, shared)
    return shared
  }
}

function isSame(a: Tree, b: Tree): boolean {
  const kindA = a.children ?? a.records
  const kindB = b.children ?? b.records
  return (
    (a.children === null) === (b.children === null) &&
    kindA.length === kindB.length &&
    kindA.every((one, index) => one === kindB[index])
  )
}

function leafOf(records: readonly SignedRecord[], knownSum?: bigint): Tree {
  let endsAt = Infinity
  for (const record of records) if (record.endsAt < endsAt) ({ endsAt } = record)
  const sum = knownSum ?? records.reduce((total, record) => total + valueOf(record), 0n)
  return {
    count: records.length,
    sum: BigInt.asUintN(256, sum),
    endsAt: endsAt as WallTime,
    records,
    children: null
  }
}

function partOf(records: readonly SignedRecord[]): Tree | null {
  return records.length === 0 ? null : leafOf(records)
}

const none: readonly SignedRecord[] = []

function branchOf(children: readonly (Tree | null)[]): Tree {
  let count = 0
  let sum = 0n
  let endsAt = Infinity
  for (const child of children) {
    if (child === null) continue
    count += child.count
    sum += child.sum
    endsAt = Math.min(endsAt, child.endsAt)
  }
  return { count, sum: BigInt.asUintN(256, sum), endsAt: endsAt as WallTime, records: none, children }
}

function split(records: readonly SignedRecord[], keyOf: KeyOf, share: ShareNode, depth: number): Tree {
  const children: (Tree | null)[] = []
  for (const digit of digits) {
    const part = records.filter((record) => keyOf(record)[depth] === digit)
    if (part.length > maxLeaf) children.push(share(split(part, keyOf, share, depth + 1)))
    else children.push(part.length === 0 ? null : share(leafOf(part)))
  }
  return branchOf(children)
}

/** Returns the first index whose key is not below `key`. */
function lowerBound(records: readonly SignedRecord[], key: string, keyOf: KeyOf): number {
  let low = 0
  let high = records.length
  while (low < high) {
    const middle = (low + high) >>> 1
    if (keyOf(records[middle] as SignedRecord) < key) low = middle + 1
    else high = middle
  }
  return low
}

function digitAt(key: string, depth: number): number {
  const code = key.charCodeAt(depth)
  return code < 58 ? code - 48 : code - 87
}

/** Caches hashes as numbers: converting one costs more than adding it. */
const values = new WeakMap<SignedRecord, bigint>()

function valueOf(record: SignedRecord): bigint {
  const cached = values.get(record)
  if (cached !== undefined) return cached
  const value = BigInt(`0x${record.hash}`)
  values.set(record, value)
  return value
}
