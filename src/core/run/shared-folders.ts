/** Decides which copies of the folders in `shared:` a machine loses. */
import type { Diagnosis } from '../base/diagnosis.ts'
import { listFirst } from '../base/list-first.ts'
import type { SharedFolder, SpecEntity } from '../spec/spec.ts'
import { sharedIdentity } from '../spec/shared-identity.ts'

/** Start of the path of the empty file that marks a folder which follows the folder of a lab (client/lab-folder). */
export const labMarkPrefix = '/.violin-lab-'

/** Hosts, and machines of each host, that one warning names. */
const maxNamed = 3

export function isLabFolder({ files }: SharedFolder): boolean {
  return files.some(({ path }) => path.startsWith(labMarkPrefix))
}

/** Returns the shared folders whose files exist only on the machine's host. A lab's folder fills each new copy again. */
export function unsyncedFolders({ shared = [] }: Pick<SpecEntity, 'shared'>): SharedFolder[] {
  return shared.filter((folder) => !isLabFolder(folder))
}

/** Describes each folder whose machines are on several hosts. `hostOf` returns the name of a host; null: the machine has none. */
export function separatedFolders<Machine extends Pick<SpecEntity, 'name' | 'shared'>>(
  machines: readonly Machine[],
  hostOf: (machine: Machine) => string | null
): Diagnosis[] {
  const mounts = machines.flatMap((machine) => {
    const folders = unsyncedFolders(machine)
    const host = folders.length === 0 ? null : hostOf(machine)
    return host === null ? [] : folders.map((folder) => ({ folder, host, name: machine.name }))
  })
  return [...Map.groupBy(mounts, ({ folder }) => sharedIdentity(folder)).values()].flatMap((group) => {
    const copies = Array.from(
      Map.groupBy(group, ({ host }) => host),
      ([host, users]) => `${host} (${listFirst([...new Set(users.map(({ name }) => name))], maxNamed)})`
    )
    if (copies.length === 1) return []
    return {
      detail: `the shared folder ${group[0]?.folder.path} has separate copies on ${listFirst(copies, maxNamed)}`,
      remedy: 'if these machines exchange files there, give them the same `on:`'
    }
  })
}

/** Returns the paths of the shared folders whose files a machine no longer has after a change. */
export function lostSharedPaths(before: SpecEntity, after: SpecEntity, moves: boolean): string[] {
  const staying = new Set(moves ? [] : after.shared?.map(sharedIdentity))
  for (const { sharedFolder } of moves ? [] : (after.volumes ?? []))
    if (sharedFolder !== undefined) staying.add(sharedFolder)
  const replaced = unsyncedFolders(before).filter((folder) => !staying.has(sharedIdentity(folder)))
  // A volume that becomes a shared folder has other files then.
  const hidden = (after.shared ?? []).filter(({ path }) => before.container?.volumes?.includes(path))
  return [...replaced, ...hidden].map(({ path }) => path)
}

/** Returns the warning for a machine that is about to leave a host; none if it loses nothing. */
export function sharedMoveWarnings(entity: SpecEntity, name: string, host: string): string[] {
  const paths = unsyncedFolders(entity).map(({ path }) => path)
  return paths.length === 0
    ? []
    : [`${name} moves without the files written to ${paths.join(', ')} on ${host}`]
}
