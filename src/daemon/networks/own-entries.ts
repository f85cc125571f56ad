/**
 * States this host's own entries in private networks, for changes that need no owner. Chooses again after a conflict, and
 * withdraws an entry once an owner has adopted it.
 */
import { isEphemeral } from '#core/admission/ephemeral.ts'
import type { HostId, ViolinId, WallTime } from '#core/base/ids.ts'
import { assertAddressFor } from '#core/networks/admissions.ts'
import { entryOf } from '#core/layout/networks.ts'
import { addressesOf, chooseEntry, entryState, type StatedEntry } from '#core/networks/stated-entries.ts'
import type { NetworkView } from '#core/records/entries.ts'
import type { EntryBody } from '#core/records/format/entry-body.ts'
import { maxLifetimeMs } from '#core/records/record.ts'
import { isUpToDate } from '#core/records/republish.ts'
import type { ViolinView } from '#core/records/view.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { AttachmentsParts } from '../attach/attachments.ts'
import { ReconcileLoop } from '../local/reconcile-loop.ts'
import { requestConfirmation, serveConfirmations, witnessesOf } from './entry-witness.ts'

/** Time limit for exchanging records with the connected holders. Slower ones get them by anti-entropy. */
const exchangeTimeoutMs = 4_000
/** Interval of the check for entries that must be signed again. */
const renewEveryMs = 3600_000

type Parts = Pick<AttachmentsParts, 'host' | 'records' | 'mesh' | 'peers' | 'eventLog'>
export type PrivateNetwork = ViolinView & { readonly network: NetworkView }

export class OwnEntries {
  readonly #parts: Parts
  readonly #self: HostId
  readonly #unlisten: () => void
  readonly #loop = new ReconcileLoop<ViolinId>(
    () => this.#update(),
    (failure, id) => this.#parts.eventLog.add('network-failed', this.network(id), failure)
  )

  constructor(parts: Parts) {
    this.#parts = parts
    this.#self = parts.host.identity.id
    serveConfirmations(parts)
    this.#unlisten = parts.records.onChange(() => void this.#loop.update())
    parts.mesh.on(({ kind }) => kind === 'member-connected' && void this.#loop.update())
    this.#loop.repeat(renewEveryMs)
  }

  close(): void {
    void this.#loop.close()
    this.#unlisten()
  }

  /** Returns a private network whose record says who may join; null: this host holds none with that id. */
  network(id: ViolinId): PrivateNetwork | null {
    const violin = this.#parts.records.view.violins.get(id)
    return violin?.network == null ? null : (violin as PrivateNetwork)
  }

  /** Returns the entry that this host has stated and not withdrawn; null: none. */
  pending(id: ViolinId): StatedEntry | 'left' | null {
    const entry = this.#parts.records.view.violins.get(id)?.entries.get(this.#self)?.body.entry ?? 'withdrawn'
    return entry === 'withdrawn' ? null : entry
  }

  /** States an entry with this name, or a similar one if it is taken. `ip`: the address of a new member. Throws ViolinError. */
  state(id: ViolinId, name: string, routes: readonly string[], ip?: string): Promise<void> {
    return this.#loop.queue.run(async () => {
      // Other hosts may have joined since the last exchange.
      await this.#exchange(id)
      const network = this.network(id)?.network
      const current = entryOf(network?.effective ?? null, this.#self)
      if (ip !== undefined && network !== undefined)
        for (const spec of [network.effective, network.signed]) assertAddressFor(spec, this.#self, ip)
      const addresses = current === undefined ? (ip === undefined ? [] : [ip]) : addressesOf(current)
      await this.#state(id, { name, routes, addresses })
    })
  }

  /** States that this host has left. Returns whether another holder has received that. */
  leave(id: ViolinId): Promise<boolean> {
    return this.#loop.queue.run(async () => {
      await this.#publish({ violin: id, entry: 'left', confirmation: null })
      return this.#exchange(id)
    })
  }

  async #state(id: ViolinId, wanted: StatedEntry): Promise<void> {
    const violin = this.network(id)
    if (violin === null) return
    const entry = chooseEntry(violin.network, this.#self, wanted)
    await this.#publish({
      violin: id,
      entry,
      confirmation: await requestConfirmation(this.#parts, violin, entry)
    })
    await this.#exchange(id)
    // This outranks the confirmations that other hosts obtained before the entry had spread.
    await this.#confirm(id, entry)
  }

  /** Publishes an entry with a new confirmation; returns whether a member gave one. */
  async #confirm(id: ViolinId, entry: StatedEntry): Promise<boolean> {
    const violin = this.network(id)
    const confirmation = violin === null ? null : await requestConfirmation(this.#parts, violin, entry)
    if (confirmation !== null) await this.#publish({ violin: id, entry, confirmation })
    return confirmation !== null
  }

  async #publish(body: EntryBody): Promise<void> {
    const { host, records } = this.#parts
    const { now } = records
    const signer = host.identity.host
    const version = records.nextVersion('entry', signer.publicKey, body.violin)
    const expiresAt = Math.max(now + 1, this.#leaseEnd() ?? now + maxLifetimeMs.entry) as WallTime
    await records.publish(
      { kind: 'entry', version, issuedAt: now, expiresAt, body, chain: host.chain },
      signer
    )
  }

  /** Returns when the record of this host expires, if it is ephemeral. Its entries expire with it. */
  #leaseEnd(): WallTime | null {
    const { host, records } = this.#parts
    if (!isEphemeral(host.chain)) return null
    return records.set.get('host', host.chain.subject, '')?.expiresAt ?? records.now
  }

  /** Exchanges the records with the connected holders; returns whether one of them answered. */
  async #exchange(id: ViolinId): Promise<boolean> {
    const signal = answerTimeout(exchangeTimeoutMs)
    const exchanges = this.#connectedHolders(id).map((host) =>
      this.#parts.records.sync.run(host, [id], signal)
    )
    return (await Promise.allSettled(exchanges)).some(({ status }) => status === 'fulfilled')
  }

  #connectedHolders(id: ViolinId): readonly HostId[] {
    const { records, mesh } = this.#parts
    return [...(records.view.violins.get(id)?.holders ?? [])].filter((host) => mesh.isMember(host))
  }

  async #update(): Promise<void> {
    for (const id of this.#parts.records.view.violins.keys()) {
      const step = this.#loop.isDue(id) ? this.#dueStep(id) : null
      if (step === null) continue
      let isDone = false
      await this.#loop.attempt(id, async () => void (isDone = await step()))
      if (this.#loop.isClosed) return
      if (isDone && this.#dueStep(id) === null) this.#loop.succeeded(id)
      else this.#loop.retryLater(id)
    }
  }

  /** Returns the step that this host's entry needs, which resolves with false if it must be repeated; null: none. */
  #dueStep(id: ViolinId): (() => Promise<boolean>) | null {
    const { host, records } = this.#parts
    const violin = this.network(id)
    const entry = this.pending(id)
    const record = violin?.entries.get(this.#self)
    if (violin === null || entry === null || record === undefined || records.clockIsWrong) return null
    const state = entryState(violin.network, this.#self, entry)
    if (state === 'obsolete') return this.#connectedHolders(id).length === 0 ? null : () => this.#withdraw(id)
    if (entry !== 'left' && state === 'displaced') return () => this.#chooseAgain(violin, entry)
    const isUnconfirmed = entry !== 'left' && !violin.network.confirmed.has(this.#self)
    if (isUnconfirmed && witnessesOf(this.#parts, violin).length > 0) return () => this.#confirm(id, entry)
    const leaseEnd = this.#leaseEnd()
    const isCurrent =
      leaseEnd === null
        ? isUpToDate(record, 'entry', record.body, host.chain, records.now)
        : record.expiresAt >= leaseEnd
    if (isCurrent) return null
    return () => this.#publish(record.body).then(() => true)
  }

  async #chooseAgain(violin: ViolinView, lost: StatedEntry): Promise<boolean> {
    await this.#state(violin.id, lost)
    const entry = this.pending(violin.id)
    if (entry === null || entry === 'left') return true
    const describe = ({ name, addresses }: StatedEntry): string => `${name} (${addresses.join(', ')})`
    const text = `${describe(lost)} conflicts with another member; this host is now ${describe(entry)}`
    this.#parts.eventLog.add('network-conflict', violin, text)
    return true
  }

  async #withdraw(id: ViolinId): Promise<boolean> {
    const { records } = this.#parts
    // A holder that lacks the owner's version would drop this host with the entry.
    if (!(await this.#exchange(id))) return false
    const violin = this.network(id)
    const entry = this.pending(id)
    if (violin === null || entry === null || entryState(violin.network, this.#self, entry) !== 'obsolete')
      return true
    await this.#publish({ violin: id, entry: 'withdrawn', confirmation: null })
    await this.#exchange(id)
    if (!records.isHolder(id, this.#self)) await records.forget(id)
    return true
  }
}
