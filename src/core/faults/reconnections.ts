/**
 * Decides which vNICs announce their addresses when a partition ends. A neighbour whose last ARP request was dropped
 * would otherwise give up within a second, and fail the new packets in its queue with "No route to host".
 */
import type { Mac } from '../base/ids.ts'
import type { PortPaths } from './tables.ts'

/** Each announcement reaches every port of its vLAN, so the announcements of more addresses would delay other frames. */
export const maxAnnouncedAddresses = 200

type Tables = Readonly<Record<string, PortPaths>>

/** Returns the vNICs, as `entity:nic`, that can exchange ARP with a neighbour again. `addresses`: the number in the VIOLIN. */
export function reconnectedNics(before: Tables, after: Tables, addresses: number): Set<string> {
  if (addresses > maxAnnouncedAddresses) return new Set()
  const isReconnected = (nic: string): boolean =>
    !severedMacs(before[nic]).isSubsetOf(severedMacs(after[nic]))
  return new Set(Object.keys(before).filter(isReconnected))
}

function severedMacs(paths: PortPaths | undefined): Set<Mac> {
  return new Set(paths?.senders.flatMap((senders) => senders.severedMacs ?? []))
}
