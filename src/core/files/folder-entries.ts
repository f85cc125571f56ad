/** Decides which entries of a folder of `shared:` reach a machine, and in which form. */
import ignore from 'ignore'
import type { EntityFile } from '../spec/spec.ts'

/** Paths are relative to the folder. A folder comes before its entries. */
export type FolderEntry =
  | { readonly kind: 'folder'; readonly path: string }
  | { readonly kind: 'link'; readonly path: string; readonly target: string }
  | { readonly kind: 'file'; readonly path: string; readonly mode: number; readonly data: Uint8Array }

/** Links that Linux follows in one path (path_resolution(7)). */
const maxLinkHops = 40

/** Returns whether `exclude:` accepts a pattern. */
export function isExcludePattern(pattern: string): boolean {
  return /[^./]/.test(pattern) && !pattern.startsWith('!') && !pattern.split('/').includes('..')
}

/** Returns a function that says whether `exclude:` omits a path, or a folder above it. The path of a folder ends with `/`. */
export function excludedBy(patterns: readonly string[]): (path: string) => boolean {
  const rules = ignore({ ignoreCase: false, allowRelativePaths: true }).add(patterns.flatMap(gitignoreLines))
  return (path) => rules.ignores(path)
}

/** Git would ignore `./out` and `#draft`, and would not apply `src/**.map` to subfolders. Their files would be sent. */
function gitignoreLines(pattern: string): string[] {
  const line = pattern
    .replace(/^\.\//, '/')
    .replace(/^#/, '\\#')
    .replaceAll(/\/\*\*(?=[^/*])/g, '/**/*')
  // Some web frameworks have folders with names such as `[id]`.
  return [line, line.replaceAll(/(?<!\\)[[\]]/g, '\\$&')]
}

/** Returns the path in the folder that a link names; null: its target is absolute, or leaves the folder on its way. */
export function linkedPath(path: string, target: string): string | null {
  if (target.startsWith('/')) return null
  const names = path.split('/').slice(0, -1)
  for (const name of target.split('/')) {
    if (name === '..' && names.pop() === undefined) return null
    if (!['', '.', '..'].includes(name)) names.push(name)
  }
  return names.join('/')
}

export interface ListedFiles {
  /** Sorted. A link to a file of the folder is a copy of that file. */
  readonly files: readonly EntityFile[]
  /** The links to anything else, which `files` lacks. */
  readonly omittedLinks: number
}

/** Returns the entries as single files, as `files:` reads a folder. */
export function listFiles(entries: readonly FolderEntry[]): ListedFiles {
  const byPath = new Map<string | null, FolderEntry>(entries.map((entry) => [entry.path, entry]))
  const files: EntityFile[] = []
  let omittedLinks = 0
  for (const entry of entries) {
    let end: FolderEntry | undefined = entry
    for (let hops = 0; end?.kind === 'link' && hops < maxLinkHops; hops++)
      end = byPath.get(linkedPath(end.path, end.target))
    if (end?.kind === 'file') files.push({ path: `/${entry.path}`, mode: end.mode, data: end.data })
    else if (entry.kind === 'link') omittedLinks++
  }
  return { files: files.toSorted((a, b) => (a.path < b.path ? -1 : 1)), omittedLinks }
}
