/** Creates, lists and cancels invites, and reports invites that expire with unused slots. */
import { isInvalidChain, verifyInviteChain } from '#core/admission/chain.ts'
import { inviteAddresses } from '#core/admission/endpoint.ts'
import { absenceOfInvite } from '#core/admission/ephemeral.ts'
import { type TokenLink, tokenLinkFromWire, tokenLinkToWire } from '#core/admission/link.ts'
import { maxTokenAddresses, mintToken, networkFingerprint, parseToken } from '#core/admission/token.ts'
import { decodeCbor, encodeCbor, unlessMalformed } from '#core/base/cbor.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId, PublicKey, ViolinId, WallTime } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import type { SignedRecord } from '#core/records/record.ts'
import { dueExpiryWarning } from '#core/records/renewal.ts'
import type { InviteRequest } from '#api/contract.ts'
import type { CreatedInvite, InviteRow } from '#api/results.ts'
import { asJson } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import * as z from 'zod'
import { Table } from '#store/table.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { notAdminError } from './admins.ts'
import type { Revocations } from './revocations.ts'
import { crypto, publicKeyOfSeed } from '../local/crypto.ts'
import { drawInviteKey } from './invite-key.ts'
import { chainOf, type JoinServer } from './join-server.ts'

/** Longest host name that an event prints. */
const maxPrintedName = 64
/** Time before the expiry of an invite at which unused slots are reported. */
const inviteNoticeMs: number = 3600 * 1000
const storedInvite = z.strictObject({
  slots: z.number(),
  redeemBy: z.number(),
  /** The public part of the token, as CBOR in base64. Absent: only its token can cancel the invite. */
  link: z.string().optional()
})
/** Entries that only a newer release can read stay in the store. */
const invitesIn = (store: Store): Table<string, z.infer<typeof storedInvite>> =>
  new Table(store, 'invites', asJson(storedInvite))

interface StoredInvite {
  readonly key: string
  readonly slots: number
  readonly redeemBy: number
  readonly link: TokenLink | null
  readonly unused: number
  readonly isCancelled: boolean
}

export interface InvitesParts extends HostParts<'host' | 'records' | 'mesh' | 'eventLog' | 'store'> {
  readonly revocations: Revocations
  readonly joinServer: Pick<JoinServer, 'rememberJoins' | 'usedSlots'>
}

export class Invites {
  readonly #parts: InvitesParts
  readonly #announced = new Set<string>()

  constructor(parts: InvitesParts) {
    this.#parts = parts
    parts.records.onChange((changed) => this.#reportLateUse(changed))
  }

  /**
   * Creates an invite to the mesh, or to a private network. Throws ViolinError `refused` if this host may not create
   * invites, or if the request exceeds a limit.
   */
  async create(
    request: Omit<InviteRequest, 'network'>,
    network: ViolinId | null = null
  ): Promise<CreatedInvite> {
    const { host, records, eventLog, store } = this.#parts
    if (host.chain.role !== 'admin') throw notAdminError(records, 'invite')
    const key = await drawInviteKey(network)
    const { now } = records
    const { text, token } = mintToken(
      host.chain,
      host.identity.host,
      key,
      {
        role: request.role,
        redeemBy: (now + request.expiresMs) as WallTime,
        slots: request.uses,
        addresses: this.#addresses(),
        network: this.#network(request.withoutNetworkKey === true),
        ...(request.ephemeralMs === undefined ? {} : { absenceMs: request.ephemeralMs }),
        ...(request.for === undefined ? {} : { for: request.for as HostId })
      },
      now,
      crypto
    )
    const hosts = `${request.uses} ${request.ephemeralMs === undefined ? '' : 'ephemeral '}${request.role}${request.uses === 1 ? '' : 's'}`
    eventLog.add('invited', null, `created an invite for ${hosts}`)
    const { subject, slots, redeemBy } = token.invite
    const link = Buffer.from(encodeCbor(tokenLinkToWire(token.invite))).toString('base64')
    await invitesIn(store).set(subject, { slots, redeemBy, link })
    return { token: text, expiresAt: new Date(redeemBy).toISOString() }
  }

  /** Cancels an invite in the whole mesh; hosts that joined with it stay members. Throws ViolinError. */
  async cancel(text: string): Promise<void> {
    const { identity } = this.#parts.host
    const token = parseToken(text, crypto, publicKeyOfSeed)
    if (token instanceof ViolinError) throw token
    if (token.root !== identity.mesh)
      throw new ViolinError(
        'token-other-mesh',
        'the invite is for another mesh',
        'run the command on a host of that mesh'
      )
    await this.#revoke(token.invite)
  }

  /** Lists the invites of this host with which further hosts can join, ordered by their expiry. */
  list(): readonly InviteRow[] {
    const { now } = this.#parts.records
    return this.#stored()
      .filter(({ unused, isCancelled, redeemBy }) => unused > 0 && !isCancelled && redeemBy > now)
      .toSorted((a, b) => a.redeemBy - b.redeemBy)
      .map(({ key, link, slots, unused, redeemBy }) => ({
        id: key,
        role: link?.role ?? null,
        uses: slots,
        used: slots - unused,
        expiresAt: new Date(redeemBy).toISOString()
      }))
  }

  /** Cancels an invite of this host without its token, and returns the remaining invites. Throws ViolinError. */
  async cancelById(id: string): Promise<readonly InviteRow[]> {
    const link = this.#stored().find(({ key }) => key === id)?.link ?? null
    if (link === null)
      throw new ViolinError(
        'refused',
        'this host cannot cancel the invite without its token',
        'run: violin invite --cancel TOKEN'
      )
    await this.#revoke(link)
    return this.list()
  }

  async #revoke(invite: TokenLink): Promise<void> {
    const { host, records, joinServer, revocations, eventLog } = this.#parts
    const { issuer, subject } = invite
    const inviter = chainOf(issuer, host, records)
    const target = inviter === null ? null : verifyInviteChain(inviter, invite, crypto)
    if (target === null || isInvalidChain(target))
      throw new ViolinError(
        'unknown-host',
        'this host does not know the host that created the invite',
        'run the command on the inviting host'
      )
    await revocations.revokeInvite(target, () => joinServer.rememberJoins(subject))
    eventLog.add('invite-cancelled', null, 'an invite was cancelled')
  }

  /** Reports invites of this host that expire with unused slots. */
  async checkExpiry(): Promise<void> {
    const { records, store, eventLog } = this.#parts
    const { now } = records
    for (const { key, slots, redeemBy, unused, isCancelled, link } of this.#stored()) {
      const notice = dueExpiryWarning(redeemBy as WallTime, now)
      const text = `${unused} of ${slots} uses of an invite are unused`
      // The slots of an ephemeral invite become free again.
      const isUsedUp = unused <= 0 && (link === null || absenceOfInvite(link) === null)
      if (isUsedUp || isCancelled || notice === 0) {
        if (unused > 0 && !isCancelled) eventLog.add('invite-ended', null, `${text}, and it has expired`)
        await invitesIn(store).set(key, undefined, { sync: false })
      } else if (notice !== null && notice <= inviteNoticeMs && !this.#announced.has(key)) {
        this.#announced.add(key)
        eventLog.add('invite-ends', null, `${text}; it expires on ${new Date(redeemBy).toISOString()}`)
      }
    }
  }

  #stored(): StoredInvite[] {
    const { records, store, joinServer } = this.#parts
    const { set } = records
    const revoked = new Set<string>(
      set.entries('mesh').flatMap((one) => (one.kind === 'revocation' ? [one.body.key] : []))
    )
    return invitesIn(store)
      .all()
      .map(([key, { slots, redeemBy, link }]) => {
        const unused = slots - joinServer.usedSlots(key as PublicKey).size
        return { key, slots, redeemBy, link: linkOf(link), unused, isCancelled: revoked.has(key) }
      })
  }

  /**
   * Reports hosts that joined with an invite after this host cancelled it. This can happen through a member that had
   * not received the cancellation yet.
   */
  #reportLateUse(changed: readonly SignedRecord[]): void {
    const { host, records, eventLog } = this.#parts
    const { set } = records
    const ownKey = host.identity.host.publicKey
    for (const record of changed) {
      if (record.kind !== 'host' || set.get('host', record.author, '') !== record) continue
      const isNew = changed.every((one) => one === record || one.author !== record.author)
      const isCancelled = record.chain?.path.some(
        ({ kind, subject }) => kind === 'token' && set.get('revocation', ownKey, subject) !== null
      )
      if (!isNew || isCancelled !== true) continue
      const name = printable(record.body.name, maxPrintedName)
      eventLog.add(
        'invite-used',
        null,
        `${name} joined with an invite that was cancelled here; to remove it: violin revoke ${name}`
      )
    }
  }

  /**
   * Returns the data on a closed network for an invite: the network key, or only its fingerprint. Null: the network is
   * open.
   */
  #network(fingerprintOnly: boolean): Uint8Array | null {
    const { networkKey } = this.#parts.host.identity
    return networkKey !== null && fingerprintOnly ? networkFingerprint(networkKey, crypto) : networkKey
  }

  /**
   * Returns the addresses at which an invite can be redeemed: those of this host, and of other members in case this
   * host is unreachable.
   */
  #addresses(): readonly string[] {
    const { records, mesh } = this.#parts
    const { members } = records.view
    const others = mesh.members().flatMap((peer) => members.get(peer)?.body.addresses.slice(0, 1) ?? [])
    return inviteAddresses(
      mesh.addresses(),
      others.map((address) => address.replace(/\/p2p\/[^/]+$/, '')),
      maxTokenAddresses
    )
  }
}

/** Returns whether a stored invite has expired. One that this release cannot read counts as valid. */
export function hasInviteExpired(stored: Uint8Array, now: number): boolean {
  return (asJson(storedInvite).decode(stored)?.redeemBy ?? Infinity) <= now
}

/** Returns null for a missing or damaged link. */
function linkOf(text: string | undefined): TokenLink | null {
  if (text === undefined) return null
  return unlessMalformed(() => tokenLinkFromWire(decodeCbor(Buffer.from(text, 'base64'), text.length)))
}
