/** Facts about the network stack of this process that need no other program. */
import { readFileSync } from 'node:fs'
import { libc } from '../libc.ts'

const indexCall = libc.func('uint32_t if_nametoindex(const char *name)')

/** Returns the number of an interface, which changes when it is created again; 0: there is none of that name. */
export function interfaceIndex(name: string): number {
  return indexCall(name) as number
}

/** Returns whether the kernel lacks IPv6, or the operator has disabled it for new interfaces. */
export function isIpv6Off(): boolean {
  try {
    return readFileSync('/proc/sys/net/ipv6/conf/default/disable_ipv6', 'latin1').trim() !== '0'
  } catch (error: unknown) {
    return (error as NodeJS.ErrnoException).code === 'ENOENT'
  }
}
