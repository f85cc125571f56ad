/**
 * Starts, finds and removes the slices of this host. Slices keep running when the daemon exits, and the next daemon
 * adopts them.
 *
 *     FOLDER/NAME/            for the daemon only
 *       jail.json             process, start time and user id of the jail
 *       slice.log
 *       program/              links to the files of its program (program-copy.ts)
 *       tiny/               links to the files that its machines are made of (images/tiny.ts)
 *       daemon/fd.sock        receives namespaces from the slice
 *       daemon/{qemu,usr}/    mounts of the host; beside daemon/ while the slice needs none (views.ts)
 *       run/                  for the slice: control.sock, fd.sock, entities/
 */
import { join } from 'node:path'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { UnpackedLayers } from '#images/layers/unpacked.ts'
import { namesIn } from '#process/files/read.ts'
import { discardGuestFiles } from '#process/trees/guest-files.ts'
import type { SliceStatus } from '#slice/status.ts'
import type { SliceMessage } from './connection.ts'
import type { ControlGroups } from './control-groups.ts'
import { defaultProgram, type SliceProgram } from './jail.ts'
import { closeKeptFolder, openKeptFolder } from './kept-folder.ts'
import { Slice } from './slice.ts'
import { readJail, type SliceOptions } from './start.ts'
import type { TapDescriptors } from './taps.ts'
import type { UdpPorts } from '#syscalls/sockets/udp.ts'

export interface SlicesOptions {
  /** Folder of the slices, `DIR/slices`; created if missing. */
  readonly folder: string
  /** Folder for the files of machines with `keep:`, `DIR/kept`; default: slices run no such machines. */
  readonly kept?: string
  /** Folder for the logs of machines, `DIR/logs`; default: none are stored. */
  readonly logs?: string
  readonly self: HostId
  /** UDP ports for trunks: each slice takes the first free one. */
  readonly ports: UdpPorts
  /** Guest images, read-only for slices. */
  readonly images: string
  /** Count of this daemon's starts: slices obey the daemon with the highest. */
  readonly generation: number
  /** Limits the resources of each slice; default: no limits. */
  readonly groups?: ControlGroups
  /** Returns the TAP of a door of this host; null: the entity is no door. Default: there are no doors. */
  readonly door?: (
    violin: ViolinId,
    wanted: Extract<SliceMessage, { kind: 'tap-wanted' }>
  ) => Promise<TapDescriptors> | null
  /** Returns whether a slice that starts now gets no jail. Default: each slice gets one. */
  readonly runsWithoutJail?: () => boolean
  readonly onEvent: (event: SlicesEvent) => void
  readonly log: Log
  /** Replaces the slice's program. */
  readonly program?: SliceProgram
}

export type SlicesEvent =
  | { readonly kind: 'slice'; readonly violin: ViolinId; readonly event: SliceMessage }
  /** The slice does not answer; `evidence` null: it answers again. */
  | { readonly kind: 'silence'; readonly violin: ViolinId; readonly evidence: string | null }
  /** A slice that was silent when the daemon started has answered. */
  | { readonly kind: 'adopted'; readonly violin: ViolinId; readonly status: SliceStatus }
  /** The slice ended unexpectedly; it has to be restarted with back-off. */
  | { readonly kind: 'died'; readonly violin: ViolinId; readonly reason: string }

export class Slices {
  readonly #options: SlicesOptions
  readonly #unpacked: UnpackedLayers
  readonly #slices = new Map<ViolinId, Slice>()
  /** Operations on one VIOLIN run one after the other. */
  readonly #queue = new SerialQueue<ViolinId>()

  constructor(options: SlicesOptions) {
    this.#options = options
    this.#unpacked = new UnpackedLayers(options.images)
  }

  /**
   * Adopts the running slices of an earlier daemon, and removes the files of dead slices. Returns the slices that
   * run, including awaited ones.
   */
  async adopt(): Promise<readonly Slice[]> {
    const names = await namesIn(this.#options.folder)
    const adopted = await Promise.all(names.map((name) => this.#adopt(name)))
    const slices = adopted.filter((slice) => slice !== null)
    await this.#options.groups?.removeOthers(new Set(slices.map(({ violin }) => violin)))
    this.applyLimits()
    return slices.filter(({ isEnding }) => !isEnding)
  }

  /** Applies changed limits to the running slices. */
  applyLimits(): void {
    for (const { violin, user, isEnding } of this.#slices.values())
      // Groups of a slice that is being removed must not be created again.
      if (!isEnding) this.#options.groups?.open(violin, user)
  }

  get(violin: ViolinId): Slice | null {
    return this.#slices.get(violin) ?? null
  }

  /** Returns whether the slice of a VIOLIN has no jail, or would start without one. Null: a new VIOLIN. */
  isUnjailed(violin: ViolinId | null): boolean {
    const slice = violin === null ? null : this.get(violin)
    return slice?.isUnjailed ?? this.#options.runsWithoutJail?.() ?? false
  }

  all(): readonly Slice[] {
    return [...this.#slices.values()]
  }

  /**
   * Returns the slice of a VIOLIN. Starts it if necessary, with a number of forwarding threads and the name that
   * systemd shows. Throws ViolinError `boot-failed`.
   */
  ensure(violin: ViolinId, threads = 1, name?: string): Promise<Slice> {
    return this.#queue.runFor(violin, async () => {
      const existing = this.#slices.get(violin)
      if (existing !== undefined) return existing
      const slice = await Slice.start({ ...this.#sliceOptions(violin), name }, threads, this.#users())
      if (this.#options.groups?.isOnlyOwn(violin) === true) this.applyLimits()
      this.#add(slice)
      return slice
    })
  }

  /** Stops a VIOLIN's slice with all its machines, by force after a time limit, and removes its folder. `savesRoots`: see the request `stop`. */
  remove(violin: ViolinId, savesRoots: boolean = false): Promise<void> {
    return this.#queue.runFor(violin, async () => {
      const slice = this.#slices.get(violin)
      if (slice === undefined) await Slice.removeLeftovers(this.#sliceOptions(violin))
      else await slice.remove(savesRoots)
      this.#slices.delete(violin)
      if (this.#options.kept !== undefined) closeKeptFolder(this.#options.kept, violin)
    })
  }

  /** Creates the folder for the kept files of a VIOLIN, even if its slice does not run. It gets the user of `former` if that is free. */
  openKeptFolder(violin: ViolinId, former?: ViolinId): void {
    if (this.#options.kept !== undefined) openKeptFolder(this.#options.kept, violin, this.#users(), former)
  }

  /** Removes that folder if it is empty, and no slice uses it. */
  closeKeptFolder(violin: ViolinId): Promise<void> {
    const { kept } = this.#options
    return this.#queue.runFor(violin, () => {
      if (kept !== undefined && !this.#slices.has(violin)) closeKeptFolder(kept, violin)
    })
  }

  /** Removes the control groups of a host that runs no more slices. */
  async removeGroups(): Promise<void> {
    await this.#options.groups?.removeAll()
  }

  /** Disconnects from all slices, which keep running. */
  close(): void {
    for (const slice of this.#slices.values()) slice.close()
    this.#slices.clear()
  }

  async #adopt(name: string): Promise<Slice | null> {
    const { folder, log } = this.#options
    try {
      const record = await readJail(join(folder, name))
      if (record === null) {
        // The folder of an interrupted start: its slice exits by itself when the folder is gone.
        if (/^[0-9a-f]{16}$/.test(name)) await discardGuestFiles(join(folder, name))
        return null
      }
      const violin = record.violin as ViolinId
      const slice = await this.#queue.runFor(violin, () => Slice.adopt(this.#sliceOptions(violin)))
      if (slice === null) await this.closeKeptFolder(violin)
      else {
        this.#options.groups?.adopt(violin, slice.pid)
        this.#add(slice)
      }
      return slice
    } catch (error: unknown) {
      // A slice that refuses the daemon must not delay the others.
      log.warn('slice not adopted', { name, error: error instanceof Error ? error.message : String(error) })
      return null
    }
  }

  #add(slice: Slice): void {
    this.#slices.set(slice.violin, slice)
    slice.listen({
      event: (event) => this.#options.onEvent({ kind: 'slice', violin: slice.violin, event }),
      silence: (evidence) => this.#options.onEvent({ kind: 'silence', violin: slice.violin, evidence }),
      adopted: (status) => this.#options.onEvent({ kind: 'adopted', violin: slice.violin, status }),
      died: (reason) => {
        if (this.#slices.get(slice.violin) !== slice) return
        this.#slices.delete(slice.violin)
        this.#options.onEvent({ kind: 'died', violin: slice.violin, reason })
      }
    })
  }

  #users(): ReadonlySet<number> {
    return new Set(this.all().flatMap(({ user }) => (user === null ? [] : [user])))
  }

  #sliceOptions(violin: ViolinId): SliceOptions {
    const { folder, self, ports, images, generation, program, log, groups, door } = this.#options
    if (!hex256.test(violin))
      throw new ViolinError('unknown-violin', `${violin} is not a VIOLIN id`, 'see `violin list`')
    return {
      violin,
      folder,
      kept: this.#options.kept,
      logs: this.#options.logs,
      self,
      ports,
      images,
      unpacked: this.#unpacked,
      generation,
      program: program ?? defaultProgram(),
      runsWithoutJail: () => this.isUnjailed(null),
      log,
      groups: groups ?? null,
      door: (wanted) => door?.(violin, wanted) ?? null
    }
  }
}
