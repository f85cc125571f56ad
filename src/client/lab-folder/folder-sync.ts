/** Mirrors a folder of machines in the folder of a lab or a Compose project, and sends the user's edits to them. */
import { setMaxListeners } from 'node:events'
import { existsSync } from 'node:fs'
import { relative } from 'node:path'
import { addAbortSignal } from 'node:stream'
import type { Service } from '#api/contract.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { reasonOf } from '#core/base/errors.ts'
import {
  databaseOf,
  judgeEdits,
  lostJournals,
  type Verdict,
  withJournals
} from '#core/files/edit-conflicts.ts'
import { isSameContent } from '#core/files/file-versions.ts'
import { maxLabEntries } from '#core/files/lab-paths.ts'
import { isListed, type Scope } from '#core/files/pass-scopes.ts'
import { isBelow } from '../base/user-file.ts'
import type { Copy, Mount, Pass } from './contract.ts'
import { baseAfterInterruption, type CopyState, CopyStateFile } from './copy-state.ts'
import { type Base, baseOf, type Entry, formerBasePath, isCopied } from './entries.ts'
import { Freezes } from './freezes.ts'
import { GuestFolder, type GuestState } from './guest-folder.ts'
import { KnownVersions } from './known-versions.ts'
import { LocalFolder, type LocalState } from './local-folder.ts'
import { changesOf, findEdits, type Merged, mergeFolder, mergeReadOnly, replaceFiles } from './merge.ts'
import { baseIn, PartialPasses, withPart } from './partial-passes.ts'
import { reportOf } from './pass-report.ts'
import { send } from './send-edits.ts'

const parallelSearches = 8
/** Pause before an edit that did not arrive is tried again, because each try freezes the machines. */
const retryEditMs = 60_000

/** Both sides at the start of a pass. */
interface Sides {
  /** Null: the pass covers the whole folder. */
  readonly scope: Scope | null
  readonly ours: LocalState
  readonly listed: GuestState
  /** Reads the machine's side again, and these files even if they seem unchanged. */
  readonly read: (fresh: readonly string[]) => Promise<GuestState>
}

interface Outcome {
  readonly state: GuestState
  readonly merged: Merged
  readonly withheld: readonly string[]
}

interface NextState {
  readonly isChanged: boolean
  readonly withheld: readonly string[]
  /** Builds the whole base, which takes long for a large folder. */
  readonly base: () => Base
}

export class FolderSync {
  /** A pass that has edits freezes its machines. The caller thaws them. */
  readonly freezes: Freezes
  readonly isFinal: boolean
  readonly #lab: string
  readonly #service: Pick<Service, 'session'>
  #interruption = new AbortController()
  #locals = new Map<string, LocalFolder>()
  #caches = new Map<string, KnownVersions>()
  readonly #parts = new Map<string, PartialPasses>()
  readonly #guests = new Map<string, GuestFolder>()
  readonly #states = new Map<string, CopyStateFile>()
  /** Read-only copies that have the user's files, with their run. They need no session until the user changes a file. */
  readonly #idle = new Map<GuestFolder, unknown>()
  /** The edits of each copy that did not arrive, with their versions. */
  readonly #unsent = new Map<GuestFolder, { readonly edits: Merged['outgoing']; readonly atMs: number }>()

  /** `isFinal`: no further pass follows. */
  constructor(service: Service, lab: string, isFinal: boolean) {
    this.#service = {
      session: async (request) => {
        const { signal } = this.#interruption
        signal.throwIfAborted()
        return addAbortSignal(signal, await service.session(request))
      }
    }
    this.freezes = new Freezes(this.#service)
    this.#lab = lab
    this.isFinal = isFinal
    this.resume()
  }

  /** Returns the state for passes with freezes of their own. It knows the files of the lab's folder as this one does. */
  fork(service: Service): FolderSync {
    const fork = new FolderSync(service, this.#lab, this.isFinal)
    fork.#locals = this.#locals
    fork.#caches = this.#caches
    return fork
  }

  get isInterrupted(): boolean {
    return this.#interruption.signal.aborted
  }

  /** Makes all sessions fail until {@link resume}. */
  interrupt(): void {
    this.#interruption.abort()
  }

  resume(): void {
    this.#interruption = new AbortController()
    setMaxListeners(0, this.#interruption.signal)
  }

  /** Needs the lock of the lab's folder. Throws Error if a side cannot be listed. */
  async pass(copy: Copy): Promise<Pass> {
    const local = this.#localOf(copy)
    const guest = this.#guestOf(copy)
    const stored = this.#readState(copy)
    const isWhole = stored === null || this.isFinal || copy.isStarting === true
    const firstScope = isWhole ? null : this.#partsOf(copy).next(stored.base)
    const idleBase = stored?.base ?? baseOf(copy.first)
    const isUnedited = copy.bind?.isReadOnly === true && hasVersions(local, idleBase, firstScope, Object.is)
    if (isUnedited && this.#idle.has(guest) && this.#idle.get(guest) === copy.run)
      return { changed: [], skipped: [], isComplete: true }
    this.#idle.delete(guest)
    const sides = await this.#readSides(copy, stored, firstScope)
    const outcome = await this.#merge(copy, sides, stored)
    const { state, merged } = outcome
    if (copy.isExact === true) detachDatabases(local, merged)
    const findTouched = (): string[] =>
      copy.isExact === true ? touchedDatabaseFiles(local, state, merged) : []
    const touched = findTouched()
    // Without a base, these files conflict in the next pass. So no mix of two instants travels in.
    for (const path of touched) merged.base.delete(path)
    const unsent = await send(merged, state, local, guest)
    const { base, changed, outgoing } = merged
    if (unsent.length > 0) {
      const edits = new Map([...outgoing].filter(([path, entry]) => base.get(path) !== entry?.version))
      this.#unsent.set(guest, { edits, atMs: performance.now() })
    }
    // After a power cut, a file without its content would look like an edit.
    if (!this.isFinal && changed.length > 0) await local.flush(changed)
    const next = this.#nextState(copy, sides.scope, outcome, stored)
    if (copy.volume === undefined)
      await this.#settleFolder(copy, state, next, isUnedited && stored === null, unsent)
    else await this.#settleVolume(copy, outcome, next, stored, unsent)
    if (isUnedited && outgoing.size + unsent.length === 0) this.#idle.set(guest, copy.run)
    // A reader that had opened the former database deletes the new journal when it ends.
    touched.push(...lostJournals(findTouched(), (path) => existsSync(local.fileOf(path))))
    const torn = [...new Set(touched.map((path) => local.fileOf(databaseOf(path))))]
    return {
      changed: changed.map((path) => local.fileOf(path)),
      ...reportOf(copy, state, merged, unsent),
      ...(torn.length > 0 && { torn }),
      ...(state.isTooLarge && changed.length > 0 && { hasMore: true })
    }
  }

  /** Notes the changes of a pass for the next ones. */
  #nextState(copy: Copy, scope: Scope | null, outcome: Outcome, stored: CopyState | null): NextState {
    const { state, merged, withheld } = outcome
    const paths = [...new Set([...state.base.keys(), ...merged.base.keys()])]
    const changed = paths.filter((path) => state.base.get(path) !== merged.base.get(path))
    this.#partsOf(copy).noteChanges(changed)
    return {
      isChanged: changed.length > 0 || state.origin !== 'known',
      withheld,
      base: () => withPart(scope, stored?.base ?? new Map(), new Map([...state.ofImage, ...merged.base]))
    }
  }

  /** Stores the state of a lab's folder, and lets its machine start if it lacks nothing. `unsent` gets a failure. */
  async #settleFolder(
    copy: Copy,
    state: GuestState,
    { base, withheld }: NextState,
    isAsFirst: boolean,
    unsent: string[]
  ): Promise<void> {
    const whole = base()
    // A lab whose folders are read-only and unedited needs no state.
    if (!isAsFirst || unsent.length > 0)
      this.#stateOf(copy).write({ base: whole, incoming: new Map(), withheld })
    // Without a cache, a save reads every file, and so also finds the writes that have changed no time.
    if (whole.size > maxLabEntries) this.#saveCaches(copy)
    if (copy.isStarting !== true || unsent.length === 0)
      await this.#guestOf(copy)
        .settle(state)
        .catch((error: unknown) => unsent.push(reasonOf(error)))
  }

  /** Stores the state of a volume, and numbers each pass that has changed it (core/files/mirrored-volumes.ts). */
  async #settleVolume(
    copy: Copy,
    { state, merged }: Outcome,
    { isChanged, base }: NextState,
    stored: CopyState | null,
    unsent: readonly string[]
  ): Promise<void> {
    const file = this.#stateOf(copy)
    this.#saveCaches(copy)
    const staysSaved = stored?.isSaved === true && !isChanged && copy.isStarting !== true
    const isSaved = copy.isLast === true ? reportOf(copy, state, merged, unsent).isComplete : staysSaved
    if (!isChanged && isSaved === stored?.isSaved && file.read()?.incoming.size === 0) return
    const next = { base: base(), incoming: new Map(), withheld: [], lastPass: stored?.lastPass, isSaved }
    file.write(next)
    // An incomplete volume stays new or outdated, so the next pass replaces its files again.
    if (!isChanged || (isReplaced(state) && unsent.length > 0)) return
    const lastPass = Math.max(Date.now(), (stored?.lastPass ?? 0) + 1)
    const mode = state.origin === 'new' ? this.#localOf(copy).create() : undefined
    await this.#guestOf(copy).storeLastPass(lastPass, mode)
    file.write({ ...next, lastPass })
  }

  /** Returns whether the user's folder has all files of a volume whose machines do not run. `isStopped`: none has failed. */
  isSaved(copy: Pick<Copy, 'id' | 'volume'>, isStopped: boolean): boolean {
    const stored = this.#stateOf(copy).read()
    // No program has run in a volume that is not filled.
    return stored?.lastPass === undefined || (isStopped && stored.isSaved === true)
  }

  /** Lets a machine of a lab start without a pass if its new folder lacks nothing. Never rejects. */
  async skipFill(copy: Copy): Promise<void> {
    const first = baseOf(copy.first)
    try {
      if (copy.volume !== undefined || !hasVersions(this.#localOf(copy), first, null, isSameContent)) return
      if (await this.#guestOf(copy).marks.removeMark(first)) this.#stateOf(copy).forget()
    } catch {
      // The machine keeps waiting.
    }
  }

  /** Widens the scope until it has all branches that are known to have changed. */
  async #readSides(
    copy: Copy,
    stored: CopyState | null,
    scope: Scope | null,
    tries: number = 3
  ): Promise<Sides> {
    const guest = this.#guestOf(copy)
    const inScope = stored && { ...stored, base: baseIn(scope, stored.base) }
    const read = (fresh: readonly string[]): Promise<GuestState> =>
      guest.read(baseOf(copy.first), inScope, { fresh, isPartial: isPartial(copy), scope })
    // A file that a machine removes or shortens during the transfer makes it fail.
    const listed = await read([]).catch(() => read([]))
    const ours = this.#localOf(copy).read(copy.bind?.isReadOnly === true ? undefined : listed.base, scope)
    const wider = scope && this.#partsOf(copy).widen(scope, ours.entries, listed)
    if (wider === scope) return { scope, ours, listed, read }
    return this.#readSides(copy, stored, tries > 1 ? wider : null, tries - 1)
  }

  /** Judges the user's edits while the machines of a lab are frozen, and writes everything else to the lab's folder. */
  async #merge(copy: Copy, { scope, ours, listed, read }: Sides, stored: CopyState | null): Promise<Outcome> {
    const local = this.#localOf(copy)
    const guest = this.#guestOf(copy)
    const isReadOnly = copy.bind?.isReadOnly === true
    const mounts = copy.isStarting === true ? (copy.sharers ?? []) : [copy, ...(copy.sharers ?? [])]
    if (copy.volume !== undefined && (isReadOnly || isReplaced(listed))) {
      if (!isReadOnly) await this.freezes.freeze(copy.violin, mounts)
      const state = isReadOnly || mounts.length === 0 ? listed : await read([])
      return { state, merged: replaceFiles(local, ours, state, !isReadOnly), withheld: [] }
    }
    if (isReadOnly) return { state: listed, merged: mergeReadOnly(ours, listed), withheld: [] }
    const differing = [...changesOf({ base: listed.base, entries: ours.entries }).keys()].flatMap(
      withJournals
    )
    const seen = isPartial(copy) && differing.length > 0 ? await read(differing) : listed
    const editsOf = (state: GuestState): string[] =>
      findEdits(ours, state).filter((path) => !isEarlierVersion(local, path, state))
    const missing = new Set(editsOf(seen).filter((path) => isMissing(copy, local, ours, path, seen, stored)))
    const isDue = (path: string): boolean =>
      missing.has(path) ? copy.isStarting === true : this.#isDue(guest, path, ours.entries.get(path))
    const due = new Set(editsOf(seen).filter(isDue))
    // As in a mounted folder, the programs of a volume keep running. A freeze would triple the time of an edit.
    const mayFreeze = copy.volume === undefined && due.size > 0 && mounts.length > 0
    // A capture that grows on another host must not freeze these machines every second.
    if (mayFreeze && ![...due].every((path) => local.isFromMachine(path, ours.entries.get(path))))
      await this.freezes.freeze(copy.violin, mounts)
    const concerned = [...due].flatMap(withJournals)
    let state = mayFreeze ? await read(isPartial(copy) ? differing : concerned) : seen
    const open = await this.#findOpenFiles(
      mounts,
      concerned.filter((path) => state.entries.has(path))
    )
    const judge = (): Map<string, Verdict> =>
      judgeEdits({
        edits: editsOf(state),
        due,
        missing,
        isOpen: (path) => open.has(path),
        isChanged: (path) => isChanged(path, state),
        exists: (path) => ours.entries.has(path),
        perFile: copy.volume !== undefined || copy.hasSiblings === true || state.origin !== 'known'
      })
    // The machine's version replaces a rejected edit, even if that version is unchanged.
    if (copy.volume !== undefined && [...judge().values()].includes('reject')) state = await read(concerned)
    const verdicts = judge()
    const unseen = stored?.withheld.filter((path) => scope !== null && !isListed(scope, path)) ?? []
    const withheld = [...unseen, ...missing.values().filter((path) => verdicts.get(path) === 'withhold')]
    const incoming = new Map([...changesOf(state)].filter(([path]) => !missing.has(path)))
    if (incoming.size > 0) {
      const base = withPart(scope, stored?.base ?? new Map(), new Map([...state.ofImage, ...state.base]))
      this.#stateOf(copy).write({ base, incoming, withheld, lastPass: stored?.lastPass })
    }
    const merged = local.inBatch(() => mergeFolder(local, ours, state, verdicts, this.isFinal))
    return { state, merged, withheld }
  }

  #readState(copy: Copy): CopyState | null {
    const stored = this.#stateOf(copy).read() ?? this.#takeFormerState(copy)
    if (stored === null || stored.incoming.size === 0) return stored
    const { entries } = this.#localOf(copy).read(new Map([...stored.incoming].filter(hasVersion)))
    return { ...stored, base: baseAfterInterruption(stored, entries) }
  }

  #takeFormerState(copy: Copy): CopyState | null {
    for (const id of copy.formerIds ?? []) {
      const former = this.#stateOf({ id })
      const state = former.read()
      if (state === null) continue
      this.#stateOf(copy).write(state)
      former.forget()
      return state
    }
    return null
  }

  #isDue(guest: GuestFolder, path: string, entry: Entry | undefined): boolean {
    const unsent = this.#unsent.get(guest)
    if (unsent?.edits.has(path) !== true || this.isFinal) return true
    return unsent.edits.get(path)?.version !== entry?.version || performance.now() - unsent.atMs > retryEditMs
  }

  async #findOpenFiles(mounts: readonly Mount[], paths: readonly string[]): Promise<ReadonlySet<string>> {
    const open = new Set<string>()
    if (paths.length === 0) return open
    await inParallel(mounts, parallelSearches, async (mount) => {
      const guest = new GuestFolder(this.#service, mount, formerBasePath(this.#lab), this.freezes)
      for (const path of await guest.findOpenFiles(paths)) open.add(path)
    })
    return open
  }

  #localOf(copy: Copy): LocalFolder {
    const { source, bind, volume } = copy
    const known = this.#knownOf(copy, 'ours')
    if (volume === undefined)
      return this.#locals.getOrInsertComputed(
        JSON.stringify([source, bind?.path, bind?.isReadOnly]),
        () => new LocalFolder(this.#lab, source, { inside: bind?.path, isReadOnly: bind?.isReadOnly, known })
      )
    const hidden = bind?.others ?? []
    return this.#locals.getOrInsertComputed(JSON.stringify({ source, hidden }), () => {
      const home = homeOf(this.#lab, volume.folder)
      return new LocalFolder(home, relative(home, volume.folder), { hidden, known })
    })
  }

  #guestOf(copy: Copy): GuestFolder {
    const key = JSON.stringify([copy.entity, copy.host, copy.path, copy.bind, copy.volume])
    return this.#guests.getOrInsertComputed(key, () => {
      const known = this.#knownOf(copy, 'theirs')
      return new GuestFolder(this.#service, copy, formerBasePath(this.#lab), this.freezes, known)
    })
  }

  #knownOf(copy: Copy, side: 'ours' | 'theirs'): KnownVersions {
    return this.#caches.getOrInsertComputed(
      `${copy.id} ${side}`,
      () => new KnownVersions(this.#stateOf(copy).cache(side))
    )
  }

  #saveCaches(copy: Copy): void {
    this.#knownOf(copy, 'ours').save()
    this.#knownOf(copy, 'theirs').save()
  }

  #partsOf({ id }: Copy): PartialPasses {
    return this.#parts.getOrInsertComputed(id, () => new PartialPasses())
  }

  #stateOf({ id, volume }: Pick<Copy, 'id' | 'volume'>): CopyStateFile {
    return this.#states.getOrInsertComputed(id, () => new CopyStateFile(volume?.stateFolder ?? this.#lab, id))
  }
}

/** Returns the folder that gets the replaced versions of a mirrored one. A rename must reach it. */
export function homeOf(project: string, folder: string): string {
  return isBelow(folder, project) ? project : folder
}

/** The start of a lab's machine must not wait while its own changes are read. The next pass copies them. */
function isPartial({ isStarting, volume }: Copy): boolean {
  return isStarting === true && volume === undefined
}

/** Returns whether a volume gets the files of the user's folder in place of its own. */
function isReplaced({ origin }: GuestState): boolean {
  return origin === 'new' || origin === 'outdated'
}

function hasVersion(entry: [string, string | null]): entry is [string, string] {
  return entry[1] !== null
}

/** Returns whether a file that differs in a copy without a stored state has come from that copy, so that it is no edit. */
function isEarlierVersion(local: LocalFolder, path: string, state: GuestState): boolean {
  return state.origin === 'unknown' && isChanged(path, state) && local.hasMachineTime(path)
}

/**
 * Returns whether a difference belongs to the fill of a new folder, which only a start may make. In a running machine, that is
 * what other machines had written.
 */
function isMissing(
  copy: Copy,
  local: LocalFolder,
  { entries }: LocalState,
  path: string,
  state: GuestState,
  stored: CopyState | null
): boolean {
  if (state.origin === 'new' && copy.isStarting === true) return true
  if (entries.has(path) && !local.hasMachineTime(path)) return false
  if (state.origin === 'new') return copy.startedUnfilled === true || isChanged(path, state)
  return stored?.withheld.includes(path) === true
}

function isChanged(path: string, { entries, base }: GuestState): boolean {
  return !isSameContent(entries.get(path)?.version, base.get(path))
}

/**
 * Takes each database with a machine's write-ahead log away from its readers. When SQLite closes a database that is still in its
 * place, it merges the log that it has opened, and deletes the current one. The next start would take that for an edit.
 * A database whose log a program of this computer writes must stay, or that program would write to a deleted file.
 */
function detachDatabases(local: LocalFolder, { base }: Merged): void {
  const logs = [...base.keys()].filter((path) => path.endsWith('-wal') && local.hasMachineTime(path))
  for (const log of logs)
    try {
      local.detach(databaseOf(log))
    } catch {
      // A database that has changed meanwhile gets another pass.
    }
}

/** Returns the files that differ from the machine's again, among the databases with journals that a pass has written. */
function touchedDatabaseFiles(local: LocalFolder, state: GuestState, merged: Merged): string[] {
  const { base, changed, outgoing } = merged
  const journals = [...state.base.keys(), ...base.keys()].filter((path) => databaseOf(path) !== path)
  const written = Array.from(new Set(journals.map(databaseOf)), withJournals).filter(
    (paths) => paths.some((path) => changed.includes(path)) && !paths.some((path) => outgoing.has(path))
  )
  if (written.length === 0) return []
  const { entries } = local.read(base)
  return written.flat().filter((path) => !isSameContent(entries.get(path)?.version, base.get(path)))
}

function hasVersions(
  local: LocalFolder,
  whole: Base,
  scope: Scope | null,
  isSame: typeof isSameContent
): boolean {
  const base = baseIn(scope, whole)
  const { entries } = local.read(undefined, scope)
  return [...entries.keys(), ...base.keys()].every(
    (path) => !isCopied(path) || isSame(entries.get(path)?.version, base.get(path))
  )
}
