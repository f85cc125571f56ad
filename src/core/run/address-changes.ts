/**
 * Decides which addresses a starting machine announces. A MAC follows from the name of its machine. So when an address passes
 * to another name, its neighbours keep sending to the former MAC until their entries expire.
 */
import type { Endpoint } from '../routing/reachable-names.ts'

/** The addresses of a VIOLIN, as its slices get them. */
interface Addresses {
  readonly version: number
  /** Aliases are last. */
  readonly names: readonly { readonly name: string; readonly ip: string }[]
  readonly multihomed?: readonly Endpoint[] | undefined
}

export class AddressChanges {
  /** The last entity with each address; null: no configuration has arrived. */
  #holders: Map<string, string> | null = null
  readonly #unannounced = new Set<string>()

  /** Handles a configuration. A slice that begins after the first version may have missed any change. */
  configure({ version, names, multihomed = [] }: Addresses): void {
    const isUnknown = this.#holders === null && version > 1
    const holders = (this.#holders ??= new Map<string, string>())
    const further = multihomed.flatMap(({ name, nics }) =>
      nics.flatMap(({ ips }) => ips.map((ip) => ({ name, ip })))
    )
    for (const [ip, name] of new Map([...names, ...further].toReversed().map((row) => [row.ip, row.name]))) {
      if (isUnknown || (holders.get(ip) ?? name) !== name) this.#unannounced.add(ip)
      holders.set(ip, name)
    }
  }

  /** Returns whether an entity must announce its address now, which is true once for each change. */
  takeAnnouncement(entity: string, ip: string): boolean {
    return this.#holders?.get(ip) === entity && this.#unannounced.delete(ip)
  }
}
