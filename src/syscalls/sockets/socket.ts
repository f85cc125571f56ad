/** Sockets that are created in the network namespace of the calling thread, for Node's own classes. */
import { check, libc } from '../libc.ts'
import { AF_INET, AF_INET6 } from './socket-address.ts'

const SOCK_NONBLOCK_CLOEXEC = 0o4000 | 0o2000000
const types = { tcp: 1, udp: 2 } as const

const socketCall = libc.func('int socket(int domain, int type, int protocol)')

/** Returns the descriptor of a new socket, which the caller closes. Throws SyscallError. */
export function openSocket(protocol: keyof typeof types, ipv6: boolean): number {
  const type = types[protocol] | SOCK_NONBLOCK_CLOEXEC
  return check(socketCall(ipv6 ? AF_INET6 : AF_INET, type, 0) as number, 'socket')
}
