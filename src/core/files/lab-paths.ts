/** Paths by which a command finds the parts of a lab in its running VIOLIN. */
import type { SharedFolder, TopologyEntity } from '../spec/spec.ts'
import { isEntityPath, isImported } from '../spec/stored-files.ts'
import { type MachineBind, markedBinds, permissionOf } from './lab-binds.ts'

/** The script that runs in a machine before a command stops it. */
export const shutdownPath = '/etc/violin/shutdown'

/** Maximum number of files and folders in a lab. */
export const maxLabEntries = 10_000

/** Start of the names of VIOLIN's own files in a lab and in its shared folders. They are never imported or copied. */
export const ownPrefix = '.violin-'

/** Folder in a lab for the versions of files that changes of machines replaced. */
export const asideFolder: string = `${ownPrefix}replaced`

/** Folder in a lab for the state of its mirror, with a folder for each VIOLIN. */
export const stateFolder: string = `${ownPrefix}mirror`

/** The file that stands for a bound folder without files, because a topology lists only files. */
export const placeholderFile: string = `${ownPrefix}empty`

/** The same for an empty folder inside a bound one. */
export const emptyFolderFile: string = `${ownPrefix}folder`

/** Begins a script for a machine. Every machine has busybox there or in PATH. GNU tar would fail for a file that grows. */
export const busyboxFirst = 'PATH=/usr/lib/violin/bin:/.tools:$PATH'

/** Folder of the files of a lab that is applied without `violin import`. */
export const appliedFilesFolder = 'files'

/** Returns the place of a shared folder among the files of a topology. No entity has a dot at the start of its name. */
export function sharedFilesPath(source: string): string {
  return `.shared/${source.replaceAll('../', '_../')}`
}

/** Returns the `source` of a shared folder in a lab that is applied without `violin import`. */
export function appliedSourceOf(local: string): string {
  return `${appliedFilesFolder}/${sharedFilesPath(local)}`
}

/** Returns whether a folder of the lab can get the changes of machines: it is inside the lab's folder, and not hidden. */
export function takesChanges(source: string): boolean {
  return isEntityPath(`/${source}`) && !/(?:^|\/)\.|\.\.\//.test(source)
}

/** Returns the folder of the lab that gets the changes in a shared folder; null: none does. */
export function labSourceOf(
  { files }: Pick<TopologyEntity, 'files'>,
  { path, source }: SharedFolder
): string | null {
  if (!isImported({ files })) return null
  // Only the folder of Kathará can begin empty.
  if (source === '') return path === '/shared' ? 'shared' : null
  const prefix = appliedSourceOf('')
  const local = source.slice(prefix.length)
  return source.startsWith(prefix) && takesChanges(local) ? local : null
}

export function labBindsOf(entity: Pick<TopologyEntity, 'files'>): MachineBind[] {
  return markedBinds(entity).filter(({ source }) => takesChanges(source))
}

/** Returns the folders of the lab that these entities follow. */
export function labSourcesOf(entities: readonly Pick<TopologyEntity, 'files' | 'shared'>[]): string[] {
  const all = entities.flatMap((entity) =>
    (entity.shared ?? []).flatMap((folder) => labSourceOf(entity, folder) ?? [])
  )
  return [...new Set([...all, ...entities.flatMap(labBindsOf).map(permissionOf)])]
}
