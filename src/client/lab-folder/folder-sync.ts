/** Mirrors a folder of machines in the lab's folder, and sends the user's edits to them. */
import { closeSync, constants, existsSync, openSync } from 'node:fs'
import { setTimeout } from 'node:timers/promises'
import type { Service } from '#api/contract.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { reasonOf } from '#core/base/errors.ts'
import { databaseOf, lostJournals, rejectedEdits, withJournals } from '#core/files/edit-conflicts.ts'
import type { EntityFile } from '#core/spec/spec.ts'
import { maxFilesBytes } from '#core/spec/stored-files.ts'
import { tryLock } from '#process/file-lock.ts'
import { type Base, baseOf, type Entry, folderVersion, isCopied, labIdOf, versionOf } from './entries.ts'
import { Freezes } from './freezes.ts'
import { GuestFolder, type GuestState, maxFetchMs, type Mount, type Update } from './guest-folder.ts'
import { LocalFolder } from './local-folder.ts'
import { findEdits, type Merged, mergeFolder, mergeReadOnly, type Verdict } from './merge.ts'

const lockPollMs = 50
const parallelSearches = 8
/** Pause before an edit that did not arrive is tried again, because each try freezes the machines. */
const retryEditMs = 60_000

/** A host's copy of a shared folder. */
export interface Copy extends Mount {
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
}

export class FolderSync {
  /** A pass that has edits freezes its machines. The caller thaws them. */
  readonly freezes: Freezes
  readonly #lab: string
  readonly #service: Service
  readonly isFinal: boolean
  readonly #locals = new Map<string, LocalFolder>()
  readonly #guests = new Map<string, GuestFolder>()
  /** Read-only copies that still have their first files. They need no session until the user changes one. */
  readonly #idle = new Set<GuestFolder>()
  /** The edits of each copy that did not arrive, with their versions. */
  readonly #unsent = new Map<GuestFolder, { readonly edits: Merged['outgoing']; readonly atMs: number }>()

  /** `isFinal`: no further pass follows. */
  constructor(service: Service, lab: string, isFinal: boolean) {
    this.#service = service
    this.freezes = new Freezes(service)
    this.#lab = lab
    this.isFinal = isFinal
  }

  /** Needs the lock of {@link lockFolder}. Throws Error if a side cannot be listed. */
  async pass(copy: Copy): Promise<Pass> {
    const [local, guest] = [this.#localOf(copy), this.#guestOf(copy)]
    const first = baseOf(copy.first)
    const isReadOnly = copy.bind?.isReadOnly === true
    const isAsFirst = isReadOnly && hasVersions(local, first)
    if (isAsFirst && this.#idle.has(guest)) return { changed: [], skipped: [], isComplete: true }
    this.#idle.delete(guest)
    // A file that a machine removes or shortens during the transfer makes it fail.
    const seen = await guest.read(first).catch(() => guest.read(first))
    const [state, merged] = isReadOnly ? [seen, mergeReadOnly(local, seen)] : await this.#merge(copy, seen)
    const findTouched = (): string[] =>
      copy.isExact === true ? touchedDatabaseFiles(local, state, merged) : []
    const touched = findTouched()
    // Without a base, these files conflict in the next pass. So no mix of two instants travels in.
    for (const path of touched) merged.base.delete(path)
    const unsent = await send(merged, state, local, guest)
    const { base, changed, conflicts, failures, outgoing } = merged
    if (unsent.length > 0) {
      const edits = new Map([...outgoing].filter(([path, entry]) => base.get(path) !== entry?.version))
      this.#unsent.set(guest, { edits, atMs: performance.now() })
    }
    if (
      !state.hasBase ||
      base.size !== state.base.size ||
      [...base].some(([path, version]) => state.base.get(path) !== version)
    )
      unsent.push(
        ...(await guest.writeBase(base).then(
          () => [],
          (error: unknown) => [reasonOf(error)]
        ))
      )
    if (isAsFirst && merged.outgoing.size + unsent.length === 0) this.#idle.add(guest)
    const describe = (paths: readonly string[], why: string): string[] =>
      paths.slice(0, 1).map((path) => `${copy.path}${path}${andMore(paths)}: ${why}`)
    const skipped = [
      ...conflicts.map(
        ({ file, aside }) => `${file} is newer or no plain file, so the file of ${copy.entity} is ${aside}`
      ),
      ...describe(state.skipped, 'only plain files outside .git are copied'),
      ...describe(state.unread, `not readable, or the folder exceeds ${maxFilesBytes / 2 ** 20} MiB`),
      ...[failures, merged.skipped, unsent].flatMap((all) =>
        all.slice(0, 1).map((one) => one + andMore(all, ';'))
      )
    ]
    // A reader that had opened the former database deletes the new journal when it ends.
    touched.push(...lostJournals(findTouched(), (path) => existsSync(local.fileOf(path))))
    const torn = [...new Set(touched.map((path) => local.fileOf(databaseOf(path))))]
    return {
      changed,
      skipped,
      ...(torn.length > 0 && { torn }),
      isComplete: isReadOnly || failures.length + state.unread.length === 0
    }
  }

  /** Judges the user's edits while the machines are frozen, and writes everything else to the lab's folder. */
  async #merge(copy: Copy, seen: GuestState): Promise<[GuestState, Merged]> {
    const [local, guest] = [this.#localOf(copy), this.#guestOf(copy)]
    const ours = local.read(seen.base)
    const isFromMachine = (path: string): boolean => local.isFromMachine(path, ours.entries.get(path))
    // A pass that could not store its base has left an earlier version of the machine.
    const isOutdated = (path: string, state: GuestState): boolean =>
      copy.hasSiblings !== true && state.hasBase && isFromMachine(path) && isChanged(path, state)
    const editsOf = (state: GuestState): string[] =>
      findEdits(ours, state).filter((path) => !isOutdated(path, state))
    const due = new Set(editsOf(seen).filter((path) => this.#isDue(guest, path, ours.entries.get(path))))
    const mounts = [copy, ...(copy.sharers ?? [])]
    // A capture that grows on another host must not freeze these machines every second.
    if (![...due].every(isFromMachine))
      await this.freezes.freeze(
        copy.violin,
        mounts.map(({ entity }) => entity)
      )
    const concerned = [...due].flatMap(withJournals)
    const state = due.size === 0 ? seen : await guest.read(baseOf(copy.first), concerned)
    const open = await this.#findOpenFiles(
      mounts,
      concerned.filter((path) => state.entries.has(path))
    )
    const edits = editsOf(state)
    const verdicts = new Map<string, Verdict>(
      edits.map((path) => [path, due.has(path) ? 'send' : 'postpone'])
    )
    // After a failover, the machine has begun with files that are older than the mirror.
    const refills = (path: string): boolean =>
      due.has(path) && (ours.entries.get(path)?.modified ?? Infinity) <= state.filledAt
    const rejected = rejectedEdits(
      edits.filter((path) => due.has(path)),
      (path) => open.has(path) || (isChanged(path, state) && !refills(path)),
      copy.hasSiblings === true || !state.hasBase
    )
    const lost = lostJournals(edits, (path) => ours.entries.has(path)).filter((path) => due.has(path))
    for (const path of [...rejected, ...lost]) verdicts.set(path, 'reject')
    return [state, mergeFolder(local, ours, state, verdicts, this.isFinal)]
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
    const local = this.#locals.get(key) ?? new LocalFolder(this.#lab, source, bind?.path)
    this.#locals.set(key, local)
    return local
  }

  #guestOf(copy: Mount): GuestFolder {
    const key = JSON.stringify([copy.entity, copy.path, copy.bind])
    const labId = labIdOf(this.#lab)
    const guest = this.#guests.get(key) ?? new GuestFolder(this.#service, copy, labId, this.freezes)
    this.#guests.set(key, guest)
    return guest
  }
}

function isChanged(path: string, { entries, base }: GuestState): boolean {
  return entries.get(path)?.version !== base.get(path)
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

/** Sends the user's changes to the machines, and adds them to the base. Returns the reasons for those that did not arrive. */
async function send(
  { outgoing, base }: Merged,
  { listed }: GuestState,
  local: LocalFolder,
  guest: GuestFolder
): Promise<string[]> {
  if (outgoing.size === 0) return []
  const versions = new Map<string, string>()
  function* updates(): Generator<Update> {
    for (const [path, entry] of outgoing) {
      const stamp = listed.get(path)?.stamp ?? ''
      if (entry === undefined) yield { path, stamp, content: 'none' }
      else if (entry.version === folderVersion) {
        versions.set(path, folderVersion)
        yield { path, stamp, content: 'folder' }
      } else
        try {
          const content = { data: local.contentOf(path), mode: entry.mode }
          versions.set(path, versionOf(content))
          yield { path, stamp, content }
        } catch {
          // The user removed the file meanwhile.
        }
    }
  }
  const done = await guest.update(updates())
  return [...outgoing].flatMap(([path, entry]) => {
    const version = versions.get(path)
    // A folder that still has files stays, and the next pass copies it back.
    const isGone = entry === undefined && (done.has(path) || base.get(path) === folderVersion)
    if (isGone) base.delete(path)
    else if (done.has(path) && version !== undefined) base.set(path, version)
    else
      return `${local.fileOf(path)} did not reach the machines: they changed it meanwhile, have no space, or refuse its owner`
    return []
  })
}

/** Waits until no other process copies files of this lab. */
export async function lockFolder(lab: string): Promise<Disposable> {
  const fd = openSync(lab, constants.O_RDONLY | constants.O_DIRECTORY)
  const isFree = (): boolean => {
    try {
      return tryLock(fd)
    } catch {
      // NFS locks no folder. Passes at the same time can then set more versions aside than necessary.
      return true
    }
  }
  for (const end = performance.now() + maxFetchMs; !isFree(); await setTimeout(lockPollMs))
    if (performance.now() > end) {
      closeSync(fd)
      throw new Error('another process has locked the folder of the lab')
    }
  return { [Symbol.dispose]: () => closeSync(fd) }
}
