/**
 * Checks the names of a topology file: valid, unique, and known.
 */
import { isName, maxNameLength } from '#core/base/name.ts'
import { closestMatch } from '#core/base/suggest.ts'
import type { TopologyFile } from './schema.ts'
import type { Path, Source } from './yaml/source.ts'

/** Rejects names that are not safe in shell commands, paths and host tables. */
export function checkName(
  source: Source,
  path: Path,
  text: string,
  what: string,
  at: 'key' | 'value' = 'value'
): void {
  if (isName(text)) return
  throw source.errorAt(
    path,
    `${JSON.stringify(text)} is not a valid name for ${what}`,
    `use letters a-z, digits and hyphens, at most ${maxNameLength}`,
    at
  )
}

/** Rejects a duplicate name; entities, jetways and vLANs share one name space. */
export function reserveName(source: Source, usedNames: Map<string, Path>, name: string, path: Path): void {
  if (usedNames.has(name)) {
    throw source.errorAt(
      path,
      `duplicate name ${name}`,
      'names of machines, jetways and vLANs must differ: rename one',
      'key'
    )
  }
  usedNames.set(name, path)
}

export function checkLan(source: Source, file: TopologyFile, path: Path, lan: string): void {
  if (Object.hasOwn(file.lans, lan)) return
  const suggestion = closestMatch(lan, Object.keys(file.lans))
  throw source.errorAt(
    [...path, 'lan'],
    `no vLAN ${lan}`,
    suggestion === null ? 'add it under `lans:`' : `did you mean ${suggestion}?`
  )
}
