/**
 * Holds the machines of a slice during a checkpoint or a rollback: their ports pass no frames, and no machine boots. A hold
 * has a lease, so that no failure of a daemon leaves machines paused. A measurement of their files pauses machines here, too.
 */
import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Log } from '#core/base/log.ts'
import { hasState, holdLeaseMs, stagedName } from '#core/files/checkpoints.ts'
import { driverTraits, isMachine } from '#core/spec/drivers.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import { renameDurably } from '#process/durable.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import type { HoldStep, SliceEntity } from '../contract.ts'
import { assertDiskWorks, type EntityEntry, isAlive, type MachineRun } from '../entity-state.ts'

/** Longest time before an answer. The daemon repeats a step that takes longer. */
const answerWithinMs = 2_000

export interface HoldOptions {
  /** Folder with the files of machines with `keep:`; null: none. */
  readonly kept: string | null
  readonly entries: () => Iterable<EntityEntry>
  /** Called when the ports of an entity are held or open, and when its machine has resumed. */
  readonly onChange: (entry: EntityEntry) => void
  readonly onFailure: (entry: EntityEntry, run: MachineRun, reason: string) => void
  readonly log: Log
}

interface Held {
  readonly id: string
  /** The machines that a checkpoint pauses; null: a rollback holds the ports of all. */
  readonly paused: ReadonlyMap<EntityEntry, MachineRun> | null
  readonly lease: NodeJS.Timeout
  readonly steps: Map<HoldStep, Promise<void>>
}

export class Hold {
  readonly #options: HoldOptions
  readonly #paused = new WeakSet<MachineRun>()
  #held: Held | null = null
  /** The pause for a measurement; never rejects. */
  #measuring: { readonly runs: readonly MachineRun[]; readonly ended: Promise<unknown> } | null = null

  constructor(options: HoldOptions) {
    this.#options = options
  }

  /** Starts or continues a step, and returns whether it has ended. Throws ViolinError. */
  async step(id: string, step: HoldStep): Promise<boolean> {
    if (this.#held === null && (step === 'pause' || step === 'hold')) this.#begin(id, step === 'pause')
    const held = this.#held
    if (held === null) throw releasedEarly()
    if (held.id !== id)
      throw new ViolinError('refused', 'another checkpoint or rollback is running', 'try again after it')
    held.lease.refresh()
    if (step === 'renew' || step === 'hold') return true
    if (step === 'release') {
      await this.end()
      return true
    }
    const work = held.steps.get(step) ?? this.#forAll(held, step)
    held.steps.set(step, work)
    return Promise.race([work.then(() => true), sleep(answerWithinMs, false, { ref: false })])
  }

  /** Opens the ports and resumes the machines. */
  async end(): Promise<void> {
    if (this.#held === null) return
    clearTimeout(this.#held.lease)
    this.#held = null
    const entries = [...this.#options.entries()]
    for (const entry of entries) this.#options.onChange(entry)
    await Promise.race([
      Promise.all(entries.map((entry) => this.#resume(entry))),
      sleep(answerWithinMs, undefined, { ref: false })
    ])
  }

  /** Runs a measurement or a copy while the chosen machines are paused. `work` gets those that this call could pause. */
  async whilePaused<T>(
    isChosen: (run: MachineRun) => boolean,
    work: (paused: readonly MachineRun[]) => Promise<T>
  ): Promise<T> {
    while (this.#measuring !== null) await this.#measuring.ended
    const chosen = [...this.#options.entries()].flatMap((entry) => {
      const { run, state } = entry
      // A machine that loads its memory starts paused.
      const isActive = isAlive(entry) || (state === 'booting' && run?.isRestored === false)
      const canPause = run !== null && isActive && !this.isPaused(run) && run.diskFault === undefined
      return canPause && isChosen(run) ? [{ entry, run }] : []
    })
    const runs = chosen.map(({ run }) => run)
    const { promise: ended, resolve } = Promise.withResolvers<void>()
    this.#measuring = { runs, ended }
    try {
      for (const run of runs) this.#paused.add(run)
      const pauses = await Promise.allSettled(runs.map(async ({ machine }) => machine.pause?.()))
      return await work(runs.filter((_, index) => pauses[index]?.status === 'fulfilled'))
    } finally {
      await Promise.all(chosen.map(({ entry, run }) => this.#resumeRun(entry, run)))
      this.#measuring = null
      resolve()
      for (const { entry } of chosen) this.#options.onChange(entry)
    }
  }

  /** Returns the end of a machine's pause for a measurement; null: it has none. */
  measurementOf(run: MachineRun): Promise<unknown> | null {
    return this.#measuring?.runs.includes(run) === true ? this.#measuring.ended : null
  }

  isPaused(run: MachineRun): boolean {
    return this.#paused.has(run) || run.freeze !== null
  }

  /** Returns whether the ports of an entity are held, and it accepts no session. */
  includes(entry: EntityEntry): boolean {
    const spec = entry.run?.spec ?? entry.desired
    if (this.#held === null || spec === null || !isMachine(spec) || spec.by !== undefined) return false
    return this.#held.paused?.has(entry) ?? true
  }

  /** Returns the settings that a link of an entity has now. */
  linkOf(entry: EntityEntry, link: LinkSettings | null): LinkSettings | null {
    return this.includes(entry) ? { ...link, down: true } : link
  }

  /** Returns whether a machine must wait for the end of the hold. One with saved memory starts paused instead. */
  delaysStart(entry: EntityEntry, spec: SliceEntity): boolean {
    return this.includes(entry) && !existsSync(this.#pathOf(spec, 'memory'))
  }

  /** Returns the folder from which a machine starts after a rollback. Only one start gets it: then the disk has changed. */
  async takeSaved(spec: SliceEntity): Promise<string | undefined> {
    if (!existsSync(this.#pathOf(spec, 'memory'))) return undefined
    await renameDurably(this.#pathOf(spec, 'memory'), this.#pathOf(spec, 'loading'))
    return this.#pathOf(spec, 'loading')
  }

  /** Handles that a machine runs. One that has loaded its memory resumes with the end of the hold. */
  handleRunning(entry: EntityEntry, run: MachineRun): void {
    if (!run.isRestored) return
    this.#paused.add(run)
    // The daemon removes what is left.
    removeGuestFiles(this.#pathOf(run.spec, 'loading')).catch(() => undefined)
    if (this.#held === null) void this.#resume(entry)
  }

  /** Returns an empty path for a machine that was never rolled back. */
  #pathOf({ name, rollback }: SliceEntity, kind: 'memory' | 'loading'): string {
    const { kept } = this.#options
    return kept === null || rollback === undefined ? '' : join(kept, stagedName(name, rollback, kind))
  }

  #begin(id: string, pauses: boolean): void {
    const paused = pauses ? new Map(this.#machinesToPause()) : null
    const lease = setTimeout(() => {
      this.#options.log.warn('the lease of a hold has ended', { id })
      void this.end()
    }, holdLeaseMs).unref()
    this.#held = { id, paused, lease, steps: new Map() }
    for (const entry of this.#options.entries()) this.#options.onChange(entry)
  }

  *#machinesToPause(): Generator<[EntityEntry, MachineRun]> {
    for (const entry of this.#options.entries()) {
      const { name, run, desired, state, isReconciling } = entry
      const spec = run?.spec ?? desired
      if (spec === null || !hasState(spec)) continue
      assertDiskWorks(entry)
      const isLoaded = run !== null && this.#paused.has(run) && this.measurementOf(run) === null
      if (run === null || state !== 'running' || isReconciling || isLoaded)
        throw new ViolinError('refused', `${name} is changing`, 'wait for it: violin wait')
      yield [entry, run]
    }
  }

  async #forAll({ id, paused }: Held, step: 'pause' | 'save' | 'check'): Promise<void> {
    while (this.#measuring !== null) await this.#measuring.ended
    for (const run of paused?.values() ?? []) await run.freeze?.ended
    if (this.#held?.id !== id) throw releasedEarly()
    const work = Array.from(paused ?? [], async ([entry, run]) => {
      try {
        if (entry.run !== run || entry.state !== 'running') throw new Error('it has ended')
        if (step === 'pause') {
          this.#paused.add(run)
          await run.machine.pause?.()
        } else if (step === 'save' && driverTraits[run.spec.driver].checkpointsMemory) {
          if (run.machine.save === undefined) throw new Error('its driver saves no memory')
          const folder = join(this.#options.kept ?? '', stagedName(entry.name, id, 'memory'))
          await mkdir(folder, { mode: 0o700 })
          await run.machine.save(folder)
        }
      } catch (error: unknown) {
        const remedy = error instanceof ViolinError ? error.remedy : 'try again'
        throw new ViolinError('refused', `${entry.name} cannot be saved: ${errorData(error).message}`, remedy)
      }
    })
    await Promise.all(work)
  }

  async #resume(entry: EntityEntry): Promise<void> {
    const { run } = entry
    if (run === null || entry.state !== 'running' || this.measurementOf(run) !== null) return
    if (!this.#paused.has(run)) return
    await this.#resumeRun(entry, run)
    this.#options.onChange(entry)
  }

  async #resumeRun(entry: EntityEntry, run: MachineRun): Promise<void> {
    try {
      await run.machine.resume?.()
    } catch (error: unknown) {
      if (entry.run === run && isAlive(entry))
        this.#options.onFailure(entry, run, `it did not resume after a pause: ${errorData(error).message}`)
    }
    this.#paused.delete(run)
  }
}

function releasedEarly(): ViolinError {
  return new ViolinError('timeout', 'its machines were released too early', 'try again')
}
