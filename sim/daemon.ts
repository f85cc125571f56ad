/**
 * A virtual daemon's records: storage, publication and revocation. Gossip, repair, joining and owner
 * operations have files of their own; records, budgets, admission and reconciliation are production code.
 */
import { type Chain, slotOf } from '#core/admission/chain.ts'
import type { HostId, PublicKey, ViolinId, WallTime } from '#core/base/ids.ts'
import type { HostBody, LocalOwnerKey } from '#core/records/format/bodies.ts'
import { wantsRecord } from '#core/records/holders.ts'
import { type RecordDraft, type SignedRecord, maxLifetimeMs, signRecord } from '#core/records/record.ts'
import { isQuiet, mayBeQuiet } from '#core/records/quiet.ts'
import type { RecordSet } from '#core/records/set.ts'
import { isPostdated } from '#core/records/republish.ts'
import { type MeshView, viewRecords } from '#core/records/view.ts'
import { isRevoking } from '#core/records/revocation/revocations.ts'
import { revocationEnd } from '#core/records/renewal.ts'
import { announcements } from '#core/spec/capabilities.ts'
import type { Connections, Daemon, Gossip, Host, Joining, Repair, ViolinOwner, World } from './contract.ts'
import { Disk } from './disk.ts'
import { type VirtualSigner, virtualCrypto } from './keys.ts'
import { VirtualConnections } from './connections.ts'
import { VirtualGossip } from './gossip.ts'
import { VirtualRepair } from './repair.ts'
import { VirtualJoining } from './joining.ts'
import { VirtualViolinOwner } from './owner.ts'

/** Superseded records kept for replay by byzantine hosts. */
const maxReplacedRecords = 64
const noHosts: ReadonlySet<HostId> = new Set()

/** Builds the body of a host record. */
export function hostBody(
  host: HostId,
  index: number,
  owner: LocalOwnerKey | null = null,
  draining = false,
  isHostQuiet = false
): HostBody {
  return {
    host,
    name: `host-${index}`,
    addresses: [`/ip4/192.0.2.${index % 250}/tcp/4780`],
    capacity: { memoryMiB: 4096, cpus: 2 },
    coordinate: [index % 100, index % 37, 1],
    software: '0.1.0',
    protocols: isHostQuiet ? announcements() : [{ name: 'trunk', versions: [1] }],
    draining,
    left: false,
    clockAheadMs: 0,
    owner
  }
}

export class VirtualDaemon implements Daemon {
  chain: Chain | null = null
  set: RecordSet
  readonly disk: Disk = new Disk()
  readonly connections: Connections
  readonly gossip: Gossip
  readonly repair: Repair
  readonly joining: Joining
  readonly owner: ViolinOwner
  draining = false
  published: SignedRecord | null = null
  readonly #world: World
  readonly #host: Host
  #revision = 0
  #cachedView: { readonly revision: number; readonly at: number; readonly view: MeshView } | null = null
  /** Holders of each VIOLIN that this host holds. */
  readonly #holders = new Map<ViolinId, ReadonlySet<HostId>>()

  constructor(world: World, host: Host) {
    this.#world = world
    this.#host = host
    this.set = world.newRecordSet()
    this.connections = new VirtualConnections(world, host)
    this.gossip = new VirtualGossip(world, host)
    this.repair = new VirtualRepair(world, host)
    this.joining = new VirtualJoining(world, host)
    this.owner = new VirtualViolinOwner(world, host)
  }

  get wallNow(): WallTime {
    return this.#host.wallNow
  }

  get view(): MeshView {
    if (
      this.#cachedView === null ||
      this.#cachedView.revision !== this.#revision ||
      this.#world.clock.now - this.#cachedView.at > 10_000
    ) {
      this.#cachedView = { revision: this.#revision, at: this.#world.clock.now, view: this.#computeView() }
    }
    return this.#cachedView.view
  }

  /** Hosts with equal mesh records and no VIOLIN share one view. */
  #computeView(): MeshView {
    const alone = this.set.violins().length > 0 || this.#host.clockAheadMs !== 0
    return alone
      ? viewRecords(this.set, this.wallNow)
      : this.#world.sharedResults.view(this.set, this.wallNow, () => viewRecords(this.set, this.wallNow))
  }

  get isQuiet(): boolean {
    return this.#world.scenario.quiet === true && isQuiet(this.view, this.#host.id)
  }

  get revision(): number {
    return this.#revision
  }

  holdersOf(violin: ViolinId): ReadonlySet<HostId> {
    return this.#holders.get(violin) ?? noHosts
  }

  membersByInvite(token: PublicKey): readonly PublicKey[] {
    const settled = [...this.view.members.values()].map((member) => member.record)
    const shown = this.#world.hasBug('slots-unsettled')
      ? [...this.set.entries('mesh')].filter((record) => record.kind === 'host')
      : settled
    return shown
      .filter((record) => record.chain !== null && slotOf(record.chain)?.token === token)
      .map((record) => record.author)
  }

  start(): void {
    this.connections.start()
    this.gossip.start()
    this.#load()
    this.repair.start()
  }

  // Publishing.

  becomeFirstMember(chain: Chain): SignedRecord {
    this.chain = chain
    const { id, index, signer } = this.#host
    const draft = {
      kind: 'host',
      version: 1,
      issuedAt: this.wallNow,
      expiresAt: (this.wallNow + maxLifetimeMs.host) as WallTime,
      chain,
      body: hostBody(id, index, this.owner.copiedKey, false, this.#world.scenario.quiet)
    } as const
    this.published = signRecord(draft, this.#world.root.publicKey, signer, virtualCrypto)
    return this.published
  }

  copyRecords(other: Daemon): void {
    this.set = other.set.fork()
    this.#revision++
  }

  publish(): void {
    const { chain } = this
    if (chain === null) return
    const { index, id, signer } = this.#host
    // The planted bug inverts versions in the record set.
    const upsideDown = this.#world.hasBug('lower-version-wins')
    const former = upsideDown ? 0 : (this.set.get('host', signer.publicKey, '')?.version ?? 0)
    this.published = this.publishRecord(signer, {
      kind: 'host',
      version: Math.max(this.published?.version ?? 0, former) + 1,
      issuedAt: this.wallNow,
      expiresAt: (this.wallNow + maxLifetimeMs.host) as WallTime,
      chain,
      body: {
        ...hostBody(
          id,
          index,
          this.owner.copiedKey,
          this.draining,
          this.#world.scenario.quiet === true && mayBeQuiet(this.view, id)
        ),
        name: this.joining.name
      }
    })
  }

  setDraining(on: boolean): void {
    if (this.draining === on) return
    this.draining = on
    this.publish()
    this.#host.entityRunner?.reconcileSoon()
  }

  hasRevoked(peer: Host): boolean {
    const { chain } = peer.daemon
    return chain !== null && this.set.isRevoked(chain)
  }

  get isRevoked(): boolean {
    return this.set.isRevoked(this.chain)
  }

  revoke(target: Chain): void {
    const { chain } = this
    if (chain === null) return
    const { signer } = this.#host
    this.publishRecord(signer, {
      kind: 'revocation',
      version: (this.set.get('revocation', signer.publicKey, target.subject)?.version ?? 0) + 1,
      issuedAt: this.wallNow,
      expiresAt: revocationEnd(target, this.wallNow),
      body: { key: target.subject, andBelow: false, target: target.links },
      chain
    })
  }

  publishRecord(signer: VirtualSigner, draft: RecordDraft): SignedRecord {
    const record = signRecord(draft, this.#world.root.publicKey, signer, virtualCrypto)
    // Set before the merge, which would otherwise treat the record as a foreign version of our own.
    if (draft.kind === 'host') this.published = record
    this.merge(record.bytes)
    // Publish only stored records; repair still distributes the others.
    if (!this.disk.isFull) this.gossip.publish(record.bytes, null)
    return record
  }

  // Storing.

  merge(bytes: Uint8Array): SignedRecord | null {
    const merged = this.set.merge(bytes, this.wallNow, (record) =>
      wantsRecord(this.set, this.#host.id, record)
    )
    if (merged.verdict !== 'accepted') return null
    this.recordsChanged([merged.record], merged.removed)
    return merged.record
  }

  recordsChanged(records: readonly SignedRecord[], removed: readonly SignedRecord[]): void {
    this.#revision++
    this.disk.write(records, removed)
    const { replacedRecords: past } = this.#world
    for (const record of removed) if (past.length < maxReplacedRecords) past.push(record)
    for (const record of records) {
      this.#world.emit({ kind: 'record', host: this.#host.index, record })
      this.joining.recordReceived(record)
      this.#supersedeOwn(record)
      if (record.kind === 'violin' || (record.kind === 'entry' && this.#holders.has(record.body.violin)))
        this.#updateHolders(record.key as ViolinId)
    }
    for (const record of removed) if (record.kind === 'violin') this.#updateHolders(record.key as ViolinId)
    if (records.some(isRevoking) && !this.#world.hasBug('shut-out-stays')) this.#disconnectRevoked()
    this.#host.entityRunner?.reconcileSoon()
  }

  /** Closes connections and trunks to revoked hosts and removes them from vLANs. */
  #disconnectRevoked(): void {
    const { connections } = this
    connections.refresh()
    for (const trunk of this.#world.trunksOf(this.#host))
      if (this.hasRevoked(trunk.other(this.#host))) trunk.close(this.#host)
    const { slice, threads } = this.#host
    if (this.#host.running) threads.worker.run('command', () => slice.reconfigure())
  }

  /** Updates the holders of a VIOLIN and forgets a VIOLIN that this host no longer holds. */
  #updateHolders(violin: ViolinId): void {
    const holders = this.#world.sharedResults.holders(this.set, violin, this.wallNow)
    if (holders.has(this.#host.id)) {
      this.#holders.set(violin, holders)
      this.connections.setHolders(violin, holders)
      return
    }
    this.#holders.delete(violin)
    this.connections.setHolders(violin, noHosts)
    // The version that removed this host stays on disk, because the set keeps it as well.
    const forgotten = this.set.dropViolin(violin).filter(({ kind }) => kind !== 'violin')
    if (forgotten.length > 0) this.disk.write([], forgotten)
  }

  /** After a restore or a lost disk, publishes a version above the host's own forgotten records. */
  #supersedeOwn(record: SignedRecord): void {
    const { signer, entityRunner } = this.#host
    if (record.author !== signer.publicKey) return
    if (record.kind === 'runs') entityRunner?.ownRecordReceived()
    if (record.kind !== 'host') return
    if (this.published !== null && record.hash !== this.published.hash) this.publish()
  }

  republishAfterSkew(): void {
    if (this.published !== null && isPostdated(this.published, this.wallNow)) this.publish()
    this.owner.renewSignatures()
  }

  // The disk.

  backup(): readonly Uint8Array[] {
    return Array.from(this.set.all(), ({ bytes }) => bytes)
  }

  restore(saved: readonly Uint8Array[]): void {
    this.disk.reset()
    this.#replaceRecords(saved)
  }

  /** Loads the stored records, and publishes the host record if the disk lacks it. */
  #load(): void {
    const stored = this.disk.read(() => [...this.set.all(), ...this.set.dropped])
    if (stored !== null) this.#replaceRecords(stored)
    const own = this.set.get('host', this.#host.signer.publicKey, '')
    // Draining survives a restart.
    this.draining = own?.body.draining ?? false
    if (this.chain === null || own?.hash === this.published?.hash) return
    this.published = own
    if (own === null) this.publish()
  }

  #replaceRecords(stored: readonly Uint8Array[]): void {
    this.set = this.#world.newRecordSet()
    for (const bytes of stored) this.set.merge(bytes, this.wallNow)
    this.#revision++
    const known = new Set([...this.#holders.keys(), ...this.set.violins()])
    for (const violin of known) this.#updateHolders(violin)
  }
}
