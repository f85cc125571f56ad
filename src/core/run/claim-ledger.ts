/**
 * Keeps the claims of one host across decisions, restarts and publications. The daemon and the simulator each wrap it:
 * they supply records, time and contact with peers, and run the machines.
 */
import { findByName } from '../base/find-by-name.ts'
import type { HostId, ViolinId } from '../base/ids.ts'
import type { RunState, RunsBody } from '../records/format/bodies.ts'
import type { MeshView } from '../records/view.ts'
import type { SpecEntity } from '../spec/spec.ts'
import {
  buildClaimInputs,
  type ClaimsByEntity,
  type LocalEntity,
  type PeerContact,
  restoreFormerClaims
} from './claim-inputs.ts'
import { type ClaimInput, type HostView, isFirstRun, isStarting, stateAfterRestart } from './claims.ts'

/** An entity that this host claims, refused or failed to start. */
export interface LedgerEntry extends LocalEntity {
  claim: number
  state: RunState
  /** Why it does not run; empty where nothing is wrong. */
  reason: string
  /** Its script has failed, and its machine stays up for sessions. */
  canEnter?: boolean
  superseded: number
  supersededBy: { readonly by: HostId; readonly at: number } | null
}

/** The reason of entities that a restart ended and that `restart: never` keeps from starting again. */
export const neverRestartsReason = 'it ended, and has `restart: never`'

/** The latest value of each entity, and when this host first saw it. */
type FirstSeen = Map<string, { readonly value: number; readonly at: number }>

export class ClaimLedger {
  readonly #self: HostId
  readonly #view: () => Pick<MeshView, 'runs' | 'violins'>
  readonly #entries = new Map<ViolinId, Map<string, LedgerEntry>>()
  /** Claims of entities that ran here before a restart and that only this host may start again. */
  readonly #former = new Map<ViolinId, Map<string, number>>()
  readonly #ages = new Map<ViolinId, Readonly<Record<'generations' | 'claims', FirstSeen>>>()
  /** Versions of the `runs` records published since the start, and of those restored from before it. */
  readonly #publishedVersions = new Map<ViolinId, number>()
  readonly #restoredVersions = new Map<ViolinId, number>()
  /** Summaries of the last published rows; absent: none since the start. */
  readonly #publishedSummaries = new Map<ViolinId, string>()

  constructor(self: HostId, view: () => Pick<MeshView, 'runs' | 'violins'>) {
    this.#self = self
    this.#view = view
  }

  /** Returns what is known of one entity now, without restoring it from records; null: nothing. */
  entity(violin: ViolinId, name: string): LedgerEntry | null {
    return this.#entries.get(violin)?.get(name) ?? null
  }

  remove(violin: ViolinId, name: string): void {
    this.#entries.get(violin)?.delete(name)
  }

  names(violin: ViolinId): string[] {
    return [...(this.#entries.get(violin)?.keys() ?? [])]
  }

  violins(): ViolinId[] {
    return [...this.#entries.keys()]
  }

  /** Returns this host's entities of a VIOLIN, by name, to read and to change. */
  entities(violin: ViolinId): Map<string, LedgerEntry> {
    const entries = this.#entries.getOrInsertComputed(violin, () => new Map<string, LedgerEntry>())
    this.#restore(violin, entries)
    return entries
  }

  forget(violin: ViolinId): void {
    this.#entries.delete(violin)
    this.#former.delete(violin)
    this.#ages.delete(violin)
  }

  /** Returns the inputs for decisions about the entities that list this host. Drops outdated entries. */
  claimInputs(
    violin: ViolinId,
    listed: readonly SpecEntity[],
    claims: ClaimsByEntity,
    holders: Iterable<HostId>,
    view: HostView,
    contact: PeerContact
  ): ClaimInput[] {
    const entries = this.entities(violin)
    const formerClaims = this.#former.get(violin)
    if (formerClaims !== undefined) restoreFormerClaims(claims, formerClaims, listed, entries, this.#self)
    const inputs = buildClaimInputs(listed, claims, entries, holders, view, contact)
    for (const { name, local } of inputs) if (local === null) entries.delete(name)
    const ages = this.#ages.getOrInsertComputed(violin, () => ({ generations: new Map(), claims: new Map() }))
    return inputs.map((input) => {
      const { name, generation, local } = input
      const moved =
        generation === 0
          ? input
          : { ...input, movedForMs: ageOf(ages.generations, name, generation, contact.now) }
      if (local === null || !isStarting(local)) return moved
      return { ...moved, claimedForMs: ageOf(ages.claims, name, local.claim, contact.now) }
    })
  }

  /** Returns the rows of this host's next `runs` record. */
  rows(violin: ViolinId): RunsBody['entities'] {
    this.entities(violin)
    return this.#rows(violin)
  }

  #rows(violin: ViolinId): RunsBody['entities'] {
    const entries = this.#entries.get(violin) ?? new Map<string, LedgerEntry>()
    const rows = Array.from(entries, ([name, { claim, state, reason }]) => ({ name, claim, state, reason }))
    const formerRows = Array.from(this.#former.get(violin) ?? [], ([name, claim]) => ({
      name,
      claim,
      state: 'stopped' as const,
      reason: 'its host restarted'
    }))
    return [...rows, ...formerRows.filter(({ name }) => !entries.has(name))]
  }

  /** Returns whether claims changed here since the last publication: peers must learn of it at once. */
  hasUnpublishedChange(violin: ViolinId): boolean {
    return this.#summary(violin) !== (this.#publishedSummaries.get(violin) ?? '[]')
  }

  /** Returns whether this host's record dates from before its start and names entities, which may not run any more. */
  hasOutdatedRecord(violin: ViolinId): boolean {
    const formerRecord = this.#view().runs.get(violin)?.get(this.#self)
    return !this.#publishedSummaries.has(violin) && (formerRecord?.body.entities.length ?? 0) > 0
  }

  /** Notes that this host's record contains the current rows. */
  markPublished(violin: ViolinId): void {
    this.#publishedSummaries.set(violin, this.#summary(violin))
  }

  /** Notes the version of the next record with the current rows. Must be called before that record is published. */
  setPublishedVersion(violin: ViolinId, version: number): void {
    this.#publishedVersions.set(violin, version)
  }

  /**
   * Reduces the rows to the changes that peers need at once: the claims, and whether each entity still starts. First runs
   * count as starting until the last of them boots. Otherwise each of thousands would cost every host a whole record.
   */
  #summary(violin: ViolinId): string {
    const rows = this.#rows(violin)
    const hasQueue = rows.some((row) => isFirstRun(row) && row.state === 'pending')
    const starts = (row: (typeof rows)[number]): boolean => isStarting(row) || (hasQueue && isFirstRun(row))
    return JSON.stringify(rows.map((row) => [row.name, row.claim, starts(row) ? 'starting' : row.state]))
  }

  /**
   * Restores entities from the record that this host published before its restart. Peers may return that record late.
   */
  #restore(violin: ViolinId, entries: Map<string, LedgerEntry>): void {
    const { runs, violins } = this.#view()
    const formerRecord = runs.get(violin)?.get(this.#self)
    const knownVersion = Math.max(
      this.#publishedVersions.get(violin) ?? 0,
      this.#restoredVersions.get(violin) ?? 0
    )
    if (formerRecord === undefined || formerRecord.version <= knownVersion) return
    this.#restoredVersions.set(violin, formerRecord.version)
    for (const { name, claim, state, reason } of formerRecord.body.entities) {
      if (entries.has(name)) continue
      const restart = findByName(violins.get(violin)?.spec?.entities ?? [], name)?.restart
      const restored = stateAfterRestart(state, restart)
      if (restored === 'failed') {
        const why = restart === 'never' ? neverRestartsReason : reason
        entries.set(name, { claim, state: restored, reason: why, superseded: 0, supersededBy: null })
      } else if (restored === 'stopped') {
        this.#former.getOrInsert(violin, new Map()).set(name, claim)
      }
    }
  }
}

/** Returns for how long an entity has had a value. */
function ageOf(seen: FirstSeen, name: string, value: number, now: number): number {
  const first = seen.get(name)
  if (first?.value === value) return now - first.at
  seen.set(name, { value, at: now })
  return 0
}
