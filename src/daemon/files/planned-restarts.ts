/**
 * Takes a fresh copy of a machine with `snapshot:` or a new `keep:` before a change of the topology restarts it. The copy is that
 * of a move to this host, so the machine stays frozen until its slice stops it. If the copy fails, the machine keeps running
 * as it is, and the copy is retried. A daemon that starts meanwhile copies again.
 */
import { errorData } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { acceptsSeed } from '#core/files/carried-files.ts'
import { copyKeyOf, hasCopies } from '#core/files/copies.ts'
import { type MachineSpec, restartCauses } from '#core/run/machine-change.ts'
import type { EntityRun } from '#slice/status.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { FileLosses } from './file-losses.ts'
import type { Seeds } from './seeds.ts'
import type { Snapshots } from './snapshots.ts'

const retryMs = 10_000

export interface PlannedRestartsParts extends HostParts<'records' | 'eventLog'> {
  readonly snapshots: Pick<Snapshots, 'takeLastCopy'>
  readonly seeds: Pick<Seeds, 'take'>
  readonly losses: Pick<FileLosses, 'mayRestart' | 'copyKeyOf'>
  /** Returns a machine as its slice last got it. */
  readonly configured: (violin: ViolinId, entity: string) => MachineSpec | undefined
  /** Returns whether this daemon has adopted the running slices. */
  readonly hasStarted: () => boolean
  /** Called when a copy has ended. */
  readonly onChange: () => void
}

interface Restart {
  /** The id of the run that ends. */
  readonly run: string
  readonly desired: MachineSpec
  /** `skipped`: the machine ended before its copy. */
  state: 'copying' | 'copied' | 'failed' | 'skipped'
  /** Why the machine does not restart yet. */
  reason: string
}

export class PlannedRestarts {
  readonly #parts: PlannedRestartsParts
  readonly #restarts = new Map<string, Restart>()

  constructor(parts: PlannedRestartsParts) {
    this.#parts = parts
    parts.records.onChange(() => this.#prune())
  }

  /** Returns why a running machine must stay as it is; null: it can get `desired`. Starts the copy if it needs one. */
  waitsFor(violin: ViolinView, desired: MachineSpec, { id: run, keptSince }: EntityRun): string | null {
    const key = `${violin.id} ${desired.name}`
    const usesCopy = hasCopies(desired) || acceptsSeed(desired)
    if (!usesCopy || keptSince !== undefined || !this.#needsCopy(violin.id, desired, run)) {
      this.#restarts.delete(key)
      return null
    }
    let restart = this.#restarts.get(key)
    if (restart?.run !== run || restartCauses(restart.desired, desired).length > 0) {
      restart = { run, desired, state: 'copying', reason: `copying the files of ${desired.name}` }
      this.#restarts.set(key, restart)
      void this.#copy(violin, restart)
    }
    return restart.state === 'copying' || restart.state === 'failed' ? restart.reason : null
  }

  /** Returns whether a machine must stay frozen, because its slice has not got the change yet. */
  isPending(violin: ViolinId, entity: string): boolean {
    if (!this.#parts.hasStarted()) return true
    const restart = this.#restarts.get(`${violin} ${entity}`)
    if (restart?.state !== 'copied') return restart?.state === 'copying'
    const configured = this.#parts.configured(violin, entity)
    return configured === undefined || restartCauses(configured, restart.desired).length > 0
  }

  /** Handles that a machine runs. Returns whether it has just started from such a copy, and so has lost nothing. */
  started(violin: ViolinId, entity: string, run: EntityRun): boolean {
    const restart = this.#restarts.get(`${violin} ${entity}`)
    if (restart === undefined || restart.run === run.id) return false
    this.#restarts.delete(`${violin} ${entity}`)
    return restart.state === 'copied' && run.origin?.at(-1)?.run === restart.run
  }

  #needsCopy(violin: ViolinId, desired: MachineSpec, run: string): boolean {
    const { losses, configured } = this.#parts
    if (!acceptsSeed(desired) && !losses.mayRestart(violin, desired, run)) return false
    const former = losses.copyKeyOf(violin, desired.name, run)
    return (former ?? copyKeyOf(configured(violin, desired.name) ?? desired)) === copyKeyOf(desired)
  }

  async #copy(violin: ViolinView, restart: Restart): Promise<void> {
    const { snapshots, seeds, eventLog, onChange } = this.#parts
    const { name } = restart.desired
    restart.state = 'copying'
    try {
      const isCopied = acceptsSeed(restart.desired)
        ? await seeds.take(violin.id, restart.desired)
        : await snapshots.takeLastCopy(violin.id, restart.desired)
      restart.state = isCopied ? 'copied' : 'skipped'
    } catch (error: unknown) {
      const problem = `${name} does not restart, because its files cannot be copied: ${errorData(error).message}`
      const reason = `${problem}; to discard them: violin restart ${violin.name}/${name}`
      if (reason !== restart.reason) eventLog.add('snapshot-failed', violin, reason)
      restart.state = 'failed'
      restart.reason = reason
      setTimeout(() => {
        if (this.#restarts.get(`${violin.id} ${name}`) === restart) void this.#copy(violin, restart)
      }, retryMs).unref()
    }
    onChange()
  }

  #prune(): void {
    for (const key of this.#restarts.keys()) {
      const [violin, name] = key.split(' ') as [ViolinId, string]
      const entities = this.#parts.records.view.violins.get(violin)?.spec?.entities ?? []
      if (!entities.some((entity) => entity.name === name && (hasCopies(entity) || acceptsSeed(entity))))
        this.#restarts.delete(key)
    }
  }
}
