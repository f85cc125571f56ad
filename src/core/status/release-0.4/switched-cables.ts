import type { Problem } from '../vswitch-problems.ts'

/** Describes the cables of a VIOLIN with hosts that lack wires. */
export function switchedCablesProblem(hosts: readonly string[]): Problem {
  return {
    what: `its cables are switched vLANs, and paths add to their delays, because of release 0.4.0 on ${hosts.join(', ')}`,
    remedy: 'upgrade there, and then restart the VIOLINs with cables: `violin down`, `violin up`'
  }
}
