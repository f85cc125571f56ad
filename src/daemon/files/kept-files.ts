/**
 * Provides the volumes and the kept root of a machine before it starts here: creates them, or takes them over from the host
 * that has them (core/files/kept-files.ts). Moves them to the trash when no record names them any more, except named volumes.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import * as z from 'zod'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { hex256, type HostId, type ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { maxCopyFactor } from '#core/files/copies.ts'
import { heirOf, isInherited } from '#core/files/idle-volumes.ts'
import {
  decidingUser,
  expectedKeeper,
  findKept,
  type Kept,
  keptOf,
  type KeptState,
  type KeptPlace,
  locateKeptFiles
} from '#core/files/kept-files.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { inherits, type SpecEntity, survivesHost } from '#core/spec/spec.ts'
import { volumeKey, volumeNameOf } from '#core/spec/volumes.ts'
import { type FilesFormat, filesToReclaim, type TrashContent, type TrashItem } from '#core/files/trash.ts'
import { freeBytes } from '#process/folder-jail.ts'
import type { SliceEntity } from '#slice/contract.ts'
import type { HostParts } from '../peers/host-parts.ts'
import type { FileLosses } from './file-losses.ts'
import { HeldRecords } from './held-records.ts'
import { KeptDuplicates } from './kept-duplicates.ts'
import type { KeptCopies } from './kept-copies.ts'
import type { KeptFailover } from './kept-failover.ts'
import { createEntry, keptKindOf } from './kept-formats.ts'
import type { KeptHandover } from './kept-handover.ts'
import { idOf, type KeptId, type KeptStore, keyOf, type VolumeLabel } from './kept-store.ts'
import { jsonProtocol } from '../local/wire.ts'
import { originOf, type Trash } from './trash.ts'

/** Pause after a failed attempt. It doubles after each failed transfer, which has stopped the machine on its former host. */
const firstRetryMs = 2_000
const lastRetryMs = 300_000
const unusedCheckMs = 100
const askTimeoutMs = 60_000

const reclaimProtocol = jsonProtocol(
  'kept-reclaim',
  z.strictObject({ violin: z.string().regex(hex256), entity: z.string().max(128), since: z.int().min(1) }),
  z.boolean()
)

export interface KeptFilesParts extends HostParts<'records' | 'slices' | 'mesh' | 'eventLog' | 'log'> {
  readonly self: HostId
  readonly store: KeptStore
  readonly handover: KeptHandover
  readonly keptCopies: KeptCopies
  readonly failover: KeptFailover
  readonly losses: FileLosses
  readonly trash: Trash
  readonly hasDiskImage: (entity: SpecEntity) => Promise<boolean>
  /** Returns the most space for the files of one machine, MiB. */
  readonly limitMiB: () => number
  readonly nameOf: (host: HostId) => string
  readonly hasLeft: (host: HostId) => boolean
  readonly isLost: (host: HostId) => boolean
  /** Returns the claim under which this host runs an entity or will start it; 0: none. */
  readonly claimOf: (violin: ViolinId, entity: string) => number
  readonly isConnected: (host: HostId) => boolean
  /** Connects to a member. Throws ViolinError. */
  readonly connect: (host: HostId) => Promise<unknown>
  /** Returns whether no machine uses these files. */
  readonly isUnused: (id: KeptId) => Promise<boolean>
  /** Called when a machine can start, or waits for another reason. */
  readonly onChange: () => void
}

/** The attempts to get one root or volume. */
interface Attempts {
  readonly machine: string
  readonly claim: number
  /** Why the machine waits. */
  reason: string
  phase: 'due' | 'working' | 'paused'
  transfers: number
}

export class KeptFiles {
  readonly #parts: KeptFilesParts
  readonly #attempts = new Map<string, Attempts>()
  readonly #duplicates: KeptDuplicates
  readonly #heldRecords: HeldRecords
  /** Ends the pauses of the removals that wait for a machine. */
  #sliceEnded = new AbortController()
  readonly #removals = new Map<string, Promise<void>>()
  /** The last machine that a record named for each set of files. */
  readonly #machines = new Map<string, SpecEntity>()

  constructor(parts: KeptFilesParts) {
    this.#parts = parts
    this.#heldRecords = new HeldRecords(parts.self, parts.records)
    this.#duplicates = new KeptDuplicates({
      ...parts,
      machineOf: (id) => decidingUser(this.#usesOf(id)),
      // No record names version 0, so no merge reclaims these files.
      discard: (id) => this.#discard(id, parts.records.view.violins.get(id.violin), 0)
    })
    for (const id of parts.store.all()) this.#noteMachine(id)
    // This must precede the start of the heir's slice.
    parts.records.onChange((changed) => changed.some(({ kind }) => kind === 'violin') && this.#passOnUsers())
    reclaimProtocol.serve(parts.mesh, (id, from) => this.#reclaim(id as KeptId, from))
  }

  get limitMiB(): number {
    return this.#parts.limitMiB()
  }

  /** Returns the machines whose files are on this host, as NAME/ENTITY, and its idle volumes. */
  storedHere(): string[] {
    const { store, records } = this.#parts
    return store
      .all()
      .filter((id) => store.has(id) && this.#isNeeded(id))
      .flatMap((id) => {
        const violin =
          records.view.violins.get(id.violin)?.name ??
          store.labelOf(id)?.origin.name ??
          id.violin.slice(0, 12)
        const volume = volumeNameOf(id.entity)
        if (volume === null) return `${violin}/${id.entity}`
        return this.#keptOf(id) === undefined ? `the volume ${violin}/${volume}` : []
      })
  }

  /** Returns whether a machine is stopped only while its files are sent. */
  isHeld(violin: ViolinId, entity: SpecEntity): boolean {
    return keptOf(entity).some((kept) => this.#parts.handover.receiverOf(idOf(violin, kept)) !== null)
  }

  /** Returns why an entity must not run here now, even if it does; null: it may. Starts to get its files, one after the other. */
  waitsFor(violin: ViolinView, entity: SliceEntity, isStarted: boolean): string | null {
    for (const kept of keptOf(entity)) {
      const reason = this.#waitsForOne(violin, kept, entity.claim, isStarted)
      if (reason !== null) return reason
    }
    return null
  }

  #waitsForOne(violin: ViolinView, kept: Kept, claim: number, isStarted: boolean): string | null {
    const { store, handover, nameOf } = this.#parts
    const id = idOf(violin.id, kept)
    const receiver = handover.receiverOf(id)
    if (receiver !== null) return `sends its files to ${nameOf(receiver)}`
    const rival = this.#duplicates.rivalOf(id, isStarted)
    if (rival !== undefined) return `waits for ${nameOf(rival.host)}, which may have newer files`
    if (store.has(id)) return this.#removals.has(keyOf(id)) ? 'prepares its files' : null
    const former = this.#attempts.get(keyOf(id))
    const machine = kept.machine.name
    // A new claim, as after another move, does not wait for the pause.
    const isNewClaim = former?.machine === machine && former.claim !== claim && former.phase !== 'working'
    const attempts: Attempts =
      former === undefined || isNewClaim
        ? { machine, claim, reason: 'prepares its files', phase: 'due', transfers: 0 }
        : former
    this.#attempts.set(keyOf(id), attempts)
    if (attempts.phase === 'due') void this.#attempt(violin, kept, attempts)
    return attempts.reason
  }

  /** Moves the files that the records no longer need to the trash. Resolves when those of `violin` are there. */
  async prune(violin?: ViolinId): Promise<void> {
    for (const id of this.#parts.store.all())
      if (this.#isNeeded(id)) {
        this.#noteMachine(id)
        this.#duplicates.check(id)
      } else void this.#removalOf(id)
    const isAwaited = (id: KeptId): boolean =>
      volumeNameOf(id.entity) === null
        ? this.#isNeeded(id) || this.#heirOf(id) !== undefined
        : this.#keptOf(id) !== undefined
    const awaited = this.#parts.store.all().filter((id) => this.#isStored(id) && isAwaited(id))
    this.#heldRecords.update(new Set(awaited.map((id) => id.violin)))
    if (violin === undefined) return
    this.#sliceEnded.abort()
    this.#sliceEnded = new AbortController()
    await this.settled(violin)
  }

  /** Resolves when the running removals of a VIOLIN have ended. */
  async settled(violin: ViolinId): Promise<void> {
    for (const id of this.#parts.store.all()) if (id.violin === violin) await this.#removals.get(keyOf(id))
  }

  /** Resolves when this host has these files under no former name of their machine, and in no former VIOLIN. Throws ViolinError `refused`. */
  async finishRename(id: KeptId): Promise<void> {
    const kept = this.#keptOf(id)
    if (kept === undefined || !hasFormerName(kept)) return
    const formerIds = (): KeptId[] =>
      this.#parts.store.all().filter((former) => isDeepEqual(this.#heirOf(former), id))
    for (const former of formerIds()) if (!this.#isNeeded(former)) await this.#removalOf(former)
    if (formerIds().length > 0)
      throw new ViolinError(
        'refused',
        'its files still have its former name',
        'check the disk of this host; it is retried'
      )
  }

  /** Moves all files to the trash. No slice may run. */
  async discardAll(): Promise<void> {
    const { store, records } = this.#parts
    for (const id of store.all())
      await store.inTurn(id, () => this.#discard(id, records.view.violins.get(id.violin)))
  }

  /** Moves a volume to the trash, or deletes it. Throws ViolinError `refused` while a machine uses it. */
  removeVolume(id: KeptId, keeps: boolean): Promise<void> {
    const { store, isUnused } = this.#parts
    return store.inTurn(id, async () => {
      if (!(await isUnused(id))) throw new ViolinError('refused', 'a machine still uses it', 'try again')
      if (!keeps) await store.removeFiles(id)
      await this.#discard(id, undefined)
    })
  }

  async formatOf(entity: SpecEntity): Promise<FilesFormat> {
    const { driver, users, image, volumes } = entity
    return {
      driver,
      users: users === true,
      disk: (await this.#parts.hasDiskImage(entity)) ? image.hash : null,
      ...(volumes && { volumes: volumes.map(({ path }) => path) })
    }
  }

  /** Gives files from the trash to stopped machines whose record expects new ones on this host. Throws ViolinError. */
  async restore(item: TrashItem, violin: ViolinId, name: string): Promise<void> {
    const { self, records } = this.#parts
    const [kept] = findKept(
      records.view.violins.get(violin)?.spec,
      item.kind === 'volume' ? volumeKey(name) : name
    )
    if (kept?.machine.keptOn !== self || kept.machine.stopped !== true)
      throw new ViolinError('refused', `${name} has changed meanwhile`, 'try again')
    await this.#takeFromTrash(item, idOf(violin, kept), kept.machine)
  }

  #takeFromTrash(item: TrashItem, id: KeptId, entity: SpecEntity): Promise<void> {
    const { store, trash } = this.#parts
    return store.inTurn(id, async () => {
      if (store.has(id)) throw new ViolinError('refused', `${entity.name} already has files`, 'try again')
      // The note comes first: files without one would be deleted after a power cut.
      await store.removeFiles(id)
      await store.setNote(id, { kind: 'here' }, this.#labelOf(id))
      this.#machines.set(keyOf(id), entity)
      await trash.restore(item, store.entryOf(id))
    })
  }

  /** Takes back the files that a merge of records has displaced, for a host of their machine. Returns whether it did. */
  async #reclaim(id: KeptId, host: HostId): Promise<boolean> {
    const { store, trash } = this.#parts
    const entity = this.#keptOf(id)?.machine
    if (entity === undefined || !entity.hosts.includes(host)) return false
    const newer = store
      .all()
      .filter((other) => other.violin === id.violin && other.entity === id.entity && other.since > id.since)
    // The request can arrive with the merge itself, before the reconciler has begun to move these to the trash.
    for (const other of newer) if (!this.#isNeeded(other)) await this.#removalOf(other)
    const item = filesToReclaim(trash.all(), id, await this.formatOf(entity))
    if (item !== undefined) await this.#takeFromTrash(item, id, entity)
    return item !== undefined
  }

  /** Returns whether a host of the machine has taken its files back from the trash. */
  async #reclaimOnAny({ sharing }: ViolinView, { hosts, keptOn }: SpecEntity, id: KeptId): Promise<boolean> {
    const { self, mesh, records, isConnected } = this.#parts
    if (await this.#reclaim(id, self)) return true
    for (const host of sharing === null ? [] : new Set([keptOn ?? self, ...hosts])) {
      if (host === self || !isConnected(host) || records.isOlderHost(host)) continue
      const signal = AbortSignal.timeout(askTimeoutMs)
      await records.sync.run(host, [id.violin], signal)
      if (await reclaimProtocol.ask(mesh, host, id, signal)) return true
    }
    return false
  }

  /** Returns these files as the record names them, for their first machine. */
  #keptOf(id: KeptId): Kept | undefined {
    return this.#usesOf(id)[0]
  }

  #usesOf({ violin, entity, since }: KeptId): Kept[] {
    const { spec } = this.#parts.records.view.violins.get(violin) ?? {}
    return findKept(spec, entity).filter((one) => one.since === since)
  }

  /** Returns the id of these files under the new name of their machine, or in the next VIOLIN of their volume. */
  #heirOf(id: KeptId): KeptId | undefined {
    const { records, store } = this.#parts
    const { violin, entity, since } = id
    const volume = volumeNameOf(entity)
    if (volume !== null) {
      const { origin } = store.labelOf(id) ?? {}
      const heir = origin && heirOf(records.view, volume, id, origin)
      return heir && { ...heir, entity }
    }
    const { entities = [] } = records.view.violins.get(violin)?.spec ?? {}
    const heir = entities.find((one) => inherits(one, entity, since))
    return heir?.keptSince === undefined ? undefined : { violin, entity: heir.name, since: heir.keptSince }
  }

  /** Gives each heir of a volume the user ids of the former VIOLIN. With other ids, the volume must be copied. */
  #passOnUsers(): void {
    const { store, slices } = this.#parts
    for (const id of store.all()) {
      const heir = volumeNameOf(id.entity) === null ? undefined : this.#heirOf(id)
      if (heir !== undefined) slices.openKeptFolder(heir.violin, id.violin)
    }
  }

  /** Returns undefined unless the record names these files as a volume. */
  #labelOf(id: KeptId): VolumeLabel | undefined {
    const { volume } = this.#keptOf(id) ?? {}
    if (volume === undefined) return undefined
    const { format, scope } = volume
    // The label must not change with each version.
    const origin = { ...originOf(id.violin, this.#parts.records.view.violins.get(id.violin)), version: 0 }
    return { format, ...(scope && { scope }), origin }
  }

  /** Notes what the record says of these files, for the time when it no longer names them. */
  #noteMachine(id: KeptId): void {
    const { store, log } = this.#parts
    const kept = this.#keptOf(id)
    if (kept !== undefined) this.#machines.set(keyOf(id), kept.machine)
    const label = this.#labelOf(id)
    if (label === undefined || isDeepEqual(label, store.labelOf(id))) return
    store
      .inTurn(id, async () => {
        if (this.#isStored(id) && !isDeepEqual(label, store.labelOf(id)))
          await store.setNote(id, store.noteOf(id), label)
      })
      .catch((error: unknown) => log.warn('volume not labelled', { ...id, reason: errorData(error).message }))
  }

  #isStored(id: KeptId): boolean {
    return ['here', 'received'].includes(this.#parts.store.noteOf(id).kind)
  }

  #isNeeded(id: KeptId): boolean {
    const { records } = this.#parts
    const violin = records.view.violins.get(id.violin)
    if (volumeNameOf(id.entity) !== null && this.#isStored(id) && this.#keptOf(id) === undefined) {
      const isReplaced = findKept(violin?.spec, id.entity).some(({ volume }) => volume?.replaces === id.since)
      if (isReplaced || this.#heirOf(id) !== undefined) return false
      if (this.#parts.store.labelOf(id)?.scope === undefined) return true
    }
    // A record that is missing or outdated here may return.
    if (violin === undefined) return this.#isStored(id) || records.missingRecordGraceMs(id.violin) > 0
    if (violin.spec === null) return false
    return violin.version < id.since || this.#keptOf(id) !== undefined
  }

  #removalOf(id: KeptId): Promise<void> {
    return this.#removals.getOrInsertComputed(keyOf(id), () => this.#remove(id))
  }

  async #remove(id: KeptId): Promise<void> {
    const { store, records, isUnused, log } = this.#parts
    // This host may forget the record while the machine stops.
    const violin = records.view.violins.get(id.violin)
    const isNamed = (): boolean => this.#keptOf(id) !== undefined
    try {
      while (!(await isUnused(id)) && !isNamed())
        await sleep(unusedCheckMs, undefined, { ref: false, signal: this.#sliceEnded.signal }).catch(
          () => undefined
        )
      await store.inTurn(id, async () => {
        if (isNamed()) return
        const heir = this.#heirOf(id)
        if (heir !== undefined) await store.rename(id, heir)
        // The heir of a volume can be deleted again meanwhile.
        else if (volumeNameOf(id.entity) !== null && this.#isNeeded(id)) return
        await this.#discard(id, violin)
      })
    } catch (error: unknown) {
      log.warn('files not moved to the trash', { ...id, reason: errorData(error).message })
      await sleep(firstRetryMs, undefined, { ref: false })
    }
    this.#attempts.delete(keyOf(id))
    this.#removals.delete(keyOf(id))
    if (isNamed()) this.#parts.onChange()
  }

  /** Must be called in turn. Received files can be the only ones, if their sender has released them. */
  async #discard(id: KeptId, violin: ViolinView | undefined, since: number = id.since): Promise<void> {
    const { store, trash } = this.#parts
    if (store.has(id) || store.has(id, 'received')) {
      const origin =
        (violin === undefined ? store.labelOf(id)?.origin : undefined) ?? originOf(id.violin, violin)
      await trash.put(store.entryOf(id), origin, await this.#contentOf(id, since))
    }
    await store.remove(id)
    this.#machines.delete(keyOf(id))
    this.#duplicates.forget(id)
  }

  async #contentOf(id: KeptId, since: number): Promise<TrashContent> {
    const volume = volumeNameOf(id.entity)
    const label = this.#parts.store.labelOf(id)
    if (volume !== null) return { kind: 'volume', name: volume, ...(label && { format: label.format }) }
    const machine = this.#machines.get(keyOf(id))
    return {
      kind: 'kept',
      name: id.entity,
      since,
      ...(machine && { format: await this.formatOf(machine) }),
      ...(machine?.keptUntilChange && { isScratch: true })
    }
  }

  async #attempt(violin: ViolinView, kept: Kept, attempts: Attempts): Promise<void> {
    const { onChange } = this.#parts
    const id = idOf(violin.id, kept)
    attempts.phase = 'working'
    const { transfers } = attempts
    try {
      await this.#obtain(violin, kept, id, attempts)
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

  async #obtain(violin: ViolinView, kept: Kept, id: KeptId, attempts: Attempts): Promise<void> {
    const { machine: entity, volume } = kept
    const { self, store, handover, losses, nameOf, hasLeft, onChange } = this.#parts
    const expected = store.noteOf(id).kind === 'here' ? self : expectedKeeper(entity, violin.runs)
    const place = locateKeptFiles(await this.#askHosts(id, kept, expected), expected, hasLeft)
    if (store.has(id) || (await this.#restoresCopy(violin, kept, place))) return
    const reset =
      volume === undefined || volume.scope === 'machine'
        ? `reset ${violin.name}/${entity.name}`
        : `down ${violin.name} --volumes`
    if (place.kind === 'wait')
      throw new ViolinError(
        'timeout',
        `its files are on ${nameOf(place.hosts[0])}, which does not answer`,
        `start that host, or give the files up: violin ${reset}`
      )
    const isGone = place.kind === 'create' && place.lostOn !== null && hasLeft(place.lostOn)
    if (place.kind === 'create' && volume !== undefined && isInherited(volume) && !isGone)
      throw new ViolinError(
        'refused',
        `no host has its volume ${volume.name}`,
        `to search again, run \`violin down ${violin.name}\` and \`violin up\``
      )
    // The next attempt finds them.
    if (place.kind === 'create' && volume === undefined && (await this.#reclaimOnAny(violin, entity, id)))
      return
    const { limitMiB } = this
    await this.#assertFits(id, place.kind === 'fetch' ? place.bytes : 0)
    const label = this.#labelOf(id)
    if (label !== undefined) await store.inTurn(id, () => store.setNote(id, store.noteOf(id), label))
    if (place.kind === 'create') {
      // The records of a revoked host are gone.
      const last = losses.abandonedBy(violin.id, entity)
      const lostOn = place.lostOn ?? (last !== null && hasLeft(last) ? last : null)
      if (lostOn !== null) losses.expect(violin.id, entity.name, `on ${nameOf(lostOn)}`)
      const note = { kind: 'here', claim: attempts.claim, machine: attempts.machine } as const
      return store.inTurn(id, () =>
        store.add(id, (entry) => createEntry(entry, keptKindOf(kept), limitMiB), note)
      )
    }
    attempts.reason = `fetches its files from ${nameOf(place.from)}`
    attempts.transfers++
    this.#duplicates.clear(id, attempts.claim)
    onChange()
    await handover.fetch(place.from, id, kept, maxCopyFactor * limitMiB * 2 ** 20).catch((error: unknown) => {
      const message = `cannot fetch its files from ${nameOf(place.from)}: ${errorData(error).message}`
      throw new ViolinError('refused', message, 'it is retried')
    })
  }

  /** Returns whether a machine with `snapshot:` has got a copy, because no living host has its files. */
  async #restoresCopy(violin: ViolinView, kept: Kept, place: KeptPlace): Promise<boolean> {
    const { failover, isLost } = this.#parts
    const isStillNeeded = (): boolean => place.kind !== 'wait' || place.hosts.every(isLost)
    if (!survivesHost(kept.machine) || place.kind === 'fetch' || !isStillNeeded()) return false
    const from = place.kind === 'wait' ? place.hosts[0] : place.lostOn
    return failover.restore({ violin, kept, from, isStillNeeded, labelOf: (id) => this.#labelOf(id) })
  }

  /**
   * Asks the hosts that may have the files, and those to which they refer. Only hosts with a hint are dialled, so that a
   * new machine does not wait for hosts that are off.
   */
  async #askHosts(
    id: KeptId,
    kept: Kept,
    expected: HostId | undefined
  ): Promise<Map<HostId, KeptState | null>> {
    const { self, records, handover, connect, isConnected } = this.#parts
    const states = new Map<HostId, KeptState | null>()
    // The claims of a host expire when it is off for a day.
    const mayHaveRun = (host: HostId): boolean =>
      survivesHost(kept.machine) &&
      expected === undefined &&
      records.view.runs.get(id.violin)?.has(host) !== true
    const hosts = new Set([
      self,
      ...(expected === undefined ? [] : [expected]),
      // Another machine can have taken a volume from the expected host.
      ...(kept.volume?.keptOn === undefined ? [] : [kept.volume.keptOn]),
      ...kept.machine.hosts.filter((host, index) => isConnected(host) || (index === 0 && mayHaveRun(host)))
    ])
    for (const host of hosts) {
      const ask = async (): Promise<KeptState> => {
        await connect(host)
        // Without the record, that host knows the files only by a former name.
        if (hasFormerName(kept)) await records.sync.run(host, [id.violin], AbortSignal.timeout(askTimeoutMs))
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
    const minFreeMiB = await this.#parts.trash.admit(id.violin, bytes)
    const freeMiB = Math.floor((await freeBytes(this.#parts.store.entryOf(id).folder)) / 2 ** 20)
    if (freeMiB < neededMiB + minFreeMiB)
      throw new ViolinError(
        'too-large',
        `its files need ${neededMiB + minFreeMiB} MiB of free space, and the disk of this host has ${freeMiB}`,
        'free some space there'
      )
  }
}

function hasFormerName({ machine, volume }: Kept): boolean {
  return (machine.keptAs ?? volume?.from) !== undefined
}
