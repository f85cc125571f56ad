/**
 * Provides the files of machines with `keep:` before they start here: creates them, or takes them over from the host that
 * has them (core/run/kept-files.ts). Deletes them only when a record says that they are no longer needed.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { ViolinView } from '#core/records/view.ts'
import { maxCopyFactor } from '#core/run/copies.ts'
import { expectedKeeper, type KeptState, locateKeptFiles, reservedDiskMiB } from '#core/run/kept-files.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { freeBytes } from '#process/folder-jail.ts'
import type { SliceEntity } from '#slice/contract.ts'
import type { Records } from '../records/records.ts'
import type { Slices } from '../slices/slices.ts'
import type { FileLosses } from './file-losses.ts'
import { createEntry, keptKindOf } from './kept-formats.ts'
import type { KeptHandover } from './kept-handover.ts'
import { type KeptId, type KeptStore, keyOf } from './kept-store.ts'

/** Pause after a failed attempt. It doubles after each failed transfer, which has stopped the machine on its former host. */
const firstRetryMs = 2_000
const lastRetryMs = 300_000
const unusedCheckMs = 100

export interface KeptFilesParts {
  readonly self: HostId
  readonly records: Records
  readonly slices: Slices
  readonly store: KeptStore
  readonly handover: KeptHandover
  readonly losses: FileLosses
  /** Returns the most space for the files of one machine, MiB. */
  readonly limitMiB: () => number
  readonly nameOf: (host: HostId) => string
  readonly hasLeft: (host: HostId) => boolean
  readonly isConnected: (host: HostId) => boolean
  /** Connects to a member. Throws ViolinError. */
  readonly connect: (host: HostId) => Promise<unknown>
  /** Returns whether no machine uses these files. */
  readonly isUnused: (id: KeptId) => Promise<boolean>
  /** Called when a machine can start, or waits for another reason. */
  readonly onChange: () => void
  readonly log: Log
}

/** The attempts to get the files of one machine. */
interface Attempts {
  readonly claim: number
  /** Why the machine waits. */
  reason: string
  phase: 'due' | 'working' | 'paused'
  transfers: number
}

export class KeptFiles {
  readonly #parts: KeptFilesParts
  readonly #attempts = new Map<string, Attempts>()
  readonly #removals = new Map<string, Promise<void>>()

  constructor(parts: KeptFilesParts) {
    this.#parts = parts
  }

  get limitMiB(): number {
    return this.#parts.limitMiB()
  }

  /** Returns the machines whose files are on this host, as NAME/ENTITY. */
  storedHere(): string[] {
    const { store, records } = this.#parts
    return store
      .all()
      .filter((id) => store.has(id) && this.#isNeeded(id))
      .map(
        ({ violin, entity }) => `${records.view.violins.get(violin)?.name ?? violin.slice(0, 12)}/${entity}`
      )
  }

  /** Returns whether a machine is stopped only while its files are sent. */
  isHeld(violin: ViolinId, { name, keptSince }: SpecEntity): boolean {
    return (
      keptSince !== undefined &&
      this.#parts.handover.receiverOf({ violin, entity: name, since: keptSince }) !== null
    )
  }

  /** Returns why an entity must not run here now, even if it does; null: it may. Starts to get its files. */
  waitsFor(violin: ViolinView, entity: SliceEntity): string | null {
    if (entity.keptSince === undefined) return null
    const { store, handover, slices, nameOf } = this.#parts
    const id = { violin: violin.id, entity: entity.name, since: entity.keptSince }
    const receiver = handover.receiverOf(id)
    if (receiver !== null) return `sends its files to ${nameOf(receiver)}`
    const slice = slices.get(violin.id)
    if (slice?.supports('keptFiles') === false)
      return `an older release started ${violin.name} on this host, and cannot keep files; delete ${violin.name} and apply it again`
    if (store.has(id)) return null
    const former = this.#attempts.get(keyOf(id))
    // A new claim, as after another move, does not wait for the pause.
    const attempts: Attempts =
      former !== undefined && (former.claim === entity.claim || former.phase === 'working')
        ? former
        : { claim: entity.claim, reason: 'prepares its files', phase: 'due', transfers: 0 }
    this.#attempts.set(keyOf(id), attempts)
    if (attempts.phase === 'due') void this.#attempt(violin, entity, id, attempts)
    return attempts.reason
  }

  /** Deletes the files that the records no longer need. Resolves when those of `violin` are gone. */
  async prune(violin?: ViolinId): Promise<void> {
    const unneeded = this.#parts.store.all().filter((id) => !this.#isNeeded(id))
    for (const id of unneeded)
      if (!this.#removals.has(keyOf(id))) this.#removals.set(keyOf(id), this.#remove(id))
    for (const id of unneeded) if (id.violin === violin) await this.#removals.get(keyOf(id))
  }

  #isNeeded(id: KeptId): boolean {
    const { records, store } = this.#parts
    const violin = records.view.violins.get(id.violin)
    // A record that is missing or outdated here may return.
    if (violin === undefined)
      return (
        ['here', 'received'].includes(store.noteOf(id).kind) || records.missingRecordGraceMs(id.violin) > 0
      )
    if (violin.spec === null) return false
    return violin.version < id.since || findByName(violin.spec.entities, id.entity)?.keptSince === id.since
  }

  async #remove(id: KeptId): Promise<void> {
    const { store, isUnused, log } = this.#parts
    try {
      while (!(await isUnused(id))) await sleep(unusedCheckMs, undefined, { ref: false })
      await store.inTurn(id, () => store.remove(id))
    } catch (error: unknown) {
      log.warn('files not deleted', { ...id, reason: errorData(error).message })
      await sleep(firstRetryMs, undefined, { ref: false })
    }
    this.#attempts.delete(keyOf(id))
    this.#removals.delete(keyOf(id))
  }

  async #attempt(violin: ViolinView, entity: SpecEntity, id: KeptId, attempts: Attempts): Promise<void> {
    const { onChange } = this.#parts
    attempts.phase = 'working'
    const { transfers } = attempts
    try {
      await this.#obtain(violin, entity, id, attempts)
      this.#attempts.delete(keyOf(id))
    } catch (error: unknown) {
      const { message, remedy } = errorData(error)
      attempts.reason =
        error instanceof ViolinError ? `${message}; ${remedy}` : `cannot store its files: ${message}`
      attempts.phase = 'paused'
      onChange()
      const doublings = attempts.transfers === transfers ? 0 : attempts.transfers
      await sleep(Math.min(firstRetryMs * 2 ** doublings, lastRetryMs), undefined, { ref: false })
      attempts.phase = 'due'
    }
    onChange()
  }

  async #obtain(violin: ViolinView, entity: SpecEntity, id: KeptId, attempts: Attempts): Promise<void> {
    const { self, store, handover, losses, nameOf, hasLeft, onChange } = this.#parts
    const expected = store.noteOf(id).kind === 'here' ? self : expectedKeeper(entity, violin.runs)
    const place = locateKeptFiles(await this.#askHosts(id, entity.hosts, expected), expected, hasLeft)
    if (store.has(id)) return
    if (place.kind === 'wait')
      throw new ViolinError(
        'timeout',
        `its files are on ${nameOf(place.host)}, which does not answer`,
        `start that host, or give the files up: violin reset ${violin.name}/${entity.name}`
      )
    const { limitMiB } = this
    await this.#assertFits(id, place.kind === 'fetch' ? place.bytes : 0)
    if (place.kind === 'create') {
      // The records of a revoked host are gone.
      const last = losses.abandonedBy(violin.id, entity)
      const lostOn = place.lostOn ?? (last !== null && hasLeft(last) ? last : null)
      if (lostOn !== null) losses.expect(violin.id, entity.name, `on ${nameOf(lostOn)}`)
      return store.inTurn(id, () =>
        store.add(id, (entry) => createEntry(entry, keptKindOf(entity), limitMiB), { kind: 'here' })
      )
    }
    attempts.reason = `fetches its files from ${nameOf(place.from)}`
    attempts.transfers++
    onChange()
    await handover
      .fetch(place.from, id, entity, maxCopyFactor * limitMiB * 2 ** 20)
      .catch((error: unknown) => {
        const message = `cannot fetch its files from ${nameOf(place.from)}: ${errorData(error).message}`
        throw new ViolinError('refused', message, 'it is retried')
      })
  }

  /**
   * Asks the hosts that may have the files, and those to which they refer. Only hosts with a hint are dialled, so that a
   * new machine does not wait for hosts that are off.
   */
  async #askHosts(
    id: KeptId,
    listed: readonly HostId[],
    expected: HostId | undefined
  ): Promise<Map<HostId, KeptState | null>> {
    const { self, handover, connect, isConnected } = this.#parts
    const states = new Map<HostId, KeptState | null>()
    const hosts = new Set([
      self,
      ...(expected === undefined ? [] : [expected]),
      ...listed.filter(isConnected)
    ])
    for (const host of hosts) {
      const ask = async (): Promise<KeptState> => {
        await connect(host)
        return handover.stateOn(host, id)
      }
      const state = host === self ? await handover.ownState(id) : await ask().catch(() => null)
      states.set(host, state)
      if (state?.kind === 'here') break
      if (state?.kind === 'moved') hosts.add(state.to)
      if (state?.kind === 'received') hosts.add(state.from)
    }
    return states
  }

  async #assertFits(id: KeptId, bytes: number): Promise<void> {
    const neededMiB = Math.ceil(bytes / 2 ** 20)
    if (neededMiB > this.limitMiB)
      throw new ViolinError(
        'too-large',
        `its files have ${neededMiB} MiB, above the limit of ${this.limitMiB} MiB on this host`,
        'delete files in the machine, or raise keptMiB in settings.json'
      )
    const freeMiB = Math.floor((await freeBytes(this.#parts.store.entryOf(id).folder)) / 2 ** 20)
    if (freeMiB < neededMiB + reservedDiskMiB)
      throw new ViolinError(
        'too-large',
        `its files need ${neededMiB + reservedDiskMiB} MiB of free space, and the disk of this host has ${freeMiB}`,
        'free some space there'
      )
  }
}
