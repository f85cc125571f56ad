/** Keeps the mesh's TCP connections out of exits and accepted routes, by a firewall mark on their sockets. */
import { lookup } from 'node:dns/promises'
import { once } from 'node:events'
import { closeSync, readdirSync } from 'node:fs'
import { isIP, isIPv6, Socket } from 'node:net'
import { bypassMark } from '#core/doors/mesh-bypass.ts'
import { firstSuccess } from '#mesh/connections/first-success.ts'
import type { OpenSocket } from '#mesh/contract.ts'
import { markIfTcp, openMarkedSocket } from '#syscalls/sockets/socket.ts'

/** Time for one address of a name before the next one is tried, too (RFC 8305). */
const headStartMs = 250

/** Returns the addresses of a name. Throws if it has none. */
type Resolve = (name: string) => Promise<readonly string[]>

let isMarking = false
/** Resolves names outside the exit; null: this host uses none. */
let resolveName: Resolve | null = null

/** Marks the new connections of the mesh, if this process may. Without that permission it has no interface, either. */
export function markMeshSockets(): void {
  try {
    closeSync(openMarkedSocket('tcp', false, bypassMark))
    isMarking = true
  } catch {
    isMarking = false
  }
}

/** For an exit: also marks the TCP sockets that this process has, and looks up the names of members with `resolve`. */
export function startBypass(resolve: Resolve): void {
  if (resolveName !== null) return
  isMarking = true
  resolveName = resolve
  for (const fd of readdirSync('/proc/self/fd')) markIfTcp(Number(fd), bypassMark)
}

export function stopBypass(): void {
  resolveName = null
}

/** Returns a socket for a connection of the mesh to an IP address. Throws SyscallError. */
export function meshSocketFor(address: string, options: { readonly signal?: AbortSignal } = {}): Socket {
  if (!isMarking) return new Socket(options)
  return new Socket({ ...options, fd: openMarkedSocket('tcp', isIPv6(address), bypassMark) })
}

/** Returns the function that connects to an address outside the tunnel; null: this process marks no sockets. */
export function bypassTo(host: string, port: number): OpenSocket | null {
  if (!isMarking) return null
  const resolve = resolveName ?? resolveAsUsual
  return async (signal) => {
    const sockets: Socket[] = []
    const open = async (address: string, ended: AbortSignal): Promise<Socket> => {
      const socket = meshSocketFor(address, { signal }).on('error', () => undefined)
      sockets.push(socket)
      await once(socket.connect(port, address), 'connect', { signal: ended })
      return socket
    }
    let winner: Socket | null = null
    try {
      const addresses = isIP(host) === 0 ? await resolve(host) : [host]
      return (winner = await firstSuccess(addresses, open, headStartMs, signal))
    } catch (error: unknown) {
      throw error instanceof AggregateError ? (error.errors[0] as Error) : error
    } finally {
      for (const socket of sockets) if (socket !== winner) socket.destroy()
    }
  }
}

async function resolveAsUsual(name: string): Promise<readonly string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address)
}
