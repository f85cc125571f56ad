/**
 * Recovers this host's consent to a role from the records that it has signed. After a lost store or the restore of an older
 * backup, other hosts return these records, but the stored consent is gone.
 */
import type { HostId } from '#core/base/ids.ts'
import { type Consent, consentTo, grantTo, hasAccepted, noConsent } from '#core/records/sharing/consent.ts'
import { historyOf, roleOfRecord, signerOf } from '#core/records/sharing/shared-state.ts'
import type { ViolinView } from '#core/records/view.ts'
import { asBytes } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'

/** Returns the consent that an answer or a change of this host shows; null: this host has signed nothing. */
export function recoverConsent(violin: ViolinView, self: HostId, store: Store): Consent | null {
  const { id, spec, sharing } = violin
  const own = sharing?.records.find((record) => signerOf(record) === self)
  if (sharing === null || own === undefined) return null
  // The daemon of an owner changes a private network without a command, whenever a host joins.
  const isCommand = spec?.admit === undefined || new Table(store, 'networks', asBytes).has(id)
  const hasChanged = historyOf(own).seen.has(self) && roleOfRecord(own, sharing.roles) !== null && isCommand
  return hasChanged || hasAccepted(violin, self) ? consentTo(grantTo(violin, self)) : noConsent
}
