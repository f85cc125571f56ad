/**
 * Gives systemd-resolved the name server and the domains of an interface (split DNS). It forgets them by itself when the
 * interface is removed.
 */
import { readFileSync, statSync } from 'node:fs'
import { ViolinError } from '#core/base/errors.ts'
import { readOrEmpty } from '#process/files/read.ts'
import { programPath } from '#process/programs.ts'
import { run } from '#process/spawn.ts'
import { nameServersIn } from './forwarder.ts'

const folder = '/run/systemd/resolve'
/** Created at each start of systemd-resolved, and left behind at its end. */
const socketPath = `${folder}/io.systemd.Resolve`
/** The column `Flags` of a listening socket: __SO_ACCEPTCON. */
const listeningFlags = '00010000'
const commandMs = 10_000

export interface LinkDns {
  /** Addresses, with a port unless it is 53. */
  readonly servers: readonly string[]
  /** Also the search domain. */
  readonly domain: string
  /** Further domains whose queries the servers get. */
  readonly others: readonly string[]
  /** Whether the servers also get the queries for which no other interface has a domain. */
  readonly isForAllNames: boolean
}

/** Returns a text that changes when systemd-resolved starts, and when any program changes its settings of an interface. */
export function resolvedStamp(index: number): string {
  const changedAt = (path: string): number | undefined => statSync(path, { throwIfNoEntry: false })?.ctimeMs
  try {
    return `${changedAt(socketPath)} ${changedAt(`${folder}/netif/${index}`)}`
  } catch {
    return 'unreadable'
  }
}

/**
 * Returns whether systemd-resolved runs in the network namespace of this daemon. That of another namespace, as with `violin
 * lab`, would apply the settings to its own interface of the same number.
 */
export function isResolvedHere(): boolean {
  return hasListener(readFileSync('/proc/self/net/unix', 'latin1'), socketPath)
}

/**
 * Returns whether a table of /proc/net/unix has a listening socket with this path. The table also lists, under the same
 * path, the connections of local clients to a listener in another namespace.
 */
export function hasListener(table: string, path: string): boolean {
  return table.split('\n').some((row) => row.endsWith(` ${path}`) && row.split(' ')[3] === listeningFlags)
}

/** Returns the name servers that systemd-resolved asks for most names. */
export function serversBehindResolved(): readonly string[] {
  const text = readOrEmpty(`${folder}/resolv.conf`)
  return /^nameserver/m.test(text) ? nameServersIn(text) : []
}

/** Throws ViolinError. */
export async function setLinkDns(
  index: number,
  { servers, domain, others, isForAllNames }: LinkDns
): Promise<void> {
  // The servers come last: until then, the interface would count as a default route for queries.
  await resolvectl('default-route', index, isForAllNames ? 'yes' : 'no')
  const routed = [...others, ...(isForAllNames ? ['.'] : [])]
  await resolvectl('domain', index, domain, ...routed.map((one) => `~${one}`))
  // The zone is not signed, its server has no TLS, and no member may answer for the names of this host's LAN.
  for (const feature of ['dnssec', 'dnsovertls', 'llmnr', 'mdns']) await resolvectl(feature, index, 'no')
  await resolvectl('dns', index, ...servers)
}

/** Throws ViolinError. */
export function revertLinkDns(index: number): Promise<void> {
  return resolvectl('revert', index)
}

async function resolvectl(verb: string, index: number, ...values: readonly string[]): Promise<void> {
  const program = programPath('resolvectl')
  await run(program, [verb, String(index), ...values], { timeoutMs: commandMs }).catch((error: unknown) => {
    const reason = (error as { stderr?: string }).stderr?.trim().split('\n')[0] || 'no answer'
    throw new ViolinError('internal', `resolvectl ${verb}: ${reason}`, 'see `resolvectl status`')
  })
}
