/**
 * Makes this host's membership permanent, through any reachable admin or with the root key on an admin. Signs this owner's
 * VIOLINs and this host's revocations again where they would expire. Warns if a renewal is not possible.
 */
import { setTimeout } from 'node:timers/promises'
import { type Chain, isPermanent, issueFoundingChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import {
  renewalGraceMs,
  dueExpiryWarning,
  encodeRenewRequest,
  rankRenewers,
  renewedViolinEnd,
  extendedRevocationEnd,
  renewalState
} from '#core/records/renewal.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { maxLifetimeMs, maxVersion, type RevocationRecord, type ViolinRecord } from '#core/records/record.ts'
import { recordsOf } from '#core/records/tree.ts'
import { nextLineage } from '#core/records/lineage.ts'
import { shuffled } from '#mesh/connections/redial.ts'
import type { Store } from '#store/contract.ts'
import { never } from '#core/admission/link.ts'
import { crypto, signerOf } from '../local/crypto.ts'
import type { EventLog } from '../events/event-log.ts'
import { type Host, localMembership } from '../peers/host.ts'
import { findOwnerKey, type OwnerKey } from '../peers/owner-keys.ts'
import { loadRootSeed } from '../local/identity.ts'
import type { Records } from '../records/records.ts'
import { bootstrapAddresses, knownPeers } from '../peers/known-peers.ts'
import { type RenewalClientParts, requestRenewal, renewedChain } from './renewal-client.ts'
import { requestAsNonMember } from './join-client.ts'

/**
 * Maximum number of addresses that a host with an expired membership tries in one round. An address that does not
 * answer costs six seconds.
 */
const maxAsked = 16
/** Maximum number of known admins to ask before other members. */
const maxAdmins = 8
/** Maximum number of addresses to try per member. */
const maxAddresses = 4
/**
 * Delay between the hosts with the same owner key. A host signs a version again only if the hosts before it did not.
 */
const reissueDelayMs = 2_000

interface RenewalParts extends RenewalClientParts {
  readonly dir: string
  readonly host: Host
  readonly store: Store
  readonly eventLog: EventLog
  /** Called when the new chain is in use. */
  readonly onMembershipChanged: () => Promise<unknown>
}

export class Renewal {
  readonly #parts: RenewalParts
  /** Last notice of each expiry, as the time before the expiry, ms. */
  readonly #notified = new Map<string, number>()
  #checking: Promise<void> | null = null

  constructor(parts: RenewalParts) {
    this.#parts = parts
    parts.records.onChange((changed) => {
      for (const record of changed) if (record.kind === 'violin') void this.#reissueRevoked(record)
    })
  }

  /** Requests a renewal as soon as an admin appears or changes, instead of at the next regular check. */
  watchAdmins(): void {
    const { host, records, mesh } = this.#parts
    const checkIfExpiring = (): void => {
      // A running check may have begun before the admin appeared.
      if (!isPermanent(host.chain)) void (this.#checking ?? Promise.resolve()).then(() => this.check())
    }
    records.onChange((changed) => {
      if (changed.some(({ kind, chain }) => kind === 'host' && chain?.role === 'admin')) checkIfExpiring()
    })
    mesh.on(({ kind }) => {
      if (kind === 'member-connected') checkIfExpiring()
    })
    checkIfExpiring()
  }

  /** Renews everything that expires soon. Only one check runs at a time. */
  check(): Promise<void> {
    this.#checking ??= this.#check()
      .catch((error: unknown) => this.#parts.log.warn('renewal failed', { reason: errorData(error).message }))
      .finally(() => (this.#checking = null))
    return this.#checking
  }

  async #check(): Promise<void> {
    const { host, records, eventLog } = this.#parts
    if (localMembership(host, records) === 'revoked') return
    await this.#saveBootstrapAddresses()
    if (!isPermanent(host.chain)) await this.#renewMembership()
    const ends = new Date(host.chain.endsAt).toISOString()
    this.#notify('', host.chain.endsAt, (isOver) =>
      eventLog.add(
        isOver ? 'membership-ended' : 'membership-ends',
        null,
        isOver
          ? `the membership of this host expired on ${ends}; an admin can renew it for 90 days`
          : `the membership of this host expires on ${ends}: no admin that can renew it is reachable`
      )
    )
    // These steps come last, because both fail on a full disk, and this must not delay warnings of an expiry.
    await this.renewViolins()
    await this.#renewRevocations()
  }

  async #renewMembership(): Promise<void> {
    const { dir, host, records, mesh, eventLog, log, onMembershipChanged } = this.#parts
    const renewed = await renewByAdminOrRoot(dir, host.chain, () => this.#requestRenewal())
    if (renewed === null) return
    await host.setMembership(renewed)
    log.debug('membership renewed', { links: renewed.path.length })
    const until = isPermanent(renewed) ? 'it is revoked' : new Date(renewed.endsAt).toISOString()
    eventLog.add('renewed', null, `the membership of this host was renewed until ${until}`)
    await onMembershipChanged()
    if (mesh.members().length === 0 && records.view.members.size > 1) await mesh.presentMembership()
  }

  /**
   * Requests a renewal from connected admins. If the membership expired and no member is connected, requests the
   * renewal as a non-member.
   */
  #requestRenewal(): Promise<Chain | null> {
    const { host, records, mesh, store } = this.#parts
    if (mesh.members().length > 0 || renewalState(host.chain, records.now) !== 'grace')
      return requestRenewal(this.#parts, host.chain)
    return renewAsNonMember(host, records, store)
  }

  /** Stores members' addresses with the identity, so that a restored copy can find the mesh. */
  async #saveBootstrapAddresses(): Promise<void> {
    const { host, records } = this.#parts
    const addresses = bootstrapAddresses(host, records)
    if (addresses.join() !== host.addresses.join()) await host.saveAddresses(addresses)
  }

  /** Signs this owner's VIOLINs again if they expire soon, have a date in the future, or depend on an invalid chain. */
  async renewViolins(): Promise<void> {
    for (const key of this.#parts.host.ownerKeys) await this.#renewViolinsOf(key)
  }

  async #renewViolinsOf({ signer, chain }: OwnerKey): Promise<void> {
    const { records, eventLog } = this.#parts
    const current = records.set
      .violins()
      .flatMap((violin) => records.set.get('violin', signer.publicKey, violin) ?? [])
    const expired = records.former.expiredViolins.filter(({ author }) => author === signer.publicKey)
    const olderHosts = records.lackingCapability('equalAdmins')
    const isAlone = records.clockAheadMs === null
    for (const { key } of [...current, ...expired]) {
      const violin = key as ViolinId
      const record =
        records.set.get('violin', signer.publicKey, violin) ?? expired.find((one) => one.key === key)
      if (record === undefined) continue
      const { now } = records
      const keeper = {
        owner: chain,
        slots: records.view.slotWinners,
        clockIsRight: !isAlone && !records.clockIsWrong,
        hasOlderHolder: olderHosts.some((one) => records.isHolder(violin, one)),
        mayBeOutdated: isAlone && hostsOfOwner(records.set.tree('hosts'), signer.publicKey).length > 1
      }
      const expiresAt = renewedViolinEnd(record, keeper, now)
      const subject = { id: violin, name: record.body.spec?.name ?? violin }
      if (expiresAt !== null) {
        const next = Math.max(record.version + 1, records.nextVersion('violin', signer.publicKey, violin))
        // A deletion outranks every version.
        const version = record.body.ended === null ? next : Math.min(next, maxVersion)
        const body = { ...record.body, upon: nextLineage(record) }
        const draft = { kind: 'violin', version, issuedAt: now, expiresAt, body } as const
        await records.publish({ ...draft, chain }, signer)
        const until = isPermanent(chain) ? 'it is deleted' : new Date(expiresAt).toISOString()
        eventLog.add('signed-anew', subject, `renewed its record until ${until}`)
      } else if (record.body.ended === null) {
        this.#notify(violin, record.endsAt, (isOver) =>
          eventLog.add(
            isOver ? 'ended' : 'ends',
            subject,
            `its record ${isOver ? 'expired' : 'expires'} on ${new Date(record.endsAt).toISOString()} with the membership of its owner`
          )
        )
      }
    }
  }

  /** Signs the revocations of this host again before older hosts drop them, and those of the root key if it is here. */
  async #renewRevocations(): Promise<void> {
    const { dir, host, records, eventLog } = this.#parts
    const { identity, chain } = host
    if (records.clockIsWrong || records.lackingCapability('equalAdmins').length === 0) return
    for (const record of recordsOf(records.set.tree('revocations'))) {
      if (record.kind !== 'revocation') continue
      const { author, body } = record
      const expiresAt = extendedRevocationEnd(record, records.now)
      if (expiresAt === null) continue
      const seed = author === records.set.root ? await loadRootSeed(dir) : null
      const signer = seed === null ? identity.host : signerOf(seed)
      if (signer.publicKey !== author) continue
      const version = records.nextVersion('revocation', author, body.key)
      const draft = { kind: 'revocation', version, issuedAt: records.now, expiresAt, body } as const
      await records.publish({ ...draft, chain: seed === null ? chain : null }, signer)
      eventLog.add('signed-anew', null, `renewed the revocation of ${describeTarget(record)} for older hosts`)
    }
  }

  /**
   * Signs a version again if this owner's key had signed it on a host that was revoked later. The hosts that run the
   * VIOLIN wait for the new signature. If several hosts have the key, the first of them signs; each further host signs
   * only if the hosts before it did not.
   */
  async #reissueRevoked(record: ViolinRecord): Promise<void> {
    const { host, records, eventLog, log } = this.#parts
    const key = findOwnerKey(host.ownerKeys, record.author)
    if (key === null) return
    const { signer: owner, chain } = key
    const violin = record.key as ViolinId
    const needsReissue = (): boolean =>
      records.set.isRevoked(record.chain) && records.set.get('violin', owner.publicKey, violin) === null
    if (record.body.ended !== null || !needsReissue()) return
    const rank = hostsOfOwner(records.set.tree('hosts'), owner.publicKey).indexOf(host.identity.id)
    if (rank > 0) await setTimeout(rank * reissueDelayMs, null, { ref: false })
    if (!needsReissue() || localMembership(host, records) === 'revoked') return
    const { now } = records
    const body = { ...record.body, upon: nextLineage(record) }
    const draft = { kind: 'violin', version: record.version + 1, issuedAt: now, body } as const
    const expiresAt = Math.min(now + maxLifetimeMs.violin, chain.endsAt) as WallTime
    try {
      await records.publish({ ...draft, expiresAt, chain }, owner)
      const name = record.body.spec?.name ?? violin
      const text = `version ${record.version} was signed on a revoked host; signed again as version ${draft.version}`
      eventLog.add('signed-anew', { id: violin, name }, text)
    } catch (error: unknown) {
      log.warn('signing a record again failed', { violin, reason: errorData(error).message })
    }
  }

  #notify(what: string, endsAt: WallTime, notify: (isOver: boolean) => void): void {
    const notice = dueExpiryWarning(endsAt, this.#parts.records.now)
    if (notice === null) this.#notified.delete(what)
    else if (this.#notified.get(what) !== notice) {
      this.#notified.set(what, notice)
      notify(notice === 0)
    }
  }
}

function describeTarget({ target, body }: RevocationRecord): string {
  if (target?.kind === 'token') return 'an invite'
  return target?.kind === 'owner' ? `the owner key ${body.key}` : hostIdOf(body.key)
}

/**
 * Returns the renewal that `request` gets, or else one by the root key if this host is an admin and has that key. Throws
 * what `request` throws.
 */
async function renewByAdminOrRoot<Renewed extends Chain | null>(
  dir: string,
  ownChain: Chain,
  request: () => Promise<Renewed>
): Promise<Chain | Renewed> {
  const seed = ownChain.role === 'admin' ? await loadRootSeed(dir) : null
  const root = seed === null ? null : signerOf(seed)
  if (root === null || root.publicKey !== ownChain.root) return request()
  return (await request().catch(() => null)) ?? issueFoundingChain(root, ownChain.subject, never, crypto)
}

/**
 * Renews an expired membership, without which this host cannot start. Throws ViolinError `not-a-member` if no admin
 * renews it, or if it expired more than 90 days ago, unless the root key here does.
 */
export async function renewExpiredMembership(
  dir: string,
  host: Host,
  records: Records,
  store: Store
): Promise<void> {
  const status = renewalState(host.chain, records.now)
  if (status === 'current' || status === 'due') return
  const ended = `the membership expired on ${new Date(host.chain.endsAt).toISOString()}`
  const forGood = new ViolinError(
    'not-a-member',
    ended,
    'ask an admin for a new invite and join in a new folder'
  )
  const request = (): Promise<Chain> =>
    status === 'ended' ? Promise.reject(forGood) : renewAsNonMember(host, records, store)
  try {
    await host.setMembership(await renewByAdminOrRoot(dir, host.chain, request))
  } catch (error: unknown) {
    if (!(error instanceof ViolinError) || error === forGood) throw error
    const until = new Date(host.chain.endsAt + renewalGraceMs).toISOString()
    throw new ViolinError(
      'not-a-member',
      `${ended}, and no admin renewed it: ${error.message}`,
      `restart the daemon when an admin is reachable, before ${until}`,
      { cause: error }
    )
  }
}

async function renewAsNonMember(host: Host, records: Records, store: Store): Promise<Chain> {
  const { identity } = host
  const requester = { meshId: identity.mesh, hostSeed: identity.hostSeed, networkKey: identity.networkKey }
  // No refusal is final, because another admin may still renew the membership.
  const renewal = await requestAsNonMember(
    requester,
    renewalAddresses(host, records, store),
    async (request) => renewedChain(host.chain, await request(encodeRenewRequest(host.chain))),
    () => false
  )
  return renewal.answer
}

/**
 * Returns the addresses at which to request a renewal. Admins with a longer membership come first, according to their
 * last known records. Other known members follow in random order, because they forward the request. The first addresses
 * of all hosts come before their second addresses.
 */
function renewalAddresses(host: Host, records: Records, store: Store): readonly string[] {
  const chains = Array.from(records.view.members.values(), ({ record }) => record.chain as Chain)
  const admins = rankRenewers(host.chain, chains).map(({ subject }) => hostIdOf(subject))
  const remembered = new Map(knownPeers(host, records, store).map((one) => [one.id, one.addresses]))
  const order = new Set([
    ...admins.slice(0, maxAdmins),
    ...shuffled([...remembered.keys()]).slice(0, maxAsked)
  ])
  const addressLists = [...order].map((id) => remembered.get(id) ?? [])
  const candidates = Array.from({ length: maxAddresses }, (_, index) =>
    addressLists.flatMap((addresses) => addresses[index] ?? [])
  )
  return candidates.flat().slice(0, maxAsked)
}
