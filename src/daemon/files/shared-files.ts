/**
 * Moves this host's copies of shared folders and its bind stores to the trash, and finds the machines that start without their
 * files. A copy stays while a machine that may run here names it. It outlives its slice only if it belongs to a lab, or if
 * one of these machines has `keep:`.
 */
import { existsSync, lstatSync, readdirSync, renameSync } from 'node:fs'
import { join } from 'node:path'
import { SerialQueue } from '#core/async/serial-queue.ts'
import * as z from 'zod'
import { errorData, ignoring } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { ViolinView } from '#core/records/view.ts'
import { generationOf } from '#core/run/claims.ts'
import { isLabFolder, unsyncedFolders } from '#core/run/shared-folders.ts'
import type { Spec, SpecEntity } from '#core/spec/spec.ts'
import { volumesOf } from '#core/spec/volumes.ts'
import { awaitedHostReason, sharedLossNotice } from '#core/status/reasons.ts'
import type { TrashOrigin } from '#core/files/trash.ts'
import { runInFolder } from '#process/folder-jail.ts'
import {
  bindStoreName,
  retiredName,
  sharedName,
  sharedNameOf,
  sharedNamePattern,
  unwrittenFraction
} from '#slice/shared-name.ts'
import { keptBindsOf } from '#core/files/kept-binds.ts'
import { waitsForItsFolders } from '#core/files/mirrored-folders.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { keptFilesFolder } from '../slices/kept-folder.ts'
import { LastRuns, storedViolins } from './last-runs.ts'
import { hostIdText, type KeptStore } from './kept-store.ts'
import { originOf, type Trash } from './trash.ts'
import { removeContent, removeStaging } from './kept-formats.ts'
import type { SliceRenewals } from './slice-renewals.ts'

const unwrittenDigits = unwrittenFraction.toFixed(9).slice(1)
/** Prints nothing for a copy that no machine has written to: all of its entries still have the time that the slice gave them. */
const findWrite = `/busybox find "$1" -exec /busybox stat -c %y {} + 2>&1 |
  /busybox awk '!index($0, "${unwrittenDigits}") { print; exit }'`

/** Deletes the files and links of a copy that still have that time, and then its empty folders. A failure of `stat` would shift its lines. */
const removeUnwritten = `/busybox find "$1" ! -type d -exec /busybox sh -c 'times=$(/busybox stat -c %y "$@") &&
  echo "$times" | for path; do
    read -r time
    case $time in *${unwrittenDigits}*) printf "%s\\0" "$path" ;; esac
  done | /busybox xargs -0 /busybox rm -f' sh {} +
/busybox find "$1" -mindepth 1 -depth -type d -exec /busybox rmdir --ignore-fail-on-non-empty {} +`

/** A copy of a host. */
interface Copy {
  readonly name: string
  /** The path by which the trash lists it. */
  readonly path: string
  /** The user has the files with which it began, and no mirror passes its changes back. */
  readonly hasOriginal?: true
}

/** The run of a machine with the highest claim. */
interface SharedNote {
  readonly host: HostId
  readonly claim: number
  /** The copies of its last run on this host. `isLost`: the copy was deleted with files that machines had written. */
  readonly copies: readonly (Copy & { readonly isLost: boolean })[]
}

const copy = z.object({
  name: z.string(),
  path: z.string(),
  isLost: z.boolean(),
  hasOriginal: z.literal(true).exactOptional()
})
const schema = z.object({ host: hostIdText, claim: z.number(), copies: z.array(copy) })

/**
 * Opens the notes on the shared folders that each machine had last, so that its next start can report the files that it
 * lacks. Unlike the runs in file-losses.ts, these notes outlive `violin stop`, as the folders do.
 */
export function openSharedNotes(folder: string, log: Log): LastRuns<SharedNote> {
  return new LastRuns<SharedNote>({
    folder,
    schema,
    onFailure: (fields) => log.warn('users of shared folders not stored', fields)
  })
}

export interface SharedFilesParts extends HostParts<'records' | 'slices' | 'log'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly notes: LastRuns<SharedNote>
  readonly trash: Trash
  readonly renewals: Pick<SliceRenewals, 'isPending'>
  readonly keptFolder: string
  /** Returns the specification with the files of its entities. */
  readonly specOf: (violin: ViolinView) => Spec | null
  readonly nameOf: (host: HostId) => string
  readonly isLost: (host: HostId) => boolean
}

/** The state for which the copies of a VIOLIN were last pruned. */
interface Pruned {
  /** Undefined: the record is missing. */
  readonly spec: Spec | null | undefined
  readonly hasSlice: boolean
}

export class SharedFiles {
  readonly #parts: SharedFilesParts
  readonly #pruned = new Map<ViolinId, Pruned | null>()
  readonly #removals = new SerialQueue<ViolinId>()
  /** Deletes unwritten copies. Thousands of files take seconds, for which no restart of a machine waits. */
  readonly #deletions = new SerialQueue<ViolinId>()
  /** The entries in that queue. A copy that is partly deleted would count as written. */
  readonly #deleting = new Set<string>()

  constructor(parts: SharedFilesParts) {
    this.#parts = parts
    for (const violin of storedViolins(parts.keptFolder)) {
      this.#pruned.set(violin, null)
      this.#removals.runFor(violin, () => this.#removeInterrupted(violin)).catch(() => undefined)
    }
    parts.records.onChange((changed) => {
      for (const record of changed) if (record.kind === 'runs') this.#noteOtherRuns(record.body.violin)
    })
  }

  /** Prunes the VIOLINs whose record or slice has changed. All running slices must be adopted. */
  pruneChanged(): void {
    const { notes } = this.#parts
    for (const violin of new Set([...this.#pruned.keys(), ...notes.violins()])) {
      const last = this.#pruned.get(violin)
      if (last?.hasSlice === this.#hasSlice(violin) && last.spec === this.#specOf(violin)) continue
      this.#pruneInBackground(violin)
    }
  }

  /** A slice that is renewed leaves its copies to the next one. */
  #hasSlice(violin: ViolinId): boolean {
    return this.#parts.slices.get(violin) !== null || this.#parts.renewals.isPending(violin)
  }

  #pruneInBackground(violin: ViolinId): void {
    this.prune(violin).catch((error: unknown) =>
      this.#parts.log.warn('shared folders not pruned', { violin, reason: errorData(error).message })
    )
  }

  /** Removes the copies that are no longer needed. They lose their names at once, so no machine starts with a part of one. */
  async prune(violin: ViolinId, keepsNone: boolean = false): Promise<void> {
    const { records, notes, keptFolder } = this.#parts
    const view = records.view.violins.get(violin)
    const paths = [
      ...(this.#pruned.get(violin)?.spec?.entities ?? []).flatMap(copiesOf),
      ...[...notes.of(violin).values()].flatMap(({ copies }) => copies)
    ]
    const state = { spec: this.#specOf(violin), hasSlice: this.#hasSlice(violin) }
    const folder = keptFilesFolder(keptFolder, violin)
    const entries = this.#entriesOf(violin)
    if (state.spec == null && entries.length === 0) this.#pruned.delete(violin)
    else this.#pruned.set(violin, state)
    const isNeeded = this.#neededCopies(violin, state)
    for (const [entry, name = '', suffix] of entries)
      if (suffix === undefined ? keepsNone || !isNeeded(name) : suffix === '.new' && !state.hasSlice)
        renameSync(join(folder, entry), join(folder, retiredName(name)))
    if (state.spec !== undefined || entries.length === 0)
      for (const entity of notes.of(violin).keys())
        if (!mayShare(findByName(state.spec?.entities ?? [], entity))) notes.set(violin, entity, null)
    const renamed = this.#entriesOf(violin)
    await this.#removals.runFor(violin, () => this.#removeOld(originOf(violin, view), paths, renamed))
    if (!state.hasSlice) await this.#deletions.settled(violin)
  }

  /** Gives up a copy, if it exists. The next {@link prune} moves it to the trash. */
  retire(violin: ViolinId, name: string): void {
    const path = join(keptFilesFolder(this.#parts.keptFolder, violin), name)
    ignoring(['ENOENT'], () => renameSync(path, retiredName(path)))
  }

  /**
   * Gives up the unused folders of a lab whose machines have all run on other hosts since. Returns whether there were any. Only an
   * exempt machine may be added to the slice meanwhile.
   */
  async retireOutdated(violin: ViolinId, isExempt: (entity: string) => boolean): Promise<boolean> {
    const { self, notes, slices } = this.#parts
    const present = new Set(this.#entriesOf(violin).map(([entry]) => entry))
    if (present.size === 0) return false
    this.#noteOtherRuns(violin)
    const isOutdated = (users: readonly string[]): boolean => {
      const hosts = users.flatMap((user) => notes.of(violin).get(user)?.host ?? [])
      return hosts.length > 0 && !hosts.includes(self) && !users.some(isExempt)
    }
    let hasRetired = false
    for (const [name, users] of usersOfLabCopies(this.#specOf(violin)?.entities ?? [])) {
      if (!present.has(name) || !isOutdated(users)) continue
      const status = await slices.get(violin)?.call('status', {})
      if (status?.entities.some((one) => users.includes(one.name)) === true || !isOutdated(users)) continue
      this.retire(violin, name)
      hasRetired = true
    }
    return hasRetired
  }

  /**
   * Returns why a machine cannot start here: its former host was lost before it sent the bound folders. A `migrate` from a lost
   * host removes that host from the machine's list. Null: it can start.
   */
  waitsFor(violin: ViolinView, entity: SpecEntity): string | null {
    const { self, notes, records, nameOf, isLost } = this.#parts
    if (!waitsForItsFolders(entity)) return null
    this.#noteOtherRuns(violin.id)
    const host = notes.of(violin.id).get(entity.name)?.host ?? self
    if (host === self || !entity.hosts.includes(host) || !isLost(host)) return null
    const [, runs] = records.runsOfHolders(violin.id).find(([holder]) => holder === host) ?? []
    const hasRun = findByName(runs?.body.entities ?? [], entity.name)?.state === 'running'
    return hasRun ? awaitedHostReason(nameOf(host)) : null
  }

  /**
   * Returns the other hosts that may have the bound folders of a machine, the likeliest first. A machine leaves its folders on
   * its host when it stops or fails there.
   */
  formerHosts(violin: ViolinId, entity: SpecEntity): HostId[] {
    const { self, notes, isLost } = this.#parts
    if (!waitsForItsFolders(entity)) return []
    this.#noteOtherRuns(violin)
    const last = notes.of(violin).get(entity.name)?.host
    // Each move begins a new generation, so a machine in its first one has no former host.
    if (last === undefined ? entity.generation === 0 : last === self || isLost(last)) return []
    const hosts = entity.hosts.filter((host) => host !== self && !isLost(host))
    return hosts.toSorted((a, b) => Number(b === last) - Number(a === last))
  }

  /** Returns the names of the copies with which a machine ran last, if that was on this host. */
  leftHereBy(violin: ViolinId, entity: string): string[] {
    const note = this.#parts.notes.of(violin).get(entity)
    return note?.host === this.#parts.self ? note.copies.map(({ name }) => name) : []
  }

  /** Handles that a machine has stopped here, as after a move. Never rejects. */
  async stopped(violin: ViolinId, isExempt: (entity: string) => boolean): Promise<void> {
    try {
      if (await this.retireOutdated(violin, isExempt)) await this.prune(violin)
    } catch {
      // The slice has ended. The start of the next one repeats this.
    }
  }

  /** Resolves when the running removals of a VIOLIN have ended. */
  async settled(violin: ViolinId): Promise<void> {
    await this.#removals.settled(violin)
  }

  /** Moves all copies to the trash. No slice may run. */
  async discardAll(): Promise<void> {
    for (const violin of storedViolins(this.#parts.keptFolder)) await this.prune(violin, true)
  }

  /** Returns the copies of machines with `keep:` to which machines have written, as "PATH of NAME". */
  async keptHere(): Promise<string[]> {
    const found: string[] = []
    for (const { id, name: violin } of this.#parts.records.view.violins.values()) {
      const keeping = (this.#specOf(id)?.entities ?? []).filter(keeps)
      const folders = keeping.flatMap(unsyncedFolders)
      // Without their file sets, this host does not know the paths.
      const unknown = keeping.some(({ fileSets }) => fileSets !== undefined)
        ? { path: 'a shared folder' }
        : undefined
      for (const [entry] of this.#entriesOf(id)) {
        const folder = folders.find((one) => sharedName(one) === entry) ?? unknown
        if (folder !== undefined && (await this.#isWritten(id, entry)))
          found.push(`${folder.path} of ${violin}`)
      }
    }
    return found
  }

  /** Handles a new run of a machine. Returns the files that it lacks, as the end of "it started"; empty: none. */
  started(violin: ViolinId, machine: SpecEntity, claim: number, hasMoved: boolean): string {
    const { self, notes, nameOf } = this.#parts
    const copies = copiesOf(machine).map((one) => ({ ...one, isLost: false }))
    if (copies.length === 0) return ''
    const last = notes.of(violin).get(machine.name)
    notes.set(violin, machine.name, { host: self, claim: Math.max(claim, last?.claim ?? 0), copies })
    // The slice has retired the bind store that a rollback replaces.
    if (machine.rollback !== undefined) this.#pruneInBackground(violin)
    // This host may have missed the runs of a former generation.
    const isOutdated = generationOf(last?.claim ?? 0) < machine.generation
    const host = (isOutdated ? machine.keptOn : undefined) ?? last?.host ?? self
    const paths = unsyncedFolders(machine)
      .map(({ path }) => path)
      .filter((path) => host !== self || last?.copies.some((one) => one.isLost && one.path === path))
    const where = host === self ? 'before that folder began again' : `on ${nameOf(host)}`
    const former = last?.host ?? self
    const left = hasMoved || former === self ? [] : labPathsOf(machine)
    const unsaved = `without the changes of ${left.join(', ')} on ${nameOf(former)} that the lab's folder lacks`
    return [
      ...(paths.length === 0 ? [] : [`${sharedLossNotice} ${paths.join(', ')} ${where}`]),
      ...(left.length === 0 ? [] : [unsaved])
    ].join(', and ')
  }

  /** Handles a new claim of a machine that keeps running here. */
  continued(violin: ViolinId, entity: string, claim: number): void {
    this.#noteRun(violin, entity, this.#parts.self, claim)
  }

  #noteOtherRuns(violin: ViolinId): void {
    const { records, self } = this.#parts
    if (this.#specOf(violin)?.entities.some(mayShare) !== true) return
    for (const [host, { body }] of records.runsOfHolders(violin))
      for (const { name, claim, state } of host === self ? [] : body.entities)
        if (state === 'running') this.#noteRun(violin, name, host, claim)
  }

  #noteRun(violin: ViolinId, entity: string, host: HostId, claim: number): void {
    const last = this.#parts.notes.of(violin).get(entity)
    if (claim > (last?.claim ?? -1) && mayShare(findByName(this.#specOf(violin)?.entities ?? [], entity)))
      this.#parts.notes.set(violin, entity, { host, claim, copies: last?.copies ?? [] })
  }

  #neededCopies(violin: ViolinId, { spec, hasSlice }: Pruned): (name: string) => boolean {
    const { self, records, store } = this.#parts
    // A record that is missing or outdated here may return.
    const version = records.view.violins.get(violin)?.version ?? -1
    if (spec !== null && store.all().some((id) => id.violin === violin && id.since > version))
      return () => true
    if (spec === undefined) return () => hasSlice
    const users = usersOn(self, spec?.entities ?? [])
    // Only the file sets, which this host lacks, say which folders these machines name.
    if (users.some(({ fileSets }) => fileSets !== undefined)) return () => true
    const needed = copiesNeededBy(users, hasSlice)
    return (name) => needed.has(name)
  }

  /** Removes the parts of folders that an earlier daemon was fetching. */
  async #removeInterrupted(violin: ViolinId): Promise<void> {
    const { keptFolder } = this.#parts
    for (const entry of readdirSync(join(keptFolder, violin))) {
      const [, name] = sharedNamePattern.exec(entry) ?? []
      if (name !== undefined) await removeStaging({ folder: keptFilesFolder(keptFolder, violin), name })
    }
  }

  async #removeOld(
    origin: TrashOrigin,
    paths: readonly Copy[],
    entries: readonly RegExpExecArray[]
  ): Promise<void> {
    const { slices, notes, keptFolder, trash, log } = this.#parts
    const violin = origin.id
    for (const [entry, name, suffix = ''] of entries) {
      const source = { folder: keptFilesFolder(keptFolder, violin), name: entry }
      if (this.#deleting.has(entry)) continue
      if (!suffix.startsWith('.old') || !lstatSync(join(source.folder, entry), { throwIfNoEntry: false }))
        continue
      const isWritten = await this.#isWritten(violin, entry)
      if (isWritten)
        for (const [entity, note] of notes.of(violin)) {
          const copies = note.copies.map((one) => (one.name === name ? { ...one, isLost: true } : one))
          notes.set(violin, entity, { ...note, copies })
        }
      await notes.saved()
      const { path = '(unknown)', hasOriginal } = paths.find((one) => one.name === name) ?? {}
      // After a failure, the trash gets the other files, too.
      if (isWritten && hasOriginal)
        await runInFolder(source.folder, ['sh', '-c', removeUnwritten, 'sh', entry]).catch(() => undefined)
      const remove = async (): Promise<void> => {
        const removal = isWritten
          ? trash.put(source, origin, { kind: 'shared', name: path })
          : removeContent(source)
        await removal.catch((error: unknown) =>
          log.warn('shared folder not removed', { violin, reason: errorData(error).message })
        )
        await slices.closeKeptFolder(violin)
      }
      if (isWritten) await remove()
      else {
        this.#deleting.add(entry)
        void this.#deletions
          .runFor(violin, remove)
          .catch(() => undefined)
          .then(() => this.#deleting.delete(entry))
      }
    }
  }

  #isWritten(violin: ViolinId, entry: string): Promise<boolean> {
    const folder = keptFilesFolder(this.#parts.keptFolder, violin)
    return runInFolder(folder, ['sh', '-c', findWrite, 'sh', entry]).then(
      (output) => output !== '',
      () => true
    )
  }

  #entriesOf(violin: ViolinId): RegExpExecArray[] {
    const folder = keptFilesFolder(this.#parts.keptFolder, violin)
    const names = existsSync(folder) ? readdirSync(folder) : []
    return names.map((name) => sharedNamePattern.exec(name)).filter((match) => match !== null)
  }

  #specOf(violin: ViolinId): Pruned['spec'] {
    const view = this.#parts.records.view.violins.get(violin)
    return view && this.#parts.specOf(view)
  }
}

function keeps({ keptSince }: SpecEntity): boolean {
  return keptSince !== undefined
}

function mayShare(entity: SpecEntity | undefined): boolean {
  if (entity === undefined) return false
  return (entity.shared ?? entity.fileSets) !== undefined || bindStoreName(entity) !== null
}

/** Returns the machines for which a host keeps copies. */
export function usersOn(host: HostId, entities: readonly SpecEntity[]): SpecEntity[] {
  return entities.filter(({ hosts, keptOn }) => hosts.includes(host) || keptOn === host)
}

/** Returns the names of the copies that a host keeps for these machines. */
export function copiesNeededBy(users: readonly SpecEntity[], hasSlice: boolean): Set<string> {
  const needed = new Set(users.flatMap((user) => bindStoreName(user) ?? []))
  for (const { sharedFolder } of users.flatMap(volumesOf))
    if (sharedFolder !== undefined) needed.add(sharedNameOf(sharedFolder))
  for (const user of users)
    for (const folder of user.shared ?? [])
      if (hasSlice || keeps(user) || isLabFolder(folder)) needed.add(sharedName(folder))
  return needed
}

export function copiesOf(entity: SpecEntity): Copy[] {
  const copies = (entity.shared ?? []).map((one): Copy => {
    const hasOriginal = one.archive !== undefined && !isLabFolder(one)
    return { name: sharedName(one), path: one.path, ...(hasOriginal && { hasOriginal }) }
  })
  const name = bindStoreName(entity)
  if (name === null) return copies
  const [first, ...more] = keptBindsOf(entity)
  return [
    ...copies,
    { name, path: `${entity.name}:${first?.path}${more.length === 0 ? '' : ` (+${more.length})`}` }
  ]
}

/** Returns the names of the bind stores and shared folders of a lab, each with the machines that use it. */
function usersOfLabCopies(entities: readonly SpecEntity[]): Map<string, string[]> {
  const users = new Map<string, string[]>()
  for (const entity of entities) {
    const store = bindStoreName(entity)
    const shared = (entity.shared ?? []).filter(isLabFolder).map(sharedName)
    for (const name of store === null ? shared : [store, ...shared])
      users.getOrInsert(name, []).push(entity.name)
  }
  return users
}

function labPathsOf(entity: SpecEntity): string[] {
  return [...keptBindsOf(entity), ...(entity.shared ?? []).filter(isLabFolder)].map(({ path }) => path)
}
