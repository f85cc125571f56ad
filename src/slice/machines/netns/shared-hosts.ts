/**
 * The /etc/hosts that the machines of a large VIOLIN share, read-only. With a copy for each machine, memory would grow with
 * the square of their number.
 */
import { chmodSync, mkdirSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SpecEntity } from '#core/spec/spec.ts'
import { hasOwnHostsFile, hostsPath } from '#core/routing/config-paths.ts'
import { hostsFile, type Names } from '../hosts-file.ts'

/** Up to this number of names, each machine has a file of its own. */
export const maxCopiedNames = 1_000

/** Mount point of the shared folder. A mount of the file itself would not show its replacement. */
export const sharedHostsMount = '/.names'
export const sharedHostsPath: string = `${sharedHostsMount}/hosts`

const distinctNames = new WeakMap<Names, ReadonlySet<string>>()
/** The names in the file of each folder. */
const written = new Map<string, Names>()

/** Returns whether a machine uses the shared file. It does not if its name is missing there, or if it may change the file. */
export function usesSharedHosts(entity: Pick<SpecEntity, 'name' | 'run' | 'files'>, names: Names): boolean {
  const distinct = distinctNames.get(names) ?? new Set(names.map(({ name }) => name))
  distinctNames.set(names, distinct)
  const mayChange = entity.run.includes(hostsPath) || hasOwnHostsFile(entity)
  return distinct.size > maxCopiedNames && distinct.has(entity.name) && !mayChange
}

/** Writes the shared file unless it has these names. Returns its folder, which is in `parent`. */
export function writeSharedHosts(parent: string, names: Names): string {
  const folder = join(parent, '.names')
  if (written.get(folder) === names) return folder
  const temporary = join(folder, '.hosts')
  mkdirSync(folder, { recursive: true })
  writeFileSync(temporary, hostsFile(null, names))
  chmodSync(folder, 0o755)
  chmodSync(temporary, 0o644)
  renameSync(temporary, join(folder, 'hosts'))
  written.set(folder, names)
  return folder
}
