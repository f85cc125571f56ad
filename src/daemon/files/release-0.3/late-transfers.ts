/** Completes the move of a machine whose files were packed as in release 0.3.0, while it kept running. */
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { EntityStatus } from '#slice/status.ts'
import type { FileLosses } from '../file-losses.ts'
import type { MachineFilesParts } from '../machine-files.ts'
import { fetchLateFiles, type LateFilesParts, type Move } from './late-files.ts'

interface LateTransfersParts
  extends LateFilesParts, Pick<MachineFilesParts, 'records' | 'slices' | 'specOf'> {
  readonly losses: FileLosses
  /** The transfers of the archives, by VIOLIN and entity. */
  readonly transfers: ReadonlyMap<string, { readonly from?: HostId }>
}

/** The transfer of the files that the former machine changed while a run of the new one started. */
interface LateTransfer {
  readonly run: string
  /** Why the move still waits; empty when the transfer has ended. */
  reason: string
  /** See {@link fetchLateFiles}. */
  missing?: string
}

export class LateTransfers {
  readonly #parts: LateTransfersParts
  readonly #lateTransfers = new Map<string, LateTransfer>()

  constructor(parts: LateTransfersParts) {
    this.#parts = parts
  }

  /** Notes what a machine lacks that now runs. */
  started(violin: ViolinId, { name, run }: EntityStatus): void {
    const late = this.#lateTransfers.get(`${violin} ${name}`)
    this.forget(`${violin} ${name}`)
    if (late?.missing && late.run === run?.id) this.#parts.losses.expect(violin, name, late.missing)
  }

  forget(key: string): void {
    this.#lateTransfers.delete(key)
  }

  /**
   * Returns the status that this host reports for a status of its slice. A machine that has moved here counts as booting
   * until the last changes of the former one have arrived, because the former one stops when this one runs.
   */
  reportedStatus(violin: ViolinId, status: EntityStatus): EntityStatus {
    const { name, state, run } = status
    const packedAt = run?.origin?.at(-1)?.until
    if (state !== 'running' || run === undefined || packedAt === undefined) return status
    if (run.isFromTree === true || this.#parts.losses.knowsRun(violin, name, run)) return status
    let late = this.#lateTransfers.get(`${violin} ${name}`)
    if (late?.run !== run.id) {
      const move = this.#moveOf(violin, name, packedAt)
      if (move === null) return status
      late = { run: run.id, reason: `fetches its last changes from ${this.#parts.nameOf(move.from)}` }
      this.#lateTransfers.set(`${violin} ${name}`, late)
      void this.#fetchLate(move, late)
    }
    return late.reason === '' ? status : { ...status, state: 'booting', reason: late.reason }
  }

  /** Returns the move with whose files a machine has started; null: it has a copy, or the former host an older release. */
  #moveOf(violin: ViolinId, name: string, packedAt: number): Move | null {
    const { records, files, slices, specOf, isLost } = this.#parts
    const view = records.view.violins.get(violin)
    const entity = findByName((view && specOf(view))?.entities ?? [], name)
    const slice = slices.get(violin)
    if (view === undefined || entity === undefined || slice === null) return null
    const transfer = this.#parts.transfers.get(`${violin} ${name}`)
    const hosts = files.otherHosts(
      view,
      entity,
      (host) => !isLost(host) && files.hasMachine(host, violin, name)
    )
    // Without a transfer, an earlier daemon has fetched the files.
    const from =
      transfer === undefined ? hosts.find((host) => files.ranOn(host, violin, name)) : transfer.from
    const canSend = (host: HostId): boolean => records.hasCapability(host, 'movedEdits')
    const others = hosts.filter((host) => host !== from && canSend(host))
    return from !== undefined && canSend(from) ? { from, packedAt, others, slice, entity } : null
  }

  async #fetchLate(move: Move, late: LateTransfer): Promise<void> {
    const { slice, entity } = move
    const missing = await fetchLateFiles(this.#parts, move)
    if (this.#lateTransfers.get(`${slice.violin} ${entity.name}`) !== late) return
    Object.assign(late, { reason: '', missing })
    // The answer arrives as an event. The end of the slice is reported elsewhere.
    await slice.call('status', {}).catch(() => undefined)
  }
}
