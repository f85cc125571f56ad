/** Makes one pass for each copy of a lab's folders. Each host has its own copy of a shared folder. */
import { join } from 'node:path'
import type { ShowEntity } from '#api/results.ts'
import { reasonOf } from '#core/base/errors.ts'
import type { MachineBind } from '#core/files/lab-binds.ts'
import type { SharedFolder } from '#core/spec/spec.ts'
import { syncFileSystem } from '#process/durable.ts'
import { type Copy, type FolderSync, lockFolder, type Pass } from './folder-sync.ts'
import type { Mount } from './guest-folder.ts'
import { describeRejectedEdit, listRejectedEdits } from './rejected-edits.ts'

/** Limit of the passes for one copy, while a program keeps opening a database in the mirror. */
const maxPasses = 6

export interface SavedFolders {
  /** Written or removed files, with the machine from which the change comes. */
  readonly files: readonly { readonly file: string; readonly entities: readonly string[] }[]
  /** Reasons why a part was not saved. */
  readonly skipped: readonly string[]
  /** False: a folder could not be read or written. */
  readonly isComplete: boolean
}

/** A folder that comes from the lab's folder. */
export interface LabFolder {
  readonly entity: string
  readonly folder: SharedFolder
  /** Its path in the lab's folder. */
  readonly source: string
  /** Absent: it is a shared folder. */
  readonly bind?: MachineBind
}

export interface SaveOptions {
  readonly sync: FolderSync
  /** The folders of these machines are copied as one instant, so all machines that write to them are frozen. */
  readonly exactFor: readonly string[]
  /** These machines stay frozen afterwards, until the caller disposes of `sync.freezes`. */
  readonly stopping: readonly string[]
}

interface Lab {
  readonly violin: string
  readonly lab: string
  readonly folders: readonly LabFolder[]
  readonly machines: () => Promise<ReadonlyMap<string, ShowEntity>>
}

/** Throws ViolinError if the daemon does not answer. */
export async function saveFolders(lab: Lab, options: SaveOptions): Promise<SavedFolders> {
  const { sync, stopping } = options
  // One lock covers all copies. Another process must not hold it while it waits for a machine that is frozen here.
  const lock = await lockFolder(lab.lab).catch(reasonOf)
  if (typeof lock === 'string') return { files: [], skipped: [`${lab.lab}: ${lock}`], isComplete: false }
  using _lock = lock
  const machines = await lab.machines()
  const copies = [
    ...Map.groupBy(lab.folders, ({ entity, source, bind }) =>
      bind === undefined ? `${machines.get(entity)?.host} ${source}` : `${entity} ${bind.path}`
    ).values()
  ]
  const written = copies.flatMap(([one]) =>
    one === undefined || one.bind?.isReadOnly === true ? [] : one.source
  )
  const results: SavedFolders[] = []
  for (const users of copies) {
    const first = users[0] as LabFolder
    const running = users.filter(({ entity }) => machines.get(entity)?.state === 'running')
    const hasSiblings = written.filter((source) => source === first.source).length > 1
    results.push(
      running.length === 0 ? stoppedCopy(lab, first) : await saveCopy(lab, running, hasSiblings, options)
    )
    sync.freezes.thaw(stopping)
  }
  if (sync.isFinal) results.push(await finish(lab.lab))
  return {
    files: results.flatMap(({ files }) => files),
    skipped: results.flatMap(({ skipped }) => skipped),
    isComplete: results.every(({ isComplete }) => isComplete)
  }
}

/** Never rejects. */
async function saveCopy(
  { violin, lab }: Lab,
  users: readonly LabFolder[],
  hasSiblings: boolean,
  { sync, exactFor }: SaveOptions
): Promise<SavedFolders> {
  const { entity, folder, source, bind } = users[0] as LabFolder
  const names = users.map((user) => user.entity)
  const sharers = users
    .slice(1)
    .map((user): Mount => ({ violin, entity: user.entity, path: user.folder.path }))
  const isReadOnly = bind?.isReadOnly === true
  const isExact = !isReadOnly && names.some((name) => exactFor.includes(name))
  const unfrozen = isExact ? await sync.freezes.freeze(violin, names) : []
  const warnings = unfrozen
    .slice(0, 1)
    .map((name) => `what ${name} wrote to ${join(lab, source)} during the copy: it could not be frozen`)
  try {
    const copy = {
      violin,
      entity,
      path: folder.path,
      source,
      bind,
      first: folder.files,
      sharers,
      hasSiblings,
      isExact
    }
    const { changed, skipped, isComplete } = await passUntilWhole(sync, copy)
    return {
      files: changed.map((file) => ({ file, entities: [entity] })),
      skipped: [...skipped, ...warnings],
      isComplete
    }
  } catch (error: unknown) {
    return { files: [], skipped: [`${join(lab, source)}: ${reasonOf(error)}`], isComplete: isReadOnly }
  }
}

async function passUntilWhole(sync: FolderSync, copy: Copy): Promise<Pass> {
  const changed = new Set<string>()
  for (let count = 1; ; count++) {
    const { torn = [], ...pass } = await sync.pass(copy)
    for (const file of pass.changed) changed.add(file)
    if (torn.length > 0 && count < maxPasses) continue
    const reasons = torn.map((file) => `${file}: a program of this host uses it; end that, and save again`)
    return {
      changed: [...changed],
      skipped: [...pass.skipped, ...reasons],
      isComplete: pass.isComplete && torn.length === 0
    }
  }
}

function stoppedCopy({ lab, folders }: Lab, { entity, folder, source, bind }: LabFolder): SavedFolders {
  // A machine's own files were saved when it stopped.
  if (bind !== undefined) return { files: [], skipped: [], isComplete: true }
  // A node that is stopped or has failed must not block `down` with a bind of its own. That copy goes to the trash.
  const isOwnBind =
    folder.path !== '/shared' &&
    folders.filter((one) => one.source === source && one.bind === undefined).length === 1
  return { files: [], skipped: [`${join(lab, source)}: ${entity} is not running`], isComplete: isOwnBind }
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
