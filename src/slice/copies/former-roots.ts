/**
 * Saves the changed files of a machine without `keep:` that ends. Their copy is a file among the kept files, which the daemon
 * moves to the trash (daemon/files/former-roots.ts). No failure here keeps a machine from ending.
 */
import { randomBytes } from 'node:crypto'
import { rename, rm, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { formerRootName, type FormerRoot, unfinishedSuffix } from '#core/files/former-roots.ts'
import { reservedDiskMiB } from '#core/files/kept-files.ts'
import { withinRoom } from '#process/copy/room.ts'
import { copyTree, hasChanges } from '#process/copy/rounds.ts'
import type { MachineRun } from '../entity-state.ts'
import type { SaveChanges } from '../machines/contract.ts'

/** Longest time by which a copy delays the end of a machine. */
const copyTimeoutMs = 60_000

type Changes = Parameters<SaveChanges>[0]

export interface FormerRootsOptions {
  /** Folder with the files of machines with `keep:`; null: none, and nothing is saved. */
  readonly kept: string | null
  /** Returns the most space for the files of a machine, MiB. */
  readonly limitMiB: () => number
  /** Called when a copy is complete, or with the reason why the files are lost. */
  readonly onSaved: (entity: string, problem?: string) => void
}

export class FormerRoots {
  readonly #options: FormerRootsOptions
  readonly #saves = new Set<Promise<unknown>>()

  constructor(options: FormerRootsOptions) {
    this.#options = options
  }

  /** Stops a machine, and saves its changed files unless they live on in its kept files or in the copy of a move. */
  async stop(run: MachineRun, isAutomatic: boolean): Promise<void> {
    const { kept } = this.#options
    const { machine, spec, freeze, copy, runningSince } = run
    const isFailedMove = copy !== undefined && runningSince === null
    if (kept === null || spec.keptSince !== undefined || freeze?.movesTo !== undefined || isFailedMove)
      return machine.stop(freeze !== null)
    const saved = Promise.withResolvers<void>()
    this.#saves.add(saved.promise)
    try {
      await machine.stop(freeze !== null, (changes) =>
        this.#save(changes, kept, { entity: spec.name, isAutomatic }).then(saved.resolve)
      )
    } finally {
      saved.resolve()
      this.#saves.delete(saved.promise)
    }
  }

  /** Resolves when the files of the machines that are ending now have been saved. */
  async settled(): Promise<void> {
    await Promise.all(this.#saves)
  }

  async #save(changes: Changes, kept: string, root: FormerRoot): Promise<void> {
    const path = join(kept, formerRootName(root, randomBytes(4).toString('hex')))
    const unfinished = path + unfinishedSuffix
    try {
      if (!(await this.#copy(changes, unfinished))) return
      await rename(unfinished, path)
      this.#options.onSaved(root.entity)
    } catch (error: unknown) {
      // The daemon removes what is left.
      await rm(unfinished, { force: true }).catch(() => undefined)
      this.#options.onSaved(root.entity, errorData(error).message)
    }
  }

  /** Returns false if the machine has changed nothing since its start. Throws ViolinError, and the system's errors. */
  async #copy(changes: Changes, path: string): Promise<boolean> {
    using cleanup = new DisposableStack()
    const sender = cleanup.adopt(await changes.send(), (one) => one.close())
    const late = Promise.withResolvers<never>()
    const slow = new ViolinError('timeout', `their copy took over ${copyTimeoutMs / 1_000} s`, 'use `keep:`')
    cleanup.use(setTimeout(() => late.reject(slow), copyTimeoutMs))
    if (!(await Promise.race([hasChanges(sender), late.promise]))) return false
    let isFrozen = false
    const freeze = (): Promise<void> => {
      isFrozen = true
      return changes.freeze()
    }
    const room = { maxMiB: this.#options.limitMiB(), minFreeMiB: reservedDiskMiB }
    const written = writeFile(path, withinRoom(copyTree(sender, { freeze }), dirname(path), room), {
      mode: 0o600
    })
    // A guest that stays frozen could not shut down.
    const thaw = async (): Promise<void> => (isFrozen ? changes.thaw() : undefined)
    await Promise.race([written.finally(() => thaw().catch(() => undefined)), late.promise])
    return true
  }
}
