/** Reproduces the default gateway that release 0.2.0 chose for an imported vLAN (see script.ts). */
import { formatIpv4 } from '#core/ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '#core/ip/ipv6.ts'
import { noGateway } from '#core/spec/spec.ts'
import type { Node } from '../node.ts'
import type { Networks } from '../network/numbering.ts'
import { portNetwork } from '../network/real-network.ts'
import { rewrittenLines } from './script.ts'

/**
 * Returns the `gateway:` of a vLAN: the router that most hosts use. Returns `none` if a host defines routes, but lacks
 * a default route for IPv4 or IPv6 although the vLAN has this family. Undefined: the topology needs no `gateway:`.
 */
export function chooseGateway(
  network: string,
  nodes: readonly Node[],
  { subnets, prefixes }: Networks
): string | undefined {
  const onNetwork = nodes.filter(({ nics }) => nics.some((nic) => nic.network === network))
  const routers = onNetwork.filter(({ kind }) => kind === 'router')
  const hosts = onNetwork.filter(({ kind }) => kind === 'host')
  if (routers.length === 0 || hosts.length === 0) return undefined
  if (network === portNetwork) return noGateway
  const addresses = routers.map((router) => addressesOn(router, network))
  const usesGateway = (host: Node, gatewayAddresses: readonly string[]): boolean =>
    defaultRoutes(host).some((via) => gatewayAddresses.includes(via))
  const hasAllDefaults = (host: Node): boolean =>
    [...(subnets.has(network) ? [false] : []), ...(prefixes.has(network) ? [true] : [])].every((isIpv6) =>
      usesGateway(
        host,
        addresses.flat().filter((address) => address.includes(':') === isIpv6)
      )
    )
  if (!hosts.every((host) => !host.foreign.definesRoutes || hasAllDefaults(host))) return noGateway
  if (routers.length === 1) return undefined
  const votes = addresses.map(
    (gatewayAddresses) => hosts.filter((host) => usesGateway(host, gatewayAddresses)).length
  )
  return routers[votes.indexOf(Math.max(...votes))]?.name
}

function addressesOn({ nics, addresses, ipv6 }: Node, network: string): string[] {
  return nics
    .filter((nic) => nic.network === network)
    .flatMap(({ foreign }) => {
      const [v4, v6] = [addresses.get(foreign), ipv6.get(foreign)]
      return [
        ...(v4 === undefined ? [] : [formatIpv4(v4.ip)]),
        ...(v6 === undefined ? [] : [formatIpv6(v6.ip)])
      ]
    })
}

/** Returns the next hops of the unconditional default routes in a node's script. */
function defaultRoutes(node: Node): string[] {
  return rewrittenLines(node).flatMap((text) => {
    const via = /^ip (?:-[46] )?route replace default via (\S+)(?: dev \S+)?\s*$/.exec(text)?.[1]
    if (via === undefined) return []
    const ipv6 = parseIpv6(via)
    return [ipv6 === null ? via : formatIpv6(ipv6)]
  })
}
