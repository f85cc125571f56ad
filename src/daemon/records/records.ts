/**
 * Merges this host's records with those of its peers, stores them, and provides the current view. Synchronisation
 * guarantees that records become consistent; gossip only spreads them faster.
 */
import { type GossipMessage, recordInGossip } from '#core/records/delta.ts'
import type { Chain } from '#core/admission/chain.ts'
import { isEphemeral } from '#core/admission/ephemeral.ts'
import { publicKeyOf } from '#core/admission/host-id.ts'
import { claimSameSlot } from '#core/admission/slot.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, Signer, ViolinId, WallTime } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import { isLivenessMessage } from '#core/liveness/message.ts'
import { AuthorRateLimit } from '#core/records/budget.ts'
import { holdersOf, wantsRecord } from '#core/records/holders.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { maxBytesPerAuthor, maxViolinsPerOwner, maxLargeBytesPerAuthor } from '#core/records/quota.ts'
import {
  maxRecordBytes,
  maxVersion,
  type RecordDraft,
  type RevocationRecord,
  type RunsRecord,
  type SignedRecord,
  signRecord,
  validOwnRecord,
  type ViolinDraft,
  withSignature
} from '#core/records/record.ts'
import { type MergeResult, RecordSet } from '#core/records/set.ts'
import type { SyncResult } from '#core/records/sync.ts'
import { expiringBy } from '#core/records/tree.ts'
import { type MeshView, viewRecords } from '#core/records/view.ts'
import type { Mesh, Verdict } from '#mesh/contract.ts'
import { hasCapability, type HostCapability, isOlderHost } from '#core/spec/capabilities.ts'
import type { Store } from '#store/contract.ts'
import { isQuiet, QuietRounds, quietSyncMs } from '#core/records/quiet.ts'
import { maxClockErrorMs } from '#core/records/clock.ts'
import { isRevoking } from '#core/records/revocation/revocations.ts'
import { crypto } from '../local/crypto.ts'
import { monotonicNow, NeighbourClocks } from './neighbour-clocks.ts'
import { Consents } from './consents.ts'
import { FormerRecords } from './former-records.ts'
import { RecordGossip } from './record-gossip.ts'
import { RecordLoader } from './record-loader.ts'
import { RecordSync } from './record-sync.ts'
import { RecordVerifier } from './record-verifier.ts'
import { isLarge, TaskThread } from './task-thread.ts'
import { UnreadRecords } from './unread-records.ts'
import { MissingRecordGrace } from './missing-record-grace.ts'
import type { EventLog } from '../events/event-log.ts'
import { RecordStore, storeKey } from './record-store.ts'
import { MembershipStatus } from './membership-status.ts'
import { contentHashes, describeLost, SupersededVersions } from './superseded-versions.ts'

/** Interval for synchronising with a random neighbour, which limits the delay of records that gossip lost. */
const syncEveryMs = 3_000
/** Intervals after the start in which no ephemeral host counts as departed. Members dial a missing one every 15 s. */
const catchUpTicks = 10
/**
 * Maximum number of synchronised records that are gossiped on. More records mean the first synchronisation of a new
 * host.
 */
const maxRelayedRecords = 16
/** Called once for each batch of changes. */
export type RecordsListener = (changed: readonly SignedRecord[]) => void

export interface RecordsOptions {
  readonly root: PublicKey
  readonly self: HostId
  readonly store: Store
  /** Returns this host's time; default: the machine's clock. */
  readonly wallNow?: () => WallTime
  /** Replaces task-worker.ts. */
  readonly taskProgram?: URL | undefined
  readonly eventLog: Pick<EventLog, 'add'>
  readonly log: Log
}

export class Records {
  readonly set: RecordSet
  readonly membership: MembershipStatus
  readonly consents: Consents
  readonly former: FormerRecords
  readonly superseded: SupersededVersions
  readonly sync: RecordSync
  readonly unread: UnreadRecords = new UnreadRecords()
  readonly thread: TaskThread
  readonly verifier: RecordVerifier
  readonly #self: HostId
  readonly #syncRounds = new QuietRounds(quietSyncMs)
  readonly #wallNow: () => WallTime
  readonly #store: RecordStore
  readonly #loader: RecordLoader
  readonly #eventLog: RecordsOptions['eventLog']
  readonly #clocks: NeighbourClocks
  readonly #gossip: RecordGossip
  readonly #grace = new MissingRecordGrace()
  /** See {@link hold}. */
  readonly #held = new Set<string>()
  readonly #budget = new AuthorRateLimit()
  readonly #listeners = new Set<RecordsListener>()
  #livenessListener: (bytes: Uint8Array, from: HostId) => Verdict = () => 'ignore'
  #refusalListener: (peer: HostId, revocation: RevocationRecord) => void = () => undefined
  /** The last host record that this daemon signed. */
  #signedHostRecord: SignedRecord | null = null
  #mesh: Mesh | null = null
  #view: { readonly revision: number; readonly at: WallTime; readonly view: MeshView } | null = null
  #timer: NodeJS.Timeout | null = null
  #expiryCheckedAt = 0
  #ticks = 0

  /** Loads the store; merging drops records that expired meanwhile. */
  constructor(options: RecordsOptions) {
    this.thread = new TaskThread(options.taskProgram)
    this.verifier = new RecordVerifier(options.root, this.thread)
    this.set = new RecordSet({ root: options.root, crypto, verify: (bytes) => this.verifier.verify(bytes) })
    this.consents = new Consents(options.store, options.self)
    this.former = new FormerRecords(this.set, options.self)
    this.membership = new MembershipStatus({
      set: this.set,
      former: this.former,
      view: () => this.view,
      now: () => this.now,
      isConnected: (host) => this.#mesh?.isMember(host) === true,
      isCaughtUp: () => this.#ticks >= catchUpTicks
    })
    this.#self = options.self
    this.#wallNow = options.wallNow ?? ((): WallTime => Date.now() as WallTime)
    this.#store = new RecordStore(options.store, options.eventLog)
    this.#eventLog = options.eventLog
    this.#clocks = new NeighbourClocks(options.eventLog, () => this.now)
    this.#gossip = new RecordGossip({
      set: this.set,
      receive: (message, from) => this.#receiveGossip(message, from),
      log: options.log
    })
    this.sync = new RecordSync({
      set: this.set,
      verifier: this.verifier,
      clocks: this.#clocks,
      now: () => this.now,
      view: () => this.view,
      isHolder: (violin, host) =>
        this.isHolder(violin, host) || this.view.violins.get(violin)?.spec?.admit === 'members',
      wants: (record) => this.#wants(record),
      onRecords: (synced) => this.#synced(synced),
      onSynced: (isFirst) => {
        this.#grace.noteSynced(monotonicNow())
        if (isFirst) this.#notify([])
      },
      log: options.log
    })
    this.superseded = new SupersededVersions({
      self: options.self,
      entries: this.#store.signed(),
      write: (changes) => void this.#store.write(changes, false),
      onSuperseded: (violin, lost) =>
        this.#eventLog.add('version-lost', violin, describeLost(lost, this.#nameOf(lost.current.host)))
    })
    const { set, former, membership, unread } = this
    this.#loader = new RecordLoader({
      set,
      former,
      membership,
      unread,
      store: this.#store,
      now: () => this.now,
      log: options.log
    })
    this.#load()
  }

  #load(): void {
    const changes = this.#loader.load()
    // Drop VIOLINs that do not concern this host. If it cannot read its own record, it does not know which VIOLINs it
    // owns, and drops none.
    const key = publicKeyOf(this.#self)
    const knowsItself = key !== null && this.set.get('host', key, '') !== null
    for (const violin of knowsItself ? this.set.violins() : []) {
      const holders = holdersOf(this.set, violin, this.now)
      if (holders.size > 0 && !holders.has(this.#self)) this.set.dropViolin(violin)
    }
    // Deletes records from the store that expired or were revoked while this host was down.
    const inUse = new Set([
      ...this.#loader.postponed,
      ...[...this.set.all(), ...this.set.dropped, ...this.former.all].map(storeKey)
    ])
    const obsolete = this.#store.entries().filter(({ key }) => !inUse.has(key))
    void this.#store.write([...obsolete.map(({ key }) => ({ key, value: null })), ...changes], false)
    const unknown = [...this.#loader.postponed, ...this.unread.keys()]
    for (const violin of this.superseded.violins()) {
      if (this.set.hasViolin(violin)) this.#checkSuperseded(violin)
      else if (!unknown.some((key) => key.endsWith(violin))) this.superseded.forget(violin)
    }
  }

  get now(): WallTime {
    return this.#wallNow()
  }

  /**
   * Returns whether most neighbours disagree with this host's clock. This host then starts nothing and deletes nothing.
   */
  get clockIsWrong(): boolean {
    return this.#clocks.isWrong()
  }

  /** Returns how far this host's clock is ahead of its neighbours' median, ms; null: none answered yet. */
  get clockAheadMs(): number | null {
    return this.#clocks.aheadMs()
  }

  /**
   * Processes the proof that a peer sent when it refused this host: a revocation, or the record of the host that has
   * this host's slot. The proof is verified like any other record.
   */
  learnExclusion(proof: Uint8Array, ownChain: Chain, peer: HostId): void {
    if (proof.length > maxRecordBytes) return
    const { record } = this.receive(
      proof,
      ({ kind, chain }) =>
        kind === 'revocation' || (kind === 'host' && chain !== null && claimSameSlot(chain, ownChain))
    )
    if (record?.kind === 'revocation') this.#refusalListener(peer, record)
  }

  /** Sets the listener for peers that refuse this host because of a revocation. */
  onRefusal(listener: (peer: HostId, revocation: RevocationRecord) => void): void {
    this.#refusalListener = listener
  }

  /** Merges and stores a record that arrived outside gossip and synchronisation. */
  receive(bytes: Uint8Array, isWanted: (record: SignedRecord) => boolean): MergeResult {
    const merged = this.set.merge(bytes, this.now, isWanted)
    if (merged.verdict === 'accepted') void this.#changed([merged.record], merged.removed, false)
    return merged
  }

  /** Verifies, merges and stores records that came neither by gossip nor by the regular synchronisation. */
  add(records: readonly Uint8Array[]): Promise<void> {
    return this.verifier.ahead(records, () => this.#add(records))
  }

  async #add(records: readonly Uint8Array[]): Promise<void> {
    const { results, revoked } = this.set.mergeAll(records, this.now)
    const merged = results.filter((one) => one.verdict === 'accepted')
    if (merged.length === 0) return
    const accepted = merged.map(({ record }) => record).filter((record) => !revoked.includes(record))
    await this.#changed(accepted, [...merged.flatMap(({ removed }) => removed), ...revoked], true)
  }

  /** Returns how long the missing record of a VIOLIN is still expected, ms; 0: no longer. */
  missingRecordGraceMs(violin: ViolinId): number {
    return this.#grace.remainingMs(violin, monotonicNow())
  }

  /** Returns the current view of the records. */
  get view(): MeshView {
    const { now } = this
    const cached = this.#view
    if (cached?.revision === this.set.revision && cached.at <= now && now < cached.view.validUntil)
      return cached.view
    this.#view = { revision: this.set.revision, at: now, view: viewRecords(this.set, now) }
    return this.#view.view
  }

  /** Calls the listener at every change until the returned function is called. */
  onChange(listener: RecordsListener): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  /** Whether the record of this host says that it is quiet. */
  get isQuiet(): boolean {
    return isQuiet(this.view, this.#self)
  }

  /** Whether this daemon signed the current record of its host. */
  get hasSignedOwnRecord(): boolean {
    const record = this.#signedHostRecord
    return record !== null && this.set.get('host', record.author, '') === record
  }

  /** Starts gossip and synchronisation; from here on changes arrive from other hosts. */
  attach(mesh: Mesh): void {
    this.#mesh = mesh
    this.#gossip.attach(mesh)
    this.#gossip.subscribe()
    this.sync.attach(mesh)
    this.#timer = setInterval(() => this.tick(), syncEveryMs)
  }

  close(): void {
    if (this.#timer !== null) clearInterval(this.#timer)
  }

  /** Signs a record without publishing it. Throws ViolinError if it could not be published. */
  sign(draft: RecordDraft, signer: Signer): SignedRecord {
    return this.#publishable(draft, signRecord(draft, this.set.root, signer, crypto))
  }

  /** Throws the ViolinError that {@link publish} would throw. */
  async assertPublishable(draft: ViolinDraft, signer: Signer): Promise<void> {
    if (isLarge(draft.body.spec)) await this.#signInThread(draft, signer)
    else this.sign(draft, signer)
  }

  async #signInThread(draft: ViolinDraft, signer: Signer): Promise<SignedRecord> {
    const { root } = this.set
    const { encoded, content } = await this.thread.run('encodeVersion', draft, signer.publicKey)
    const bytes = withSignature(draft, encoded, root, signer)
    const record = validOwnRecord(draft, await this.thread.run('verifyRecord', bytes, root))
    contentHashes.set(record, content)
    return this.#publishable(draft, record)
  }

  #publishable(draft: RecordDraft, record: SignedRecord): SignedRecord {
    if (record.kind === 'violin')
      this.unread.assertNewestReadable(record, this.set.get(record.kind, record.author, record.key))
    if (record.kind !== 'violin' && !isRevoking(record)) return record
    const trial = this.set.fork().merge(record, this.now)
    // `publish` handles a version that has arrived since the draft.
    if (record.kind !== 'violin' || trial.reason !== 'not-newer') this.#assertAccepted(draft, trial)
    return record
  }

  /**
   * Signs, stores and gossips a record. Once the promise resolves, the record survives a power loss on this host.
   * Throws ViolinError.
   */
  async publish(draft: RecordDraft, signer: Signer): Promise<SignedRecord> {
    const record =
      draft.kind === 'violin' && isLarge(draft.body.spec)
        ? await this.#signInThread(draft, signer)
        : this.sign(draft, signer)
    const current =
      record.kind === 'violin' && record.body.spec !== null
        ? this.set.get('violin', record.author, record.key)
        : null
    if (current !== null && (current.version >= record.version || current.body.ended !== null))
      throw new ViolinError(
        'refused',
        'another host has changed the VIOLIN at the same time',
        'repeat the command'
      )
    // Records of owners and admins must be stored before they take effect. A host's own record can be signed again.
    if (record.kind === 'violin' || isRevoking(record)) {
      const change = { key: storeKey(record), value: record.bytes }
      await this.#store.writeDurably(
        record.kind === 'violin' ? [change, this.superseded.changeFor(record)] : [change]
      )
    }
    const merged = this.set.merge(record, this.now)
    if (record.kind === 'violin' && merged.reason === 'not-newer') {
      // While this record was written, a record that outranks it arrived. That record is written after this one.
      this.superseded.noteSigned(record)
      this.#checkSuperseded(record.key as ViolinId)
      return record
    }
    const { removed } = this.#assertAccepted(draft, merged)
    if (record.kind === 'violin') this.superseded.noteSigned(record)
    if (record.kind === 'host') this.#signedHostRecord = record
    await this.#changed([record], removed, true)
    await this.#gossip.publish(record)
    return record
  }

  /** As {@link publish}, for revocations and handovers that belong together: all of them take effect, or none. */
  async publishTogether(drafts: readonly RecordDraft[], signer: Signer): Promise<void> {
    const records = drafts.map((draft) => this.sign(draft, signer))
    await this.#store.writeDurably(records.map((record) => ({ key: storeKey(record), value: record.bytes })))
    await this.add(records.map(({ bytes }) => bytes))
    for (const record of records) await this.#gossip.publish(record)
  }

  /** Returns the result of merging a record of this host. Throws if it was rejected. */
  #assertAccepted({ kind }: RecordDraft, merged: MergeResult): Extract<MergeResult, { verdict: 'accepted' }> {
    if (merged.verdict === 'accepted') return merged
    if (merged.reason === 'quota' && kind !== 'violin')
      throw new ViolinError(
        'refused',
        `this host has signed ${maxBytesPerAuthor / 2 ** 20} MiB of revocations`,
        'run the command on another admin (violin admin)'
      )
    if (merged.reason === 'quota')
      throw new ViolinError(
        'refused',
        `this owner has ${maxViolinsPerOwner} VIOLINs, ${maxBytesPerAuthor / 2 ** 20} MiB of small records, or ${maxLargeBytesPerAuthor / 2 ** 20} MiB of large ones`,
        'delete some of them (violin list)'
      )
    throw new Error(`this host's ${kind} record was rejected: ${merged.reason}`)
  }

  /** Returns the version that a record of this host needs to outrank all known ones. */
  nextVersion(kind: RecordDraft['kind'], author: PublicKey, key: string): number {
    const unread = this.unread.versionOf(`${kind} ${author} ${key}`)
    const dropped = this.set.dropped.find(
      (one) => one.kind === kind && one.author === author && one.key === key
    )
    const version = Math.max((this.set.get(kind, author, key) ?? dropped)?.version ?? 0, unread) + 1
    if (version <= maxVersion || kind === 'violin') return version
    throw new ViolinError(
      'refused',
      `the ${kind} record of this host already has the highest version, ${maxVersion}`,
      'its key was used elsewhere: revoke this host (violin revoke), and join in a new folder'
    )
  }

  /**
   * Makes this host a holder of a VIOLIN, such as a private network that it is about to join. After the disposal, the
   * records stay only if they name this host.
   */
  hold(violin: ViolinId): AsyncDisposable {
    this.#held.add(violin)
    const release = async (): Promise<void> => {
      this.#held.delete(violin)
      if (!this.isHolder(violin, this.#self)) await this.forget(violin)
    }
    return { [Symbol.asyncDispose]: release }
  }

  /** Removes all records of a VIOLIN that was deleted or no longer concerns this host. */
  async forget(violin: ViolinId): Promise<void> {
    this.superseded.forget(violin)
    await this.#changed([], this.set.dropViolin(violin), false)
  }

  /** Runs every few seconds: drops expired records and synchronises with one neighbour. */
  tick(): void {
    void this.#store.write([], false)
    // The clock became right or wrong: listeners apply the changes that waited for a right clock.
    if (this.#clocks.report()) this.#notify([])
    if (!this.clockIsWrong) this.#forgetEnded()
    this.#notifyOfExpiry()
    // A clock in doubt needs the times of several neighbours.
    const isClockRight = Math.abs(this.clockAheadMs ?? Infinity) <= maxClockErrorMs
    if (this.#syncRounds.take(this.isQuiet && isClockRight, performance.now()))
      this.sync.runWithRandomMember()
  }

  /** Expired records leave the view some minutes before they leave the set, and ephemeral hosts with them. */
  #notifyOfExpiry(): void {
    const { now } = this
    const since = this.#expiryCheckedAt
    this.#expiryCheckedAt = now
    const isDue = ({ endsAt }: SignedRecord): boolean => since < endsAt && endsAt <= now
    const expired = [...expiringBy(this.set.tree('hosts'), now)].filter(isDue)
    if (++this.#ticks === catchUpTicks || expired.some(({ chain }) => isEphemeral(chain))) this.#notify([])
  }

  #forgetEnded(): void {
    const ended = this.set.removeExpired(this.now)
    if (ended.length > 0) void this.#changed([], ended, false)
    const departed = this.former.dropDeparted(
      (host) => [...this.view.violins.values()].some(({ holders }) => holders.has(host)),
      this.now
    )
    if (departed.length > 0)
      void this.#store.write(
        departed.map((record) => ({ key: storeKey(record), value: null })),
        false
      )
    if (this.clockAheadMs === null) return
    for (const { record, removed } of this.#loader.retryPostponed())
      void this.#changed([record], removed, false)
  }

  /** Returns whether another member is older than `oldestPeer`. The record of this host can be from before its upgrade. */
  isOlderHost(host: HostId): boolean {
    return host !== this.#self && isOlderHost(this.view.members.get(host)?.body)
  }

  /** Returns the name in the last record of a host, also in an expired one; null: there is none. */
  nameOf(host: HostId): string | null {
    const key = publicKeyOf(host)
    const record = key === null ? null : (this.set.get('host', key, '') ?? this.former.hostOf(key))
    return record?.body.name ?? null
  }

  /** Returns whether the record of a member announces a capability. */
  hasCapability(host: HostId, capability: HostCapability): boolean {
    return hasCapability(this.view.members.get(host)?.body, capability)
  }

  /**
   * Returns whether a host has to keep a VIOLIN's records, because it owns the VIOLIN or the records name it. Unknown
   * VIOLINs count, too.
   */
  isHolder(violin: ViolinId, host: HostId): boolean {
    const current = this.view.violins.get(violin)
    return (
      current === undefined || current.holders.has(host) || (host === this.#self && this.#held.has(violin))
    )
  }

  /** Returns what the hosts of a VIOLIN report. A host that it no longer names cannot report that its machines have ended. */
  runsOfHolders(violin: ViolinId): (readonly [HostId, RunsRecord])[] {
    return [...(this.view.runs.get(violin) ?? [])].filter(([host]) => this.isHolder(violin, host))
  }

  /**
   * Stores synchronised records. Forwards new ones by gossip, so that neighbours need not wait for their own
   * synchronisation.
   */
  async #synced(synced: SyncResult): Promise<void> {
    await this.#changed(synced.accepted, synced.removed, false)
    if (synced.accepted.length > maxRelayedRecords) return
    const now = performance.now()
    const withinBudget = synced.accepted.filter(({ chain }) => this.#budget.take(chain, now))
    await Promise.all(withinBudget.map((record) => this.#gossip.publish(record)))
  }

  #wants(record: SignedRecord): boolean {
    return wantsRecord(this.set, this.#self, record) || this.#held.has(record.key)
  }

  /** Reports once if a version signed here was superseded. */
  #checkSuperseded(violin: ViolinId): void {
    const current = this.view.violins.get(violin)
    if (current !== undefined) this.superseded.check(current)
  }

  #nameOf(host: HostId): string {
    return this.view.members.get(host)?.body.name ?? host
  }

  /** Sets the listener for liveness messages, which share the mesh's gossip topic with records. */
  onLivenessMessage(listener: (bytes: Uint8Array, from: HostId) => Verdict): void {
    this.#livenessListener = listener
  }

  #receiveGossip(message: GossipMessage, from: HostId): Verdict | Promise<Verdict> {
    if (!message.isDelta && isLivenessMessage(message.bytes))
      return this.#livenessListener(message.bytes, from)
    const bytes = recordInGossip(this.set, message)
    if (typeof bytes === 'string') return bytes === 'rejected' ? 'reject' : 'ignore'
    return this.verifier.ahead([bytes], () => this.#mergeGossiped(bytes))
  }

  #mergeGossiped(bytes: Uint8Array): Verdict {
    const merged = this.receive(bytes, (record) => this.#wants(record))
    if (merged.verdict === 'rejected') return 'reject'
    if (merged.verdict !== 'accepted') return 'ignore'
    return this.#budget.take(merged.record.chain, performance.now()) ? 'accept' : 'ignore'
  }

  #notify(changed: readonly SignedRecord[]): void {
    for (const listener of this.#listeners) listener(changed)
  }

  async #changed(
    accepted: readonly SignedRecord[],
    removed: readonly SignedRecord[],
    durably: boolean
  ): Promise<void> {
    const isVoid = ({ endsAt, chain }: SignedRecord): boolean =>
      endsAt <= this.now || this.set.isRevoked(chain)
    const stayStored = removed.filter((record) => isVoid(record) && this.former.keep(record))
    for (const record of accepted) this.former.replace(record)
    if (accepted.some(isRevoking)) this.membership.noteRemoved(removed)
    for (const record of removed) {
      const cut = record.kind === 'violin' ? this.set.revocationOf(record.chain) : null
      if (cut === null) continue
      const hosts = hostsOfOwner(this.set.tree('hosts'), record.author)
      const isOut = cut.body.key === record.author || this.view.revoked.has(record.author)
      this.#grace.noteRevoked(record.key as ViolinId, hosts.length > 0 && !isOut, monotonicNow())
    }
    const versions = new Set(
      accepted.flatMap(({ kind, key }) => (kind === 'violin' ? [key as ViolinId] : []))
    )
    for (const violin of versions) {
      this.#grace.noteReceived(violin)
      this.#checkSuperseded(violin)
    }
    // Keep dropped versions in the store, so that they do not count as new after a restart.
    const keptKeys = new Set([...accepted, ...stayStored, ...this.set.dropped].map(storeKey))
    const writes = [
      ...removed
        .filter((record) => !keptKeys.has(storeKey(record)))
        .map((record) => ({ key: storeKey(record), value: null })),
      ...accepted.map((record) => ({ key: storeKey(record), value: record.bytes }))
    ]
    const written = this.#store.write(writes, durably)
    this.#gossip.subscribe()
    const restored = accepted.some(isRevoking) ? this.former.restorable(this.now) : []
    const added = this.add(restored.map(({ bytes }) => bytes))
    this.#notify([...accepted, ...removed])
    await Promise.all([written, added])
  }
}
