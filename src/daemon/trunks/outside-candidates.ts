/** Adds addresses of a peer's record to the candidates of its trunk: a key share contains only local IPv4 addresses. */
import type { KeyShare } from '#slice/status.ts'

/** Limit of the schema for key shares. */
const maxCandidates = 16

/**
 * Returns a peer's key share with the addresses of its record as further candidates: its IPv6 addresses, which earlier
 * releases reject in a key share, and those that its operator announces, for a host behind a NAT. The router forwards the
 * trunk's port unchanged.
 */
export function withOutsideCandidates(half: KeyShare, addresses: readonly string[]): KeyShare {
  const port = half.candidates[0]?.port
  if (port === undefined) return half
  const knownIps = new Set(half.candidates.map(({ ip }) => ip))
  const published = new Set(addresses.flatMap((address) => ipOf(address) ?? []))
  const added = [...published].filter((ip) => !knownIps.has(ip) && !ip.startsWith('127.') && ip !== '::1')
  const candidates = [...half.candidates, ...added.map((ip) => ({ ip, port }))]
  return { ...half, candidates: candidates.slice(0, maxCandidates) }
}

/** Returns the IP address in a multiaddr; null: it has none, or one that is valid on a single link only. */
export function ipOf(address: string): string | null {
  const ip = /^\/(?:ip4\/([\d.]+)|ip6\/([\da-f:]+))\//i.exec(address)
  return ip?.[1] ?? (/^fe80:/i.test(ip?.[2] ?? '') ? null : (ip?.[2] ?? null))
}
