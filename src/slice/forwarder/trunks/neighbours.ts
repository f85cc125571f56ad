/** The neighbours of this host: the hosts at its site, which it reports to its peers. */
import type { HostKey } from '#core/base/ids.ts'
import { areNeighbours, maxNeighbours } from '#core/layout/replication.ts'
import { encodeKeys } from '../base/host-key.ts'

export class Neighbours {
  readonly hosts: Set<HostKey> = new Set()
  /** The last report to the peers. */
  encoded: Uint8Array = new Uint8Array(0)
  #hasChanged = false

  /** Adds or removes a peer by its round trip on a direct path; null: there is no such path. */
  update(peer: HostKey, directRoundTripMs: number | null): void {
    const before = this.hosts.has(peer)
    if (areNeighbours(before, directRoundTripMs) === before) return
    if (before) this.hosts.delete(peer)
    else this.hosts.add(peer)
    this.#hasChanged = true
  }

  /** Returns whether the neighbours changed since the last call, and encodes them if so. */
  encodeChanges(): boolean {
    if (!this.#hasChanged) return false
    this.#hasChanged = false
    this.encoded = encodeKeys([...this.hosts].slice(0, maxNeighbours))
    return true
  }
}
