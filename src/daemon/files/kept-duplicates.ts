/**
 * Moves a second set of a machine's kept files to the trash. Two hosts can each create the first set, in a partition or when
 * one version both adds `keep:` and moves the machine. The set of the host that has run the machine last counts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { laterRunner } from '#core/files/kept-files.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { KeptHandover } from './kept-handover.ts'
import { type KeptId, type KeptStore, keyOf } from './kept-store.ts'

const retryMs = 2_000
const syncTimeoutMs = 60_000

type Rival = NonNullable<ReturnType<typeof laterRunner>>

interface Parts extends HostParts<'records' | 'log'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly handover: KeptHandover
  readonly isConnected: (host: HostId) => boolean
  readonly hasLeft: (host: HostId) => boolean
  readonly isUnused: (id: KeptId) => Promise<boolean>
  readonly machineOf: (id: KeptId) => SpecEntity | undefined
  /** Is called in turn. */
  readonly discard: (id: KeptId) => Promise<void>
  readonly onChange: () => void
}

export class KeptDuplicates {
  readonly #parts: Parts
  readonly #checking = new Set<string>()
  readonly #discarding = new Map<string, Rival>()
  /** The runs up to this claim and this version are known to have left no second set. */
  readonly #cleared = new Map<string, { readonly claim: number; readonly version: number }>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Returns the host that may have newer files than those here, so that the machine must wait; undefined: none. */
  rivalOf(id: KeptId, isStarted: boolean = false): Rival | undefined {
    const { self, records, store, machineOf, isConnected, hasLeft } = this.#parts
    if (this.#discarding.has(keyOf(id))) return this.#discarding.get(keyOf(id))
    const note = store.noteOf(id)
    const machine = machineOf(id)
    const violin = records.view.violins.get(id.violin)
    if (note.kind !== 'here' || machine === undefined || violin === undefined) return undefined
    const rival = laterRunner(machine, violin.runs, self, note.claim ?? 0)
    if (rival === undefined || hasLeft(rival.host)) return undefined
    const { claim = 0, version = 0 } = this.#cleared.get(keyOf(id)) ?? {}
    // A start here is published late, so the record alone stops no machine.
    if (rival.claim === null ? isStarted || violin.version <= version : rival.claim <= claim) return undefined
    // Files without a claim may have come from that host, whose record is then outdated.
    return note.claim !== undefined || isConnected(rival.host) ? rival : undefined
  }

  /** Starts to ask the rival, if there is one. */
  check(id: KeptId): void {
    const { log, onChange } = this.#parts
    const rival = this.rivalOf(id)
    if (rival === undefined || this.#checking.has(keyOf(id))) return
    this.#checking.add(keyOf(id))
    void this.#resolve(id, rival)
      .catch((error: unknown) =>
        log.warn('kept files not compared', { ...id, reason: errorData(error).message })
      )
      .then(async () => {
        this.#discarding.delete(keyOf(id))
        if (this.rivalOf(id) !== undefined) await sleep(retryMs, undefined, { ref: false })
        this.#checking.delete(keyOf(id))
        onChange()
      })
  }

  /** Spares the check of the runs up to a claim and the current version. */
  clear(id: KeptId, claim: number | null): void {
    this.#cleared.set(keyOf(id), {
      claim: claim ?? this.#cleared.get(keyOf(id))?.claim ?? 0,
      version: this.#parts.records.view.violins.get(id.violin)?.version ?? 0
    })
  }

  forget(id: KeptId): void {
    this.#cleared.delete(keyOf(id))
  }

  async #resolve(id: KeptId, rival: Rival): Promise<void> {
    const { records, store, handover, isConnected, isUnused, discard } = this.#parts
    if (!isConnected(rival.host)) return
    const note = store.noteOf(id)
    if ((await handover.stateOn(rival.host, id)).kind !== 'here') return this.clear(id, rival.claim)
    // With the same records, only one of both hosts gives up its set.
    await records.sync.run(rival.host, [id.violin], AbortSignal.timeout(syncTimeoutMs))
    if (this.rivalOf(id)?.host !== rival.host) return
    this.#discarding.set(keyOf(id), rival)
    if (await isUnused(id))
      await store.inTurn(id, async () => (store.noteOf(id) === note ? discard(id) : undefined))
  }
}
