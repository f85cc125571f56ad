/** Signs the VIOLINs of this host again where their records would end. */
import { setTimeout } from 'node:timers/promises'
import { isPermanent } from '#core/admission/chain.ts'
import { renewedViolinEnd } from '#core/records/renewal.ts'
import { errorData } from '#core/base/errors.ts'
import type { ViolinId, WallTime } from '#core/base/ids.ts'
import { hostsOfOwner } from '#core/records/owners.ts'
import { maxLifetimeMs, maxVersion, type ViolinRecord } from '#core/records/record.ts'
import { nextLineage } from '#core/records/lineage.ts'
import type { HostParts } from '../peers/host-parts.ts'
import { localMembership } from '../peers/host.ts'
import { findOwnerKey, type OwnerKey } from '../peers/owner-keys.ts'
import { ExpiryNotices } from './expiry-notices.ts'

/**
 * Delay between the hosts with the same owner key. A host signs a version again only if the hosts before it did not.
 */
const reissueDelayMs = 2_000

export interface RecordRenewalParts extends HostParts<'host' | 'records' | 'eventLog' | 'log'> {
  /** Runs work between the changes of owners, which would otherwise sign the same version. */
  readonly inTurn: (work: () => Promise<void>) => Promise<void>
}

export class RecordRenewal {
  readonly #parts: RecordRenewalParts
  readonly #notices = new ExpiryNotices()

  constructor(parts: RecordRenewalParts) {
    this.#parts = parts
    parts.records.onChange((changed) => {
      for (const record of changed) if (record.kind === 'violin') void this.#reissueRevoked(record)
    })
  }

  /** Signs this owner's VIOLINs again if they would expire, have a date in the future, or depend on an invalid chain. */
  async renewViolins(): Promise<void> {
    for (const key of this.#parts.host.ownerKeys) await this.#parts.inTurn(() => this.#renewViolinsOf(key))
  }

  async #renewViolinsOf({ signer, chain }: OwnerKey): Promise<void> {
    const { records, eventLog } = this.#parts
    const current = records.set
      .violins()
      .flatMap((violin) => records.set.get('violin', signer.publicKey, violin) ?? [])
    const expired = records.former.expiredViolins.filter(({ author }) => author === signer.publicKey)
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
        this.#notices.report(violin, record.endsAt, now, (isOver) =>
          eventLog.add(
            isOver ? 'ended' : 'ends',
            subject,
            `its record ${isOver ? 'expired' : 'expires'} on ${new Date(record.endsAt).toISOString()} with the membership of its owner`
          )
        )
      }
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
}
