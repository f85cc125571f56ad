/** Finds the folders that the nodes of a lab write together. */
import type { SharedFolder } from '#core/spec/spec.ts'
import { isEntityPath, maxSharedFolders } from '#core/spec/stored-files.ts'
import { systemFolders } from '../../files.ts'
import type { ForeignFile, ForeignNode, Notes } from '../foreign.ts'
import { takesChanges } from '../startup/lab-paths.ts'

/** Returns how a shared folder differs from that of the lab's tool. */
export function sharedNote(path: string, source: string): string {
  const when = takesChanges(source) ? 'them only at `violin save`, `stop` and `down`' : 'none'
  return `only machines on the same host see each other's changes in ${path}, and the lab's folder gets ${when}`
}

/** Makes a shared folder of each folder that several nodes bind for writing. Other binds are copies. */
export function withSharedBinds(nodes: readonly ForeignNode[], notes: Notes): ForeignNode[] {
  const bindsOf = ({ files }: ForeignNode): ForeignFile[][] => [
    ...Map.groupBy(
      files.filter(({ bind }) => bind !== undefined),
      ({ bind }) => bind?.path
    ).values()
  ]
  const users = Map.groupBy(nodes.flatMap(bindsOf), ([file]) => file?.bind?.source)
  const noted = new Set<string>()
  return nodes.map((node) => {
    const shared: SharedFolder[] = []
    for (const files of bindsOf(node)) {
      const { bind, place } = files[0] as ForeignFile
      const { path, source, count } = bind as NonNullable<ForeignFile['bind']>
      if ((users.get(source)?.length ?? 0) < 2) continue
      const inside = node.files.filter((file) => file.path.startsWith(`${path}/`))
      // Services read their configuration before the folder is mounted.
      const isPossible =
        isEntityPath(path) &&
        !systemFolders.test(path) &&
        !path.startsWith('/etc/') &&
        inside.length === count &&
        files.length === count &&
        shared.length < maxSharedFolders
      const text = isPossible
        ? sharedNote(path, source)
        : `each machine has its own copy of ${path.slice(0, 200)}`
      if (!noted.has(text)) notes.add(place, 'files', text)
      noted.add(text)
      const below = files.map((file) => ({
        path: file.path.slice(path.length),
        mode: file.mode,
        data: file.data
      }))
      if (isPossible) shared.push({ path, source, files: below })
    }
    return shared.length === 0 ? node : { ...node, shared }
  })
}
