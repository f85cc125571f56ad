/**
 * Remembers which hosts joined before their invite had ended, and detects those that joined later. Only the member that
 * admits a host checks the expiry, and that member may be hostile. But a host that was connected when the invite ended
 * knows all hosts that had joined by then.
 */
import { type Chain, inviteOf } from '#core/admission/chain.ts'
import type { PublicKey, WallTime } from '#core/base/ids.ts'
import { printable } from '#core/base/printable.ts'
import {
  evidenceOfNewHost,
  inviteEnd,
  type JoinEvidence,
  joinSpreadMs
} from '#core/records/joins/evidence.ts'
import type { SignedRecord } from '#core/records/record.ts'
import type { Mesh } from '#mesh/contract.ts'
import { asJson } from '#store/codecs.ts'
import type { Change } from '#store/contract.ts'
import * as z from 'zod'
import { Table } from '#store/table.ts'
import type { HostParts } from '../peers/host-parts.ts'

const connectedKey = 'connected'
const storedTime = z.object({ since: z.number(), until: z.number() })
/** Longest host name that an event prints. */
const maxPrintedName = 64

interface JoinTimesParts extends HostParts<'records' | 'store' | 'eventLog'> {
  readonly mesh: Pick<Mesh, 'members'>
}

export class JoinTimes {
  readonly #parts: JoinTimesParts
  readonly #late: Table<string, unknown>
  readonly #timely: Table<string, unknown>
  /** Latest period in which this host was connected, short breaks included; null: none yet. */
  #connected: { readonly since: number; readonly until: number } | null

  constructor(parts: JoinTimesParts) {
    this.#parts = parts
    this.#late = new Table(parts.store, 'late-joins', asJson(z.unknown()))
    this.#timely = new Table(parts.store, 'timely-joins', asJson(z.unknown()))
    this.#connected = storedTime.safeParse(this.#late.get(connectedKey)).data ?? null
    this.#parts.records.onChange((changed) => this.#checkRecords(changed))
  }

  /** Returns what this host knows about the join of a host by an invite that ended at `redeemBy`. */
  evidence(host: PublicKey, redeemBy: WallTime): JoinEvidence {
    if (this.#late.has(host)) return 'late'
    if (this.#timely.has(host)) return 'timely'
    const isKnown = this.#parts.records.set.chainOf(host) !== null
    return evidenceOfNewHost(redeemBy, isKnown ? never : this.#connectedSince(), this.#parts.records.now)
  }

  /** Returns whether a host that requests a renewal is known to have joined after its invite had ended. */
  isLate(chain: Chain): boolean {
    return this.evidence(chain.subject, inviteEnd(chain) ?? never) === 'late'
  }

  /**
   * Notes that this host is connected and which hosts have joined, and forgets hosts whose membership has ended. Call
   * it every minute.
   */
  async check(): Promise<void> {
    const { now } = this.#parts.records
    const ended = [this.#late, this.#timely].flatMap((table) =>
      table
        .all()
        .filter(([key, endsAt]) => key !== connectedKey && Number(endsAt) < now)
        .map(([key]) => table.change(key, undefined))
    )
    if (this.#parts.mesh.members().length > 0) {
      const last = this.#connected
      const isContinued = last !== null && now - last.until < joinSpreadMs && now >= last.since
      this.#connected = { since: isContinued ? last.since : now, until: now }
    }
    await this.#parts.store.write([
      ...ended,
      ...this.#timelyJoins(),
      this.#late.change(connectedKey, this.#connected ?? undefined)
    ])
  }

  /** Stores that a host joined late, and warns the operator. */
  reportLate(chain: Chain): void {
    const record = this.#parts.records.set.get('host', chain.subject, '')
    const name = printable(record?.body.name ?? chain.host ?? '', maxPrintedName)
    const end = new Date(inviteOf(chain)?.redeemBy ?? 0).toISOString()
    this.#parts.eventLog.add(
      'invite-used',
      null,
      `${name} joined with an invite that had ended on ${end}; to remove it: violin revoke ${name}`
    )
    // If writing fails, as on a full disk, the event still warns the operator.
    this.#late.set(chain.subject, chain.endsAt, { sync: false }).catch(() => undefined)
  }

  /** Returns the entries for hosts that joined in time and are not stored yet. */
  #timelyJoins(): Change[] {
    const { now, view } = this.#parts.records
    return Array.from(view.members.values(), ({ record }) => record.chain as Chain)
      .filter((chain) => {
        const redeemBy = inviteEnd(chain)
        const isTimely = redeemBy !== null && evidenceOfNewHost(redeemBy, never, now) === 'timely'
        return isTimely && !this.#timely.has(chain.subject)
      })
      .map(({ subject, endsAt }) => this.#timely.change(subject, endsAt))
  }

  /** Returns since when this host is connected; {@link never} if it is not. */
  #connectedSince(): WallTime {
    const { since, until } = this.#connected ?? { since: Infinity, until: -Infinity }
    return this.#parts.records.now - until < joinSpreadMs ? (since as WallTime) : never
  }

  #checkRecords(changed: readonly SignedRecord[]): void {
    const { set, now } = this.#parts.records
    for (const record of changed) {
      if (record.kind !== 'host' || record.chain === null) continue
      const redeemBy = inviteEnd(record.chain)
      if (redeemBy === null || evidenceOfNewHost(redeemBy, this.#connectedSince(), now) !== 'late') continue
      // For a known host, the changes also contain its previous record.
      const isNew = changed.every((one) => one === record || one.author !== record.author)
      if (isNew && set.get('host', record.author, '') === record) this.reportLate(record.chain)
    }
  }
}

const never = Infinity as WallTime
