/** Writes the records that revoke a key. The revocation of an admin takes over what that admin had decided. */
import {
  type Chain,
  earliestDate,
  hasAncestor,
  issueRenewedChain,
  maxPathLinks
} from '../../admission/chain.ts'
import type { Role } from '../../admission/link.ts'
import { never } from '../../admission/never.ts'
import { isPermanentAdmin } from '../../admission/promotion.ts'
import type { PublicKey, Signer, WallTime } from '../../base/ids.ts'
import { type HandoverBody, keyPrefix, maxHandoverHosts } from '../format/handover-body.ts'
import { type RecordDraft, signRecord } from '../record.ts'
import { revocationEnd } from '../renewal.ts'
import type { RecordSet } from '../set.ts'
import { hostsIn } from './revocations.ts'

export interface Target {
  readonly key: PublicKey
  /** Null: this host does not know the chain. */
  readonly chain: Chain | null
  /** Whether to revoke also every host that was admitted through this key. */
  readonly andBelow: boolean
  /** Whether the revocations that this admin signed end with it. */
  readonly undo?: boolean
}

export interface Revoker {
  readonly set: RecordSet
  readonly signer: Signer
  /** Null: the signer is the root key. */
  readonly chain: Chain | null
  /** The host that revokes. It takes over no revocation of itself. */
  readonly self: PublicKey
  readonly now: WallTime
}

/** The hosts that the revoker knows. No other host stays a member through a revoked admin. */
export interface KnownHosts {
  readonly chains: readonly Chain[]
  /** Hosts of which it knows only the key. They count as plain members. */
  readonly keys: readonly PublicKey[]
}

/** Returns the record that revokes a key. */
export function draftRevocation(target: Target, revoker: Revoker): RecordDraft {
  const { set, signer, chain, now } = revoker
  const proof = proofOf(target.chain, revoker)
  const former = set.get('revocation', signer.publicKey, target.key)
  // If an earlier revocation included the hosts below, the new one includes them, too.
  const andBelow = target.andBelow || former?.body.andBelow === true
  return {
    kind: 'revocation',
    version: (former?.version ?? 0) + 1,
    issuedAt: now,
    expiresAt: revocationEnd(proof, now),
    body: { key: target.key, andBelow, target: proof?.links ?? [] },
    chain
  }
}

/**
 * Returns a chain that shows the signer above the target; null: there is none. An admin that is not above a host signs
 * such a chain itself. It keeps the slot of the host used.
 */
function proofOf(target: Chain | null, { set, signer, chain }: Revoker): Chain | null {
  if (target === null || hasAncestor(target, signer.publicKey)) return target
  if (chain === null || target.kind !== 'host' || chain.path.length === maxPathLinks) return null
  if (chain.links.some(({ subject }) => subject === target.subject)) return null
  return issueRenewedChain(
    chain,
    signer,
    target,
    { role: target.role, notAfter: earliestDate(target) },
    set.crypto
  )
}

/**
 * Returns the records that revoke a host, in the order in which to publish them. For an admin, these are the revocations
 * and handovers that it had signed, its own revocation, and the handover of the hosts that it admitted. A plain member
 * gets a handover, too, because it may hide the chain of an admin.
 */
export function draftHostRevocation(
  target: Target,
  revoker: Revoker,
  known: KnownHosts
): readonly RecordDraft[] {
  const revocation = draftRevocation(target, revoker)
  const isEqualAdmin = revoker.chain === null || isPermanentAdmin(revoker.chain)
  if (!isEqualAdmin) return [revocation]
  const handover = handoverOf(target, known, revoker)
  if (handover === null) return [revocation]
  const last = [revocation, draftHandover(handover, revoker)]
  return target.undo === true ? last : [...takenOver(afterDrafts(last, revoker), revoker), ...last]
}

/** Returns a copy of the revoker's records with these drafts. */
export function afterDrafts(drafts: readonly RecordDraft[], { set, signer, now }: Revoker): RecordSet {
  const next = set.fork()
  for (const draft of drafts) next.merge(signRecord(draft, set.root, signer, set.crypto).bytes, now)
  return next
}

/** Returns new records for the revocations and handovers that count now, but not in the set `next`. */
function takenOver(next: RecordSet, revoker: Revoker): readonly RecordDraft[] {
  const { set, self } = revoker
  const lost = next.revocations
    .overruled()
    .filter((record) => record.body.key !== self && !set.revocations.isOverruled(record))
    .filter(({ author, target }) => target?.kind !== 'token' || target.path.at(-2)?.subject !== author)
    // A revocation that could not cover every chain gains no reach.
    .filter(({ body, chain }) => set.revocations.keys.has(body.key) || chain?.role === 'admin')
  return [...Map.groupBy(lost, ({ body }) => body.key)].flatMap(([key, records]) => {
    const chain = records.find(({ target }) => target !== null)?.target ?? null
    const andBelow = records.some(({ body }) => body.andBelow)
    const bodies = set.revocations.handoversOf(key).map(({ body }) => body)
    const handovers = bodies.slice(0, 1).map((body) => draftHandover(body, revoker))
    return [draftRevocation({ key, chain, andBelow }, revoker), ...handovers]
  })
}

function draftHandover(body: HandoverBody, { set, signer, chain, now }: Revoker): RecordDraft {
  const version = (set.get('handover', signer.publicKey, body.key)?.version ?? 0) + 1
  return { kind: 'handover', version, issuedAt: now, expiresAt: never, body, chain }
}

/**
 * Lists every known host, because a host may also have signed records under a former chain through the admin. In a large
 * mesh it lists only the hosts directly below the admin. Null: even these are too many.
 */
function handoverOf(
  { key, chain: shown, andBelow, undo }: Target,
  known: KnownHosts,
  { set, self }: Revoker
): HandoverBody | null {
  if (andBelow) return { key, members: new Set(), admins: new Set() }
  const paths = known.chains
    .filter((chain) => undo === true || chain.subject === self || !set.isRevoked(chain))
    .map(({ path }) => hostsIn(path))
  const all = [...paths.flat(), ...known.keys.map((one) => ({ key: one, role: 'member' as Role }))]
  const below = paths.flatMap((hosts) => hosts.filter((_, index) => hosts[index - 1]?.key === key))
  for (const hosts of shown?.role === 'member' && below.length === 0 ? [below] : [all, below]) {
    const prefixes = (role: Role): Set<string> =>
      new Set(hosts.filter((host) => host.role === role).map((host) => keyPrefix(host.key)))
    const admins = prefixes('admin')
    const members = new Set([...prefixes('member')].filter((prefix) => !admins.has(prefix)))
    if (members.size + admins.size <= maxHandoverHosts) return { key, members, admins }
  }
  return null
}
