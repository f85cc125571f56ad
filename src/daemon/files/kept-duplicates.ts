/**
 * Moves a second set of a machine's kept files to the trash. Two hosts can each create the first set, in a partition or when
 * one version both adds `keep:` and moves the machine. A failover with `snapshot:` leaves a set on the lost host. The set of the host that has run the machine last counts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData } from '#core/base/errors.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { laterRunner, startedOn } from '#core/files/kept-files.ts'
import { type SpecEntity, survivesHost } from '#core/spec/spec.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { KeptCopies } from './kept-copies.ts'
import type { KeptHandover } from './kept-handover.ts'
import { type KeptId, type KeptStore, keyOf } from './kept-store.ts'
import { volumeNameOf } from '#core/spec/volumes.ts'

const retryMs = 2_000
const syncTimeoutMs = 60_000

type Rival = NonNullable<ReturnType<typeof laterRunner>>

interface Parts extends HostParts<'records' | 'eventLog' | 'log'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly handover: KeptHandover
  readonly keptCopies: KeptCopies
  readonly nameOf: (host: HostId) => string
  readonly claimOf: (violin: ViolinId, entity: string) => number
  readonly isLost: (host: HostId) => boolean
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
    const ownClaim = (note.machine ?? machine.name) === machine.name ? note.claim : undefined
    const rival = laterRunner(machine, violin.runs, self, ownClaim ?? 0)
    if (rival === undefined || hasLeft(rival.host)) return undefined
    // After a failover, the record can still name the lost host.
    if (rival.claim === null && rival.host === note.replaces && !isConnected(rival.host)) return undefined
    const { claim = 0, version = 0 } = this.#cleared.get(keyOf(id)) ?? {}
    // A start here is published late, so the record alone stops no machine.
    if (rival.claim === null ? isStarted || violin.version <= version : rival.claim <= claim) return undefined
    // Files without a claim may have come from that host, whose record is then outdated.
    return note.claim !== undefined || isConnected(rival.host) ? rival : undefined
  }

  /** Starts to ask the rival. Without one, notes that the files are those of the last run. */
  check(id: KeptId): void {
    const { log, onChange } = this.#parts
    const rival = this.rivalOf(id)
    if (rival === undefined) return this.#noteRun(id)
    if (this.#checking.has(keyOf(id))) return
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

  /** Stores the claim of a machine that can fail over. So this host notices a later run, even if its host is off by then. */
  #noteRun(id: KeptId): void {
    const { self, records, store, log, machineOf, claimOf } = this.#parts
    const note = store.noteOf(id)
    const machine = machineOf(id)
    const { runs } = records.view.violins.get(id.violin) ?? {}
    if (note.kind !== 'here' || machine === undefined || !survivesHost(machine) || runs === undefined) return
    const claim = claimOf(id.violin, machine.name)
    const isNoted = note.claim === claim && note.machine === machine.name
    if (isNoted || claim === 0 || startedOn(machine, runs) !== self) return
    store
      .inTurn(id, async () => {
        if (store.noteOf(id) === note) await store.setNote(id, { ...note, claim, machine: machine.name })
      })
      .catch((error: unknown) => log.warn('run not noted', { ...id, reason: errorData(error).message }))
  }

  async #resolve(id: KeptId, rival: Rival): Promise<void> {
    const { records, store, eventLog, nameOf, machineOf, isUnused, discard } = this.#parts
    const note = store.noteOf(id)
    if (!(await this.#hasNewerFiles(id, rival)) || this.rivalOf(id)?.host !== rival.host) return
    this.#discarding.set(keyOf(id), rival)
    if (!(await isUnused(id))) return
    await store.inTurn(id, async () => {
      if (store.noteOf(id) !== note) return
      const volume = volumeNameOf(id.entity)
      const files =
        volume === null ? 'its kept files on this host go' : `the volume ${volume} on this host goes`
      const text = `${machineOf(id)?.name} has run on ${nameOf(rival.host)} meanwhile, so ${files} to the trash`
      await discard(id)
      eventLog.add('files-displaced', records.view.violins.get(id.violin) ?? null, text)
    })
  }

  async #hasNewerFiles(id: KeptId, rival: Rival): Promise<boolean> {
    const { self, records, handover, keptCopies, machineOf, isConnected, isLost } = this.#parts
    const machine = machineOf(id)
    if (!isConnected(rival.host)) {
      if (machine === undefined || !survivesHost(machine) || !isLost(rival.host)) return false
      const newest = await keptCopies.findNewest(id, machine.hosts)
      return newest !== undefined && newest.host !== self && newest.claim >= (rival.claim ?? 0)
    }
    if ((await handover.stateOn(rival.host, id)).kind !== 'here') {
      this.clear(id, rival.claim)
      return false
    }
    // With the same records, only one of both hosts gives up its set.
    await records.sync.run(rival.host, [id.violin], AbortSignal.timeout(syncTimeoutMs))
    return true
  }
}
