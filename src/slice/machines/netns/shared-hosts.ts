/**
 * The /etc/hosts that the machines of a large VIOLIN share, read-only. With a copy for each machine, memory would grow with
 * the square of their number. Each machine has a hard link in one folder, and machines with the same rows have the same file.
 */
import { chmodSync, linkSync, mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { SpecEntity } from '#core/spec/spec.ts'
import { hasOwnHostsFile, hostsPath } from '#core/routing/config-paths.ts'
import { hostsFile, type Names } from '../hosts-file.ts'

/** Up to this number of names, each machine has a file of its own. */
export const maxCopiedNames = 1_000

/** Mount point of the shared folder. A mount of the file itself would not show its replacement. */
export const sharedHostsMount = '/.names'

const nameCounts = new WeakMap<Names, number>()
/** The names in each link. */
const written = new Map<string, Names>()
/** The link that last got each list of names. */
const latestLinks = new WeakMap<Names, string>()

/** Returns whether a machine uses the shared file. It does not if its name is missing there, or if it may change the file. */
export function usesSharedHosts(entity: Pick<SpecEntity, 'name' | 'run' | 'files'>, names: Names): boolean {
  const count = nameCounts.getOrInsertComputed(names, () => new Set(names.map(({ name }) => name)).size)
  const mayChange = entity.run.includes(hostsPath) || hasOwnHostsFile(entity)
  return count > maxCopiedNames && names.some(({ name }) => name === entity.name) && !mayChange
}

/** Creates the shared folder in `parent`, and returns its path. */
export function makeSharedFolder(parent: string): string {
  const folder = join(parent, '.names')
  mkdirSync(folder, { recursive: true })
  chmodSync(folder, 0o755)
  return folder
}

/** Replaces the file of a machine in the shared folder. */
export function writeSharedHosts(folder: string, machine: string, names: Names): void {
  const path = join(folder, machine)
  if (written.get(path) === names) return
  const temporary = join(folder, '.hosts')
  // After a failed rename, it is still a link to a file in use.
  rmSync(temporary, { force: true })
  const equal = latestLinks.get(names)
  if (equal !== undefined && written.get(equal) === names) linkSync(equal, temporary)
  else writeFileSync(temporary, hostsFile(null, names))
  chmodSync(temporary, 0o644)
  renameSync(temporary, path)
  written.set(path, names)
  latestLinks.set(names, path)
}

export function removeSharedHosts(folder: string, machine: string): void {
  const path = join(folder, machine)
  written.delete(path)
  rmSync(path, { force: true })
}
