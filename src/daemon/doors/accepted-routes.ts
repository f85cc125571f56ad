/** Installs the routes that this host accepts from the other members of a network. */
import * as z from 'zod'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { ownRoutes } from './attached.ts'
import { ip, ipJson } from './tools.ts'

/** Protocol number that marks these routes in the kernel (rtnetlink(7)). It is above the numbers of routing daemons. */
const protocol = '218'
const routeRows = z.array(z.object({ dst: z.string(), gateway: z.string().optional() }))

/**
 * Replaces the accepted routes of an interface by `desired`, except those that overlap with other routes of this host.
 * Throws ViolinError.
 */
export async function setAcceptedRoutes(device: string, desired: readonly SpecRoute[]): Promise<void> {
  const present = routeRows.parse(await ipJson('-4', 'route', 'show', 'dev', device, 'proto', protocol))
  const others = (await ownRoutes('-4')).flatMap(({ to, dev }) => {
    const network = dev === device ? null : parseNetwork(to)
    return network === null ? [] : [network]
  })
  const usable = desired.filter(({ to }) => {
    const network = parseNetwork(to)
    return network !== null && !others.some((one) => overlaps(one, network))
  })
  const includesRoute = (routes: readonly SpecRoute[], to: string, via: string | undefined): boolean =>
    routes.some((one) => one.to === to && one.via === via)
  const presentRoutes = present.map(({ dst, gateway = '' }) => ({ to: dst, via: gateway }))
  const commands = [
    ...presentRoutes
      .filter(({ to, via }) => !includesRoute(usable, to, via))
      .map(({ to, via }) => `route del ${to} via ${via} dev ${device} proto ${protocol}`),
    ...usable
      .filter(({ to, via }) => !includesRoute(presentRoutes, to, via))
      .map(({ to, via }) => `route replace ${to} via ${via} dev ${device} proto ${protocol}`)
  ]
  if (commands.length > 0) await ip(commands)
}
