/**
 * Decides which revocations count, and which chains they cover. The result depends only on the records, not on their
 * order or their dates. docs/design/membership.md explains the rules.
 */
import { type Chain, isAncestorWithin } from '../../admission/chain.ts'
import type { CertLink, Role } from '../../admission/link.ts'
import { isPermanentAdmin } from '../../admission/promotion.ts'
import type { PublicKey } from '../../base/ids.ts'
import { keyPrefix } from '../format/handover-body.ts'
import type { HandoverRecord, RevocationRecord, SignedRecord } from '../record.ts'

/** Whom the author of a revocation may revoke. */
type Reach =
  /** The root key, or a permanent admin that no senior has revoked: every key. */
  | 'mesh'
  /** Any other host: the keys that it admitted. */
  | 'branch'
  /** An admin that a senior revoked with a handover. */
  | 'none'

type ByKey<R> = ReadonlyMap<PublicKey, readonly R[]>

/** Orders chains by seniority: the root key (null), then the shorter path, then the lower key. */
export function bySeniority(a: Chain | null, b: Chain | null): number {
  if (a === null || b === null) return Number(a !== null) - Number(b !== null)
  return a.path.length - b.path.length || (a.subject < b.subject ? -1 : Number(a.subject > b.subject))
}

/** Returns whether a record can change which hosts are revoked. */
export function isRevoking(record: SignedRecord): record is RevocationRecord | HandoverRecord {
  return record.kind === 'revocation' || record.kind === 'handover'
}

/** An immutable set of revocations and handovers, with one of each for an author and a key. */
export class Revocations {
  readonly #revocations: ByKey<RevocationRecord>
  readonly #handovers: ByKey<HandoverRecord>
  readonly #oustings = new WeakMap<Chain, RevocationRecord | null>()
  #keys: ReadonlyMap<PublicKey, boolean> | null = null

  constructor(
    revocations: ByKey<RevocationRecord> = new Map(),
    handovers: ByKey<HandoverRecord> = new Map()
  ) {
    this.#revocations = revocations
    this.#handovers = handovers
  }

  /** Returns the set with a record in place of its former version. */
  with(record: RevocationRecord | HandoverRecord): Revocations {
    return record.kind === 'revocation'
      ? new Revocations(replaced(this.#revocations, record, [record]), this.#handovers)
      : new Revocations(this.#revocations, replaced(this.#handovers, record, [record]))
  }

  without(record: RevocationRecord): Revocations {
    return new Revocations(replaced(this.#revocations, record, []), this.#handovers)
  }

  /** Returns a revocation that covers a chain; null: none does. */
  covering(chain: Chain): RevocationRecord | null {
    return this.#revocations.size === 0 ? null : this.#covering(chain, () => true)
  }

  /** Returns the revocation of one key of a chain; null: none applies to this chain. */
  ofKey(key: PublicKey, chain: Chain): RevocationRecord | null {
    return this.#revocations.get(key)?.find((revocation) => this.#appliesTo(revocation, chain)) ?? null
  }

  /** Keys that are revoked in every chain; true: with all hosts admitted through them. */
  get keys(): ReadonlyMap<PublicKey, boolean> {
    if (this.#keys !== null) return this.#keys
    const keys = new Map<PublicKey, boolean>()
    for (const { body } of this.all().filter((revocation) => this.#appliesEverywhere(revocation)))
      keys.set(body.key, body.andBelow || keys.get(body.key) === true)
    this.#keys = keys
    return keys
  }

  all(): readonly RevocationRecord[] {
    return [...this.#revocations.values()].flat()
  }

  /** Returns the handovers for a revoked admin that count. */
  handoversOf(key: PublicKey): readonly HandoverRecord[] {
    return this.#handovers.get(key)?.filter(({ chain }) => this.#reachOf(chain) === 'mesh') ?? []
  }

  /** Returns the revocations that do not count, because a senior has revoked their author. */
  overruled(): readonly RevocationRecord[] {
    return this.#handovers.size === 0 ? [] : this.all().filter((revocation) => this.isOverruled(revocation))
  }

  isOverruled({ chain, body }: RevocationRecord): boolean {
    return this.#reachOf(chain) === 'none' || this.#oustingOf(chain)?.author === body.key
  }

  /** Returns the records that prove to another host that a revocation is overruled. */
  proofAgainst({ chain }: RevocationRecord): readonly SignedRecord[] {
    const ousting = this.#oustingOf(chain)
    return ousting === null ? [] : [ousting, ...this.handoversOf(ousting.body.key).slice(0, 1)]
  }

  /** Returns the revocation by a senior that covers an author. The recursion ends, because it only asks for seniors. */
  #oustingOf(author: Chain | null): RevocationRecord | null {
    if (author === null) return null
    return this.#oustings.getOrInsertComputed(author, () =>
      this.#covering(author, ({ chain }) => bySeniority(chain, author) < 0)
    )
  }

  #reachOf(author: Chain | null): Reach {
    if (author === null) return 'mesh'
    const ousting = this.#oustingOf(author)
    if (ousting === null) return isPermanentAdmin(author) ? 'mesh' : 'branch'
    const isSenior = ({ chain }: SignedRecord): boolean => bySeniority(chain, author) < 0
    return this.#handoversBy(ousting.body.key, isSenior).length > 0 ? 'none' : 'branch'
  }

  #handoversBy(key: PublicKey, isChosen: (record: SignedRecord) => boolean): readonly HandoverRecord[] {
    const all = this.#handovers.get(key) ?? []
    return all.filter((handover) => isChosen(handover) && this.#reachOf(handover.chain) === 'mesh')
  }

  /**
   * An admin whose membership expires reaches every chain of a key if it shows one through itself. That proves nothing
   * of a revoked admin, which can sign any chain, or of a plain member, which can call any key its owner key.
   */
  #appliesEverywhere({ chain, target }: RevocationRecord): boolean {
    if (this.#reachOf(chain) === 'mesh') return true
    return target !== null && chain?.role === 'admin' && this.#oustingOf(chain) === null
  }

  #appliesTo(revocation: RevocationRecord, chain: Chain): boolean {
    if (this.#appliesEverywhere(revocation)) return true
    return !this.isOverruled(revocation) && isAncestorWithin(chain, revocation.author, revocation.body.key)
  }

  #covering(chain: Chain, isChosen: (record: SignedRecord) => boolean): RevocationRecord | null {
    const { path } = chain
    const from = chain.kind === 'token' ? 0 : path.length - (chain.kind === 'owner' ? 2 : 1)
    // The revocation of a host also revokes the invites below it. A cancelled invite admits no more hosts, but hosts
    // that joined before remain members, and their invites remain valid.
    const isOwn = (index: number): boolean =>
      index >= from && (path[index]?.kind !== 'token' || index === path.length - 1) && !isAboveInviter(index)
    const isAboveInviter = (index: number): boolean => chain.kind === 'token' && index < path.length - 2
    const revocationsOf = (key: PublicKey): readonly RevocationRecord[] =>
      this.#revocations.get(key)?.filter((one) => isChosen(one) && this.#appliesTo(one, chain)) ?? []
    for (const [index, link] of path.entries()) {
      const revocations = revocationsOf(link.subject)
      const wide = revocations.find(({ body }) => isOwn(index) || body.andBelow)
      if (wide !== undefined) return wide
      const [revocation] = revocations
      if (revocation !== undefined && !isHandedOver(path, index, this.#handoversBy(link.subject, isChosen)))
        return revocation
      // A revoked host could otherwise join again with a new key and another invite.
      if (index < from || link.kind !== 'joined' || path.some(({ subject }) => subject === link.witness))
        continue
      const [ofWitness] = revocationsOf(link.witness)
      if (ofWitness !== undefined) return ofWitness
    }
    return null
  }
}

/** Returns whether the host below a revoked admin stays a member. Without a handover, every host does. */
function isHandedOver(
  path: readonly CertLink[],
  index: number,
  handovers: readonly HandoverRecord[]
): boolean {
  const next = hostsIn(path.slice(index + 1))[0]
  if (next === undefined || handovers.length === 0) return true
  const prefix = keyPrefix(next.key)
  return handovers.some(
    ({ body }) => body.admins.has(prefix) || (next.role === 'member' && body.members.has(prefix))
  )
}

/** Returns the hosts on a path, with the role that the path gives each. */
export function hostsIn(
  path: readonly CertLink[]
): readonly { readonly key: PublicKey; readonly role: Role }[] {
  return path.flatMap((link, index) => {
    if (link.kind === 'token' || link.kind === 'owner') return []
    const above = link.kind === 'joined' ? path[index - 1] : link
    return [{ key: link.subject, role: above !== undefined && 'role' in above ? above.role : 'admin' }]
  })
}

function replaced<R extends RevocationRecord | HandoverRecord>(
  all: ByKey<R>,
  { author, body: { key } }: R,
  added: readonly R[]
): ByKey<R> {
  const others = (all.get(key) ?? []).filter((record) => record.author !== author)
  return new Map(all).set(
    key,
    [...others, ...added].toSorted((a, b) => bySeniority(a.chain, b.chain))
  )
}
