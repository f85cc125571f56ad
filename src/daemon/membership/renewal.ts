/**
 * Makes this host's membership permanent, through any reachable admin or with the root key on an admin. Warns if that is
 * not possible.
 */
import { type Chain, isPermanent, issueFoundingChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import {
  renewalGraceMs,
  encodeRenewRequest,
  needsRenewal,
  rankRenewers,
  renewalState
} from '#core/records/renewal.ts'
import { ViolinError, errorData } from '#core/base/errors.ts'
import { shuffled } from '#mesh/connections/redial.ts'
import type { Store } from '#store/contract.ts'
import { never } from '#core/admission/never.ts'
import { crypto, signerOf } from '../local/crypto.ts'
import { type Host, localMembership } from '../peers/host.ts'
import { loadRootSeed } from '../local/identity.ts'
import type { Records } from '../records/records.ts'
import { bootstrapAddresses, knownPeers } from '../peers/known-peers.ts'
import { type RenewalClientParts, requestRenewal, renewedChain } from './renewal-client.ts'
import { ExpiryNotices } from './expiry-notices.ts'
import { RecordRenewal, type RecordRenewalParts } from './record-renewal.ts'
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

interface RenewalParts extends RenewalClientParts, RecordRenewalParts {
  readonly dir: string
  readonly store: Store
  /** Called when the new chain is in use. */
  readonly onMembershipChanged: () => Promise<unknown>
}

export class Renewal {
  readonly records: RecordRenewal
  readonly #parts: RenewalParts
  readonly #notices = new ExpiryNotices()
  #checking: Promise<void> | null = null

  constructor(parts: RenewalParts) {
    this.#parts = parts
    this.records = new RecordRenewal(parts)
  }

  /** Checks now, and whenever an admin appears or changes while this membership expires. */
  watchAdmins(): void {
    const { host, records, mesh } = this.#parts
    const checkIfExpiring = (): void => {
      // A running check may have begun before the admin appeared.
      if (needsRenewal(host.chain)) void (this.#checking ?? Promise.resolve()).then(() => this.check())
    }
    records.onChange((changed) => {
      if (changed.some(({ kind, chain }) => kind === 'host' && chain?.role === 'admin')) checkIfExpiring()
    })
    mesh.on(({ kind }) => {
      if (kind === 'member-connected') checkIfExpiring()
    })
    void this.check()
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
    if (needsRenewal(host.chain)) await this.#renewMembership()
    const ends = new Date(host.chain.endsAt).toISOString()
    const isRenewable = needsRenewal(host.chain)
    this.#notices.report('', host.chain.endsAt, records.now, (isOver) =>
      eventLog.add(
        isOver ? 'membership-ended' : 'membership-ends',
        null,
        isOver
          ? `the membership of this host expired on ${ends}; ${isRenewable ? 'an admin can renew it for 90 days' : 'it was ephemeral'}`
          : `the membership of this host expires on ${ends}: ${isRenewable ? 'no admin that can renew it is reachable' : 'it is ephemeral'}`
      )
    )
    // This step comes last, because it fails on a full disk, and this must not delay warnings of an expiry.
    await this.records.renewViolins()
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
