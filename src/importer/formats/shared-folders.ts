/** Finds the folders that the nodes of a lab write together. */
import { isEntityPath, maxSharedFolders } from '#core/spec/stored-files.ts'
import { systemFolders } from '#topology/files.ts'
import type { ForeignFile, ForeignFolder, ForeignNode, Notes } from '../foreign.ts'
import { takesChanges } from '#core/files/lab-paths.ts'

/** Adds a note for each shared folder that differs from a mounted one. `isInSync`: changes reach the lab's folder, and come from it. */
export function noteSharedFolders(nodes: readonly ForeignNode[], isInSync: boolean, notes: Notes): void {
  const folders = nodes.flatMap(({ shared = [] }) => shared)
  for (const [source, [first]] of Map.groupBy(folders, (folder) => folder.source)) {
    if (first === undefined || (isInSync && takesChanges(source))) continue
    const copy = `${first.path} is a copy of ${source.slice(0, 200)} on each host`
    const how = takesChanges(source)
      ? "only `violin up` with the lab's path keeps them in sync"
      : 'changes never reach a folder that is hidden or outside the lab'
    notes.add(first.place, 'files', `${copy}; ${how}`)
  }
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
    const shared: ForeignFolder[] = []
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
      if (!isPossible && !noted.has(path)) {
        notes.add(place, 'files', `each machine has its own copy of ${path.slice(0, 200)}`)
        noted.add(path)
      }
      const below = files.map((file) => ({
        path: file.path.slice(path.length),
        mode: file.mode,
        data: file.data
      }))
      if (isPossible) shared.push({ path, source, files: below, place })
    }
    return shared.length === 0 ? node : { ...node, shared }
  })
}
