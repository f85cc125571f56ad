/** Makes one pass for each copy of a lab's folders. Each host has its own copy of a shared folder. */
import { createHash } from 'node:crypto'
import { join } from 'node:path'
import type { Show, ShowEntity } from '#api/results.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { reasonOf } from '#core/base/errors.ts'
import type { MachineBind } from '#core/files/lab-binds.ts'
import { labMarkPrefix } from '#core/run/shared-folders.ts'
import { sharedIdentity } from '#core/spec/shared-identity.ts'
import { hasUnfilledFolders, waitsForPrograms } from '#core/status/reasons.ts'
import type { SharedFolder } from '#core/spec/spec.ts'
import { syncFileSystem } from '#process/durable.ts'
import { isBelow } from '../base/user-file.ts'
import type { Copy, CopyVolume, Mount, Pass } from './contract.ts'
import { stateFolderName } from './copy-state.ts'
import { lockFolder } from './folder-lock.ts'
import { type FolderSync, homeOf } from './folder-sync.ts'
import type { Place } from './freezes.ts'
import { describeRejectedEdit, listRejectedEdits } from './rejected-edits.ts'

/** Limit of the passes for one copy, while a program keeps opening a database in the mirror. */
const maxPasses = 6
const parallelStarts = 8

export interface SavedFolders {
  /** Written or removed files, with the machine from which the change comes. */
  readonly files: readonly { readonly file: string; readonly entities: readonly string[] }[]
  /** Reasons why a part was not saved. */
  readonly skipped: readonly string[]
  /** False: a folder could not be read or written. */
  readonly isComplete: boolean
  /** Says of each folder whose mirror stays behind, why. It names no files. */
  readonly troubles?: readonly string[]
}

/** A folder that comes from the lab's folder. */
export interface LabFolder {
  readonly entity: string
  readonly folder: SharedFolder
  /** Its path in the lab's folder. */
  readonly source: string
  /** Absent: it is a shared folder. */
  readonly bind?: MachineBind
  /** Absent: the bind belongs to a lab. */
  readonly volume?: CopyVolume
}

export interface SaveOptions {
  readonly sync: FolderSync
  /** The folders of these machines are copied as one instant, so all machines that write to them are frozen. */
  readonly exactFor: readonly string[]
  /** These machines stay frozen afterwards, until the caller disposes of `sync.freezes`. */
  readonly stopping: readonly string[]
  /** The machines whose start `sync.freezes` holds. Only their folders get a pass. Absent: those of all running machines do. */
  readonly starting?: readonly Place[] | undefined
}

interface Lab {
  readonly violin: string
  readonly lab: string
  readonly folders: readonly LabFolder[]
  readonly show: () => Promise<Pick<Show, 'id' | 'name' | 'entities'>>
}

/** A folder of a machine that runs or starts. */
interface User extends LabFolder {
  readonly host: string
  readonly machine: ShowEntity
  readonly isStarting: boolean
}

/** The folders that are one copy. */
interface Group {
  readonly id: string
  readonly formerIds: readonly string[]
  readonly first: LabFolder
  /** Whether the owner has stopped all its machines. */
  readonly isStopped: boolean
  /** Those that start come first. */
  readonly users: readonly User[]
  readonly hasSiblings: boolean
}

/** Throws ViolinError if the daemon does not answer. */
export async function saveFolders(lab: Lab, options: SaveOptions): Promise<SavedFolders> {
  const { sync, stopping, starting } = options
  // One lock covers all copies. Another process must not hold it while it waits for a machine that is frozen here.
  const lock = await lockFolder(lab.lab).catch(reasonOf)
  if (typeof lock === 'string') return failure(lab.lab, lock, false)
  using _lock = lock
  const show = await lab.show()
  const groups = groupsOf(lab.folders, show, starting ?? [])
  const results: SavedFolders[] = []
  if (starting === undefined)
    for (const group of groups) {
      results.push(
        group.users.length === 0 ? stoppedCopy(lab, group, sync) : await saveCopy(lab, group, options)
      )
      sync.freezes.thaw(stopping)
    }
  else {
    const waiting = groups.filter(({ users }) => users[0]?.isStarting === true)
    // A service must find what those before it have written.
    for (const group of groups.filter((one) => waiting.some((other) => feeds(one, other)))) {
      await saveCopy(lab, group, options)
      sync.freezes.thaw(starting.map(({ entity }) => entity))
    }
    // Only one pass at a time may write to a folder of the lab.
    const turns = Map.groupBy(waiting, ({ id, first }) =>
      first.bind?.isReadOnly === true ? id : first.source
    )
    await inParallel([...turns.values()], parallelStarts, async (turn) => {
      for (const group of turn) results.push(await saveCopy(lab, group, options))
    })
  }
  if (sync.isFinal) for (const home of homesOf(lab.lab, lab.folders)) results.push(await finish(home))
  return {
    files: results.flatMap(({ files }) => files),
    skipped: results.flatMap(({ skipped }) => skipped),
    isComplete: results.every(({ isComplete }) => isComplete),
    troubles: results.flatMap(({ troubles = [] }) => troubles)
  }
}

/** Returns the folders that have replaced versions. */
export function homesOf(lab: string, folders: readonly LabFolder[]): string[] {
  const written = folders.flatMap(({ bind, volume }) => (bind?.isReadOnly === false ? (volume ?? []) : []))
  return [...new Set([lab, ...written.map(({ folder }) => homeOf(lab, folder))])]
}

/** Returns whether running machines write to a volume whose folder overlaps with that of another one. */
function feeds({ first, users: [user] }: Group, other: Group): boolean {
  const own = first.volume?.folder
  const theirs = other.first.volume?.folder
  if (
    own === undefined ||
    theirs === undefined ||
    user?.isStarting !== false ||
    first.bind?.isReadOnly === true
  )
    return false
  return isBelow(own, theirs) || isBelow(theirs, own)
}

/** The program of a service may fail, or stay unhealthy, until an edit arrives. */
function hasSessions({ state, reason, canEnter }: ShowEntity, isVolume: boolean): boolean {
  return (
    state === 'running' ||
    (isVolume && (canEnter === true || (state === 'booting' && waitsForPrograms(reason))))
  )
}

function groupsOf(
  folders: readonly LabFolder[],
  show: Pick<Show, 'id' | 'entities'>,
  starting: readonly Place[]
): Group[] {
  const machines = new Map(show.entities.map((machine) => [machine.name, machine]))
  const startsOn = new Map(starting.map(({ entity, host }) => [entity, host]))
  const hostOf = ({ entity }: LabFolder): string => startsOn.get(entity) ?? machines.get(entity)?.hostId ?? ''
  const userOf = (folder: LabFolder): User[] => {
    const machine = machines.get(folder.entity)
    const isStarting = startsOn.has(folder.entity)
    // A machine that waits on its new host is frozen on its former one.
    const isRunning =
      machine !== undefined &&
      hasSessions(machine, folder.volume !== undefined) &&
      machine.waitsForMirrorOn === undefined
    return machine !== undefined && (isStarting || isRunning)
      ? [{ ...folder, host: hostOf(folder), machine, isStarting }]
      : []
  }
  const shared = Map.groupBy(
    folders.filter(({ bind }) => bind === undefined),
    ({ source }) => source
  )
  const sharedKey = (place: string, { folder }: LabFolder): string =>
    JSON.stringify([place, sharedIdentity(folder)])
  const idOf = (key: string): string => `${stateFolderName(show.id)}/${digestOf(key)}`
  const keyOf = (one: LabFolder): string => {
    const { entity, folder, source, bind, volume } = one
    if (volume !== undefined) return volume.name
    const mark = folder.files.find(({ path }) => path.startsWith(labMarkPrefix))?.path
    if (bind !== undefined) return JSON.stringify([entity, bind, mark])
    // The shared folder of a single machine moves with it.
    const isOwn = shared.get(source)?.every((other) => other.entity === entity) === true
    return sharedKey(isOwn ? entity : hostOf(one), one)
  }
  const copies = [...Map.groupBy(folders, keyOf)]
  const written = copies.flatMap(([, [one]]) =>
    one === undefined || one.bind?.isReadOnly === true ? [] : one.source
  )
  return copies.map(([key, all]) => {
    const first = all[0] as LabFolder
    const places = first.bind === undefined ? [hostOf(first), ...all.map(({ entity }) => entity)] : []
    return {
      id: idOf(key),
      formerIds: places.map((place) => idOf(sharedKey(place, first))),
      first,
      isStopped: all.every(({ entity }) => machines.get(entity)?.state === 'stopped'),
      users: all.flatMap(userOf).toSorted((a, b) => Number(b.isStarting) - Number(a.isStarting)),
      hasSiblings: written.filter((source) => source === first.source).length > 1
    }
  })
}

function digestOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 16)
}

/** Never rejects. */
async function saveCopy(
  { violin, lab }: Lab,
  { id, formerIds, users, hasSiblings }: Group,
  { sync, exactFor, stopping }: SaveOptions
): Promise<SavedFolders> {
  const [user, ...others] = users as [User, ...User[]]
  const { entity, host, folder, source, bind, volume, isStarting } = user
  const sharers = others
    .filter((other) => !other.isStarting)
    .map((other): Mount => ({ violin, entity: other.entity, host, path: other.folder.path, volume }))
  const isReadOnly = bind?.isReadOnly === true
  const isExact = !isReadOnly && users.some((one) => exactFor.includes(one.entity))
  const unfrozen = isExact ? await sync.freezes.freeze(violin, users) : []
  const warnings = [...unfrozen]
    .slice(0, 1)
    .map(
      ([name, reason]) =>
        `what ${name} wrote to ${join(lab, source)} during the copy, because it could not be frozen: ${reason}`
    )
  const copy: Copy = {
    id,
    formerIds,
    violin,
    entity,
    host,
    run: user.machine.bootMs,
    path: folder.path,
    source,
    bind,
    volume,
    first: folder.files,
    sharers,
    hasSiblings,
    isExact,
    isLast: isExact && users.every((one) => stopping.includes(one.entity)),
    isStarting,
    startedUnfilled: users.some(({ machine }) => hasUnfilledFolders(machine.warnings ?? []))
  }
  try {
    const { changed, skipped, isComplete, trouble } = await passUntilWhole(sync, copy)
    return {
      files: changed.map((file) => ({ file, entities: [entity] })),
      skipped: [...skipped, ...warnings],
      isComplete,
      troubles: trouble === undefined ? [] : [`${join(lab, source)}: ${trouble}`]
    }
  } catch (error: unknown) {
    if (isStarting) await sync.skipFill(copy)
    return failure(join(lab, source), reasonOf(error), isReadOnly)
  }
}

function failure(folder: string, reason: string, isComplete: boolean): SavedFolders {
  const text = `${folder}: ${reason}`
  return { files: [], skipped: [text], isComplete, troubles: [text] }
}

async function passUntilWhole(sync: FolderSync, copy: Copy): Promise<Pass> {
  const changed = new Set<string>()
  for (let count = 1; ; count++) {
    const { torn = [], hasMore = false, ...pass } = await sync.pass(copy)
    for (const file of pass.changed) changed.add(file)
    if ((torn.length > 0 && count < maxPasses) || (hasMore && copy.isExact === true)) continue
    const reasons = torn.map((file) => `${file}: a program of this host uses it; end that, and save again`)
    return {
      ...pass,
      changed: [...changed],
      skipped: [...pass.skipped, ...reasons],
      isComplete: pass.isComplete && torn.length === 0
    }
  }
}

function stoppedCopy({ lab, folders }: Lab, { id, first, isStopped }: Group, sync: FolderSync): SavedFolders {
  const { entity, folder, source, bind, volume } = first
  const notRunning = `${join(lab, source)}: ${entity} is not running`
  if (volume !== undefined && bind?.isReadOnly === false && !sync.isSaved({ id, volume }, isStopped))
    return { files: [], skipped: [notRunning], isComplete: false }
  // A machine's own files were saved when it stopped.
  if (bind !== undefined) return { files: [], skipped: [], isComplete: true }
  // A node that is stopped or has failed must not block `down` with a bind of its own. That copy goes to the trash.
  const isOwnBind =
    folder.path !== '/shared' &&
    folders.filter((one) => one.source === source && one.bind === undefined).length === 1
  return { files: [], skipped: [notRunning], isComplete: isOwnBind }
}

/** Makes the mirror durable, and names the rejected edits. */
async function finish(lab: string): Promise<SavedFolders> {
  try {
    await syncFileSystem(lab)
    return { files: [], skipped: listRejectedEdits(lab).map(describeRejectedEdit), isComplete: true }
  } catch (error: unknown) {
    return { files: [], skipped: [`${lab}: ${reasonOf(error)}`], isComplete: false }
  }
}
