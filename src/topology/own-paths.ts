/** Tells the local paths in the text of a topology from those that its included files add. */
import { posix } from 'node:path'
import { Source } from './yaml/source.ts'

const pathKeys: ReadonlySet<string> = new Set(['files', 'shared', 'run', 'frr', 'firewall', 'click', 'trace'])

/** Returns the paths that a text names, and the folders of the files that it includes; null: it includes none. */
export function ownPathsOf(text: string, file: string): string[] | null {
  const { include, ...content } = Object(new Source(text, file).value()) as Record<string, unknown>
  if (include === undefined) return null
  return [...pathsIn(include, true).map((path) => posix.dirname(path)), ...pathsIn(content, false)]
}

function pathsIn(value: unknown, isPath: boolean): string[] {
  if (typeof value === 'string') return isPath ? [value] : []
  return Object.entries(value ?? {}).flatMap(([key, inner]) => pathsIn(inner, isPath || pathKeys.has(key)))
}
