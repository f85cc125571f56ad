/**
 * Moves a second set of a machine's kept files to the trash. Two hosts can each create the first set, in a partition or when
 * one version both adds `keep:` and moves the machine. The set of the host that has run the machine last counts.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import type { HostId } from '#core/base/ids.ts'
import type { KeptHandover } from './kept-handover.ts'
import { type KeptId, type KeptStore, keyOf } from './kept-store.ts'

const retryMs = 2_000

interface Parts {
  readonly self: HostId
  readonly store: KeptStore
  readonly handover: KeptHandover
  readonly isConnected: (host: HostId) => boolean
  readonly isUnused: (id: KeptId) => Promise<boolean>
  /** Returns the host that has the files according to the records. */
  readonly keeperOf: (id: KeptId) => HostId | undefined
  /** Is called in turn. */
  readonly discard: (id: KeptId) => Promise<void>
  readonly onChange: () => void
}

export class KeptDuplicates {
  readonly #parts: Parts
  readonly #checking = new Set<string>()
  /** The host that is known not to have the files, although the records may still name it. */
  readonly #formerKeepers = new Map<string, HostId>()
  /** The claim under which a machine got the files. A check delays a start, but stops no machine. */
  readonly #claims = new Map<string, number>()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Starts to ask the keeper if the records name another host for files that are here. */
  check(id: KeptId): void {
    const { self, store, isConnected, keeperOf, onChange } = this.#parts
    const [key, keeper = self] = [keyOf(id), keeperOf(id)]
    if (keeper === self || keeper === this.#formerKeepers.get(key) || this.#checking.has(key)) return
    if (!isConnected(keeper) || !store.has(id)) return
    this.#checking.add(key)
    const pause = (): Promise<void> => sleep(retryMs, undefined, { ref: false })
    void this.#resolve(id, keeper)
      .then((isResolved) => (isResolved ? undefined : pause()), pause)
      .then(() => {
        this.#checking.delete(key)
        onChange()
      })
  }

  /** Returns whether a machine can use the files of this host now. */
  admits(id: KeptId, claim: number): boolean {
    if (!this.#checking.has(keyOf(id))) this.#claims.set(keyOf(id), claim)
    return this.#claims.get(keyOf(id)) === claim
  }

  /** Spares the check of a host that hands its files over. */
  noteSender(id: KeptId, host: HostId): void {
    this.#formerKeepers.set(keyOf(id), host)
  }

  forget(id: KeptId): void {
    this.#formerKeepers.delete(keyOf(id))
    this.#claims.delete(keyOf(id))
  }

  async #resolve(id: KeptId, keeper: HostId): Promise<boolean> {
    const { store, handover, isUnused, keeperOf, discard } = this.#parts
    const note = store.noteOf(id)
    if ((await handover.stateOn(keeper, id)).kind !== 'here') {
      this.noteSender(id, keeper)
      return true
    }
    if (!(await isUnused(id))) return false
    this.#claims.delete(keyOf(id))
    await store.inTurn(id, async () => {
      if (store.noteOf(id) === note && keeperOf(id) === keeper) await discard(id)
    })
    return true
  }
}
