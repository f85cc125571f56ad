/** Answers the join protocol: invites, renewals, promotions, and appeals against a revocation. */
import { type Chain, inviteOf, isInvalidChain, slotOf, verifyChain } from '#core/admission/chain.ts'
import { hostIdOf } from '#core/admission/host-id.ts'
import { answerJoinRequest, encodeJoinAnswer, type JoinAnswer, maxJoinBytes } from '#core/admission/join.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { mayJoin, withoutAttachedHosts } from '#core/layout/networks.ts'
import { admissionRefusal } from '#core/networks/admissions.ts'
import { JoinGrants } from '#core/records/joins/grants.ts'
import { checkRenewRequest, grantRenewal, isRenewRequest, unconfirmedJoin } from '#core/records/renewal.ts'
import {
  decodeNetworkQuestion,
  encodeNetworkAnswer,
  type NetworkQuestion
} from '#core/admission/network-question.ts'
import { decodePromotion } from '#core/admission/promotion.ts'
import { type Appeal, decodeAppeal, isAppealValid, maxAppealBytes } from '#core/records/revocation/appeal.ts'
import { isRevoking } from '#core/records/revocation/revocations.ts'
import { crypto } from '../local/crypto.ts'
import type { EventLog } from '../events/event-log.ts'
import type { Records } from '../records/records.ts'
import type { AdmittedHosts } from '../peers/admitted-hosts.ts'
import type { Host } from '../peers/host.ts'
import type { Peers } from '../peers/peers.ts'
import type { Admins } from './admins.ts'
import type { KnownJoins } from './known-joins.ts'
import { JoinConfirmation } from './join-confirmation.ts'
import type { JoinTimes } from './join-times.ts'
import { type RenewalClientParts, requestRenewal } from './renewal-client.ts'

const deletedNetwork = {
  code: 'unknown-violin',
  message: 'the private network of the invite was deleted',
  remedy: 'ask an admin of the mesh for a new invite: violin invite --network NAME'
} as const

export interface JoinServerParts extends RenewalClientParts {
  readonly peers: RenewalClientParts['peers'] & Pick<Peers, 'isFormerMember'>
  readonly admins: Admins
  readonly admittedHosts: AdmittedHosts
  readonly host: Host
  readonly eventLog: EventLog
  readonly knownJoins: KnownJoins
  readonly joinTimes: JoinTimes
}

export class JoinServer {
  readonly #parts: JoinServerParts
  readonly #grants = new JoinGrants()
  readonly #confirmation: JoinConfirmation

  constructor(parts: JoinServerParts) {
    this.#parts = parts
    this.#confirmation = new JoinConfirmation(parts)
    parts.records.onChange((changed) => {
      for (const record of changed) if (record.kind === 'host') this.#grants.releaseIfLeft(record)
    })
    const limits = { allowStrangers: true, maxRequestBytes: Math.max(maxJoinBytes, maxAppealBytes) }
    parts.mesh.serve('join', limits, async (body, from, signal) => {
      const question = decodeNetworkQuestion(body)
      if (question !== null) return this.#answerNetworkQuestion(question, from)
      return encodeJoinAnswer(await this.#answer(body, from, signal))
    })
  }

  /** Only a host with a valid invite learns the subnets, and whether an address is taken. */
  #answerNetworkQuestion({ joinRequest, invitedTo, ip }: NetworkQuestion, from: HostId): Uint8Array {
    const { records, peers } = this.#parts
    const decision = this.#decide(joinRequest, from)
    if (decision.kind === 'refused') return encodeJoinAnswer(decision)
    const [network, other] = [...records.view.violins.values()].filter(({ id, spec }) =>
      invitedTo === undefined ? spec !== null && mayJoin(spec, from) : id.startsWith(invitedTo)
    )
    if (network?.ended != null) return encodeJoinAnswer({ kind: 'refused', error: deletedNetwork })
    if (network?.spec?.admit === undefined || other !== undefined) return encodeNetworkAnswer(null)
    const spec = withoutAttachedHosts(network.spec, (host) => peers.isFormerMember(host))
    const refusal = admissionRefusal(spec, from, ip)
    if (refusal !== null) return encodeJoinAnswer({ kind: 'refused', error: refusal.toData() })
    return encodeNetworkAnswer({ ...spec.lans[0], name: network.name })
  }

  async #answer(body: Uint8Array, from: HostId, signal: AbortSignal): Promise<JoinAnswer> {
    if (isRenewRequest(body)) return this.#renew(body, from, signal)
    const promotion = decodePromotion(body)
    if (promotion !== null) return this.#parts.admins.accept(promotion, from)
    const appeal = decodeAppeal(body)
    return appeal === null ? this.#admit(body, from) : this.#hearAppeal(appeal, from)
  }

  #hearAppeal(appeal: Appeal, from: HostId): JoinAnswer {
    const { records } = this.#parts
    if (!isAppealValid(appeal, from, records.set, records.now)) {
      const error = {
        code: 'revoked',
        message: 'the revocation stands',
        remedy: 'ask for a new invite'
      } as const
      return { kind: 'refused', error }
    }
    for (const record of appeal.records) records.receive(record, isRevoking)
    return { kind: 'granted', chain: appeal.chain }
  }

  /** Returns the chain that this host granted to a joining host, which may not have published it yet; null: none. */
  grantedChain(host: PublicKey): Chain | null {
    return this.#grants.chainOf(host)
  }

  /**
   * Returns the used slots of an invite, with the host in each. An invite can outlast the record of a host that is off,
   * so the last records and the renewed joins count, too.
   */
  usedSlots(token: PublicKey): ReadonlyMap<number, PublicKey> {
    const { records, knownJoins } = this.#parts
    const absent = [...records.former.absentHosts.map(({ chain }) => chain as Chain), ...knownJoins.chains]
      .filter((chain) => records.set.chainOf(chain.subject) === null)
      .flatMap((chain) => {
        const claim = slotOf(chain)
        return claim?.token === token ? [[claim.slot, chain.subject] as const] : []
      })
    const granted = this.#grants.slots(token, records.now)
    return new Map([...absent, ...granted, ...records.set.usedSlots(token)])
  }

  /**
   * Remembers the hosts that have joined with an invite so far, so that their memberships can still be renewed after
   * the invite is cancelled.
   */
  async rememberJoins(token: PublicKey): Promise<void> {
    const { records, knownJoins } = this.#parts
    const hosts = new Set([
      ...this.#grants.slots(token, records.now).values(),
      ...records.set.usedSlots(token).values()
    ])
    await knownJoins.add(
      [...hosts].flatMap((host) => records.set.chainOf(host) ?? this.grantedChain(host) ?? [])
    )
  }

  #admit(body: Uint8Array, from: HostId): JoinAnswer {
    const answer = this.#decide(body, from)
    if (answer.kind === 'granted' && answer.name !== undefined)
      this.#rememberGrant(answer.chain, answer.name, from)
    return answer
  }

  /** Returns the answer to a request for a slot, but does not take the slot. */
  #decide(body: Uint8Array, from: HostId): JoinAnswer {
    const { host, records } = this.#parts
    const answer = answerJoinRequest(
      body,
      from,
      {
        chain: host.chain,
        signer: host.identity.host,
        chainOf: (key) => chainOf(key, host, records),
        usedSlots: (token) => this.usedSlots(token),
        usedNames: (except) =>
          this.#grants.usedNames(records.set, records.membership.hostRecords(), except, records.now),
        isRevoked: (chain) => records.set.isRevoked(chain)
      },
      records.now,
      crypto
    )
    if (answer.kind === 'refused')
      this.#parts.log.info('refused a join', { peer: from, reason: answer.error.message })
    return answer
  }

  /** Renews a membership. Only an admin can sign the renewal, so other hosts forward the request to an admin once. */
  async #renew(body: Uint8Array, from: HostId, signal: AbortSignal): Promise<JoinAnswer> {
    const { host, records, mesh, eventLog, knownJoins, joinTimes } = this.#parts
    const admin = {
      chain: host.chain,
      signer: host.identity.host,
      isRevoked: (chain: Chain) => records.set.isRevoked(chain),
      slotHolder: (chain: Chain) => this.#slotHolder(chain),
      isCancelled: (chain: Chain) => records.set.isInviteCancelled(chain) && !knownJoins.has(chain.subject),
      // A host that this host admitted is not late, even if its record has not arrived yet.
      isLate: (chain: Chain) => this.grantedChain(chain.subject) === null && joinTimes.isLate(chain),
      isMember: (peer: HostId) => mesh.isMember(peer)
    }
    const member = checkRenewRequest(body, from, admin, records.now, crypto)
    if (!('path' in member)) return member
    const isConfirmed =
      host.chain.role !== 'admin' ||
      this.grantedChain(member.subject) !== null ||
      (await this.#confirmation.isConfirmed(member))
    const answer = isConfirmed ? grantRenewal(member, admin, records.now, crypto) : unconfirmedJoin
    if (answer.kind === 'granted') {
      if (inviteOf(member) === null) await knownJoins.forget(member.subject)
      else await knownJoins.add([member])
      eventLog.add('renewed', null, `renewed the membership of ${hostIdOf(member.subject)}`)
    } else if (member.host === from) {
      const renewed = await requestRenewal(this.#parts, member, signal)
      if (renewed !== null) return { kind: 'granted', chain: renewed.bytes }
    }
    return answer
  }

  /** Returns the host that has the slot of a chain, according to the records or to unpublished grants of this host. */
  #slotHolder(chain: Chain): PublicKey | null {
    const { records, knownJoins } = this.#parts
    const slot = slotOf(chain)
    if (slot === null) return null
    const granted = this.#grants.slots(slot.token, records.now).get(slot.slot)
    return knownJoins.holderOf(slot) ?? records.set.slotClaims.holderOf(slot) ?? granted ?? null
  }

  #rememberGrant(bytes: Uint8Array, name: string, from: HostId): void {
    const { host, records, eventLog } = this.#parts
    const chain = verifyChain(bytes, host.identity.mesh, crypto)
    if (isInvalidChain(chain)) return
    this.#grants.add(chain, name, records.now)
    this.#parts.admittedHosts.add(chain, name)
    eventLog.add('admitted', null, `${name} (${from}) joined with an invite`)
  }
}

/** Returns the membership chain of a host key, which may be this host; null: this host does not know the chain. */
export function chainOf(key: PublicKey, { identity, chain }: Host, records: Records): Chain | null {
  return key === identity.host.publicKey ? chain : records.set.chainOf(key)
}
