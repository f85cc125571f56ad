/**
 * Follows the shared VIOLINs of this host: signs copies of their state, reports new roles and lost changes, and forgets
 * a VIOLIN after this host's role was withdrawn.
 */
import { errorData } from '#core/base/errors.ts'
import type { ViolinId } from '#core/base/ids.ts'
import { type Limits, ownerRefusal } from '#core/layout/limits.ts'
import {
  describeLostParts,
  grantedRole,
  lostParts,
  needsCopy,
  ownersOf
} from '#core/records/sharing/access.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { EventLog } from '../events/event-log.ts'
import { Backoff } from '../local/backoff.ts'
import type { Host } from '../peers/host.ts'
import { signingKeyFor } from '../peers/owner-keys.ts'
import type { Records } from '../records/records.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from './editor.ts'

/** Any member can make this host an owner, so first copies may fill only half of its quota of VIOLINs. */
const maxCopies = 32

interface Parts {
  readonly host: Host
  readonly records: Records
  readonly violins: Violins
  readonly changes: ViolinEditor
  readonly eventLog: EventLog
  readonly limits: () => Limits
}

/** The facts about a VIOLIN that were last logged. */
interface Reported {
  readonly version: number
  readonly role: string | null
  readonly lost: readonly string[]
  readonly failure?: string
}

export class SharedCopies {
  readonly #parts: Parts
  readonly #unlisten: () => void
  readonly #backoff = new Backoff<ViolinId>(() => this.#check())
  readonly #running = new Map<ViolinId, Promise<void>>()
  readonly #reported = new Map<ViolinId, Reported>()
  #isClosed = false

  constructor(parts: Parts) {
    this.#parts = parts
    for (const violin of this.#shared()) this.#reported.set(violin.id, this.#factsOf(violin))
    // Without records, the call follows a first synchronisation.
    this.#unlisten = parts.records.onChange((changed) => {
      if (changed.length === 0 || changed.some(({ kind }) => kind === 'violin')) this.#check()
    })
  }

  async close(): Promise<void> {
    this.#isClosed = true
    this.#unlisten()
    this.#backoff.close()
    await Promise.all(this.#running.values())
  }

  #shared(): ViolinView[] {
    return [...this.#parts.records.view.violins.values()].filter(({ sharing }) => sharing !== null)
  }

  #check(): void {
    if (this.#isClosed) return
    const { violins } = this.#parts.records.view
    for (const id of this.#reported.keys()) if (!violins.has(id)) this.#reported.delete(id)
    for (const violin of this.#shared()) {
      const { id } = violin
      this.#report(violin)
      if (this.#running.has(id) || this.#backoff.isWaiting(id)) continue
      if (!this.#needsCopy(violin) && this.#parts.records.isHolder(id, this.#parts.host.identity.id)) continue
      const update = this.#update(violin).finally(() => {
        this.#running.delete(id)
        this.#check()
      })
      this.#running.set(id, update)
    }
  }

  #factsOf(violin: ViolinView): Reported {
    const self = this.#parts.host.identity.id
    return {
      version: violin.version,
      role: grantedRole(violin, self),
      lost: violin.sharing === null ? [] : lostParts(violin.sharing, self)
    }
  }

  #report(violin: ViolinView): void {
    const { eventLog } = this.#parts
    const former = this.#reported.get(violin.id) ?? { version: 0, role: null, lost: [] }
    const { version, role, lost } = this.#factsOf(violin)
    this.#reported.set(violin.id, { ...former, version, role, lost })
    if (version < former.version && violin.spec !== null)
      eventLog.add(
        'version-lost',
        violin,
        `back from version ${former.version} to ${version}: a host was revoked or lost its role before another owner had its changes; repeat them if they are still needed`
      )
    if (role !== former.role)
      eventLog.add(
        'role',
        violin,
        role === null ? 'the role of this host was withdrawn' : `this host is ${role}`
      )
    const parts = lost.filter((part) => !former.lost.includes(part))
    if (parts.length > 0) eventLog.add('version-lost', violin, describeLostParts('this host', parts))
  }

  #needsCopy(violin: ViolinView): boolean {
    const { host, records, violins, limits } = this.#parts
    const self = host.identity.id
    const key = signingKeyFor(host.ownerKeys, violin).signer.publicKey
    const hasRecord = ({ id }: ViolinView): boolean => records.set.get('violin', key, id) !== null
    if (
      records.set.isRevoked(host.chain) ||
      !needsCopy(violin, self, key, violins.roleIn(violin) === 'owner')
    )
      return false
    if (hasRecord(violin)) return true
    const copies = this.#shared().filter((one) => one.spec !== null && one.owner !== key && hasRecord(one))
    const { refuse } = limits()
    const isBlocked = ownerRefusal(ownersOf(violin, records.view, self), { allow: null, refuse }) !== null
    return copies.length < maxCopies && !isBlocked
  }

  /** Never rejects. */
  async #update(violin: ViolinView): Promise<void> {
    const { host, records, changes, eventLog } = this.#parts
    const { id } = violin
    try {
      const isSigned = await changes.copy(id, (current) => this.#needsCopy(current))
      if (records.isHolder(id, host.identity.id)) return this.#backoff.succeeded(id)
      // Gossip may no longer reach the holders.
      if (isSigned) for await (const _ of changes.distribute(violin)) continue
      if (!records.isHolder(id, host.identity.id)) await records.forget(id)
    } catch (error: unknown) {
      const failure = `this host could not sign a copy of the current version: ${errorData(error).message}`
      const reported = this.#reported.get(id) ?? this.#factsOf(violin)
      if (reported.failure !== failure) eventLog.add('step-failed', violin, failure)
      this.#reported.set(id, { ...reported, failure })
      this.#backoff.failed(id)
    }
  }
}
