/** Finds out whether connections use the route to a subnet. */
import { hasOpenConnection } from '#core/networks/tracked-connections.ts'
import { programPath } from '#process/programs.ts'
import { runIn } from './tools.ts'

/**
 * Returns whether a network namespace (default: this host's) has a connection between a subnet and an address for which
 * `isOwn` holds. Returns true if that is unknown, as without conntrack(8).
 */
export async function hasConnections(
  subnet: string,
  isOwn: (address: string) => boolean,
  namespace: number | null = null
): Promise<boolean> {
  try {
    for (const end of ['--orig-src', '--orig-dst'])
      if (hasOpenConnection(await runIn(namespace, [programPath('conntrack'), '-L', end, subnet]), isOwn))
        return true
    return false
  } catch {
    return true
  }
}
