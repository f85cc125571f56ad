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
import type { Store } from '#store/contract.ts'
import { encodeJson, parseJsonBytes } from '../local/wire.ts'

/** Section of the store; its keys are the ids of VIOLINs. */
const section = 'consents'

const stored: z.ZodType<Consent> = z.object({
  accepted: z.object({ role: z.enum(shareRoles), serial: z.int() }).nullable(),
  declined: z.int()
})

export class Consents {
  readonly #store: Store
  readonly #self: HostId
  readonly #rows = new Map<ViolinId, Consent>()

  constructor(store: Store, self: HostId) {
    this.#store = store
    this.#self = self
    for (const { key, value } of store.entries(section))
      this.#rows.set(key as ViolinId, stored.safeParse(parseJsonBytes(value)).data ?? noConsent)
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
    return this.#store.write([{ section, key: violin, value: consent && encodeJson(consent) }], {
      sync: true
    })
  }
}
