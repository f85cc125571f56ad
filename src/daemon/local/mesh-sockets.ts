/** Opens the mesh's TCP connections: outside the tunnels, with small segments, and through an uplink that works. */
import { once } from 'node:events'
import { isIP, isIPv4, isIPv6, Socket } from 'node:net'
import { isOnLink } from '#core/admission/local-addresses.ts'
import { bypassMark } from '#core/doors/mesh-bypass.ts'
import { firstSuccess } from '#mesh/connections/first-success.ts'
import type { OpenSocket } from '#mesh/contract.ts'
import { backupUplinks, localAddresses } from '#mesh/interfaces.ts'
import { prepareDescriptor } from '#syscalls/libc.ts'
import { bindToDevice, openMarkedSocket, openSocket } from '#syscalls/sockets/socket.ts'
import { limitSegments } from '#syscalls/sockets/tcp.ts'
import { isMarkingSockets, resolveMember } from './bypass.ts'

/**
 * MSS in both directions. Its packets fit into the 1,280 bytes of IPv6's minimum MTU. TCP stalls on a path that drops
 * larger ones without ICMP, because the kernel probes the path MTU only if a sysctl enables that.
 */
export const maxSegmentBytes = 1_200
/** Time for one address of a name before the next one is tried, too (RFC 8305). */
const addressHeadStartMs = 250
/** Time for one uplink before the next one is tried, too. It covers one repeated SYN, because a backup can be metered. */
const uplinkHeadStartMs = 1_500
/** Interval at which a connection on a backup tries the first uplink, and the time for an answer. The next dial must win there. */
const returnCheckMs = 10_000
const returnTimeoutMs = 1_000

/** The open connections that leave through a backup uplink. */
const onBackup = new Set<Socket>()

/** Returns whether this host has dialled a connection to an IP address through a backup uplink. */
export function isDialledOnBackup(address: string): boolean {
  return [...onBackup].some(({ remoteAddress }) => remoteAddress === address)
}

/** Returns the function that connects to an address without a proxy. */
export function directTo(host: string, port: number): OpenSocket {
  return async (signal) => {
    const sockets: Socket[] = []
    const open = async (address: string, device: string | null, ended: AbortSignal): Promise<Socket> => {
      const socket = meshSocketFor(address, { signal }, device).on('error', () => undefined)
      sockets.push(socket)
      await once(socket.connect(port, address), 'connect', { signal: ended })
      if (device !== null) endWhenFirstUplinkWorks(socket, address, port)
      return socket
    }
    const openAt = (address: string, ended: AbortSignal): Promise<Socket> =>
      throughAnyUplink(address, (device, either) => open(address, device, either), ended)
    let winner: Socket | null = null
    try {
      const addresses = isIP(host) === 0 ? await resolveMember(host) : [host]
      return (winner = await firstSuccess(addresses, openAt, addressHeadStartMs, signal).catch(throwFirst))
    } finally {
      for (const socket of sockets) if (socket !== winner) socket.destroy()
    }
  }
}

/** Returns a socket for a connection of the mesh to an IP address. Throws SyscallError. */
export function meshSocketFor(
  address: string,
  options: { readonly signal?: AbortSignal } = {},
  device: string | null = null
): Socket {
  const ipv6 = isIPv6(address)
  const fd = isMarkingSockets() ? openMarkedSocket('tcp', ipv6, bypassMark) : openSocket('tcp', ipv6)
  prepareDescriptor(fd, () => {
    limitSegments(fd, maxSegmentBytes)
    if (device !== null) bindToDevice(fd, device)
  })
  return new Socket({ ...options, fd })
}

/** Ends a connection on a backup uplink as soon as its address answers by the routing table. The mesh then dials again. */
function endWhenFirstUplinkWorks(socket: Socket, address: string, port: number): void {
  const check = async (): Promise<void> => {
    const signal = AbortSignal.timeout(returnTimeoutMs)
    const trial = meshSocketFor(address, { signal }).on('error', () => undefined)
    await once(trial.connect(port, address), 'connect')
    trial.destroy()
    socket.destroy()
  }
  const timer = setInterval(() => void check().catch(() => undefined), returnCheckMs).unref()
  onBackup.add(socket)
  socket.once('close', () => {
    clearInterval(timer)
    onBackup.delete(socket)
  })
}

/** Connects by the routing table (`device` null), and through the backup uplinks while that gets no answer. */
function throughAnyUplink(
  address: string,
  open: (device: string | null, ended: AbortSignal) => Promise<Socket>,
  signal: AbortSignal
): Promise<Socket> {
  const backups = isIPv4(address) ? backupUplinks() : []
  if (backups.length === 0 || isOnLink(address, localAddresses())) return open(null, signal)
  const refused = new AbortController()
  const attempt = (device: string | null, ended: AbortSignal): Promise<Socket> =>
    open(device, ended).catch((error: unknown) => {
      // A refusal shows that the uplink works.
      if (device === null && (error as NodeJS.ErrnoException).code === 'ECONNREFUSED') refused.abort()
      throw error
    })
  const either = AbortSignal.any([signal, refused.signal])
  return firstSuccess([null, ...backups], attempt, uplinkHeadStartMs, either).catch(throwFirst)
}

function throwFirst(error: unknown): never {
  throw (error as AggregateError).errors[0] ?? error
}
