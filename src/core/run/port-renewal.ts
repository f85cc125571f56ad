/** Decides when a host asks its router again for a port mapping. */

/** RFC 6887, 11.2.1: renewals are at least 4 s apart. */
const minRenewalMs = 4_000
/** A router that restarts forgets its mappings, whatever lifetime it granted. */
const maxRenewalMs = 30 * 60_000
const retryMs = 5 * 60_000

/**
 * Returns the time until the next request, given the remaining lifetime of the mappings. Requests follow at 1/2 of the
 * granted lifetime, and while they fail at 3/4, 7/8 and so on (RFC 6887, 11.2.1).
 */
export function renewalDelayMs(remainingMs: number): number {
  if (remainingMs <= 0) return retryMs
  return Math.min(Math.max(remainingMs / 2, minRenewalMs), maxRenewalMs)
}
