/** Merges the stored records at the daemon's start, and later retries those that were not valid then. */
import type { WallTime } from '#core/base/ids.ts'
import type { Log } from '#core/base/log.ts'
import type { MergeResult, RecordSet } from '#core/records/set.ts'
import type { FormerRecords } from './former-records.ts'
import type { MembershipStatus } from './membership-status.ts'
import { keyOfUnread, type RecordChange, type RecordStore, storeKey, unreadKey } from './record-store.ts'
import type { UnreadRecords } from './unread-records.ts'

interface Parts {
  readonly set: RecordSet
  readonly store: RecordStore
  readonly former: FormerRecords
  readonly membership: MembershipStatus
  readonly unread: UnreadRecords
  readonly now: () => WallTime
  readonly log: Log
}

export class RecordLoader {
  readonly #parts: Parts
  #postponed: string[] = []

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /**
   * Keys of stored records that are not in use now. Some expired by this host's clock, and are deleted once neighbours
   * confirm the clock. Others exceed a quota.
   */
  get postponed(): readonly string[] {
    return this.#postponed
  }

  /** Merges the postponed records again, once the clock is confirmed; returns those that were accepted. */
  retryPostponed(): readonly Extract<MergeResult, { verdict: 'accepted' }>[] {
    const { set, store, former, now } = this.#parts
    const keys = this.#postponed
    this.#postponed = []
    return keys.flatMap((key) => {
      const stored = store.get(key)
      const merged = stored === null ? null : set.merge(stored, now())
      if (merged?.verdict !== 'ignored') return merged?.verdict === 'accepted' ? [merged] : []
      if (merged.reason === 'expired' && !former.keep(merged.record))
        void store.write([{ key, value: null }], false)
      if (merged.reason === 'too-new') this.#postponed.push(key)
      return []
    })
  }

  /**
   * Merges the stored records. Moves records that this release cannot read into their own section, so that nothing
   * overwrites them, and retries them at each start. Returns the changes to write to the store.
   */
  load(): readonly RecordChange[] {
    const changes: RecordChange[] = []
    // Revocations come first, so that one which a later record overrules removes nothing.
    const isFirst = ({ key }: { readonly key: string }): number =>
      Number(/^(?:handover|revocation) /.test(key))
    const stored = this.#parts.store.entries().toSorted((a, b) => isFirst(b) - isFirst(a))
    const storedKeys = new Set(stored.map(({ key }) => key))
    for (const { key, value } of stored) {
      const { verdict, reason, record } = this.#mergeStored(value)
      if (isTemporary(reason)) this.#postponed.push(key)
      // The release that stored the record may not have known the name of its kind, and so used another key.
      if (verdict === 'accepted' && storeKey(record) !== key) changes.push({ key: storeKey(record), value })
      if (verdict !== 'rejected') continue
      this.#parts.log.debug('a stored record is not valid', { key, reason })
      this.#parts.unread.add(key, value)
      changes.push({ section: 'unread', key: unreadKey(key, value), value })
    }
    for (const { key: aside, value } of this.#parts.store.unread()) {
      const key = keyOfUnread(aside)
      const { verdict, reason, record } = this.#mergeStored(value)
      const isLate = isTemporary(reason)
      if (verdict === 'rejected' || (isLate && storedKeys.has(key))) {
        this.#parts.unread.add(key, value)
        continue
      }
      if (isLate) this.#postponed.push(key)
      if (isLate || verdict === 'accepted') changes.push({ key: isLate ? key : storeKey(record), value })
      storedKeys.add(key)
      changes.push({ section: 'unread', key: aside, value: null })
    }
    return changes
  }

  #mergeStored(value: Uint8Array): MergeResult {
    const { set, former, membership, now } = this.#parts
    const merged = set.merge(value, now())
    if (merged.verdict === 'ignored' && ['expired', 'revoked'].includes(merged.reason))
      former.keep(merged.record)
    if (merged.reason === 'revoked' && merged.record !== null) membership.noteRemoved([merged.record])
    if (merged.verdict === 'accepted')
      membership.noteRemoved(merged.removed.filter(({ chain }) => set.isRevoked(chain)))
    return merged
  }
}

/** Reasons for which a stored record is not accepted now, but may be later. */
function isTemporary(reason: string): boolean {
  return reason === 'expired' || reason === 'too-new' || reason === 'quota'
}
