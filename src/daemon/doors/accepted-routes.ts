/** Installs the routes that this host accepts from the other members of a network. */
import {
  acceptedProtocol,
  addRulesCommands,
  removeRulesCommands,
  routeTableOf,
  rulePriorities
} from '#core/doors/route-table.ts'
import { attachedPrefix } from '#core/doors/interface-names.ts'
import { parseNetwork } from '#core/ip/networks.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { ownRoutes } from './attached.ts'
import { ip, loadedRoutingRules } from './tools.ts'

/** This host's side of a private network. */
interface MemberSide {
  readonly device: string
  /** Its IPv4 address there, and the subnets whose packets it forwards. */
  readonly sources: readonly string[]
  /** The subnets within the routes that keep their own routes. */
  readonly excepted: readonly string[]
  /** The ports of this host's daemon and trunks. */
  readonly ownPorts: readonly string[]
}

interface HostRoutes {
  /** The accepted routes of the interface. */
  readonly present: readonly SpecRoute[]
  /** The destinations of the accepted routes of other interfaces. */
  readonly elsewhere: readonly string[]
  /** All other destinations of other interfaces. */
  readonly local: readonly string[]
}

/** Returns the IPv4 routes of this host, from the view of one interface. Throws ViolinError. */
export async function readRoutes(device: string): Promise<HostRoutes> {
  const all = (await ownRoutes('-4')).map(({ to, via, dev, table }) => ({
    // ip(8) prints the route to one address without its prefix length.
    to: to.includes('/') ? to : `${to}/32`,
    via,
    isOwn: dev === device,
    isAccepted: dev.startsWith(attachedPrefix) && table === `${routeTableOf(dev)}`
  }))
  return {
    present: all.filter(({ isOwn, isAccepted }) => isOwn && isAccepted),
    elsewhere: all.filter(({ isOwn, isAccepted }) => !isOwn && isAccepted).map(({ to }) => to),
    local: all.filter(({ isOwn, isAccepted }) => !isOwn && !isAccepted).map(({ to }) => to)
  }
}

/** Replaces the accepted routes of an interface, and restores the rules that another program has removed. Throws ViolinError. */
export async function setAcceptedRoutes(
  { device, sources, excepted, ownPorts }: MemberSide,
  present: readonly SpecRoute[],
  desired: readonly SpecRoute[]
): Promise<void> {
  const table = routeTableOf(device)
  const command =
    (verb: string) =>
    ({ to, via }: SpecRoute): string =>
      `route ${verb} ${to} via ${via} dev ${device} table ${table} proto ${acceptedProtocol}`
  const commands = [
    ...present.filter(({ to }) => !desired.some((one) => one.to === to)).map(command('del')),
    ...desired
      .filter(({ to, via }) => !present.some((one) => one.to === to && one.via === via))
      .map(command('replace'))
  ]
  if (desired.length > 0 || present.length > 0) {
    const rules = desired.length === 0 ? [] : addRulesCommands(device, sources, ownPorts, excepted)
    const loaded = (await loadedRoutingRules('-4', acceptedProtocol)).filter(({ priority }) =>
      rulePriorities(device).includes(priority)
    )
    const isLoaded = (source: string): boolean =>
      loaded.some(({ from }) => isDeepEqual(parseNetwork(from), parseNetwork(source)))
    const isExcepted = (subnet: string): boolean => loaded.some(({ to }) => to === subnet)
    if (loaded.length !== rules.length || !sources.every(isLoaded) || !excepted.every(isExcepted))
      commands.push(...removeRulesCommands(device), ...rules)
  }
  if (commands.length > 0) await ip(commands, null, '-4')
}
