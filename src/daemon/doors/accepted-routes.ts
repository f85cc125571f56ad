/** Installs the routes that this host accepts from the other members of a network. */
import {
  acceptedProtocol,
  addRulesCommands,
  removeRulesCommands,
  routeTableOf,
  rulePriorities
} from '#core/doors/route-table.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { ownRoutes } from './attached.ts'
import { ip, loadedRoutingRules } from './tools.ts'

/** This host's side of a private network. */
interface MemberSide {
  readonly device: string
  /** Its IPv4 address there, and the subnets whose packets it forwards. */
  readonly sources: readonly string[]
  /** The ports of this host's daemon and trunks. */
  readonly ownPorts: readonly string[]
}

/**
 * Replaces the accepted routes of an interface by `desired`, except those that overlap with other routes of this host.
 * Restores what another program has removed. Returns the installed routes. Throws ViolinError.
 */
export async function setAcceptedRoutes(
  side: MemberSide,
  desired: readonly SpecRoute[]
): Promise<readonly SpecRoute[]> {
  const { device, sources, ownPorts } = side
  const table = `${routeTableOf(device)}`
  const all = await ownRoutes('-4')
  const present = all.filter((route) => route.dev === device && route.table === table)
  const others = all.flatMap(({ to, dev }) => (dev === device ? [] : (parseNetwork(to) ?? [])))
  const usable = desired.filter(({ to }) => {
    const network = parseNetwork(to)
    return network !== null && !others.some((one) => overlaps(one, network))
  })
  const missingIn =
    (routes: readonly SpecRoute[]) =>
    ({ to, via }: SpecRoute): boolean =>
      // ip(8) prints the route to one address without its prefix length.
      !routes.some((one) => one.via === via && isDeepEqual(parseNetwork(one.to), parseNetwork(to)))
  const command =
    (verb: string) =>
    ({ to, via }: SpecRoute): string =>
      `route ${verb} ${to} via ${via} dev ${device} table ${table} proto ${acceptedProtocol}`
  const commands = [
    ...present.filter(missingIn(usable)).map(command('del')),
    ...usable.filter(missingIn(present)).map(command('replace'))
  ]
  if (usable.length > 0 || present.length > 0) {
    const rules = usable.length === 0 ? [] : addRulesCommands(device, sources, ownPorts)
    const loaded = (await loadedRoutingRules('-4', acceptedProtocol)).filter(({ priority }) =>
      rulePriorities(device).includes(priority)
    )
    const isLoaded = (source: string): boolean =>
      loaded.some(({ from }) => isDeepEqual(parseNetwork(from), parseNetwork(source)))
    if (loaded.length !== rules.length || !sources.every(isLoaded))
      commands.push(...removeRulesCommands(device), ...rules)
  }
  if (commands.length > 0) await ip(commands, null, '-4')
  return usable
}
