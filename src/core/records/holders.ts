/**
 * Determines which hosts hold the records of a VIOLIN: all hosts of owners who signed it, hosts with a role, and
 * every host that the current version names. Also determines which of these records two hosts may exchange, and which holders connect to
 * each other.
 */
import type { HostId, ViolinId, WallTime } from '../base/ids.ts'
import { hostsOfOwner } from './owners.ts'
import type { SignedRecord, ViolinRecord } from './record.ts'
import type { RecordSet } from './set.ts'
import { hostsNamedIn, hostsOfOwners, resolveViolin, type ViolinView } from './view.ts'

/** Up to this number of holders, every pair is connected. With more, each holder connects to six others. */
export const fullyConnectedHolders = 7

/**
 * Above this number of holders, a host exchanges records only with its neighbours among them. Connections stay open, so it
 * would otherwise collect one to every holder.
 */
export const maxDirectHolders = 256

/** Returns the holders of a VIOLIN by its records; none if it has no valid version. */
export function holdersOf(set: RecordSet, violin: ViolinId, now: WallTime): ReadonlySet<HostId> {
  const valid = set.entries(violin).filter(({ kind, endsAt }) => kind !== 'violin' || endsAt > now)
  const owners = hostsOfOwners(set.tree('hosts'), set.revocations.keys, valid)
  return resolveViolin(violin, valid, owners, new Map())?.holders ?? new Set()
}

/**
 * Returns whether a host has to keep a record: it belongs to the mesh, or to a VIOLIN that the host owns or that names
 * the host.
 */
export function wantsRecord(set: RecordSet, self: HostId, record: SignedRecord): boolean {
  switch (record.kind) {
    case 'host':
    case 'revocation':
    case 'handover':
      return true
    case 'violin':
      return (
        namesHost(record, self) || set.hasViolin(record.key as ViolinId) || isOwnersHost(set, record, self)
      )
    case 'runs':
    case 'role-handover':
      return set.hasViolin(record.body.violin)
    case 'entry':
      return set.hasViolin(record.body.violin) || record.chain?.host === self
    case 'unknown':
      return record.key === '' || set.hasViolin(record.key as ViolinId)
  }
}

/** Returns whether the owner key that signed a version, or created a shared VIOLIN, is also on a host. */
function isOwnersHost(set: RecordSet, record: ViolinRecord, host: HostId): boolean {
  return [...hostsOfOwners(set.tree('hosts'), set.revocations.keys, [record]).values()].some((hosts) =>
    hosts.includes(host)
  )
}

/** Returns whether a version of a VIOLIN, or its deletion, makes a host one of its holders. */
export function namesHost(record: ViolinRecord, host: HostId): boolean {
  const { spec, ended, sharing } = record.body
  const named = ended === null ? hostsNamedIn(spec) : new Set(ended.hosts)
  const hasRole = sharing?.grants.some(({ to, role }) => to === host && role !== null) === true
  return named.has(host) || hasRole || record.chain?.host === host
}

/**
 * Returns the holder with which to synchronise a VIOLIN's records next; `randomNumber` is in [0, 1), null: there is no other.
 * Every second time it is a host of an owner, because these hosts receive every version. All other holders may have
 * been removed from the VIOLIN together, and then have only outdated records. A quiet host chooses no other holders
 * than these and its neighbours, because a new connection costs more than many synchronisations.
 */
export function chooseSyncPartner(
  holders: ReadonlySet<HostId>,
  owners: ReadonlySet<HostId>,
  self: HostId,
  randomNumber: number,
  isQuiet = false,
  isDead?: (host: HostId) => boolean
): HostId | null {
  const neighbours = holderNeighbours(holders, self, isDead)
  const isPartner = (host: HostId): boolean =>
    host !== self && (!isQuiet || neighbours.includes(host) || owners.has(host))
  const others = holders.size > maxDirectHolders ? neighbours : [...holders].filter(isPartner)
  const chosen = others.filter((host) => owners.has(host))
  const from = randomNumber < 0.5 && chosen.length > 0 ? chosen : others
  return from[Math.floor(((2 * randomNumber) % 1) * from.length)] ?? null
}

/**
 * Returns the hosts to which the signer sends a version itself. In a large private network, gossip reaches all but the
 * hosts that the version adds or removes. `before`: the holders of the previous version; null: they are not known.
 */
export function directRecipients(
  { holders, spec }: Pick<ViolinView, 'holders' | 'spec'>,
  before: ReadonlySet<HostId> | null,
  self: HostId
): HostId[] {
  const all = [...new Set([...holders, ...(before ?? [])])].filter((host) => host !== self)
  if (spec?.admit === undefined || holders.size <= maxDirectHolders) return all
  const neighbours = holderNeighbours(holders, self)
  return all.filter(
    (host) => neighbours.includes(host) || holders.has(host) !== (before ?? holders).has(host)
  )
}

/**
 * Returns the hosts of the owners who signed a valid version: the hosts on which a version was signed, and the hosts
 * that have one of the owner keys.
 */
export function ownerHosts(set: RecordSet, violin: ViolinId): ReadonlySet<HostId> {
  const versions = set.entries(violin).filter((record) => record.kind === 'violin')
  return new Set(
    versions.flatMap(({ author, chain }) => [
      chain?.host as HostId,
      ...hostsOfOwner(set.tree('hosts'), author)
    ])
  )
}

/** Returns whether a record itself shows that a host holds its VIOLIN, or once held it. Every member may hold an open private network. */
export function provesHolder(record: SignedRecord, host: HostId): boolean {
  return record.kind === 'violin' && (namesHost(record, host) || record.body.spec?.admit === 'members')
}

/**
 * Returns the holders to which a host connects, so that the VIOLIN's topic reaches all. The holders form a ring, sorted
 * by id. Each connects to the holders 1, s and s² places away, where s is the cube root of their number. A message
 * reaches all holders after about 3/2 s hops. Both ends agree on every connection, and VIOLINs on the same hosts share
 * the connections. The next living holder replaces a dead one.
 */
export function holderNeighbours(
  holders: ReadonlySet<HostId>,
  self: HostId,
  isDead: (host: HostId) => boolean = () => false
): readonly HostId[] {
  const ring = rings.getOrInsertComputed(holders, () => [...holders].toSorted((a, b) => (a < b ? -1 : 1)))
  const ownIndex = ring.indexOf(self)
  if (ownIndex < 0) return []
  if (ring.length <= fullyConnectedHolders) return ring.filter((host) => host !== self)
  const step = Math.round(Math.cbrt(ring.length))
  const living = (places: number): HostId => {
    for (let at = ownIndex + places; ; at += Math.sign(places)) {
      const host = ring.at(at % ring.length) as HostId
      if (host === self || !isDead(host)) return host
    }
  }
  const chosen = new Set([1, step, step * step].flatMap((places) => [living(places), living(-places)]))
  chosen.delete(self)
  return [...chosen]
}

const rings = new WeakMap<ReadonlySet<HostId>, readonly HostId[]>()
