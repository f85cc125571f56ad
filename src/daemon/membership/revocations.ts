/** Revokes hosts, owner keys and invites permanently, in the whole mesh. */
import { type Chain, hasAncestor } from '#core/admission/chain.ts'
import { hostIdOf, isHostId, publicKeyOf } from '#core/admission/host-id.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { findHost } from '#core/layout/placement/find-host.ts'
import type { Revoked } from '#api/results.ts'
import { isRevoking } from '#core/records/revocation/revocations.ts'
import { isPermanentAdmin } from '#core/admission/promotion.ts'
import {
  afterDrafts,
  draftHostRevocation,
  draftRevocation,
  type KnownHosts,
  type Revoker
} from '#core/records/revocation/drafts.ts'
import type { RecordSet } from '#core/records/set.ts'
import type { HostRecord } from '#core/records/record.ts'
import { signerOf } from '../local/crypto.ts'
import { loadRootSeed } from '../local/identity.ts'
import type { AdmittedHost, AdmittedHosts } from '../peers/admitted-hosts.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { notAdminError } from './admins.ts'
import { revocationWarnings } from './revocation-warnings.ts'
import type { JoinServer } from './join-server.ts'
import type { KnownJoins } from './known-joins.ts'
import { knownPeers } from '../peers/known-peers.ts'
import { findMember, type Peers } from '../peers/peers.ts'

export interface RevocationsParts extends HostParts<
  'dir' | 'host' | 'records' | 'store' | 'eventLog' | 'log'
> {
  readonly peers: Pick<Peers, 'nameOf'>
  readonly joinServer: Pick<JoinServer, 'grantedChain'>
  readonly admittedHosts: AdmittedHosts
  readonly knownJoins: KnownJoins
}

export class Revocations {
  readonly #parts: RevocationsParts
  /** Keys whose overruled revocation was reported, or was known at the start. */
  readonly #overruled: Set<PublicKey>

  constructor(parts: RevocationsParts) {
    this.#parts = parts
    this.#overruled = new Set(parts.records.set.revocations.overruled().map(({ body }) => body.key))
    parts.records.onChange((changed) => {
      if (!changed.some(isRevoking)) return
      this.#reportOverruled()
      void this.#revokeRenewed()
    })
  }

  /**
   * Revokes a host, also an unknown one by its id (`isKnown` is false). `andBelow` also revokes every host that was
   * admitted through it. The result lists in `others` all members that are revoked with it: those admitted through it,
   * and those whose join it countersigned. With `dryRun`, nothing is revoked. With `undo`, the revocations by the
   * host end. Throws ViolinError.
   */
  async revoke(nameOrId: string, andBelow = false, dryRun = false, undo = false): Promise<Revoked> {
    const { host, records, joinServer, eventLog } = this.#parts
    const admitted = await this.#findAdmitted(nameOrId)
    const { id, name } = admitted ?? this.#find(nameOrId)
    if (id === host.identity.id)
      throw new ViolinError('refused', 'a host cannot revoke itself', 'use `violin leave`')
    const key = publicKeyOf(id) as PublicKey
    const chain = records.membership.chainOf(key) ?? joinServer.grantedChain(key) ?? admitted?.chain ?? null
    const revoker = await this.#revoker(chain, name)
    const drafts = draftHostRevocation({ key, chain, andBelow, undo }, revoker, this.#knownHosts())
    const next = afterDrafts(drafts, revoker)
    this.#assertEffective(next, key, name)
    const others = this.#revokedMembers(next).filter((one) => one.id !== id)
    const warnings = revocationWarnings(this.#parts, next, { key, chain, name }, drafts)
    const revoked = { id, name, isKnown: chain !== null, others, warnings }
    if (dryRun) return revoked
    await records.publishTogether(drafts, revoker.signer)
    eventLog.add('revoked', null, describeRevocation(revoked, andBelow))
    return revoked
  }

  /**
   * Revokes an owner key; `hosts` are the hosts that have the key. Returns whether this host knows a VIOLIN of the owner;
   * if not, members reject the key once they see its chain. Throws ViolinError.
   */
  async revokeOwner(owner: PublicKey, hosts: readonly HostId[], name: string): Promise<boolean> {
    const { records, eventLog } = this.#parts
    const { set, membership } = records
    const chain =
      set
        .violins()
        .map((violin) => set.get('violin', owner, violin)?.chain ?? null)
        .find((one) => one !== null) ?? null
    const hostChain = hosts
      .map((host) => membership.chainOf(publicKeyOf(host) as PublicKey))
      .find((one) => one !== null)
    if (chain === null && hostChain === undefined)
      throw new ViolinError(
        'unknown-violin',
        `this host knows no host and no VIOLIN of ${owner}`,
        'run this on a host that runs one of them, or revoke its host: violin revoke HOST'
      )
    const revoker = await this.#revoker(chain ?? hostChain ?? null, name)
    await records.publish(draftRevocation({ key: owner, chain, andBelow: false }, revoker), revoker.signer)
    eventLog.add('owner-revoked', null, `${name} was revoked`)
    return chain !== null
  }

  /** Cancels an invite. `prepare` runs once it is clear that this host may do so. Throws ViolinError. */
  async revokeInvite(invite: Chain, prepare: () => Promise<void>): Promise<void> {
    const revoker = await this.#revoker(invite, 'this invite')
    await prepare()
    const draft = draftRevocation({ key: invite.subject, chain: invite, andBelow: false }, revoker)
    await this.#parts.records.publish(draft, revoker.signer)
  }

  /** Returns a host whose daemon has not started yet; null: the name means no such host. */
  async #findAdmitted(nameOrId: string): Promise<AdmittedHost | null> {
    const { records, admittedHosts } = this.#parts
    const revokedAdmins = records.former.revokedHosts.filter(({ chain }) => chain?.role === 'admin')
    const listed = [...records.membership.hostRecords(), ...revokedAdmins]
    // A signed name outranks one that a member only reports.
    if (listed.some(({ body }) => body.host === nameOrId || (body.name === nameOrId && !body.left)))
      return null
    const hosts = (await admittedHosts.list()).filter(({ id, name }) => id === nameOrId || name === nameOrId)
    return hosts.length === 0
      ? null
      : findHost(
          nameOrId,
          hosts.map((one) => ({ ...one, left: false }))
        )
  }

  #find(nameOrId: string): { readonly id: HostId; readonly name: string } {
    const { records, peers } = this.#parts
    if (isHostId(nameOrId)) return { id: nameOrId, name: peers.nameOf(nameOrId) }
    const departed = this.#findDeparted(nameOrId)
    if (departed !== null) return { id: departed, name: nameOrId }
    // In a dispute, each admin has revoked the other before, and must find it again.
    const isNamed = ({ body }: HostRecord): boolean => body.name === nameOrId
    const [revoked, other] = records.former.revokedHosts.filter(isNamed)
    if (revoked === undefined || other !== undefined || records.membership.hostRecords().some(isNamed))
      return findMember(nameOrId, records)
    return { id: revoked.body.host, name: nameOrId }
  }

  /** Returns the absent ephemeral host of a name that no member has; null: there is none. Throws `ambiguous-name`. */
  #findDeparted(name: string): HostId | null {
    const { membership } = this.#parts.records
    const isNamed = ({ body }: HostRecord): boolean => body.name === name && !body.left
    if (membership.hostRecords().some(isNamed)) return null
    const named = membership.departedRecords().filter(isNamed)
    const [last, other] = named.toSorted((a, b) => b.issuedAt - a.issuedAt).map(({ body }) => body.host)
    if (other === undefined) return last ?? null
    throw new ViolinError(
      'ambiguous-name',
      `${named.length} absent hosts were named ${name}`,
      `cancel their invite, or revoke the last one: violin revoke ${last}`
    )
  }

  /** Returns every host of which this host has heard, because a handover ends the membership of all others. */
  #knownHosts(): KnownHosts {
    const { host, records, store, knownJoins } = this.#parts
    const chains = [...records.former.all, ...records.set.all()]
      .filter((record) => !isRevoking(record))
      .map(({ chain }) => chain as Chain)
    const named = [...records.view.violins.values()].flatMap(({ holders }) => [...holders])
    const ids = [...named, ...knownPeers(host, records, store).map(({ id }) => id)]
    return {
      chains: [host.chain, ...chains, ...knownJoins.chains],
      keys: ids.flatMap((id) => publicKeyOf(id) ?? [])
    }
  }

  /** Throws ViolinError unless the records `next` revoke the key and spare this host. */
  #assertEffective(next: RecordSet, key: PublicKey, name: string): void {
    const { host, records } = this.#parts
    const isRevoked = next.isRevoked(host.chain)
    if (isRevoked && !records.set.isRevoked(host.chain))
      throw new ViolinError(
        'refused',
        `${name} admitted this host, which would be revoked with it`,
        'leave out --and-below: hosts that this host does not know are revoked anyway'
      )
    if (isRevoked && !next.revocations.keys.has(key))
      throw new ViolinError(
        'revoked',
        'a senior admin has revoked this host, so its revocations do not count',
        'only the root key overrules that admin (docs/guides/keys.md)'
      )
  }

  /** Returns the members that are revoked in the records `next`. */
  #revokedMembers(next: RecordSet): { readonly id: HostId; readonly name: string }[] {
    const { records, knownJoins } = this.#parts
    const renewed = new Set(knownJoins.revokedJoins(next, records.now).map(({ subject }) => subject))
    return records.membership
      .hostRecords()
      .filter(({ author, chain }) => next.isRevoked(chain) || renewed.has(author))
      .map(({ body }) => ({ id: body.host, name: body.name }))
  }

  /** Reports each key that only an overruled revocation names, so that an admin can revoke it again. */
  #reportOverruled(): void {
    const { host, records, peers, eventLog } = this.#parts
    const { revocations } = records.set
    for (const { author, body, target } of revocations.overruled()) {
      const isMoot =
        [author, body.key].includes(host.chain.subject) || (target !== null && target.kind !== 'host')
      if (isMoot || revocations.keys.has(body.key) || this.#overruled.has(body.key)) continue
      this.#overruled.add(body.key)
      const id = hostIdOf(body.key)
      const by = peers.nameOf(hostIdOf(author))
      const text = `${by} revoked ${peers.nameOf(id)}, but is revoked itself; if that host should be out: violin revoke ${id}`
      eventLog.add('overruled', null, text)
    }
  }

  /**
   * Revokes hosts whose membership this host renewed, once the membership with which they joined is revoked. Otherwise,
   * a renewal would protect hosts that a revoked host admitted. If another admin revoked the
   * witness, it could not list these hosts, so this host only reports them.
   */
  async #revokeRenewed(): Promise<void> {
    const { host: own, records, knownJoins, peers, eventLog, log } = this.#parts
    for (const chain of knownJoins.revokedJoins(records.set, records.now)) {
      const host = hostIdOf(chain.subject)
      const revocation = records.set.revocationOf(chain)
      if (revocation === null) continue
      const { author, body } = revocation
      const isDecidedHere =
        author === own.chain.subject ||
        (author === own.chain.root && (await loadRootSeed(this.#parts.dir)) !== null)
      try {
        await knownJoins.forget(chain.subject)
        if (isDecidedHere) await this.revoke(host, body.andBelow)
        else {
          const name = peers.nameOf(host)
          const witness = peers.nameOf(hostIdOf(body.key))
          eventLog.add(
            'invite-used',
            null,
            `${name} joined through ${witness}, which was revoked; if you do not know it: violin revoke ${host}`
          )
        }
      } catch (error: unknown) {
        log.warn('host not revoked with the one that admitted it', {
          host,
          reason: errorData(error).message
        })
      }
    }
  }

  /**
   * Returns the key that signs a revocation: this host's key if it is above the target, otherwise the root key if it is
   * here, otherwise this host's key if it is an admin.
   */
  async #revoker(target: Chain | null, name: string): Promise<Revoker> {
    const { dir, host, records } = this.#parts
    const { chain, identity } = host
    const own = { set: records.set, signer: identity.host, chain, self: chain.subject, now: records.now }
    if (target !== null && hasAncestor(target, chain.subject) && !records.set.isRevoked(chain)) return own
    const seed = await loadRootSeed(dir)
    const root = seed === null ? null : signerOf(seed)
    if (root?.publicKey === chain.root) return { ...own, signer: root, chain: null }
    // An admin whose membership expires may have admitted the unknown host.
    if (isPermanentAdmin(chain) || (target === null && chain.role === 'admin')) return own
    if (chain.role !== 'admin') throw notAdminError(records, `revoke ${name}`)
    throw new ViolinError(
      'refused',
      `this host did not admit ${name}, and no admin has made its own membership permanent`,
      'run this on the host that invited it, or put the root key back for this command'
    )
  }
}

function describeRevocation({ id, name, isKnown, others }: Revoked, andBelow: boolean): string {
  const host = name === id ? id : `${name} (${id})`
  const scope = andBelow ? ', with every host that it admitted' : ''
  const unknown = isKnown ? '' : '; it is not known here'
  const along =
    others.length === 0 ? '' : `; also revoked: ${others.map((one) => `${one.name} (${one.id})`).join(', ')}`
  return `${host} was revoked${scope}${unknown}${along}`
}
