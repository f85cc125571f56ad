/** Mirrors a folder of machines in the lab's folder, and sends the user's edits to them. */
import { setMaxListeners } from 'node:events'
import { existsSync } from 'node:fs'
import { addAbortSignal } from 'node:stream'
import type { Service } from '#api/contract.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { reasonOf } from '#core/base/errors.ts'
import { databaseOf, judgeEdits, lostJournals, withJournals } from '#core/files/edit-conflicts.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { syncPath } from '#process/durable.ts'
import { baseAfterInterruption, type CopyState, CopyStateFile } from './copy-state.ts'
import { type Base, baseOf, type Entry, formerBasePath, isCopied } from './entries.ts'
import { Freezes } from './freezes.ts'
import { GuestFolder, type GuestState, type Mount } from './guest-folder.ts'
import { LocalFolder, type LocalState } from './local-folder.ts'
import { changesOf, findEdits, type Merged, mergeFolder, mergeReadOnly } from './merge.ts'
import { send } from './send-edits.ts'

const parallelSearches = 8
const parallelFlushes = 16
/** Pause before an edit that did not arrive is tried again, because each try freezes the machines. */
const retryEditMs = 60_000

/** A host's copy of a shared folder. */
export interface Copy extends Mount {
  /** Names the file with its state. It stays the same when the copy moves with its machine. */
  readonly id: string
  /** The ids that it may have had before it got its second machine, or lost that one. */
  readonly formerIds?: readonly string[]
  /** Differs for another start of its machine. */
  readonly run?: unknown
  /** Its path in the lab's folder. */
  readonly source: string
  /** The files with which it began. */
  readonly first: readonly EntityFile[]
  /** The other running machines that have this copy. */
  readonly sharers?: readonly Mount[]
  /** Other copies write to the same folder of the lab. */
  readonly hasSiblings?: boolean
  /** Its machines are frozen, and the pass must leave one instant of their files. */
  readonly isExact?: boolean
  /** The programs of its machine wait for this pass. */
  readonly isStarting?: boolean
  /** A machine has started with it because no mirror answered. */
  readonly startedUnfilled?: boolean
}

export interface Pass {
  /** Files of the lab's folder that were written or removed. */
  readonly changed: readonly string[]
  /** Reasons why a part was not copied. */
  readonly skipped: readonly string[]
  /** False: a plain file of the machines is missing in the lab's folder. */
  readonly isComplete: boolean
  /** Of an exact pass: databases that a program changed in the lab's folder while their files arrived one by one. */
  readonly torn?: readonly string[]
  /** Why the mirror stays behind, without the names of files; absent: it does not. */
  readonly trouble?: string
}

interface Outcome {
  readonly state: GuestState
  readonly merged: Merged
  readonly withheld: readonly string[]
}

export class FolderSync {
  /** A pass that has edits freezes its machines. The caller thaws them. */
  readonly freezes: Freezes
  readonly isFinal: boolean
  readonly #lab: string
  readonly #service: Pick<Service, 'session'>
  #interruption = new AbortController()
  #locals = new Map<string, LocalFolder>()
  readonly #guests = new Map<string, GuestFolder>()
  readonly #states = new Map<string, CopyStateFile>()
  /** Read-only copies that still have their first files, with their run. They need no session until the user changes a file. */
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
    const isReadOnly = copy.bind?.isReadOnly === true
    const isAsFirst = isReadOnly && hasVersions(local, baseOf(copy.first))
    if (isAsFirst && this.#idle.has(guest) && this.#idle.get(guest) === copy.run)
      return { changed: [], skipped: [], isComplete: true }
    this.#idle.delete(guest)
    const { state, merged, withheld } = await this.#merge(copy)
    if (copy.isExact === true) detachDatabases(local, merged)
    const findTouched = (): string[] =>
      copy.isExact === true ? touchedDatabaseFiles(local, state, merged) : []
    const touched = findTouched()
    // Without a base, these files conflict in the next pass. So no mix of two instants travels in.
    for (const path of touched) merged.base.delete(path)
    const unsent = await send(merged, state, local, guest)
    const { base, changed, failures, outgoing } = merged
    if (unsent.length > 0) {
      const edits = new Map([...outgoing].filter(([path, entry]) => base.get(path) !== entry?.version))
      this.#unsent.set(guest, { edits, atMs: performance.now() })
    }
    // After a power cut, a file without its content would look like an edit.
    if (!this.isFinal)
      await inParallel(changed, parallelFlushes, (file) => syncPath(file).catch(() => undefined))
    const isUnchanged = isAsFirst && unsent.length === 0
    // A lab whose folders are read-only and unedited needs no state.
    if (isUnchanged) this.#stateOf(copy).forget()
    else
      this.#stateOf(copy).write({ base: new Map([...state.ofImage, ...base]), incoming: new Map(), withheld })
    const isFilled = copy.isStarting !== true || unsent.length === 0
    if (isFilled) await guest.settle(state).catch((error: unknown) => unsent.push(reasonOf(error)))
    if (isAsFirst && outgoing.size + unsent.length === 0) this.#idle.set(guest, copy.run)
    // A reader that had opened the former database deletes the new journal when it ends.
    touched.push(...lostJournals(findTouched(), (path) => existsSync(local.fileOf(path))))
    const torn = [...new Set(touched.map((path) => local.fileOf(databaseOf(path))))]
    const trouble = isFilled ? troubleOf(state, merged) : `its files do not fit into ${copy.entity}`
    return {
      changed,
      skipped: describeOmissions(copy, state, merged, unsent),
      ...(torn.length > 0 && { torn }),
      ...(trouble !== null && { trouble }),
      isComplete: isReadOnly || failures.length + state.unread.length === 0
    }
  }

  /** Lets a machine start without a pass if its new folder lacks nothing. Never rejects. */
  async skipFill(copy: Copy): Promise<void> {
    const first = baseOf(copy.first)
    try {
      if (!hasVersions(this.#localOf(copy), first)) return
      if (await this.#guestOf(copy).removeMark(first)) this.#stateOf(copy).forget()
    } catch {
      // The machine keeps waiting.
    }
  }

  /** Judges the user's edits while the machines are frozen, and writes everything else to the lab's folder. */
  async #merge(copy: Copy): Promise<Outcome> {
    const local = this.#localOf(copy)
    const guest = this.#guestOf(copy)
    const first = baseOf(copy.first)
    const stored = this.#readState(copy)
    // A start must not wait while the machine's own changes are read. The next pass copies them.
    const isPartial = copy.isStarting === true
    const read = (fresh: readonly string[] = []): Promise<GuestState> =>
      guest.read(first, stored?.base ?? null, { fresh, isPartial })
    // A file that a machine removes or shortens during the transfer makes it fail.
    const listed = await read().catch(() => read())
    if (copy.bind?.isReadOnly === true)
      return { state: listed, merged: mergeReadOnly(local, listed), withheld: [] }
    const ours = local.read(listed.base)
    const differing = [...changesOf({ base: listed.base, entries: ours.entries }).keys()].flatMap(
      withJournals
    )
    const seen = isPartial && differing.length > 0 ? await read(differing) : listed
    const editsOf = (state: GuestState): string[] =>
      findEdits(ours, state).filter((path) => !isEarlierVersion(local, path, state))
    const missing = new Set(editsOf(seen).filter((path) => isMissing(copy, local, ours, path, seen, stored)))
    const isDue = (path: string): boolean =>
      missing.has(path) ? copy.isStarting === true : this.#isDue(guest, path, ours.entries.get(path))
    const due = new Set(editsOf(seen).filter(isDue))
    const mounts = copy.isStarting === true ? (copy.sharers ?? []) : [copy, ...(copy.sharers ?? [])]
    // A capture that grows on another host must not freeze these machines every second.
    if (![...due].every((path) => local.isFromMachine(path, ours.entries.get(path))))
      await this.freezes.freeze(copy.violin, mounts)
    const concerned = [...due].flatMap(withJournals)
    const state = due.size === 0 || mounts.length === 0 ? seen : await read(isPartial ? differing : concerned)
    const open = await this.#findOpenFiles(
      mounts,
      concerned.filter((path) => state.entries.has(path))
    )
    const verdicts = judgeEdits({
      edits: editsOf(state),
      due,
      missing,
      isOpen: (path) => open.has(path),
      isChanged: (path) => isChanged(path, state),
      exists: (path) => ours.entries.has(path),
      perFile: copy.hasSiblings === true || state.origin !== 'known'
    })
    const withheld = [...missing].filter((path) => verdicts.get(path) === 'withhold')
    const incoming = new Map([...changesOf(state)].filter(([path]) => !missing.has(path)))
    if (incoming.size > 0)
      this.#stateOf(copy).write({ base: new Map([...state.ofImage, ...state.base]), incoming, withheld })
    return { state, merged: mergeFolder(local, ours, state, verdicts, this.isFinal), withheld }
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
      for (const path of await this.#guestOf(mount).findOpenFiles(paths)) open.add(path)
    })
    return open
  }

  #localOf({ source, bind }: Copy): LocalFolder {
    const key = JSON.stringify([source, bind?.path])
    return this.#locals.getOrInsertComputed(key, () => new LocalFolder(this.#lab, source, bind?.path))
  }

  #guestOf(mount: Mount): GuestFolder {
    const key = JSON.stringify([mount.entity, mount.host, mount.path, mount.bind])
    const guest =
      this.#guests.get(key) ?? new GuestFolder(this.#service, mount, formerBasePath(this.#lab), this.freezes)
    this.#guests.set(key, guest)
    return guest
  }

  #stateOf({ id }: Pick<Copy, 'id'>): CopyStateFile {
    return this.#states.getOrInsertComputed(id, () => new CopyStateFile(this.#lab, id))
  }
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

function troubleOf({ isTooLarge }: GuestState, { failures }: Merged): string | null {
  if (failures.length > 0) return 'files cannot be written there'
  return isTooLarge
    ? `its largest files are left out, because it exceeds ${maxFilesBytes / 2 ** 20} MiB`
    : null
}

function describeOmissions(
  copy: Copy,
  state: GuestState,
  merged: Merged,
  unsent: readonly string[]
): string[] {
  const describe = (paths: readonly string[], why: string): string[] =>
    paths.slice(0, 1).map((path) => `${copy.path}${path}${andMore(paths)}: ${why}`)
  return [
    ...merged.conflicts.map(
      ({ file, aside }) => `${file} is newer or no plain file, so the file of ${copy.entity} is ${aside}`
    ),
    ...describe(state.skipped, 'only plain files outside .git are copied'),
    ...describe(state.unread, `not readable, or the folder exceeds ${maxFilesBytes / 2 ** 20} MiB`),
    ...[merged.failures, merged.skipped, unsent].flatMap((all) =>
      all.slice(0, 1).map((one) => one + andMore(all, ';'))
    )
  ]
}

function isChanged(path: string, { entries, base }: GuestState): boolean {
  return entries.get(path)?.version !== base.get(path)
}

/**
 * Takes each database with a write-ahead log away from its readers. When SQLite closes a database that is still in its place,
 * it merges the log that it has opened, and deletes the current one. The next start would take that for an edit.
 */
function detachDatabases(local: LocalFolder, { base }: Merged): void {
  const logs = [...base.keys()].filter((path) => path.endsWith('-wal'))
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
    (paths) =>
      paths.some((path) => changed.includes(local.fileOf(path))) && !paths.some((path) => outgoing.has(path))
  )
  if (written.length === 0) return []
  const { entries } = local.read(base)
  return written.flat().filter((path) => entries.get(path)?.version !== base.get(path))
}

function hasVersions(local: LocalFolder, base: Base): boolean {
  const { entries } = local.read()
  return [...entries.keys(), ...base.keys()].every(
    (path) => !isCopied(path) || entries.get(path)?.version === base.get(path)
  )
}

function andMore({ length }: readonly string[], separator = ''): string {
  return length > 1 ? `${separator} and ${length - 1} more` : ''
}
