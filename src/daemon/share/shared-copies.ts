/**
 * Follows the shared VIOLINs of this host: signs its answers and copies of their state, reports new roles and lost changes,
 * and forgets a VIOLIN after this host's role has ended.
 */
import type { ViolinId } from '#core/base/ids.ts'
import { describeLostParts, grantedRole, lostParts, needsCopy } from '#core/records/sharing/access.ts'
import { followGrant, keepsAlive, needsAnswer } from '#core/records/sharing/consent.ts'
import type { ViolinView } from '#core/records/view.ts'
import type { Progress } from '#api/results.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { ownerKeyFor, signingKeyFor } from '../peers/owner-keys.ts'
import type { Violins } from '../status/violins.ts'
import type { ViolinEditor } from '../violins/editor.ts'
import { recoverConsent } from './recovered-consent.ts'

interface Parts extends HostParts<'host' | 'records' | 'eventLog' | 'store'> {
  readonly violins: Violins
  readonly changes: ViolinEditor
}

/** The facts about a VIOLIN that were last logged. */
interface Reported {
  readonly version: number
  readonly role: string | null
  readonly lost: readonly string[]
}

export class SharedCopies {
  readonly #parts: Parts
  readonly #unlisten: () => void
  readonly #loop = new ReconcileLoop<ViolinId>(
    () => this.#check(),
    (failure, id) => {
      const text = `this host could not sign a copy of the current version: ${failure}`
      this.#parts.eventLog.add('step-failed', this.#parts.records.view.violins.get(id) ?? null, text)
    }
  )
  readonly #reported = new Map<ViolinId, Reported>()

  constructor(parts: Parts) {
    this.#parts = parts
    for (const violin of this.#shared()) {
      this.#followRole(violin)
      this.#reported.set(violin.id, this.#factsOf(violin))
    }
    // Without records, the call follows a first synchronisation.
    this.#unlisten = parts.records.onChange((changed) => {
      if (changed.length === 0 || changed.some(({ kind }) => kind === 'violin')) this.#check()
    })
  }

  close(): Promise<void> {
    this.#unlisten()
    return this.#loop.close()
  }

  /** Signs the answer of this host, and sends it to the holders. Returns warnings. Throws ViolinError, and then retries. */
  publishAnswer(violin: ViolinView): Promise<readonly Progress[]> {
    return this.#loop.run(violin.id, () => this.#update(violin, true))
  }

  #shared(): ViolinView[] {
    return [...this.#parts.records.view.violins.values()].filter(({ sharing }) => sharing !== null)
  }

  #check(): void {
    const { violins } = this.#parts.records.view
    for (const id of this.#reported.keys()) if (!violins.has(id)) this.#reported.delete(id)
    for (const violin of this.#shared()) {
      const { id } = violin
      this.#followRole(violin)
      this.#report(violin)
      if (!this.#loop.isDue(id)) continue
      if (!this.#needsCopy(violin) && this.#parts.records.isHolder(id, this.#parts.host.identity.id)) continue
      // The loop logs a failure.
      this.#loop.run(id, () => this.#update(violin, false)).catch(() => undefined)
    }
  }

  /** Stores the consent that remains under the current grant. */
  #followRole(violin: ViolinView): void {
    const { host, records, store } = this.#parts
    const stored = records.consents.get(violin.id)
    const self = host.identity.id
    const consent = violin.spec === null ? null : (stored ?? recoverConsent(violin, self, store))
    const next = consent && followGrant(violin, self, consent)
    // After a failed write, the next daemon does this again.
    if (next !== (stored ?? null)) records.consents.set(violin.id, next).catch(() => undefined)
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
    const { eventLog, violins } = this.#parts
    const former = this.#reported.get(violin.id) ?? { version: 0, role: null, lost: [] }
    const { version, role, lost } = this.#factsOf(violin)
    this.#reported.set(violin.id, { version, role, lost })
    if (version < former.version && violin.spec !== null)
      eventLog.add(
        'version-lost',
        violin,
        `back from version ${former.version} to ${version}: a host was revoked or lost its role before another owner had its changes; repeat them if they are still needed`
      )
    const remedy = violins.isPending(violin) ? `, once it accepts: ${violins.acceptCommand(violin)}` : ''
    if (role !== former.role)
      eventLog.add(
        'role',
        violin,
        role === null ? 'the role of this host has ended' : `this host is ${role}${remedy}`
      )
    const parts = lost.filter((part) => !former.lost.includes(part))
    if (parts.length > 0) eventLog.add('version-lost', violin, describeLostParts('this host', parts))
  }

  #needsCopy(violin: ViolinView): boolean {
    const { host, records, violins } = this.#parts
    const self = host.identity.id
    const { signer, chain } = signingKeyFor(host.ownerKeys, violin)
    if (records.set.isRevoked(chain) || violin.sharing?.retired.has(signer.publicKey) === true) return false
    if (violins.isCreator(violin)) return needsCopy(violin, self, signer.publicKey, true)
    // Any founder can list a key of this host. A record of that key would make this host a creator.
    if (ownerKeyFor(host.ownerKeys, violin) !== null) return false
    const state = records.consents.stateOf(violin)
    if (violin.spec !== null && needsAnswer(violin, self, state)) return true
    if (state === 'pending' && !keepsAlive(violin, self)) return false
    return needsCopy(violin, self, signer.publicKey, grantedRole(violin, self) === 'owner')
  }

  async #update(violin: ViolinView, isAnswer: boolean): Promise<readonly Progress[]> {
    const { host, records, changes } = this.#parts
    const { id } = violin
    const isSigned = await changes.copy(id, (current) => this.#needsCopy(current))
    // The VIOLIN ends if its last owner has declined.
    const hasLeft = (): boolean =>
      !records.isHolder(id, host.identity.id) || (isSigned && !records.view.violins.has(id))
    // Gossip may no longer reach the holders.
    const sends = isAnswer || (isSigned && hasLeft())
    const warnings: Progress[] = []
    if (sends) for await (const row of changes.distribute(violin)) warnings.push(row)
    if (hasLeft()) await records.forget(id)
    return warnings
  }
}
