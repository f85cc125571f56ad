/** Reads the addresses and the default route of this machine. */
import { closeSync, openSync, readSync } from 'node:fs'
import { networkInterfaces } from 'node:os'
import { isPrivateIp } from '#core/admission/endpoint.ts'
import {
  type DefaultRoute,
  findBackupUplinks,
  findDefaultRoute,
  hasSpecificRoute,
  isOnLink,
  type LocalAddress,
  rankAddresses
} from '#core/admission/local-addresses.ts'
import { ignoring } from '#core/base/errors.ts'
import { isDoorInterface } from '#core/doors/interface-names.ts'

/** A machine with a full BGP table has a million routes. The kernel lists the default routes first. */
const maxTableBytes = 16 * 1024

/** Returns the IP addresses at which other hosts may reach this machine, the most promising one first. */
export function localIps(): string[] {
  const addresses = localAddresses()
  return rankAddresses(addresses, defaultRoute(addresses), readStart('/proc/net/if_inet6'))
}

export function defaultRoute(addresses: readonly LocalAddress[] = localAddresses()): DefaultRoute | null {
  return findDefaultRoute(readStart('/proc/net/route'), addresses)
}

/** Returns the names of the interfaces that can replace that of the default route. */
export function backupUplinks(): string[] {
  return findBackupUplinks(readStart('/proc/net/route'), isDoorInterface)
}

/** Returns whether only the default route leads to a private IP address. False for a public one. */
export function isPrivateBeyondUplink(ip: string): boolean {
  if (!isPrivateIp(ip) || isOnLink(ip, localAddresses())) return false
  return !hasSpecificRoute(ip, readStart('/proc/net/route'), readStart('/proc/net/ipv6_route'))
}

/** Leaves out the interfaces that VIOLIN created: through these, a host would be reached by its own tunnels. */
export function localAddresses(
  interfaces: ReturnType<typeof networkInterfaces> = networkInterfaces()
): LocalAddress[] {
  return Object.entries(interfaces)
    .filter(([device]) => !isDoorInterface(device))
    .flatMap(([label, assigned = []]) =>
      // An address with the label `eth0:1` belongs to `eth0`.
      assigned.map(({ address, cidr }) => ({
        device: label.replace(/:.*/, ''),
        ip: address,
        cidr: cidr ?? address
      }))
    )
    .filter(({ ip }) => !/^(169\.254\.|fe80:)/.test(ip))
}

/** Returns the start of a table of the kernel; nothing if the kernel lacks it, as without IPv6. */
function readStart(path: string): string {
  const file = ignoring(['ENOENT'], () => openSync(path, 'r'))
  if (file === null) return ''
  try {
    const buffer = Buffer.allocUnsafe(maxTableBytes)
    let length = 0
    // The kernel returns one page at a time.
    for (let count = 1; count > 0 && length < buffer.length; length += count)
      count = readSync(file, buffer, length, buffer.length - length, null)
    return buffer.toString('latin1', 0, length)
  } finally {
    closeSync(file)
  }
}
