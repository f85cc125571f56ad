/**
 * Interprets the records at a given time: members, VIOLINs and running entities. Only valid records count: their author
 * is not revoked and keeps its slot. Two hosts with the same records and clocks get the same view.
 */
import type { Chain } from '../admission/chain.ts'
import { publicKeyOf } from '../admission/host-id.ts'
import type { Role } from '../admission/link.ts'
import { keepsSlot } from '../admission/slot.ts'
import type { Crypto, HostId, PublicKey, ViolinId, WallTime } from '../base/ids.ts'
import type { Spec } from '../spec/spec.ts'
import { type Entries, entriesAmong, type NetworkView, statingHosts, viewNetwork } from './entries.ts'
import type { Tombstone, FoundingBlock, HostBody } from './format/bodies.ts'
import { hostsOfOwner } from './owners.ts'
import type { HostRecord, RoleHandoverRecord, RunsRecord, SignedRecord, ViolinRecord } from './record.ts'
import { type RecordSet, treeKeyOf } from './set.ts'
import { countOf } from './sharing/merge.ts'
import { grantedHosts, resolveShared, type SharedState, signerOf } from './sharing/shared-state.ts'
import { type Tree, find, recordsOf } from './tree.ts'

/** A host with a valid record (it may have left, or be unreachable). */
export interface Member {
  readonly host: HostId
  readonly key: PublicKey
  readonly role: Role
  readonly body: HostBody
  /** Expiry of its membership. */
  readonly membershipEndsAt: WallTime
  readonly record: HostRecord
}

/** The state of one VIOLIN, according to the records of its owners. */
export interface ViolinView {
  readonly id: ViolinId
  readonly name: string
  readonly founding: FoundingBlock
  /** The current record. In a shared VIOLIN it is that of the most senior owner, and `spec` merges all records. */
  readonly record: ViolinRecord
  /** Identifies the records in force. */
  readonly hash: string
  /** Null: it was never shared. */
  readonly sharing: SharedState | null
  readonly version: number
  /** For a private network, the effective spec, with the entries of hosts. Null: it was deleted. */
  readonly spec: Spec | null
  /** The spec as its owners signed it; the same object as `spec` unless entries or revocations change that. */
  readonly signedSpec: Spec | null
  /** Null: it is no private network. */
  readonly network: NetworkView | null
  /** The entries that hosts state themselves. */
  readonly entries: Entries
  /** Null: it exists. */
  readonly ended: Tombstone | null
  /** The owner key that signed the current record, and the host to which the key belongs. If shared: the creator's. */
  readonly owner: PublicKey
  readonly ownerHost: HostId
  /** The hosts with that owner key, in the same order on every host; only `ownerHost` if no host publishes the key. Then the hosts with the role owner. */
  readonly ownerHosts: readonly HostId[]
  /** The hosts that hold its records: all hosts of owners who signed, and every host that the record names. */
  readonly holders: ReadonlySet<HostId>
  /** Reports of hosts about the entities that they run. */
  readonly runs: ReadonlyMap<HostId, RunsRecord>
}

export interface MeshView {
  readonly members: ReadonlyMap<HostId, Member>
  /** Hosts that lost their slot to a host with a lower hash, and must get another slot. */
  readonly displaced: ReadonlySet<HostId>
  /** The host key that keeps each slot with several claims, by `TOKEN SLOT`. */
  readonly slotWinners: ReadonlyMap<string, PublicKey>
  /** Keys that are revoked in every chain; true: with all hosts admitted through them. */
  readonly revoked: ReadonlyMap<PublicKey, boolean>
  readonly violins: ReadonlyMap<ViolinId, ViolinView>
  readonly runs: ReadonlyMap<ViolinId, ReadonlyMap<HostId, RunsRecord>>
  /** When the next of these records expires. Until then, the view stays valid if the set does not change. */
  readonly validUntil: WallTime
}

/**
 * Returns the view of a set at this time; later changes of the set do not affect it. Cheap: members are looked up in
 * the set's tree on demand, and a VIOLIN is only computed again after its records changed.
 */
export function viewRecords(set: RecordSet, now: WallTime): MeshView {
  const hosts = set.tree('hosts')
  const revocations = set.tree('revocations')
  const slots = set.slotClaims.winners
  const violins = new Map<ViolinId, ViolinView>()
  const runs = new Map<ViolinId, ReadonlyMap<HostId, RunsRecord>>()
  const revoked = set.revocations.keys
  let until = Math.min(nextEnd(hosts, now), nextEnd(revocations, now))
  for (const id of set.violins()) {
    const tree = set.tree(id) as Tree
    const cached = cachedViolin(id, tree, { slots, hosts, revoked }, now)
    if (cached.violin !== null) violins.set(id, withNetwork(cached.violin, revoked, set.crypto))
    if (cached.runs.size > 0) runs.set(id, cached.runs)
    until = Math.min(until, nextEnd(tree, now))
  }
  return {
    members: new Members(hosts, slots, now),
    displaced: displacedBy(set.slotClaims.losers(), slots, hosts, now),
    slotWinners: slots,
    revoked,
    violins,
    runs,
    validUntil: until as WallTime
  }
}

/** The last view of each private network, by the spec of its owners. It stays valid when `runs` records change. */
const networks = new WeakMap<
  Spec,
  { readonly revoked: MeshView['revoked']; readonly from: ViolinView; readonly view: ViolinView }
>()

function withNetwork(violin: ViolinView, revoked: MeshView['revoked'], crypto: Crypto): ViolinView {
  const { spec, entries } = violin
  if (spec?.admit === undefined) return violin
  const last = networks.get(spec)
  if (last?.revoked === revoked && last.from === violin) return last.view
  const isSame =
    last?.revoked === revoked &&
    last.from.entries.size === entries.size &&
    [...entries].every(([host, record]) => last.from.entries.get(host) === record)
  const network = (isSame ? last.view.network : viewNetwork(spec, entries, revoked, crypto)) as NetworkView
  const view = { ...violin, network, spec: network.effective }
  networks.set(spec, { revoked, from: violin, view })
  return view
}

/** Returns when the next valid record expires. */
function nextEnd(tree: Tree | null, now: WallTime): number {
  if (tree === null) return Infinity
  if (tree.endsAt > now) return tree.endsAt
  let next = Infinity
  for (const { endsAt } of tree.records) if (endsAt > now) next = Math.min(next, endsAt)
  for (const child of tree.children ?? []) next = Math.min(next, nextEnd(child, now))
  return next
}

type Slots = MeshView['slotWinners']
type Revoked = MeshView['revoked']

/** Looks members up in the tree of host records, which is sorted by their keys. */
class Members implements ReadonlyMap<HostId, Member> {
  readonly #tree: Tree | null
  readonly #slots: Slots
  readonly #now: WallTime
  #size: number | null = null

  constructor(tree: Tree | null, slots: Slots, now: WallTime) {
    this.#tree = tree
    this.#slots = slots
    this.#now = now
  }

  /** Computed at the first use, in O(members). */
  get size(): number {
    if (this.#size !== null) return this.#size
    let size = 0
    for (const _ of this.values()) size++
    this.#size = size
    return size
  }

  get(host: HostId): Member | undefined {
    const key = publicKeyOf(host)
    const record = key === null ? null : find(this.#tree, key, treeKeyOf)
    return record === null ? undefined : this.#member(record)
  }

  has(host: HostId): boolean {
    return this.get(host) !== undefined
  }

  *values(): Generator<Member, undefined, void> {
    for (const record of recordsOf(this.#tree)) {
      const member = this.#member(record)
      if (member !== undefined) yield member
    }
    return undefined
  }

  *keys(): Generator<HostId, undefined, void> {
    for (const { host } of this.values()) yield host
    return undefined
  }

  *entries(): Generator<[HostId, Member], undefined, void> {
    for (const member of this.values()) yield [member.host, member]
    return undefined
  }

  [Symbol.iterator](): Generator<[HostId, Member], undefined, void> {
    return this.entries()
  }

  forEach(each: (member: Member, host: HostId, map: ReadonlyMap<HostId, Member>) => void): void {
    for (const member of this.values()) each(member, member.host, this)
  }

  #member(record: SignedRecord): Member | undefined {
    if (record.kind !== 'host' || record.endsAt <= this.#now) return undefined
    return keepsSlot(record.chain as Chain, this.#slots) ? memberOf(record) : undefined
  }
}

/** Cached for each record, and shared by all views. */
const members = new WeakMap<HostRecord, Member>()

function memberOf(record: HostRecord): Member {
  const cached = members.get(record)
  if (cached !== undefined) return cached
  const chain = record.chain as Chain
  const member = {
    host: chain.host as HostId,
    key: record.author,
    role: chain.role,
    body: record.body,
    membershipEndsAt: chain.endsAt,
    record
  }
  members.set(record, member)
  return member
}

function displacedBy(
  losers: readonly PublicKey[],
  slots: Slots,
  hosts: Tree | null,
  now: WallTime
): ReadonlySet<HostId> {
  const displaced = new Set<HostId>()
  for (const key of losers) {
    const record = find(hosts, key, treeKeyOf)
    // A host that lost one slot may have taken another one since then.
    if (record === null || record.endsAt <= now || keepsSlot(record.chain as Chain, slots)) continue
    displaced.add(record.chain?.host as HostId)
  }
  return displaced
}

/** The cached view of one VIOLIN. */
interface ViolinCache {
  readonly violin: ViolinView | null
  readonly runs: ReadonlyMap<HostId, RunsRecord>
  /** As returned by {@link hostsOfOwners}. */
  readonly owners: Owners
}

type Owners = ReadonlyMap<PublicKey, readonly HostId[]>

/**
 * Cached views by tree; every change creates a new tree. A view is cached only if no record has expired and no slot is
 * disputed.
 */
const seenDomains = new WeakMap<Tree, ViolinCache>()

function cachedViolin(
  id: ViolinId,
  tree: Tree,
  {
    slots,
    hosts,
    revoked
  }: { readonly slots: Slots; readonly hosts: Tree | null; readonly revoked: Revoked },
  now: WallTime
): ViolinCache {
  const lasting = slots.size === 0 && tree.endsAt > now
  const cached = lasting ? seenDomains.get(tree) : undefined
  const isSame = ([owner, at]: [PublicKey, readonly HostId[]]): boolean =>
    hostsWithKey(hosts, revoked, owner).join() === at.join()
  if (cached !== undefined && [...cached.owners].every(isSame)) return cached
  const runs = new Map<HostId, RunsRecord>()
  const valid = [...recordsOf(tree)].filter(
    ({ endsAt, chain }) => endsAt > now && keepsSlot(chain as Chain, slots)
  )
  for (const record of valid) if (record.kind === 'runs') runs.set(record.chain?.host as HostId, record)
  const owners = hostsOfOwners(hosts, revoked, valid)
  const computed = { violin: resolveViolin(id, valid, owners, runs), runs, owners }
  if (lasting) seenDomains.set(tree, computed)
  return computed
}

/** Returns the hosts that have each founding key that signed a version, or that shared the VIOLIN. */
export function hostsOfOwners(
  hosts: Tree | null,
  revoked: Revoked,
  records: readonly SignedRecord[]
): Owners {
  const keys = records
    .filter((record) => record.kind === 'violin')
    .flatMap(({ author, body: { founding } }) =>
      founding.owners.includes(author) ? [author] : founding.owners
    )
  return new Map(keys.map((key) => [key, hostsWithKey(hosts, revoked, key)]))
}

function hostsWithKey(hosts: Tree | null, revoked: Revoked, key: PublicKey): readonly HostId[] {
  return revoked.has(key) ? [] : hostsOfOwner(hosts, key)
}

/**
 * Returns the view of one VIOLIN from its valid records; null: no version is from a current owner. `owners`: the hosts
 * that have each owner key.
 */
export function resolveViolin(
  id: ViolinId,
  records: readonly SignedRecord[],
  owners: Owners,
  runs: ReadonlyMap<HostId, RunsRecord>
): ViolinView | null {
  const handovers = records.filter((record) => record.kind === 'role-handover')
  const versions = records
    .filter((record) => record.kind === 'violin')
    .filter(({ author }) => !handovers.some(({ body }) => body.keys.includes(author)))
  if (versions.length === 0) return null
  const entries = entriesAmong(records)
  const isShared = versions.some(({ body }) => body.sharing !== undefined)
  const view = isShared
    ? sharedView(id, versions, owners, runs, handovers)
    : unsharedView(id, versions, owners, runs)
  if (view === null) return null
  const holders = new Set([...view.holders, ...statingHosts(view.spec, entries)])
  return { ...view, signedSpec: view.spec, network: null, entries, holders }
}

/** A VIOLIN without the entries of hosts. */
type OwnersView = Omit<ViolinView, 'signedSpec' | 'network' | 'entries'>

function unsharedView(
  id: ViolinId,
  records: readonly ViolinRecord[],
  owners: Owners,
  runs: ReadonlyMap<HostId, RunsRecord>
): OwnersView {
  const [record] = records.toSorted(byAuthority) as [ViolinRecord]
  const { founding, spec, ended } = record.body
  const holders = new Set(records.map((version) => version.chain?.host as HostId))
  for (const { author } of records) for (const host of owners.get(author) ?? []) holders.add(host)
  const ownerHost = record.chain?.host as HostId
  const ownerHosts = owners.get(record.author) ?? []
  for (const host of ended?.hosts ?? (spec === null ? [] : hostsNamedIn(spec))) holders.add(host)
  return {
    id,
    name: ended?.name ?? spec?.name ?? '',
    founding,
    record,
    hash: record.hash,
    sharing: null,
    version: record.version,
    spec,
    ended,
    owner: record.author,
    ownerHost,
    ownerHosts: ownerHosts.length === 0 ? [ownerHost] : ownerHosts,
    holders,
    runs
  }
}

function sharedView(
  id: ViolinId,
  records: readonly ViolinRecord[],
  owners: Owners,
  runs: ReadonlyMap<HostId, RunsRecord>,
  handovers: readonly RoleHandoverRecord[]
): OwnersView | null {
  const resolved = resolveShared(records, handovers)
  if (resolved === null) return null
  const { sharing, spec, ended, record } = resolved
  const { founding } = record.body
  const ofCreator = sharing.records.find(({ author }) => founding.owners.includes(author))
  const owner = ofCreator?.author ?? (founding.owners[0] as PublicKey)
  const ownerHost = ofCreator === undefined ? sharing.creator.host : signerOf(ofCreator)
  const withKey = sharing.retired.has(owner) ? [] : (owners.get(owner) ?? [])
  const ownerHosts = [
    ...new Set([...(withKey.length === 0 ? [ownerHost] : withKey), ...grantedHosts(sharing, 'owner')])
  ]
  const named = ended?.hosts ?? hostsNamedIn(spec as Spec)
  return {
    ...resolved,
    id,
    name: ended?.name ?? (spec as Spec).name,
    founding,
    version: countOf(sharing.history),
    owner,
    ownerHost,
    ownerHosts,
    holders: new Set([ownerHost, ...ownerHosts, ...grantedHosts(sharing), ...named]),
    runs
  }
}

/** Orders versions: a deletion first, then the higher version, then the senior owner, then the lower hash. */
function byAuthority(a: ViolinRecord, b: ViolinRecord): number {
  const ended = Number(b.body.ended !== null) - Number(a.body.ended !== null)
  if (ended !== 0) return ended
  if (a.version !== b.version) return b.version - a.version
  const { owners } = a.body.founding
  return owners.indexOf(a.author) - owners.indexOf(b.author) || (a.hash < b.hash ? -1 : 1)
}

/** Returns every host that a spec names, for an entity or for a vLAN. */
export function hostsNamedIn(spec: Spec): ReadonlySet<HostId> {
  const cached = namedHosts.get(spec)
  if (cached !== undefined) return cached
  const offered = (spec.offers ?? []).map(({ to }) => to)
  const keeping = spec.entities
    .flatMap((entity) => [entity, ...(entity.volumes ?? [])])
    .flatMap(({ keptOn }) => keptOn ?? [])
  const hosts = new Set([
    ...[...spec.lans, ...spec.entities].flatMap((part) => part.hosts),
    ...offered,
    ...keeping,
    ...(spec.checkpoints ?? []).flatMap(({ parts }) => parts.map(({ host }) => host))
  ])
  namedHosts.set(spec, hosts)
  return hosts
}

const namedHosts = new WeakMap<Spec, ReadonlySet<HostId>>()
