/**
 * Reports machines that start without files that they had, by an event and by a warning in their status. The last run of
 * each machine is stored on disk, so that the loss is also noticed after a reboot.
 */
import * as z from 'zod'
import { hex } from '#core/base/derive.ts'
import { formatAgo } from '#core/base/duration.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { copyKeyOf } from '#core/files/copies.ts'
import type { KeptCopy } from '#core/files/kept-copies.ts'
import { generationOf } from '#core/run/claims.ts'
import {
  type MachineSpec,
  type NicSettings,
  restartsForNics,
  restartValues
} from '#core/run/machine-change.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import type { EntityRun } from '#slice/status.ts'
import type { RunState } from '#core/records/format/bodies.ts'
import { crypto } from '../local/crypto.ts'
import { encodeJson } from '../local/wire.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { LastRuns } from './last-runs.ts'

/** Pause after a write, for each machine in the file. Otherwise each start of thousands would write all of them. */
const pausePerMachineMs = 1
/** Each reconciliation compares the settings of every machine with `snapshot:`. */
const digests = new WeakMap<MachineSpec, string>()

/** The last run of a machine on this host, and the run with the highest claim, which can be on another host. */
interface RunNote {
  readonly own?: OwnRun
  readonly host: string
  readonly claim: number
  /** No record has said yet that the machine runs. That record can be replaced before it arrives here. */
  readonly isStarting?: boolean
}

interface OwnRun {
  readonly id: string
  /** Digest of the settings whose change restarts the machine. The plan has announced that loss. */
  readonly settings: string
  /** Its last vNICs. The plan has announced the restart for a new MTU, too. */
  readonly nics: readonly NicSettings[]
  /** Its `copyKeyOf`. Earlier releases have not stored it. */
  readonly copyKey?: string
  /** Empty: it lost no files. */
  readonly warning: string
  /** The highest claim whose files it has, or whose loss is reported. */
  readonly knownClaim?: number
  /** Another host has run the machine under a higher claim than that. */
  readonly rival?: { readonly host: string; readonly claim: number }
}

const nicSettings = z.object({
  name: z.string(),
  lan: z.string(),
  mtu: z.number().exactOptional(),
  ips: z.array(z.string()).exactOptional()
})
const ownRun = z.object({
  id: z.string(),
  settings: z.string(),
  nics: z.array(nicSettings).default([]),
  copyKey: z.string().exactOptional(),
  warning: z.string(),
  knownClaim: z.number().exactOptional(),
  rival: z.object({ host: z.string(), claim: z.number() }).exactOptional()
})
const runNote = z.object({
  own: ownRun.exactOptional(),
  host: z.string(),
  claim: z.number(),
  isStarting: z.boolean().exactOptional()
})

export interface FileLossesParts extends HostParts<'records' | 'eventLog' | 'log'> {
  readonly self: HostId
  readonly nameOf: (host: HostId) => string
  /** See shared-files.ts. */
  readonly sharedFiles: {
    started(violin: ViolinId, machine: SpecEntity, claim: number, hasMoved: boolean): string
    continued(violin: ViolinId, entity: string, claim: number): void
  }
  /** Folder with one file for each VIOLIN. */
  readonly folder: string
}

export class FileLosses {
  readonly #parts: FileLossesParts
  readonly #runs: LastRuns<RunNote>
  /** Where the files were that machines will start without, by VIOLIN and entity. */
  readonly #expected = new Map<string, string>()
  /** The copies from which the kept files of machines were restored for their next start, as the end of "it started". */
  readonly #restored = new Map<string, string>()

  constructor(parts: FileLossesParts) {
    this.#parts = parts
    this.#runs = new LastRuns<RunNote>({
      folder: parts.folder,
      schema: runNote,
      pausePerMachineMs,
      onFailure: (fields) => parts.log.warn('runs not stored', fields)
    })
    parts.records.onChange((changed) => {
      for (const record of changed) if (record.kind === 'runs') this.#noteOtherRuns(record.body.violin)
    })
    for (const violin of parts.records.view.runs.keys()) this.#noteOtherRuns(violin)
  }

  /** Resolves when all runs are stored. Stores no later ones. */
  close(): Promise<void> {
    return this.#runs.close()
  }

  /** Returns whether a machine has run on this host, and its owner has not stopped it since. */
  hasRun(violin: ViolinId, entity: string): boolean {
    return this.#ownRun(violin, entity) !== undefined
  }

  /** Returns whether a machine has run on any host, as far as this one has noticed. */
  hadFiles(violin: ViolinId, entity: string): boolean {
    const last = this.#runs.of(violin).get(entity)
    return last !== undefined && last.isStarting !== true
  }

  /** Returns whether new settings restart a run. True also for an unknown run, which started while no daemon ran. */
  mayRestart(violin: ViolinId, desired: MachineSpec, run: string): boolean {
    const own = this.#ownRun(violin, desired.name)
    return own?.id !== run || own.settings !== settingsOf(desired) || restartsForNics(own.nics, desired)
  }

  /** Returns the key of the copies of a run; undefined: it is unknown. */
  copyKeyOf(violin: ViolinId, entity: string, run: string): string | undefined {
    const own = this.#ownRun(violin, entity)
    return own?.id === run ? own.copyKey : undefined
  }

  /** Returns whether the record lets a machine run on this host. */
  mayStartHere(violin: ViolinId, name: string): boolean {
    const { records, self } = this.#parts
    const entity = findByName(records.view.violins.get(violin)?.spec?.entities ?? [], name)
    return entity !== undefined && entity.stopped !== true && entity.hosts.includes(self)
  }

  /**
   * Returns the host that ran a machine which is new here, although no record says so any more: that host has refused it,
   * failed to restart it, or was revoked. Null: there is none.
   */
  abandonedBy(violin: ViolinId, { name, generation }: SpecEntity): HostId | null {
    const last = this.#runs.of(violin).get(name)
    return last !== undefined && last.host !== this.#parts.self && generationOf(last.claim) === generation
      ? (last.host as HostId)
      : null
  }

  /** Returns the warning about the files of a running machine; empty: none. */
  warningOf(violin: ViolinId, entity: string): string {
    return this.#ownRun(violin, entity)?.warning ?? ''
  }

  /** Notes that the next start lacks files. `where` completes "the files that it had". */
  expect(violin: ViolinId, entity: string, where: string): void {
    this.#expected.set(`${violin} ${entity}`, where)
  }

  /** Reports that the kept files of a machine were restored from a copy. */
  usesCopy(violin: ViolinView, entity: string, { at, host }: KeptCopy): void {
    const { eventLog, nameOf } = this.#parts
    const ageMs = Math.max(0, Date.now() - at)
    const age = ageMs < 120_000 ? `${Math.round(ageMs / 1_000)} s ago` : formatAgo(ageMs)
    const text = `with the files that it had on ${nameOf(host)} at ${new Date(at).toISOString()}`
    this.#restored.set(`${violin.id} ${entity}`, text)
    eventLog.add('snapshot-used', violin, `${entity} starts ${text} (${age})`)
  }

  /** Withdraws {@link expect}, because a later attempt has got the files. */
  expectNone(violin: ViolinId, entity: string): void {
    this.#expected.delete(`${violin} ${entity}`)
  }

  /** Handles that a machine runs. `isComplete`: it has got all files that it had; `hasFolders`: at least its bound folders. */
  started(
    violin: ViolinView,
    machine: MachineSpec,
    run: EntityRun,
    claim: number,
    isComplete: boolean,
    hasFolders: boolean = isComplete
  ): void {
    const { name } = machine
    const last = this.#ownRun(violin.id, name)
    const expected = this.#expected.get(`${violin.id} ${name}`)
    const host = this.#parts.self
    const nics = machine.nics.map((nic) => nicSettings.parse(nic))
    if (last?.id === run.id && expected === undefined)
      return this.#continued(violin.id, machine, last, nics, claim)
    this.#expected.delete(`${violin.id} ${name}`)
    const settings = settingsOf(machine)
    const isUnplanned = !isComplete && last?.settings === settings && !restartsForNics(last.nics, machine)
    const where = expected ?? (isUnplanned ? 'before it, its slice or its host ended' : null)
    const hasCopy = !isComplete && run.origin !== null && machine.snapshotSeconds !== undefined
    const until = run.origin?.at(-1)?.until
    const copy = until === undefined ? 'in their last copy' : `at ${new Date(until).toISOString()}`
    const loss = where === null ? '' : `without the files that it had ${where}`
    const text = hasCopy ? `with the files that it had ${copy}` : loss
    if (text !== '')
      this.#parts.eventLog.add(hasCopy ? 'snapshot-used' : 'files-lost', violin, `${name} starts ${text}`)
    const restored = this.#restored.get(`${violin.id} ${name}`) ?? ''
    this.#restored.delete(`${violin.id} ${name}`)
    const all = [text, restored, this.#reportSharedLoss(violin, machine, claim, hasFolders)]
      .filter((one) => one !== '')
      .join(', and ')
    const own = {
      id: run.id,
      settings,
      nics,
      copyKey: copyKeyOf(machine),
      knownClaim: claim,
      warning: all === '' ? '' : `it started ${all}`
    }
    this.#runs.set(violin.id, name, { own, host, claim })
  }

  #reportSharedLoss(violin: ViolinView, machine: MachineSpec, claim: number, hasMoved: boolean): string {
    const text = this.#parts.sharedFiles.started(violin.id, machine, claim, hasMoved)
    if (text !== '') this.#parts.eventLog.add('files-lost', violin, `${machine.name} starts ${text}`)
    return text
  }

  /** Stores the new claim or vNICs of a machine that keeps running. */
  #continued(
    violin: ViolinId,
    machine: MachineSpec,
    last: OwnRun,
    nics: readonly NicSettings[],
    claim: number
  ): void {
    const { name } = machine
    const runs = this.#runs.of(violin).get(name) as RunNote
    this.#parts.sharedFiles.continued(violin, name, claim)
    // A change that restarts the machine belongs to the next run.
    const own = isDeepEqual(last.nics, nics) || restartsForNics(last.nics, machine) ? last : { ...last, nics }
    if (claim > runs.claim) this.#runs.set(violin, name, { own, host: this.#parts.self, claim })
    else if (own !== last) this.#runs.set(violin, name, { ...runs, own })
    this.#reportRival(violin, name)
  }

  #noteRival(violin: ViolinId, name: string, rival: NonNullable<OwnRun['rival']>): void {
    const runs = this.#runs.of(violin).get(name)
    if (runs?.own === undefined || rival.claim <= (runs.own.rival?.claim ?? runs.own.knownClaim ?? Infinity))
      return
    this.#runs.set(violin, name, { ...runs, own: { ...runs.own, rival } })
    this.#reportRival(violin, name)
  }

  /** Reports a machine that has replaced its successor, as after a partition or a move back. */
  #reportRival(violin: ViolinId, name: string): void {
    const { self, records, eventLog, nameOf } = this.#parts
    const runs = this.#runs.of(violin).get(name)
    if (runs?.own === undefined || runs.host !== self) return
    const { rival, ...own } = runs.own
    if (rival === undefined || rival.claim > runs.claim) return
    const text = `continues without the files that it had changed on ${nameOf(rival.host as HostId)}, if any: it ran there meanwhile`
    eventLog.add('files-lost', records.view.violins.get(violin) ?? null, `${name} ${text}`)
    this.#runs.set(violin, name, { ...runs, own: { ...own, knownClaim: rival.claim, warning: `it ${text}` } })
  }

  /** Forgets the machines that their owner has stopped or removed. Resolves when that is stored. */
  prune(): Promise<void> {
    const { records } = this.#parts
    const isWanted = (violin: ViolinId, name: string): boolean =>
      records.view.violins.has(violin)
        ? this.mayStartHere(violin, name)
        : records.missingRecordGraceMs(violin) > 0
    for (const notes of [this.#expected, this.#restored])
      for (const key of notes.keys())
        if (!isWanted(...(key.split(' ') as [ViolinId, string]))) notes.delete(key)
    this.#runs.prune(isWanted)
    return this.#runs.saved()
  }

  #ownRun(violin: ViolinId, entity: string): OwnRun | undefined {
    return this.#runs.of(violin).get(entity)?.own
  }

  #noteOtherRuns(violin: ViolinId): void {
    const { records, self } = this.#parts
    for (const [host, { body }] of records.runsOfHolders(violin))
      for (const { name, claim, state } of host === self ? [] : body.entities) {
        if (state === 'running') this.#noteRival(violin, name, { host, claim })
        const last = this.#runs.of(violin).get(name)
        const next = afterReport(last, host, claim, state)
        if (next !== last && this.mayStartHere(violin, name)) this.#runs.set(violin, name, next ?? null)
      }
  }
}

function settingsOf(machine: MachineSpec): string {
  return digests.getOrInsertComputed(machine, () =>
    hex(crypto.sha256(encodeJson(restartValues(machine))).subarray(0, 8))
  )
}

/** Returns the last runs after another host has reported a claim. Undefined: the machine has had no files yet. */
function afterReport(
  last: RunNote | undefined,
  host: HostId,
  claim: number,
  state: RunState
): RunNote | undefined {
  const isStarting = state !== 'running' && (last === undefined || last.isStarting === true)
  if (last !== undefined && claim < last.claim) return last
  if (isStarting && state === 'failed') return undefined
  if (last === undefined && (state === 'refused' || state === 'stopped')) return last
  const isKnown = last?.claim === claim && isStarting === (last.isStarting === true)
  return isKnown ? last : { ...last, host, claim, isStarting }
}
