/**
 * Provides the files with which a machine starts on this host. If another host runs the machine, this host first fetches
 * a copy from there, which freezes it. Otherwise a machine with `snapshot:` gets the newest copy of any host
 * (snapshots.ts). A machine with `keep:` gets a copy only as the seed of its kept files (seeds.ts).
 */
import { createHash } from 'node:crypto'
import { existsSync, linkSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import type { Duplex } from 'node:stream'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { hostLossTimeoutMs } from '#core/run/claims.ts'
import { isPinnedMove } from '#core/files/carried-files.ts'
import { hasCopies } from '#core/files/copies.ts'
import { reservedDiskMiB } from '#core/files/kept-files.ts'
import type { MachineSpec } from '#core/run/machine-change.ts'
import { fetchFailedReason, fetchingReason } from '#core/status/reasons.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { freeBytes } from '#process/folder-jail.ts'
import { copyName, movedMemoryName } from '#slice/contract.ts'
import type { EntityStatus } from '#slice/status.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { FileLosses } from './file-losses.ts'
import type { KeptCopies } from './kept-copies.ts'
import type { MachineFiles } from './machine-files.ts'
import type { MachineMemory } from './machine-memory.ts'
import { receiveArchive } from './machine-streams.ts'
import type { PlannedRestarts } from './planned-restarts.ts'
import type { Seeds } from './seeds.ts'
import type { SharedFiles } from './shared-files.ts'
import type { SliceRenewals } from './slice-renewals.ts'
import type { Snapshots } from './snapshots.ts'
import type { MovedFolders } from './moved-folders.ts'

const retryMs = 5_000
/** Files that no machine has started with after this time are fetched again, because the former machine may run again. */
const maxAgeMs = 10_000
/** Interval at which this host checks whether the hosts with copies are connected. */
const connectedCheckMs = 200

export interface MovedFilesParts extends HostParts<'records' | 'slices' | 'log'> {
  readonly self: HostId
  readonly files: MachineFiles
  readonly folders: MovedFolders
  readonly sharedFiles: SharedFiles
  readonly memory: MachineMemory
  readonly snapshots: Snapshots
  readonly keptCopies: KeptCopies
  readonly seeds: Seeds
  readonly restarts: PlannedRestarts
  readonly renewals: SliceRenewals
  readonly losses: FileLosses
  /** Folder for the files until the machine runs. */
  readonly folder: string
  readonly hasDiskImage: (entity: SpecEntity) => Promise<boolean>
  /** Returns the most space for the overlay of a disk image, MiB. */
  readonly limitMiB: () => number
  readonly nameOf: (host: HostId) => string
  /** Returns whether a host has been silent for so long that others take over its entities. */
  readonly isLost: (host: HostId) => boolean
  readonly isConnected: (host: HostId) => boolean
  /** Called when a machine can start, or when a transfer must be retried. */
  readonly onChange: () => void
}

/** A transfer; `reason`: why the machine waits, empty when it has ended. */
interface Transfer {
  reason: string
  /** The archive from the machine that ran on another host; null: there is none. */
  path: string | null
  /** The claim of the start for which it is. A later one follows a failed move, during which the machine kept running. */
  readonly claim: number
  /** The digest of the topology's files for which it was packed. */
  readonly files: string
  endedAt: number
  hasFailed?: true
  /** The bound folders came from a host on which the machine no longer ran. */
  hasFolders?: true
}

export class MovedFiles {
  readonly #parts: MovedFilesParts
  readonly #transfers = new Map<string, Transfer>()
  /** The lost host from which each entity was taken over. Its record still lists the entity at later starts. */
  readonly #lostHosts = new Map<string, HostId>()

  constructor(parts: MovedFilesParts) {
    this.#parts = parts
    // Left by an earlier daemon.
    rmSync(parts.folder, { recursive: true, force: true })
    parts.records.onChange((changed) => {
      if (changed.some(({ kind }) => kind === 'violin')) void this.prune()
    })
  }

  /**
   * Returns why an entity that this host will run must wait for its files; null: it can start. Starts to fetch them if
   * another host may have them.
   */
  waitsFor(violin: ViolinView, entity: SpecEntity & { readonly claim: number }): string | null {
    const { files, sharedFiles, snapshots, seeds, losses, nameOf, isLost } = this.#parts
    const isKept = entity.keptSince !== undefined
    if (isKept && !seeds.isOpen(violin.id, entity)) return null
    const key = `${violin.id} ${entity.name}`
    const existing = this.#transfers.get(key)
    if (existing !== undefined && existing.reason !== '') return existing.reason
    // A host whose daemon restarts still runs the machine. The transfer fails then, and is retried.
    const sources = files.otherHosts(
      violin,
      entity,
      (host) => !isLost(host) && (!isKept || this.#mayHaveSeed(host, violin.id, entity))
    )
    const [from = null] = sources
    if (
      existing?.claim === entity.claim &&
      (from === null || performance.now() - existing.endedAt < maxAgeMs)
    )
      return existing.path === null ? snapshots.waitsFor(violin.id, entity) : null
    this.#forget(key)
    if (isKept && from === null && !isPinnedMove(entity)) return null
    const [lost = null] = from === null ? files.otherHosts(violin, entity, isLost) : []
    if (lost !== null && this.#lostHosts.get(key) !== lost)
      losses.expect(violin.id, entity.name, `on ${nameOf(lost)}, which is lost`)
    if (lost === null) this.#lostHosts.delete(key)
    else this.#lostHosts.set(key, lost)
    const former = from === null && lost === null ? losses.abandonedBy(violin.id, entity) : null
    if (former !== null)
      losses.expect(violin.id, entity.name, `on ${nameOf(former)}, which no longer runs it`)
    const mayHaveCopies = hasCopies(entity) || sharedFiles.formerHosts(violin.id, entity).length > 0
    if (from === null && !mayHaveCopies) return null
    const reason = from === null ? 'looks for copies of its files' : `${fetchingReason} from ${nameOf(from)}`
    const transfer = {
      reason,
      path: null,
      claim: entity.claim,
      files: digestOfFiles(entity),
      endedAt: Infinity
    }
    this.#transfers.set(key, transfer)
    void this.#fetch(sources, violin, entity, transfer)
    return reason
  }

  /** A host refuses the copy of a machine that runs with kept files, but those of the previous release do not. */
  #mayHaveSeed(host: HostId, violin: ViolinId, entity: SpecEntity): boolean {
    const { files, records } = this.#parts
    if (!entity.hosts.includes(host) || !records.hasCapability(host, 'thisRelease')) return false
    return isPinnedMove(entity) || files.ranOn(host, violin, entity.name)
  }

  /**
   * Puts the files with which machines start into the folder from which their slice reads them. A copy stays there,
   * because the slice restarts a failed machine by itself.
   */
  provide(violin: ViolinId, entities: readonly SpecEntity[]): void {
    const { slices, renewals, snapshots, seeds } = this.#parts
    const folder = slices.get(violin)?.movedFolder
    if (folder === undefined) return
    for (const entity of entities) {
      const { path: moved = null, files } = this.#transfers.get(`${violin} ${entity.name}`) ?? {}
      const archive =
        moved ??
        seeds.of(violin, entity) ??
        renewals.copyOf(violin, entity) ??
        snapshots.ownCopy(violin, entity)
      const isCurrent = moved !== null && files === digestOfFiles(entity)
      setLink(join(folder, copyName(entity.name)), isCurrent ? null : archive)
      setLink(join(folder, entity.name), archive)
      setLink(join(folder, movedMemoryName(entity.name)), moved === null ? null : memoryPath(moved))
    }
  }

  /** Returns whether this host fetches the files of a machine, or has them for its start. */
  isArriving(violin: ViolinId, entity: string): boolean {
    const transfer = this.#transfers.get(`${violin} ${entity}`)
    if (transfer === undefined) return false
    return transfer.reason !== '' || transfer.path !== null || transfer.hasFolders === true
  }

  /** Returns whether the last attempt to fetch the files of a machine has failed. */
  hasFailed(violin: ViolinId, entity: string): boolean {
    return this.#transfers.get(`${violin} ${entity}`)?.hasFailed === true
  }

  /** Handles that a machine runs here: reports the files that it lacks, and deletes those that were fetched. */
  started(violin: ViolinView, machine: MachineSpec, status: EntityStatus): void {
    const { run, claim } = status
    const { losses, restarts, renewals, snapshots, seeds, log } = this.#parts
    const key = `${violin.id} ${machine.name}`
    const transfer = this.#transfers.get(key)
    const archive = transfer?.path ?? renewals.copyOf(violin.id, machine)
    // An earlier daemon may have fetched the files.
    const hasMoved = archive !== null || (run?.origin != null && machine.snapshotSeconds === undefined)
    const hasFreshCopy = run !== undefined && restarts.started(violin.id, machine.name, run)
    const isComplete = hasMoved || hasFreshCopy || machine.keptSince !== undefined
    const hasFolders = isComplete || transfer?.hasFolders === true
    losses.started(violin, machine, run ?? { id: '', origin: null }, claim, isComplete, hasFolders)
    const isSeeded =
      run?.origin != null && run.keptSince === machine.keptSince && seeds.started(violin.id, machine)
    if (transfer?.reason !== '' && archive === null && !isSeeded) return renewals.prune()
    // After a crash, the machine would start from an older copy.
    if (archive !== null && hasCopies(machine))
      snapshots.storeMoved(violin.id, machine, archive).catch((error: unknown) => {
        log.warn('copy not stored', {
          violin: violin.id,
          entity: machine.name,
          reason: errorData(error).message
        })
      })
    this.#forget(key)
    renewals.started(violin.id, machine)
    this.provide(violin.id, [machine])
  }

  /** Returns the warning about the files of a running machine; empty: none. */
  warningOf(violin: ViolinId, entity: string): string {
    const { losses, snapshots, keptCopies } = this.#parts
    const warnings = [losses, snapshots, keptCopies].map((part) => part.warningOf(violin, entity))
    return warnings.filter(Boolean).join('; ')
  }

  /** Deletes all files of machines that their owner has stopped or removed, or that must run on other hosts. */
  async prune(): Promise<void> {
    const { snapshots, seeds, renewals, losses } = this.#parts
    for (const [key, { reason }] of this.#transfers)
      if (reason === '' && !losses.mayStartHere(...(key.split(' ') as [ViolinId, string]))) this.#forget(key)
    seeds.adoptSnapshots()
    snapshots.prune()
    renewals.prune()
    await losses.prune()
  }

  #forget(key: string): void {
    const path = this.#transfers.get(key)?.path ?? null
    this.#transfers.delete(key)
    for (const one of path === null ? [] : [path, memoryPath(path)]) rmSync(one, { force: true })
  }

  async #fetch(
    sources: readonly HostId[],
    view: ViolinView,
    entity: SpecEntity,
    transfer: Transfer
  ): Promise<void> {
    const { folders, sharedFiles, losses, nameOf, onChange, log } = this.#parts
    const violin = view.id
    const name = entity.name
    let from: HostId | null = null
    try {
      // The first hosts may still be the targets of earlier moves, and one of these can end while the last host is asked.
      for (from of [...sources, ...sources.slice(0, -1).toReversed()]) {
        transfer.path = await this.#fetchFromMachine(from, violin, entity)
        if (transfer.path === null) continue
        losses.expectNone(violin, name)
        break
      }
      const hasOtherFiles = entity.keptSince !== undefined && !isPinnedMove(entity)
      if (from !== null && transfer.path === null && !hasOtherFiles) this.#expectLoss(view, entity, from)
      if (transfer.path === null && hasCopies(entity)) await this.#fetchCopy(violin, entity)
      const formerHosts =
        transfer.path === null && !hasOtherFiles ? sharedFiles.formerHosts(violin, entity) : []
      for (from of formerHosts) {
        if (!(await folders.fetchLeftBehind({ from, violin, entity }))) continue
        transfer.hasFolders = true
        break
      }
      transfer.reason = ''
      transfer.endedAt = performance.now()
      onChange()
    } catch (error: unknown) {
      const { message } = errorData(error)
      const files = from === null ? 'the copy of its files' : `its files from ${nameOf(from)}`
      transfer.reason = `${fetchFailedReason} ${files}: ${message}`
      transfer.hasFailed = true
      log.warn('files not moved', { violin, entity: name, from, reason: message })
      onChange()
      setTimeout(() => {
        this.#transfers.delete(`${violin} ${name}`)
        onChange()
      }, retryMs).unref()
    }
  }

  /** Returns the path of the files of a machine on another host; null: it does not run there. */
  async #fetchFromMachine(from: HostId, violin: ViolinId, entity: SpecEntity): Promise<string | null> {
    const { files, folders, memory, folder, hasDiskImage } = this.#parts
    const path = join(folder, violin, entity.name)
    const fetchRoot = async (hasBindStore: boolean): Promise<boolean> => {
      // From here on the programs do not change their files. After a change of the topology, they start again.
      if (!entity.pinned && entity.keptSince === undefined)
        await memory.fetch(from, violin, entity, memoryPath(path))
      const roomMiB = (await hasDiskImage(entity)) ? await this.#diskRoomMiB() : undefined
      const open = (): Promise<Duplex> => files.openForMove(from, violin, entity, roomMiB, hasBindStore)
      return receiveArchive(open, path, { room: await files.roomFor(entity), isTemporary: true })
    }
    let isFetched = false
    try {
      isFetched = await folders.fetch({ from, violin, entity }, fetchRoot)
      return isFetched ? path : null
    } finally {
      if (!isFetched) for (const one of [path, memoryPath(path)]) rmSync(one, { force: true })
    }
  }

  /** Notes the loss of the files of a machine that no host could pack, unless it has never run. */
  #expectLoss(violin: ViolinView, entity: SpecEntity, asked: HostId): void {
    const { files, losses, nameOf } = this.#parts
    const [former] = files.otherHosts(violin, entity, (host) => files.ranOn(host, violin.id, entity.name))
    // After a crash during the move, no record says any more that the machine runs.
    if (former !== undefined || losses.hadFiles(violin.id, entity.name))
      losses.expect(violin.id, entity.name, `on ${nameOf(former ?? asked)}`)
  }

  /** Returns the largest overlay that can move here. Until its machine runs, this host also has its archive. */
  async #diskRoomMiB(): Promise<number> {
    const { folder, limitMiB } = this.#parts
    const freeMiB = (await freeBytes(dirname(folder))) / 2 ** 20 - reservedDiskMiB
    return Math.max(0, Math.floor(Math.min(limitMiB(), freeMiB / 2)))
  }

  /** Fetches the newest copy. After a power cut, the hosts with copies may start a little later than this one. */
  async #fetchCopy(violin: ViolinId, entity: SpecEntity): Promise<void> {
    const { snapshots, losses, isLost, isConnected, self } = this.#parts
    const others = entity.hosts.filter((host) => host !== self)
    const waitsUntil = performance.now() + (losses.hasRun(violin, entity.name) ? hostLossTimeoutMs : 0)
    while (performance.now() < waitsUntil && others.some((host) => !isConnected(host) && !isLost(host)))
      await sleep(connectedCheckMs, undefined, { ref: false })
    await snapshots.fetchNewest(violin, entity, others.filter(isConnected))
  }
}

/** Makes `path` a link to a file at once. Removes it if there is no such file. */
function setLink(path: string, file: string | null): void {
  if (file === null || !existsSync(file)) return rmSync(path, { force: true })
  const next = join(dirname(path), '.next')
  rmSync(next, { force: true })
  linkSync(file, next)
  renameSync(next, path)
  // rename(2) does nothing if both names are links to one file.
  rmSync(next, { force: true })
}

/** Returns the path of the archive with a machine's programs, next to that with its files. */
function memoryPath(path: string): string {
  return join(dirname(path), movedMemoryName(basename(path)))
}

/** Returns a digest of the files that the topology gives a machine. */
function digestOfFiles({ files }: SpecEntity): string {
  const hash = createHash('sha256')
  for (const { path, mode, data, stored } of files)
    hash.update(JSON.stringify([path, mode, stored?.hash, data.length])).update(data)
  return hash.digest('hex')
}
