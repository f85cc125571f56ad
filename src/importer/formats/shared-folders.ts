/** Finds the folders that the nodes of a lab write. */
import type { MachineDriver } from '#core/spec/drivers.ts'
import { isEntityPath, maxSharedFolders } from '#core/spec/stored-files.ts'
import { systemFolders } from '#topology/files.ts'
import type { ForeignFile, ForeignFolder, ForeignNode, Notes, Place } from '../foreign.ts'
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

/** The files of a folder that a node binds for writing. */
interface BoundFolder extends NonNullable<ForeignFile['bind']> {
  readonly place: Place
  readonly files: readonly ForeignFile[]
}

/** Makes a shared folder of each folder that several nodes bind for writing. */
export function withSharedBinds(nodes: readonly ForeignNode[], notes: Notes): ForeignNode[] {
  const isCommon = findCommon(nodes)
  const noted = new Set<string>()
  return nodes.map((node) => {
    const shared: ForeignFolder[] = []
    for (const bind of bindsOf(node).filter(isCommon)) {
      if (isMountable(node, bind, shared)) shared.push(asShared(bind))
      else if (!noted.has(bind.path)) {
        notes.add(bind.place, 'files', `each machine has its own copy of ${bind.path.slice(0, 200)}`)
        noted.add(bind.path)
      }
    }
    return shared.length === 0 ? node : { ...node, shared }
  })
}

/** sshd and databases check the owner of these folders, and a shared folder has a foreign one in a virtual machine. */
const ownedFolders = /^\/(?:root|home(?:\/[^/]+)?|var\/(?:lib|run)(?:\/.*)?)$|\/\.ssh$/

/** Makes a shared folder of each folder that one node binds for writing, so that it follows the lab's folder. */
export function withOwnBinds(
  nodes: readonly ForeignNode[],
  driver: MachineDriver | undefined,
  notes: Notes
): ForeignNode[] {
  const isCommon = findCommon(nodes)
  return nodes.map((node) => {
    const shared = [...(node.shared ?? [])]
    for (const bind of node.disk === undefined ? bindsOf(node).filter((one) => !isCommon(one)) : []) {
      const { path, source, place } = bind
      // A `qemu` machine with a shared folder can have no checkpoint.
      const isLive =
        driver !== 'qemu' &&
        takesChanges(source) &&
        !ownedFolders.test(path) &&
        isMountable(node, bind, shared)
      const copy = `${path.slice(0, 200)} of ${node.name} is a copy of ${source.slice(0, 200)}`
      if (isLive) shared.push({ ...asShared(bind), isOwn: true })
      else notes.add(place, 'files', `${copy}; fetch its changes with \`violin cp\``)
    }
    return shared.length === 0 ? node : { ...node, shared }
  })
}

function bindsOf({ files: all }: ForeignNode): BoundFolder[] {
  return [...Map.groupBy(all, ({ bind }) => bind?.path).values()].flatMap((files) => {
    const { bind, place } = files[0] as ForeignFile
    return bind === undefined ? [] : { ...bind, place, files }
  })
}

/** Returns a test for the folders that are bound more than once. */
function findCommon(nodes: readonly ForeignNode[]): (bind: BoundFolder) => boolean {
  const users = Map.groupBy(nodes.flatMap(bindsOf), ({ source }) => source)
  return ({ source }) => (users.get(source)?.length ?? 0) > 1
}

function isMountable(
  node: ForeignNode,
  { path, files, count }: BoundFolder,
  others: readonly ForeignFolder[]
): boolean {
  return (
    isEntityPath(path) &&
    !systemFolders.test(path) &&
    // Services read their configuration before the folder is mounted.
    !path.startsWith('/etc/') &&
    node.files.filter((file) => file.path.startsWith(`${path}/`)).length === count &&
    files.length === count &&
    others.length < maxSharedFolders
  )
}

function asShared({ path, source, files, place }: BoundFolder): ForeignFolder {
  const below = files.map((file) => ({
    path: file.path.slice(path.length),
    mode: file.mode,
    data: file.data
  }))
  return { path, source, files: below, place }
}
