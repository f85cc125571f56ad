/**
 * Serves vLANs with hosts before release 0.4.0. In a large vLAN these follow only the first three eligible hosts. So no
 * other host may be the vSwitch while one of those lives.
 */
import type { HostKey } from '../base/ids.ts'
import type { ElectionContext } from './context.ts'

/** Returns whether only the candidates of older hosts are eligible now. */
export function reachesOlderCandidate({ self, peers }: ElectionContext, hosts: readonly HostKey[]): boolean {
  return hosts.some((host) => host === self || peers.get(host)?.up === true)
}
