/**
 * Keeps copies of the changed files of machines with `snapshot:` and without `keep:` that run on this host or may fail over to it. The copies
 * stay on this host's disk, so that they outlive the machines and this daemon. A copy is replaced only by a descendant of
 * it (core/files/file-history.ts). Otherwise it is set aside.
 */
import { createReadStream, existsSync, openSync, readdirSync, rmSync, statSync } from 'node:fs'
import { link, rename } from 'node:fs/promises'
import { join } from 'node:path'
import { type Duplex, PassThrough } from 'node:stream'
import * as z from 'zod'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { sentenceOf } from '#core/base/diagnosis.ts'
import { errorData } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { copyKeyOf, hasCopies, lacksOverlays } from '#core/files/copies.ts'
import { descendsFrom, type FileHistory, newestCopy } from '#core/files/file-history.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { readHistory } from '#slice/copies/archive-history.ts'
import { isOverlayCopy } from '#slice/copies/archive.ts'
import { failSession } from '#process/sessions/fail-session.ts'
import { sendOutput } from '#process/sessions/send-output.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { jsonProtocol } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { assertUpgraded, upgradeProblem } from '../peers/older-host.ts'
import { fileHistory } from '#slice/status.ts'
import { storedViolins } from './last-runs.ts'
import type { MachineFiles } from './machine-files.ts'
import {
  type MachineRequest,
  machineRequest,
  openMachineStream,
  openTimeoutMs,
  receiveArchive,
  serveMachineStream
} from './machine-streams.ts'
import { assertCanSend, type OverlayGateParts, sliceProblem, writesOverlay } from './overlay-gate.ts'

/** Interval at which this host looks for copies that are due. */
const checkMs = 5_000
/** Time for which other copies wait for one. A machine that hangs never ends its copy. */
const turnMs = 10_000
/** Pause after a failed copy. */
const retryMs = 30_000
/** Maximum pause of the copies of a machine that moves. */
const maxMovePauseMs = 60_000
/** Maximum number of copies of one machine that are set aside. The oldest is deleted. */
export const maxAsideCopies = 3
const asideMark = '.aside-'
const protocol = 'snapshots'

interface Copy {
  readonly history: FileHistory
  /** When it was taken, ms since 1970. */
  readonly at: number
}

const storedCopy: z.ZodType<Copy | null> = z.object({ history: fileHistory, at: z.number() }).nullable()
const snapshotHistoryProtocol = jsonProtocol('snapshot-history', machineRequest, storedCopy)

export interface SnapshotsParts extends HostParts<'mesh' | 'eventLog'>, OverlayGateParts {
  readonly refusesMachinesOf: (violin: ViolinView) => boolean
  readonly files: MachineFiles
  readonly folder: string
  /** Returns whether a machine runs on this host. */
  readonly runsHere: (violin: ViolinId, entity: string) => boolean
  /** Called after a copy of a machine on this host was stored. */
  readonly onOwnCopy: (violin: ViolinId) => void
}

export class Snapshots {
  readonly #parts: SnapshotsParts
  /** Its subjects are the paths of the copies. */
  readonly #loop = new ReconcileLoop<string>(() => this.#check())
  /** When this host noticed that a machine moves, by path. */
  readonly #movingSince = new Map<string, number>()
  /** Transfers to one path run one after the other. */
  readonly #transfers = new SerialQueue<string>()

  constructor(parts: SnapshotsParts) {
    this.#parts = parts
    this.#loop.repeat(checkMs)
    snapshotHistoryProtocol.serve(parts.mesh, (request, from) =>
      this.#settledCopy(this.#pathFor(request, from))
    )
    serveMachineStream(parts.mesh, protocol, machineRequest, (request, stream, from) => {
      const entity = this.#entityFor(request, from)
      const path = this.#pathFor(request, from)
      if (entity !== undefined && isOverlayCopy(path, entity))
        assertUpgraded(parts.records, from, lacksOverlays)
      return sendOutput(stream, createReadStream(path))
    })
  }

  close(): void {
    void this.#loop.close()
  }

  /** Returns the path of this host's copy of a machine; null: there is none. */
  ownCopy(violin: ViolinId, entity: SpecEntity): string | null {
    return this.#isKept(entity) ? this.formerCopy(violin, entity) : null
  }

  /** As {@link ownCopy}, also for a machine whose copy the next {@link prune} deletes. */
  formerCopy(violin: ViolinId, entity: SpecEntity): string | null {
    const path = this.#pathOf(violin, entity)
    return existsSync(path) ? path : null
  }

  /** Returns why the slice here cannot start a machine from this host's copy; null: it can. */
  waitsFor(violin: ViolinId, entity: SpecEntity): string | null {
    const problem = sliceProblem(this.#parts, violin)
    return problem !== null && isOverlayCopy(this.#pathOf(violin, entity), entity)
      ? sentenceOf(problem)
      : null
  }

  /** Returns a warning if the last copy of a machine has failed, or a host cannot get it; empty: neither. */
  warningOf(violin: ViolinId, name: string): string {
    const entity = findByName(this.#parts.records.view.violins.get(violin)?.spec?.entities ?? [], name)
    if (entity === undefined || !hasCopies(entity)) return ''
    const failure = this.#loop.failureOf(this.#pathOf(violin, entity)) ?? this.#olderSpare(violin, entity)
    return failure === null ? '' : `its files are not copied: ${failure}`
  }

  /**
   * Makes the newest copy of these hosts this host's own. Throws ViolinError if one of them does not answer, or the
   * transfer fails.
   */
  async fetchNewest(violin: ViolinId, entity: SpecEntity, hosts: readonly HostId[]): Promise<void> {
    const { mesh, self } = this.#parts
    const request = { violin, entity: entity.name, tree: 'snapshot' } as const
    const ask = (host: HostId): Promise<Copy | null> =>
      host === self
        ? this.#settledCopy(this.#pathOf(violin, entity))
        : snapshotHistoryProtocol.ask(mesh, host, request, AbortSignal.timeout(openTimeoutMs))
    const copies = await Promise.all([self, ...hosts].map(async (host) => ({ host, copy: await ask(host) })))
    const newest = newestCopy(copies.flatMap(({ host, copy }) => (copy === null ? [] : [{ host, ...copy }])))
    if (newest === undefined || newest.host === self) return
    await this.#store(violin, entity, () => openMachineStream(mesh, newest.host, protocol, request))
  }

  /** Copies a machine on this host, and leaves it frozen. Returns and throws as `receiveArchive`. */
  takeLastCopy(violin: ViolinId, entity: SpecEntity): Promise<boolean> {
    const { files, self } = this.#parts
    return this.#store(violin, entity, () => files.open(self, violin, entity, 'move'))
  }

  /**
   * Copies a machine on this host for another host, and returns the path; null: this host cannot store the copy. So no host
   * gets a newer copy than this one, from which the slice restarts a machine that has crashed.
   */
  async takeCopyFor(request: MachineRequest, to: HostId): Promise<string | null> {
    const { files, self, runsHere, onOwnCopy } = this.#parts
    const violin = request.violin as ViolinId
    const entity = this.#entityFor(request, to)
    if (entity === undefined || !this.#isKept(entity) || !runsHere(violin, entity.name)) return null
    assertCanSend(this.#parts, violin, entity, to)
    const open = (): Promise<Duplex> => files.open(self, violin, entity, 'snapshot')
    if (!(await this.#store(violin, entity, open).catch(() => false))) return null
    onOwnCopy(violin)
    this.#loop.succeeded(this.#pathOf(violin, entity))
    return this.#pathOf(violin, entity)
  }

  /** Stores the archive with which a machine has moved here as this host's copy. Throws as `receiveArchive`. */
  async storeMoved(violin: ViolinId, entity: SpecEntity, archive: string): Promise<void> {
    // The caller deletes the archive at once.
    await using input = createReadStream('', { fd: openSync(archive, 'r') })
    const open = (): Promise<Duplex> => {
      const session = new PassThrough()
      sendOutput(session, input).catch((error: unknown) => failSession(session, error))
      return Promise.resolve(session)
    }
    await this.#store(violin, entity, open)
    this.#parts.onOwnCopy(violin)
  }

  /** Deletes the copies of machines that are stopped or removed, or no longer run or fail over here. */
  prune(): void {
    const { folder, records } = this.#parts
    for (const id of storedViolins(folder)) {
      const violin = records.view.violins.get(id)
      // After a start, the record may not be here yet.
      if (violin === undefined && records.missingRecordGraceMs(id) > 0) continue
      const entities = (violin?.spec?.entities ?? []).filter((entity) => this.#isKept(entity))
      const kept = entities.map((entity) => this.#pathOf(id, entity))
      for (const path of this.#loop.failedSubjects)
        if (path.startsWith(join(folder, id)) && !kept.includes(path)) this.#loop.succeeded(path)
      const paths = readdirSync(join(folder, id)).map((name) => join(folder, id, name))
      const unused = paths.filter((path) => !kept.some((one) => `${path}.`.startsWith(`${one}.`)))
      for (const path of kept.length === 0 ? [join(folder, id)] : unused)
        rmSync(path, { recursive: true, force: true })
    }
  }

  /** Describes a host of the previous release that is a spare of a machine, or a member if the machine has no spare. */
  #olderSpare(violin: ViolinId, entity: SpecEntity): string | null {
    const { records } = this.#parts
    if (entity.pinned || !writesOverlay(this.#parts, violin, entity)) return null
    for (const host of entity.hosts.length > 1 ? entity.hosts : records.view.members.keys()) {
      const problem = upgradeProblem(records, host, lacksOverlays)
      if (problem !== null && records.view.members.get(host)?.body.left !== true)
        return `${sentenceOf(problem)}, and run \`violin up\``
    }
    return null
  }

  /** Waits for a copy that is being stored. Otherwise the machine would start from the one before it. */
  async #settledCopy(path: string): Promise<Copy | null> {
    await this.#transfers.settled(path)
    return copyAt(path)
  }

  #pathOf(violin: ViolinId, entity: SpecEntity): string {
    return join(this.#parts.folder, violin, `${entity.name}.${copyKeyOf(entity)}`)
  }

  /** Returns the path of the copy that another host requests; empty: that host may not run the machine. */
  #pathFor(request: MachineRequest, from: HostId): string {
    const entity = this.#entityFor(request, from)
    return entity === undefined ? '' : this.#pathOf(request.violin as ViolinId, entity)
  }

  #entityFor({ violin, entity: name }: MachineRequest, from: HostId): SpecEntity | undefined {
    const spec = this.#parts.records.view.violins.get(violin as ViolinId)?.spec
    const entity = findByName(spec?.entities ?? [], name)
    return entity?.hosts.includes(from) === true ? entity : undefined
  }

  async #check(): Promise<void> {
    for (const violin of this.#parts.records.view.violins.values())
      for (const entity of violin.spec?.entities ?? [])
        if (this.#isKept(entity) && !this.#parts.refusesMachinesOf(violin) && this.#isDue(violin.id, entity))
          await Promise.race([this.#copy(violin, entity), turnEnd()])
    this.prune()
  }

  #isKept(entity: SpecEntity): boolean {
    return hasCopies(entity) && entity.hosts.includes(this.#parts.self)
  }

  #isDue(violin: ViolinId, entity: SpecEntity): boolean {
    const path = this.#pathOf(violin, entity)
    if (this.#transfers.busyKeys().includes(path) || !this.#loop.isDue(path)) return false
    if (this.#waitsForMove(violin, entity)) return false
    const copiedAt = statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
    // A time in the future is from before the clock was corrected.
    return Math.abs(Date.now() - copiedAt) >= (entity.snapshotSeconds ?? 0) * 1_000
  }

  /** A copy from during a move can be newer than the files that the new host got. It would have to be set aside. */
  #waitsForMove(violin: ViolinId, entity: SpecEntity): boolean {
    const path = this.#pathOf(violin, entity)
    if (!this.#parts.files.isMoving(violin, entity.name)) {
      this.#movingSince.delete(path)
      return false
    }
    const since = this.#movingSince.getOrInsert(path, performance.now())
    return performance.now() - since < maxMovePauseMs
  }

  async #copy(violin: ViolinView, entity: SpecEntity): Promise<void> {
    const { files, eventLog, nameOf, self, runsHere, onOwnCopy } = this.#parts
    const path = this.#pathOf(violin.id, entity)
    const from = runsHere(violin.id, entity.name) ? self : files.connectedHost(violin, entity)
    if (from === null) return
    try {
      // A machine that does not run yet is asked again at the next check.
      const open = (): Promise<Duplex> => files.open(from, violin.id, entity, 'snapshot')
      const isStored = await this.#store(violin.id, entity, open)
      if (isStored && from === self) onOwnCopy(violin.id)
      this.#loop.succeeded(path)
    } catch (error: unknown) {
      this.#loop.retryLater(path, retryMs)
      const { message } = errorData(error)
      if (this.#loop.failureOf(path) === message) return
      this.#loop.setFailure(path, message)
      const text = `the files of ${entity.name} could not be copied from ${nameOf(from)}: ${message}`
      eventLog.add('snapshot-failed', { id: violin.id, name: violin.name }, text)
    }
  }

  /** Receives a copy after all earlier transfers of it have ended. Returns and throws as `receiveArchive`. */
  #store(violin: ViolinId, entity: SpecEntity, open: () => Promise<Duplex>): Promise<boolean> {
    const path = this.#pathOf(violin, entity)
    const receive = async (): Promise<boolean> =>
      receiveArchive(open, path, {
        room: await this.#parts.files.roomFor(entity),
        beforeReplacing: (received) => this.#setAsideUnlessAncestor(violin, entity, received)
      })
    return this.#transfers.runFor(path, receive)
  }

  async #setAsideUnlessAncestor(id: ViolinId, entity: SpecEntity, received: string): Promise<void> {
    const { eventLog, records } = this.#parts
    const path = this.#pathOf(id, entity)
    const former = copyAt(path)
    const history = readHistory(received)
    // The clock of a host can go back during a run.
    const isSameRun = history.at(-1)?.run === former?.history.at(-1)?.run
    if (former === null || isSameRun || descendsFrom(history, former.history)) return
    const aside = (number: number): string => `${path}${asideMark}${number}`
    for (let number = maxAsideCopies - 1; number > 0; number--)
      if (existsSync(aside(number))) await rename(aside(number), aside(number + 1))
    await link(path, aside(1))
    const text = `${entity.name} did not start from its copy of ${new Date(former.at).toISOString()}, which stays in ${aside(1)}`
    eventLog.add('snapshot-set-aside', records.view.violins.get(id) ?? null, text)
  }
}

function turnEnd(): Promise<void> {
  return new Promise((resolve) => setTimeout(resolve, turnMs).unref())
}

function copyAt(path: string): Copy | null {
  const file = statSync(path, { throwIfNoEntry: false })
  if (file === undefined) return null
  const history = readHistory(path)
  return { history, at: history.at(-1)?.until ?? Math.floor(file.mtimeMs) }
}
