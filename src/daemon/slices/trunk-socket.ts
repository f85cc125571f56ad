/**
 * The UDP socket of a slice's trunks. The daemon opens it, because a slice has no network of its own, and gives its
 * addresses to peers.
 */
import { isIPv4 } from 'node:net'
import { ViolinError } from '#core/base/errors.ts'
import { phaseAt, threadShift } from '#frame/trunk/datagram.ts'
import { localIps } from '#mesh/interfaces.ts'
import type { ThreadSockets } from '#slice/contract.ts'
import type { KeyShare } from '#slice/status.ts'
import { close, errno, SyscallError } from '#syscalls/libc.ts'
import {
  disableErrorQueue,
  ipToBind,
  openUdp,
  shareUdpPort,
  type UdpPorts,
  type UdpSocket
} from '#syscalls/sockets/udp.ts'

/** Maximum number of UDP addresses sent to a peer. */
const maxCandidates = 16
/** The port of RoCEv2. Network cards with RDMA take its datagrams before the kernel sees them. */
const rocePort = 4791

/**
 * Opens the sockets of each forwarding thread: all of them share the first free port, and each thread but the first also
 * gets a port of its own. The caller closes them. Throws ViolinError `boot-failed`, SyscallError.
 */
export function openTrunkSockets(
  ports: UdpPorts,
  threads: number
): { readonly port: number; readonly sockets: readonly [ThreadSockets, ...ThreadSockets[]] } {
  const { fd, port } = openTrunkSocket(ports)
  const opened = [fd]
  try {
    const selector = { at: phaseAt, shift: threadShift }
    const shared = threads === 1 ? [] : shareUdpPort({ fd, port }, threads - 1, selector, ipToBind(ports.ip))
    opened.push(...shared)
    const others = shared.map((socket) => {
      const own = openTrunkSocket(ports).fd
      opened.push(own)
      // Nothing is sent from this socket, so it gets only late or forged errors. Its thread does not read them.
      disableErrorQueue(own)
      return { shared: socket, own }
    })
    return { port, sockets: [{ shared: fd }, ...others] }
  } catch (error: unknown) {
    for (const socket of opened) close(socket)
    throw error
  }
}

export function descriptorsOf({ shared, own }: ThreadSockets): number[] {
  return own === undefined ? [shared] : [shared, own]
}

function openTrunkSocket({ first, last, ip }: UdpPorts): UdpSocket {
  for (let port = first; port <= last; port++) {
    if (port === rocePort) continue
    try {
      return openUdp(port, port, ipToBind(ip))
    } catch (error: unknown) {
      if (!(error instanceof SyscallError && error.errno === errno.EADDRINUSE)) throw error
    }
  }
  throw new ViolinError(
    'boot-failed',
    `all UDP ports from ${first} to ${last} are in use`,
    'delete unused VIOLINs, or find what uses the ports: ss -lunp'
  )
}

/** Returns the IPv4 addresses of this host with the trunk port; loopback addresses only if there are no others. */
export function localCandidates(port: number, boundIp?: string): KeyShare['candidates'] {
  if (boundIp !== undefined) return [{ ip: boundIp, port }]
  const usable = localIps().filter((ip) => isIPv4(ip))
  const outer = usable.filter((ip) => !ip.startsWith('127.'))
  return (outer.length > 0 ? outer : usable).slice(0, maxCandidates).map((ip) => ({ ip, port }))
}
