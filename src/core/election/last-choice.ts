/** Keeps the roles away from the hosts that are the last choice for them, as long as other hosts can take these roles. */
import type { HostKey } from '../base/ids.ts'
import type { ActiveTerm } from './active-term.ts'
import type { ElectionContext } from './context.ts'

/** Handovers that a last choice tries with one host. They fail if an edge cannot reach that host, and each keeps hosts awake. */
export const maxReliefAttempts = 3

/** Returns the followers that should have a role instead of a host, in order; none unless that host is a last choice. */
export function betterHosts(
  context: ElectionContext,
  { nearFollowers }: ActiveTerm,
  host: HostKey
): HostKey[] {
  const { lastChoices, candidates } = context
  if (!lastChoices.has(host)) return []
  return candidates.filter(
    (other) =>
      context.rank(other) < context.rank(host) && !lastChoices.has(other) && nearFollowers.includes(other)
  )
}
