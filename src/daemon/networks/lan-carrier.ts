/** Finds out whether a subnet router has lost the link to a LAN. Its kernel would still answer probes. */
import * as z from 'zod'
import { containsText } from '#core/ip/networks.ts'
import type { RoutePair } from '#core/networks/mapped-routes.ts'
import { ipJson } from '../doors/tools.ts'

const interfaceRows = z.array(
  z.object({ flags: z.array(z.string()), addr_info: z.array(z.object({ local: z.string() })) })
)

/** Returns whether this host has addresses in a routed subnet, but only on links without a carrier. Never rejects. */
export async function hasLostLan(routes: readonly RoutePair[]): Promise<boolean> {
  if (routes.length === 0) return false
  const rows = interfaceRows.safeParse(await ipJson('-4', 'address', 'show').catch(() => [])).data ?? []
  return routes.some(({ local: subnet }) => {
    const links = rows.filter((row) => row.addr_info.some(({ local }) => containsText(subnet, `${local}/32`)))
    return links.length > 0 && !links.some(({ flags }) => flags.includes('LOWER_UP'))
  })
}
