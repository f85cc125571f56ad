/**
 * Chooses the part of a large folder that one pass of the mirror compares, so that an edit arrives in a time that does not grow
 * with `node_modules`. Paths begin with `/`, and the top folder is the empty path.
 *
 * A *branch* is a small folder directly in a *large* one. Each pass lists the entries of all large folders, and some branches.
 */

export interface Scope {
  /** Includes the top folder. */
  readonly large: ReadonlySet<string>
  /** The branches that the pass enters. */
  readonly branches: ReadonlySet<string>
}

/** A folder with up to this many entries is compared whole. */
const maxWholeEntries = 5_000
const maxBranchEntries = 1_000
/** Entries that a pass compares in the branches with few neighbours, in those that changed last, and in those whose turn it is. */
const budgets = { sources: 2_500, recent: 1_500, turn: 1_000 }

interface Tree {
  readonly entries: number
  readonly large: ReadonlySet<string>
  /** The number of entries of each branch, with itself. */
  readonly sizes: ReadonlyMap<string, number>
  readonly sources: readonly string[]
}

export class PassScopes {
  #tree: Tree | null = null
  /** Branches in the order of their last changes. */
  readonly #changed = new Set<string>()
  /** The branches that this round has not compared yet. */
  #waiting: string[] = []

  /** Returns the scope of the next pass; null: the whole folder. `isFolder` tests a value of `base`. */
  next(base: ReadonlyMap<string, string>, isFolder: (version: string) => boolean): Scope | null {
    if (base.size <= maxWholeEntries) return null
    if (this.#tree?.entries !== base.size) this.#tree = treeOf(base, isFolder)
    const { large, sizes, sources } = this.#tree
    if (this.#waiting.length === 0) this.#waiting = [...sizes.keys()]
    const turn = this.#waiting.splice(0, firstOf(this.#waiting, sizes, budgets.turn).length)
    for (const branch of this.#changed) if (!sizes.has(branch)) this.#changed.delete(branch)
    const recent = firstOf([...this.#changed].toReversed(), sizes, budgets.recent)
    return { large, branches: new Set([...sources, ...recent, ...turn.filter((one) => sizes.has(one))]) }
  }

  /** Makes the next passes compare the branches of these paths. */
  noteChanges(paths: readonly string[]): void {
    const tree = this.#tree
    if (tree === null) return
    for (const branch of paths.map((path) => branchOf(tree.large, path))) {
      if (branch === null) continue
      this.#changed.delete(branch)
      this.#changed.add(branch)
    }
    // A renamed branch leaves the number of entries as it is.
    if (paths.some((path) => tree.large.has(path) || tree.large.has(parentOf(path))))
      this.#tree = { ...tree, entries: -1 }
  }
}

/** Returns whether a pass lists an entry. */
export function isListed({ large, branches }: Scope, path: string): boolean {
  const branch = branchOf(large, path)
  return branch === null || branches.has(branch)
}

/** Returns whether a pass lists a folder, but not its entries. */
export function isSkipped({ large, branches }: Scope, folder: string): boolean {
  return large.has(parentOf(folder)) && !large.has(folder) && !branches.has(folder)
}

/** Returns the branch that contains an entry; null: the entry is directly in a large folder. */
function branchOf(large: Scope['large'], path: string): string | null {
  for (let end = path.indexOf('/', 1); end !== -1; end = path.indexOf('/', end + 1))
    if (!large.has(path.slice(0, end))) return path.slice(0, end)
  return null
}

export function parentOf(path: string): string {
  return path.slice(0, path.lastIndexOf('/'))
}

function treeOf(base: ReadonlyMap<string, string>, isFolder: (version: string) => boolean): Tree {
  const below = new Map<string, number>()
  const folders: string[] = []
  for (const [path, version] of base) {
    add(below, parentOf(path), 1)
    if (isFolder(version)) folders.push(path)
  }
  folders.sort()
  for (const folder of folders.toReversed()) add(below, parentOf(folder), below.get(folder) ?? 0)
  const large = new Set([''])
  const sizes = new Map<string, number>()
  /** The entries of all branches of each large folder. */
  const inBranches = new Map<string, number>()
  for (const folder of folders) {
    if (!large.has(parentOf(folder))) continue
    const size = (below.get(folder) ?? 0) + 1
    if (size > maxBranchEntries) large.add(folder)
    else {
      sizes.set(folder, size)
      add(inBranches, parentOf(folder), size)
    }
  }
  // The branches of packages have many neighbours, at their own level or at one above.
  const neighboursIn = (folder: string): number =>
    Math.max(inBranches.get(folder) ?? 0, folder === '' ? 0 : neighboursIn(parentOf(folder)))
  const neighboursOf = (branch: string): number => neighboursIn(parentOf(branch))
  const candidates = [...sizes.keys()].filter((branch) => neighboursOf(branch) <= maxWholeEntries)
  const sorted = candidates.toSorted((a, b) => neighboursOf(a) - neighboursOf(b))
  return { entries: base.size, large, sizes, sources: firstOf(sorted, sizes, budgets.sources) }
}

function add(counts: Map<string, number>, key: string, count: number): void {
  counts.set(key, (counts.get(key) ?? 0) + count)
}

/** Returns the first branches, up to the one that exhausts the budget. */
function firstOf(branches: readonly string[], sizes: Tree['sizes'], budget: number): string[] {
  let entries = 0
  const last = branches.findIndex((branch) => (entries += sizes.get(branch) ?? 0) >= budget)
  return last === -1 ? [...branches] : branches.slice(0, last + 1)
}
