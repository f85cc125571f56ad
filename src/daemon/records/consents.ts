/** Stores which roles this host has accepted or declined. */
import * as z from 'zod'
import type { HostId, ViolinId } from '#core/base/ids.ts'
import { type ShareRole, shareRoles } from '#core/records/format/sharing-body.ts'
import {
  agreedRole,
  type Consent,
  noConsent,
  type RoleState,
  roleState
} from '#core/records/sharing/consent.ts'
import type { ViolinView } from '#core/records/view.ts'
import { asJson } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'

const stored: z.ZodType<Consent> = z.object({
  accepted: z.object({ role: z.enum(shareRoles), serial: z.int() }).nullable(),
  declined: z.int()
})

export class Consents {
  readonly #table: Table<ViolinId, Consent>
  readonly #self: HostId
  readonly #rows: Map<ViolinId, Consent>

  constructor(store: Store, self: HostId) {
    this.#table = new Table(store, 'consents', asJson<Consent>(stored.catch(noConsent)))
    this.#self = self
    this.#rows = new Map(this.#table.all())
  }

  get(violin: ViolinId): Consent | undefined {
    return this.#rows.get(violin)
  }

  stateOf(violin: ViolinView): RoleState {
    return roleState(violin, this.#self, this.get(violin.id) ?? noConsent)
  }

  agreedRole(violin: ViolinView): ShareRole | null {
    return agreedRole(violin, this.#self, this.get(violin.id) ?? noConsent)
  }

  /** Returns whether the records give this host a role to which it has not agreed. */
  isWithheld(violin: ViolinView): boolean {
    return ['pending', 'declined'].includes(this.stateOf(violin))
  }

  /** Takes effect at once, and resolves when it is on the disk. Null removes the row. */
  set(violin: ViolinId, consent: Consent | null): Promise<void> {
    if (consent === null) this.#rows.delete(violin)
    else this.#rows.set(violin, consent)
    return this.#table.set(violin, consent ?? undefined)
  }
}
