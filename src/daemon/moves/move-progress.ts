/**
 * Notices the progress of moves away from this host. The new hosts report downloads of images, and boots. Files are
 * counted here, because on a slow path requests time out behind them.
 */
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { hasSizeText } from '#core/status/reasons.ts'
import type { SentFiles, Transfer } from '../files/sent-files.ts'
import { mib } from '../images/image-progress.ts'
import type { Statuses } from '../status/statuses.ts'

export const progressCheckMs = 5_000
/** Time without progress of any move after which a host that leaves gives them up. */
export const moveTimeoutMs = 120_000
/** Further transfers of one machine are no progress: files that are too large are retried for ever. */
const maxTransfers = 5

export interface Move {
  readonly violin: ViolinId
  readonly entity: string
  /** NAME/ENTITY */
  readonly name: string
}

export class MoveProgress implements Disposable {
  readonly #statuses: Statuses
  readonly #targetsOf: (move: Move) => readonly HostId[]
  /** Earliest time of the next request, by VIOLIN and host. */
  readonly #dueAt = new Map<string, number>()
  /** A download or a boot that fails again and again repeats its lines, which is no progress. */
  readonly #seen = new Set<string>()
  /** The latest progress, by the name of its move. */
  readonly #news = new Map<string, string>()
  readonly #transfers = new Map<string, Set<Transfer>>()
  readonly #unwatch: () => void
  #moves: readonly Move[] = []

  constructor(statuses: Statuses, sentFiles: SentFiles, targetsOf: (move: Move) => readonly HostId[]) {
    this.#statuses = statuses
    this.#targetsOf = targetsOf
    this.#unwatch = sentFiles.watch((transfer) => this.#handleSent(transfer))
  }

  [Symbol.dispose](): void {
    this.#unwatch()
  }

  /** Sets the remaining moves, and sends the requests that are due. */
  poll(moves: readonly Move[]): void {
    this.#moves = moves
    for (const [violin, ofViolin] of Map.groupBy(moves, (move) => move.violin))
      for (const host of new Set(ofViolin.flatMap(this.#targetsOf))) void this.#ask(host, violin, ofViolin)
  }

  /** Returns a line for each move with progress since the last call. */
  takeNews(): string[] {
    const lines = [...this.#news.values()]
    this.#news.clear()
    return lines
  }

  #handleSent(transfer: Transfer): void {
    const move = this.#moves.find(
      ({ violin, entity }) => entity === transfer.entity && violin === transfer.violin
    )
    if (move === undefined) return
    const counted = this.#transfers.get(move.name) ?? new Set()
    if (counted.size < maxTransfers) this.#transfers.set(move.name, counted.add(transfer))
    if (counted.has(transfer)) this.#news.set(move.name, `${move.name}: sent ${mib(transfer.bytes)} MiB`)
  }

  async #ask(host: HostId, violin: ViolinId, moves: readonly Move[]): Promise<void> {
    const key = `${violin} ${host}`
    const now = performance.now()
    if (now < (this.#dueAt.get(key) ?? 0)) return
    this.#dueAt.set(key, Infinity)
    const status = await this.#statuses.of(host, violin, moveTimeoutMs)
    this.#dueAt.set(key, now + progressCheckMs)
    for (const { entity, name } of moves) {
      const { state, reason = '' } = findByName(status?.entities ?? [], entity) ?? {}
      if (state !== 'booting' && !hasSizeText(reason)) continue
      const line = `${name}: ${state === 'booting' ? state : reason}`
      if (!this.#seen.has(line)) this.#news.set(name, line)
      this.#seen.add(line)
    }
  }
}
