/** Stores the addresses that an `apply` on this host gave its own interfaces. No record can add one. */
import type { ViolinId } from '#core/base/ids.ts'
import { isGuest } from '#core/layout/doors.ts'
import { hostAddressOf } from '#core/spec/host-interface.ts'
import type { SpecEntity } from '#core/spec/spec.ts'
import { asText } from '#store/codecs.ts'
import type { Store } from '#store/contract.ts'
import { Table } from '#store/table.ts'

export class AgreedAddresses {
  readonly #table: Table<ViolinId, string>
  /** A slice can ask for its door while the address is being stored. */
  #written: Promise<unknown> = Promise.resolve()

  constructor(store: Store) {
    this.#table = new Table(store, 'host-addresses', asText)
  }

  /** `address` has its prefix length, which decides the route. */
  async has(violin: ViolinId, address: string): Promise<boolean> {
    await this.#written
    return this.#table.get(violin)?.split(' ').includes(address) === true
  }

  /** Replaces the addresses of a VIOLIN by those of these entities. Guests come from the former record, not from a file. */
  set(violin: ViolinId, entities: readonly SpecEntity[]): Promise<void> {
    const addresses = entities.flatMap((entity) => (isGuest(entity) ? [] : (hostAddressOf(entity) ?? [])))
    const written = this.#table.update(violin, addresses.join(' ') || undefined)
    this.#written = written.catch(() => undefined)
    return written
  }
}
