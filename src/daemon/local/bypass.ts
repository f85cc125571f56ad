/** Keeps the mesh's TCP connections out of exits and accepted routes, by a firewall mark on their sockets. */
import { lookup } from 'node:dns/promises'
import { closeSync, readdirSync } from 'node:fs'
import { bypassMark } from '#core/doors/mesh-bypass.ts'
import { markIfTcp, openMarkedSocket } from '#syscalls/sockets/socket.ts'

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

export function isMarkingSockets(): boolean {
  return isMarking
}

/** Returns the addresses of a member's name, which are looked up outside the exit. Throws if it has none. */
export async function resolveMember(name: string): Promise<readonly string[]> {
  if (resolveName !== null) return resolveName(name)
  return (await lookup(name, { all: true })).map(({ address }) => address)
}
