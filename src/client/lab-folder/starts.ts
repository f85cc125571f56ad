/** Makes a pass for each machine that starts, while its programs wait (core/files/mirrored-folders.ts). */
import { setTimeout as sleep } from 'node:timers/promises'
import { applyWatchRow } from '#api/changes.ts'
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import type { FolderSync } from './folder-sync.ts'
import type { Place } from './freezes.ts'
import { readRunning, RunningLab } from './running-lab.ts'
import type { SavedFolders } from './save-folders.ts'

/** Pause after an error, and before a machine that still waits gets another pass. */
const retryMs = 2_000

export interface StartsOptions {
  readonly service: Service
  readonly violin: string
  readonly lab: string
  /** That of the running machines. */
  readonly sync: FolderSync
  readonly onPass: (result: SavedFolders) => void
}

export class Starts {
  readonly #options: StartsOptions
  #show: Show | null = null
  /** The machines that get a pass, or have just had one. */
  readonly #handled = new Set<string>()
  readonly #passes = new SerialQueue()
  /** The machines of the next pass. */
  #next: { readonly sync: FolderSync; readonly holds: Promise<Place | null>[] } | null = null

  constructor(options: StartsOptions) {
    this.#options = options
  }

  /** Whether a machine waits for its folders, or has just got them. */
  get isHolding(): boolean {
    return this.#handled.size > 0
  }

  /** Never resolves. */
  async watch(): Promise<never> {
    const { service, violin } = this.#options
    for (; ; await sleep(retryMs)) {
      try {
        for await (const row of service.watch({ name: violin })) {
          this.#show = applyWatchRow(this.#show, row)
          this.#holdNewMachines()
        }
      } catch {
        // The daemon may restart.
      }
      this.#show = null
    }
  }

  #holdNewMachines(): void {
    const { entities = [] } = this.#show ?? {}
    for (const { name: entity, waitsForMirrorOn: host } of entities)
      if (host !== undefined && !this.#handled.has(entity)) void this.#handle({ entity, host })
  }

  /** Holds a machine at once, so that it does not give up while earlier passes run. */
  async #handle(place: Place): Promise<void> {
    const { service, violin, sync } = this.#options
    this.#handled.add(place.entity)
    const next = (this.#next ??= { sync: sync.fork(service), holds: [] })
    const failed = next.sync.freezes.freeze(violin, [place], 'start')
    next.holds.push(failed.then(({ size }) => (size === 0 ? place : null)))
    await this.#passes.coalesce(() => this.#pass())
    await sleep(retryMs)
    this.#handled.delete(place.entity)
    this.#holdNewMachines()
  }

  async #pass(): Promise<void> {
    const { service, violin, lab, onPass } = this.#options
    if (this.#next === null) return
    const { sync, holds } = this.#next
    this.#next = null
    using _held = sync.freezes
    const starting = (await Promise.all(holds)).filter((place) => place !== null)
    if (starting.length === 0) return
    try {
      const running = new RunningLab(service, violin, await readRunning(service, violin))
      // A pass of the running machines may wait for a machine that moves, or for a host that has failed.
      this.#options.sync.interrupt()
      if (running.folder === lab) onPass(await running.save({ sync, exactFor: [], starting }))
    } catch {
      // A machine that must have its files keeps waiting.
    }
  }
}
