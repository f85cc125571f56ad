/** Decides how the bound folders that are not mounted follow the folder of their lab: as shared folders, or among the files of a machine. */
import { defaultDriver, driverTraits, type MachineDriver } from '#core/spec/drivers.ts'
import { isEntityPath, maxSharedFolders } from '#core/spec/stored-files.ts'
import { systemFolders } from '#topology/files.ts'
import type { ForeignFile, ForeignFolder, ForeignNode, Notes, Place } from '../foreign.ts'
import type { Node } from '../node.ts'
import { frrFolder } from '../services/frr.ts'
import { vtyshPath } from '#core/routing/config-paths.ts'
import { bindMarksOf } from '#core/files/lab-binds.ts'
import { takesChanges } from '#core/files/lab-paths.ts'

/** Adds a note for each shared folder that differs from a mounted one. `isInSync`: changes reach the lab's folder, and come from it. */
export function noteSharedFolders(nodes: readonly ForeignNode[], isInSync: boolean, notes: Notes): void {
  const copies = isInSync ? [] : nodes.flatMap(unmountedBindsOf).filter(findCommon(nodes))
  for (const [path, [first]] of Map.groupBy(copies, (bind) => bind.path))
    if (first !== undefined)
      notes.add(first.place, 'files', `each machine has its own copy of ${path.slice(0, 200)}`)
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

/** The files of a folder that a node binds. */
export interface BoundFolder extends NonNullable<ForeignFile['bind']> {
  readonly place: Place
  readonly files: readonly ForeignFile[]
}

/** Makes a shared folder of each folder that several nodes bind for writing. */
export function withSharedBinds(nodes: readonly ForeignNode[]): ForeignNode[] {
  const isCommon = findCommon(nodes)
  return nodes.map((node) => {
    const shared: ForeignFolder[] = []
    for (const bind of bindsOf(node).filter(isCommon))
      if (isMountable(node, bind, shared)) shared.push(asShared(bind))
    return shared.length === 0 ? node : { ...node, shared }
  })
}

/** sshd and databases check the owner of these folders, and a shared folder has a foreign one in a virtual machine. */
const ownedFolders = /^\/(?:root|home(?:\/[^/]+)?|var\/(?:lib|run)(?:\/.*)?)$|\/\.ssh$/

/** Makes a shared folder of those that one node binds for its results, which then need none of its memory. */
export function withOwnBinds(
  nodes: readonly ForeignNode[],
  driver: MachineDriver | undefined
): ForeignNode[] {
  return nodes.map(withoutSharedKeys).map((node) => {
    // A `qemu` machine with a shared folder can have no checkpoint.
    if (driverTraits[driver ?? defaultDriver].checkpointsMemory || node.disk !== undefined) return node
    const shared = [...(node.shared ?? [])]
    for (const bind of unmountedBindsOf(node))
      if (takesChanges(bind.source) && !ownedFolders.test(bind.path) && isMountable(node, bind, shared))
        shared.push({ ...asShared(bind), isOwn: true })
    return shared.length === 0 ? node : { ...node, shared }
  })
}

/** Keys need their owner and mode more than a common copy. */
function withoutSharedKeys(node: ForeignNode): ForeignNode {
  const shared = node.shared?.filter(({ path, source }) => !path.endsWith('/.ssh') || !takesChanges(source))
  return shared === undefined ? node : { ...node, shared }
}

/** Marks all other bound folders of a node, so that they follow the lab's folder where they are. */
export function withBindMarks(node: Node, notes: Notes): Node {
  const { foreign } = node
  const marks = unmountedBindsOf(foreign).flatMap((bind) => {
    const { path, source, place } = bind
    const others = node.files
      .map((file) => file.bind?.path ?? file.path)
      .concat(node.frr === null ? [] : vtyshPath)
      .filter((one) => one.startsWith(`${path}/`))
    const own = bindMarksOf(bind, others)
    const why = own.every((mark) => isEntityPath(mark))
      ? whyCopy(node, bind)
      : 'its path is too long or not valid'
    if (why === null) return own
    notes.add(
      place,
      'files',
      `${path.slice(0, 200)} of ${foreign.name} is a copy of ${source.slice(0, 200)}: ${why}`
    )
    return []
  })
  const empty = { mode: 0o644, data: new Uint8Array(), place: foreign.place }
  return { ...node, files: [...node.files, ...Array.from(new Set(marks), (path) => ({ ...empty, path }))] }
}

/** Returns why a folder cannot follow the lab's folder; null: it can. */
function whyCopy(node: Node, { path, source, files }: BoundFolder): string | null {
  const remedy = 'fetch its changes with `violin cp`'
  if (!takesChanges(source)) return `that folder is hidden or outside the lab; ${remedy}`
  if (node.foreign.disk !== undefined) return 'the node boots its own disk'
  if (systemFolders.test(path)) return 'VIOLIN writes its own files there; bind another folder'
  if (node.frr !== null && files.includes(node.frr)) return null
  const unchanged = new Set(node.files)
  const isWhole = files.every((file) => unchanged.has(file))
  if (node.frr !== null && (path === frrFolder || !isWhole))
    return "VIOLIN converts it for its own FRR; get the node's image, or use one frr.conf"
  return isWhole ? null : 'it is read-only in `netns`; use --driver uml'
}

function unmountedBindsOf(node: ForeignNode): BoundFolder[] {
  const { shared = [], mounts = [] } = node
  return bindsOf(node).filter((bind) => ![...shared, ...mounts].some(({ path }) => path === bind.path))
}

export function bindsOf({ files: all }: ForeignNode): BoundFolder[] {
  return [...Map.groupBy(all, ({ bind }) => bind?.path).values()].flatMap((files) => {
    const { bind, place } = files[0] as ForeignFile
    return bind === undefined ? [] : { ...bind, place, files }
  })
}

/** Returns a test for the folders that are bound for writing more than once. */
function findCommon(nodes: readonly ForeignNode[]): (bind: BoundFolder) => boolean {
  const users = Map.groupBy(
    nodes.flatMap(bindsOf).filter(({ isReadOnly }) => !isReadOnly),
    ({ source }) => source
  )
  return ({ source, isReadOnly }) => !isReadOnly && (users.get(source)?.length ?? 0) > 1
}

function isMountable(
  node: ForeignNode,
  { path, files, count, isReadOnly }: BoundFolder,
  others: readonly ForeignFolder[]
): boolean {
  return (
    !isReadOnly &&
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
