/** Lists the admins of the mesh, makes members admins, and accepts the promotion of this host. */
import type { Chain } from '#core/admission/chain.ts'
import { hostIdOf, publicKeyOf } from '#core/admission/host-id.ts'
import { decodeJoinAnswer, type JoinAnswer } from '#core/admission/join.ts'
import {
  encodePromotion,
  isPermanentAdmin,
  issueAdminChain,
  verifyPromotion
} from '#core/admission/promotion.ts'
import { ViolinError, errorFrom } from '#core/base/errors.ts'
import type { HostId, PublicKey } from '#core/base/ids.ts'
import { bySeniority } from '#core/records/revocation/revocations.ts'
import type { AdminRow } from '#api/results.ts'
import { answerTimeout } from '#mesh/limits/answer-timeout.ts'
import type { HostRecord } from '#core/records/record.ts'
import { crypto } from '../local/crypto.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { localMembership } from '../peers/host.ts'
import { findMember } from '../peers/peers.ts'
import type { Records } from '../records/records.ts'
import { assertRecentHost } from '../peers/older-host.ts'

const answerTimeoutMs = 10_000
/** Admins that an error names. */
const maxNamed = 3

type AdminsParts = HostParts<'host' | 'records' | 'mesh' | 'peers' | 'eventLog'>

export class Admins {
  readonly #parts: AdminsParts
  #onPromoted: () => Promise<unknown> = () => Promise.resolve()

  constructor(parts: AdminsParts) {
    this.#parts = parts
  }

  /** Sets the function that publishes the new chain of this host. */
  onPromoted(publish: () => Promise<unknown>): void {
    this.#onPromoted = publish
  }

  /** Returns the admins, the most senior first. */
  list(): readonly AdminRow[] {
    const { host, records, peers } = this.#parts
    return adminRecords(records).map(({ body }) => ({
      id: body.host,
      name: body.name,
      self: body.host === host.identity.id,
      state: peers.stateOf(body.host)
    }))
  }

  /** Makes a member an admin, unless it is one; resolves when its record says so. Throws ViolinError. */
  async promote(nameOrId: string): Promise<readonly AdminRow[]> {
    const { host, records, mesh, peers, eventLog } = this.#parts
    const { id, name } = findMember(nameOrId, records)
    const chainOf = (): Chain => records.membership.chainOf(publicKeyOf(id) as PublicKey) as Chain
    if (isPermanentAdmin(chainOf())) return this.list()
    if (host.chain.role !== 'admin' || localMembership(host, records) === 'revoked')
      throw notAdminError(records, `make ${name} an admin`)
    const chain = issueAdminChain(host.chain, host.identity.host, chainOf(), crypto)
    await peers.connect(id)
    assertRecentHost(records, id)
    const signal = answerTimeout(answerTimeoutMs)
    const answer = decodeJoinAnswer(await mesh.request(id, 'join', encodePromotion(chain), signal))
    await records.sync.run(id, [], signal)
    if (answer.kind === 'refused' && !isPermanentAdmin(chainOf())) throw errorFrom(answer.error)
    eventLog.add('promoted', null, `made ${name} (${id}) an admin`)
    return this.list()
  }

  /** Answers the promotion of this host. */
  async accept(offered: Uint8Array, from: HostId): Promise<JoinAnswer> {
    const { host, records, peers, eventLog } = this.#parts
    const chain = verifyPromotion(host.chain, offered, crypto)
    const issuer = chain?.path.at(-2)?.subject
    if (chain === null || issuer === undefined || hostIdOf(issuer) !== from || records.set.isRevoked(chain)) {
      const message = `${host.identity.name} does not accept this membership as an admin`
      return { kind: 'refused', error: { code: 'refused', message, remedy: 'see `violin admin` there' } }
    }
    await host.setMembership(chain)
    eventLog.add('promoted', null, `${peers.nameOf(from)} made this host an admin`)
    await this.#onPromoted()
    return { kind: 'granted', chain: chain.bytes }
  }
}

function adminRecords({ membership }: Records): readonly HostRecord[] {
  return membership
    .hostRecords()
    .filter(({ chain, body }) => chain?.role === 'admin' && !body.left)
    .toSorted((a, b) => bySeniority(a.chain, b.chain))
}

/** Returns the error for a command that needs an admin. It names the admins, and the way to a new one. */
export function notAdminError(records: Records, action: string): ViolinError {
  const names = adminRecords(records).map(({ body }) => body.name)
  const restore = 'run `violin restore FILE` here with the recovery file of an admin'
  return new ViolinError(
    'refused',
    `only an admin can ${action}`,
    names.length === 0
      ? `no admin is known: ${restore}`
      : `run this on ${names.slice(0, maxNamed).join(' or ')}; if ${names.length === 1 ? 'it is' : 'all are'} lost, ${restore}`
  )
}
