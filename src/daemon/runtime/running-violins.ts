/** State of the VIOLINs on this host, as their slices report it. Logs the changes. */
import { findByName } from '#core/base/find-by-name.ts'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { faultEvents } from '#core/faults/machine-faults.ts'
import type { LocalPart } from '#core/run/reconcile.ts'
import { describeState } from '#core/status/state-words.ts'
import { programEvents } from '#core/status/program-events.ts'
import { refusedMark } from '#core/status/reasons.ts'
import type { EntityStatus, SwitchStatus } from '#slice/status.ts'
import type { Doors } from '../doors/doors.ts'
import type { EventLog, EventSubject } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import type { Claims } from './claims.ts'

export const notStarted: Pick<EntityStatus, 'superseded' | 'again' | 'bootMs' | 'nics'> = {
  superseded: null,
  again: false,
  bootMs: null,
  nics: []
}

/** State of one VIOLIN on this host. */
export interface Running {
  /** The last configuration that this daemon sent to the slice; null: none yet. */
  part: LocalPart | null
  readonly entities: Map<string, EntityStatus>
  readonly switches: Map<string, SwitchStatus>
  /** Reason why the slice does not run; empty: the slice runs. */
  error: string
  /** Reason why the slice keeps a former version; absent or empty: it does not. */
  delay?: string
  /** Why the slice does not answer; absent or null: it does. */
  silence?: string | null
}

export class RunningViolins {
  readonly #records: Records
  readonly #claims: Claims
  readonly #doors: Doors
  readonly #eventLog: EventLog
  readonly #filesWarning: (violin: ViolinId, entity: string) => string
  readonly #running = new Map<ViolinId, Running>()
  readonly #watchers = new Set<(violin: ViolinId) => void>()

  constructor(
    records: Records,
    claims: Claims,
    doors: Doors,
    eventLog: EventLog,
    filesWarning: (violin: ViolinId, entity: string) => string
  ) {
    this.#filesWarning = filesWarning
    this.#records = records
    this.#claims = claims
    this.#doors = doors
    this.#eventLog = eventLog
  }

  /** Returns the state of a VIOLIN on this host; null: nothing runs here. */
  get(violin: ViolinId): Running | null {
    return this.#running.get(violin) ?? null
  }

  getOrAdd(violin: ViolinId): Running {
    return this.#running.getOrInsertComputed(violin, () => ({
      part: null,
      entities: new Map(),
      switches: new Map(),
      error: ''
    }))
  }

  delete(violin: ViolinId): void {
    for (const { name, faults } of this.get(violin)?.entities.values() ?? [])
      this.#logFaults(violin, name, faults, {}, false)
    this.#running.delete(violin)
  }

  /** Returns the state of every VIOLIN that runs here. */
  all(): ReadonlyMap<ViolinId, Running> {
    return this.#running
  }

  /** Calls `listener` at every change of the state of a VIOLIN, until the returned function is called. */
  watch(listener: (violin: ViolinId) => void): () => void {
    this.#watchers.add(listener)
    return () => this.#watchers.delete(listener)
  }

  /** Notifies the listeners of a change. */
  changed(violin: ViolinId): void {
    for (const watcher of this.#watchers) watcher(violin)
  }

  /** Returns the statuses of a VIOLIN's entities on this host, including failed and refused ones. */
  entities(violin: ViolinId): EntityStatus[] {
    const statuses = new Map(this.#running.get(violin)?.entities)
    for (const [name, { state, claim, reason }] of this.#claims.entities(violin)) {
      if (state !== 'refused' && (state !== 'failed' || statuses.has(name))) continue
      const why = state === 'refused' ? refusedMark + reason : reason
      statuses.set(name, { name, state: 'failed', reason: why, claim, ...notStarted })
    }
    return Array.from(statuses.values(), (status) => {
      const { run: _, ...reported } = status
      if (reported.state !== 'running') return reported
      const warning = this.#filesWarning(violin, reported.name)
      const entity =
        warning === '' ? reported : { ...reported, warnings: [warning, ...(reported.warnings ?? [])] }
      const blocked = this.#doors.blockedReason(violin, entity.name)
      // The entity runs, but its door passes no traffic.
      if (blocked !== '') return { ...entity, state: 'failed', reason: blocked, again: true }
      const assigned = this.#doors.assignedAddresses(violin, entity.name)
      return assigned.length === 0
        ? entity
        : { ...entity, nics: entity.nics.map((nic) => ({ ...nic, given: assigned })) }
    })
  }

  /** Returns an entity as this daemon last sent it to its slice. */
  configured(violin: ViolinId, name: string): LocalPart['entities'][number] | undefined {
    return findByName(this.get(violin)?.part?.entities ?? [], name)
  }

  /** Returns whether the machine of an entity runs or boots, even if its script has failed. */
  isRunning(violin: ViolinId, entity: string): boolean {
    const { state, canEnter = false } = this.#running.get(violin)?.entities.get(entity) ?? {}
    return state === 'running' || state === 'booting' || canEnter
  }

  updateSwitch(violin: ViolinId, status: SwitchStatus): void {
    const { switches } = this.getOrAdd(violin)
    const previous = switches.get(status.lan)
    switches.set(status.lan, status)
    const { lan, active, term, isWire } = status
    if ((previous?.active ?? null) === active || isWire === true) return
    const text =
      active === null
        ? `${lan} has no active vSwitch`
        : `${this.#hostName(active)} is the active vSwitch of ${lan}${term === 1 ? '' : ` (term ${term})`}`
    this.#eventLog.add('vswitch', this.subject(violin), text)
  }

  /**
   * Updates the status of an entity. Returns whether its state changed, and the host that newly runs it with a higher
   * claim; null: none.
   */
  updateEntity(
    violin: ViolinId,
    entity: EntityStatus
  ): { readonly changed: boolean; readonly supersededBy: HostId | null } {
    const { name, state, reason, superseded } = entity
    const { entities } = this.getOrAdd(violin)
    const previous = entities.get(name)
    entities.set(name, entity)
    this.#claims.updateStatus(violin, entity)
    // Do not log the failure of an entity that is being stopped.
    const isLeaving = state === 'failed' && !this.#claims.entities(violin).has(name)
    this.#logProgram(violin, previous, entity)
    if (previous?.state !== state && !isLeaving) {
      const why = reason === '' ? '' : `: ${reason}`
      this.#eventLog.add(`entity-${state}`, this.subject(violin), `${name} ${describeState(state)}${why}`)
    }
    this.#logFaults(violin, name, previous?.faults, entity.faults, state === 'running')
    for (const warning of entity.warnings ?? [])
      if (previous?.warnings?.includes(warning) !== true)
        this.#eventLog.add('entity-warning', this.subject(violin), `${name}: ${warning}`)
    const newerClaim =
      superseded !== null && superseded.claim !== previous?.superseded?.claim ? superseded : null
    if (newerClaim !== null)
      this.#eventLog.add(
        'entity-superseded',
        this.subject(violin),
        `blocked the ports of ${name}: ${this.#hostName(newerClaim.by)} runs it with claim ${newerClaim.claim}`
      )
    return {
      changed: previous?.state !== state || previous.canEnter !== entity.canEnter,
      supersededBy: newerClaim?.by ?? null
    }
  }

  #logProgram(
    violin: ViolinId,
    previous: EntityStatus | undefined,
    { name, program, run }: EntityStatus
  ): void {
    if (program === undefined || run === undefined) return
    const before = previous?.run?.id === run.id ? previous.program : undefined
    for (const { kind, text } of programEvents(before, program))
      this.#eventLog.add(kind, this.subject(violin), `the program of ${name} ${text}`)
  }

  /** Sets why the slice of a VIOLIN cannot get the current version; empty: it can. */
  setDelay(violin: ViolinId, delay: string): void {
    const running = this.#running.get(violin)
    if (running === undefined || (running.delay ?? '') === delay) return
    running.delay = delay
    this.changed(violin)
  }

  /** Sets why the slice of a VIOLIN does not answer; null: it answers again. */
  setSilence(violin: ViolinId, evidence: string | null): void {
    const running = this.getOrAdd(violin)
    if (evidence !== null && running.silence == null)
      this.#eventLog.add('slice-silent', this.subject(violin), `its slice does not answer: ${evidence}`)
    running.silence = evidence
    this.changed(violin)
  }

  /** Sets the status of an entity that cannot start yet. */
  setPending(violin: ViolinId, { name, claim }: LocalPart['entities'][number], reason: string): void {
    const { entities } = this.getOrAdd(violin)
    const previous = entities.get(name)
    if (previous?.state === 'pending' && previous.reason === reason) return
    const status: EntityStatus = { name, state: 'pending', reason, claim, ...notStarted }
    entities.set(name, status)
    this.#claims.updateStatus(violin, status)
    if (previous?.state !== 'pending')
      this.#eventLog.add('entity-pending', this.subject(violin), `${name} is pending: ${reason}`)
    this.changed(violin)
  }

  /** Removes the status of entities that waited to start, and that this host no longer runs. */
  removePending(violin: ViolinId, part: LocalPart | null): void {
    const entities = this.#running.get(violin)?.entities
    for (const { name, state } of entities?.values() ?? [])
      if (state === 'pending' && findByName(part?.entities ?? [], name) === undefined) entities?.delete(name)
  }

  /** Returns a VIOLIN as the subject of an event. */
  subject(violin: ViolinId): EventSubject {
    return { id: violin, name: this.#records.view.violins.get(violin)?.name ?? violin.slice(0, 12) }
  }

  #logFaults(violin: ViolinId, ...change: Parameters<typeof faultEvents>): void {
    for (const { kind, text } of faultEvents(...change)) this.#eventLog.add(kind, this.subject(violin), text)
  }

  #hostName(host: HostId): string {
    return this.#records.view.members.get(host)?.body.name ?? host
  }
}
