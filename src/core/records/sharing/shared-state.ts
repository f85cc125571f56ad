/** Computes the state of a shared VIOLIN from the records of its owners and operators. */
import { hex } from '../../base/derive.ts'
import type { HostId, PublicKey } from '../../base/ids.ts'
import type { Spec } from '../../spec/spec.ts'
import type { Tombstone } from '../format/bodies.ts'
import type { History, ShareRole, Sharing } from '../format/sharing-body.ts'
import type { RoleHandoverRecord, ViolinRecord } from '../record.ts'
import { type Roles, resolveRoles } from './grants.ts'
import { staysInForce } from './role-handover.ts'
import { countOf, includesAll, mergeLinks, mergeVersions, type Version } from './merge.ts'

export interface SharedState {
  readonly creator: Sharing['creator']
  readonly roles: Roles
  /** Keys that an admin has handed over. They have no rights, and their later grants do not count. */
  readonly retired: ReadonlySet<PublicKey>
  readonly history: History
  /** All valid records, including those of hosts that have lost their role. */
  readonly records: readonly ViolinRecord[]
}

export interface Resolved {
  readonly sharing: SharedState
  /** The deletion, or else the record of the most senior owner. */
  readonly record: ViolinRecord
  readonly spec: Spec | null
  readonly ended: Tombstone | null
  /** Changes whenever one of the merged records does. */
  readonly hash: string
}

/** Merges valid records in any order, of which at least one is shared; null: none is from a current owner. */
export function resolveShared(
  unordered: readonly ViolinRecord[],
  handovers: readonly RoleHandoverRecord[]
): Resolved | null {
  const all = unordered.toSorted((a, b) => (a.hash < b.hash ? -1 : 1))
  const first = all[0] as ViolinRecord
  const hashes = [...all, ...handovers].map(({ hash }) => hash).join()
  const cached = merges.get(first)
  if (cached?.hashes === hashes) return cached.resolved
  const resolved = resolveSorted(all, handovers)
  merges.set(first, { hashes, resolved })
  return resolved
}

/** The last merge by its first record. The view asks again after every `runs` record, and a large merge takes long. */
const merges = new WeakMap<ViolinRecord, { readonly hashes: string; readonly resolved: Resolved | null }>()

function resolveSorted(
  all: readonly ViolinRecord[],
  handovers: readonly RoleHandoverRecord[]
): Resolved | null {
  const founders = (all[0] as ViolinRecord).body.founding.owners
  const roles = resolveRoles(
    founders,
    all.flatMap(({ body }) => body.sharing?.grants ?? []).filter((grant) => staysInForce(grant, handovers))
  )
  const seniority = [...founders, ...roles.grants.keys()]
  const rankOf = (record: ViolinRecord): number =>
    seniority.indexOf(founders.includes(record.author) ? record.author : signerOf(record))
  const records = all.toSorted((a, b) => rankOf(a) - rankOf(b))
  const owners = records.filter((record) => roleOfRecord(record, roles) === 'owner')
  const operators = records.filter((record) => roleOfRecord(record, roles) === 'operator')
  const record = owners.find(({ body }) => body.ended !== null) ?? owners[0]
  if (record === undefined) return null
  const [{ creator }] = [...owners, ...records].flatMap(({ body }) => body.sharing ?? []) as [Sharing]
  const { ended } = record.body
  const { spec, ...history } =
    ended === null ? mergeRecords(owners, operators) : { ...historyOf(record), spec: null }
  const hash = [...owners, ...operators].reduce((sum, one) => sum ^ BigInt(`0x${one.hash}`), 0n)
  const retired = new Set(handovers.flatMap(({ body }) => body.keys))
  const sharing = { creator, roles, retired, history, records }
  return { sharing, record, spec, ended, hash: hash.toString(16).padStart(64, '0') }
}

function mergeRecords(owners: readonly ViolinRecord[], operators: readonly ViolinRecord[]): Version {
  const versionOf = (record: ViolinRecord): Version => ({
    ...historyOf(record),
    spec: record.body.spec as Spec
  })
  const versions = owners.map(versionOf)
  // An outdated record would raise conflicts again that a later one has settled.
  const latest = versions.filter((one) =>
    versions.every((other) => includesAll(one, other) || !includesAll(other, one))
  )
  return operators
    .filter(({ body }) => body.spec !== null)
    // A version comes after those that it includes.
    .toSorted((a, b) => countOf(historyOf(a)) - countOf(historyOf(b)))
    .reduce((merged, one) => mergeLinks(merged, versionOf(one), signerOf(one)), latest.reduce(mergeVersions))
}

/**
 * Returns the role with which a record counts. It must have been signed under the grant that is in force. Otherwise a
 * new grant would give effect to changes that a host signed while it had a lesser role, or none.
 */
export function roleOfRecord(record: ViolinRecord, roles: Roles): ShareRole | null {
  const { founding, sharing } = record.body
  if (founding.owners.includes(record.author)) return 'owner'
  const grant = roles.grants.get(signerOf(record))
  if (grant === undefined) return null
  const isKnown = sharing?.grants.some(({ signature }) => hex(signature) === hex(grant.signature)) === true
  return isKnown ? grant.role : null
}

/** Returns the history of a record. All versions from before the VIOLIN was shared count as changes of the last signer. */
export function historyOf(record: ViolinRecord): History {
  const {
    seen = new Map([[signerOf(record), record.version]]),
    stamps = new Map(),
    lost = []
  } = record.body.sharing ?? {}
  return { seen, stamps, lost }
}

export function signerOf({ chain }: ViolinRecord): HostId {
  return chain?.host as HostId
}

/** Returns the hosts that have a role by a grant, owners first. */
export function grantedHosts(sharing: SharedState | null, role?: ShareRole): readonly HostId[] {
  return [...(sharing?.roles.grants.values() ?? [])]
    .filter((grant) => grant.role !== null && (role === undefined || grant.role === role))
    .map(({ to }) => to)
}
