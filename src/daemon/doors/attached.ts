/**
 * Attaches this host itself to a vLAN, with a TAP in its own network stack, an address and routes to the other vLANs.
 */
import * as z from 'zod'
import { usesDhcp } from '#core/layout/doors.ts'
import { offeredRoutes } from '#core/layout/networks.ts'
import { attachedRules } from '#core/doors/jetway-rules.ts'
import { ViolinError } from '#core/base/errors.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { overlaps, parseNetwork } from '#core/ip/networks.ts'
import type { SpecEntity, SpecLan, SpecRoute } from '#core/spec/spec.ts'
import { close } from '#syscalls/libc.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { type Door, type DoorPlan, txQueueLength } from './door.ts'
import { DhcpClient } from './dhcp-client.ts'
import { watchAddresses } from './own-addresses.ts'
import { ip, ipJson, OwnedTable, setSysctl } from './tools.ts'

/** Networks that every interface has. */
const commonNetworks: ReadonlySet<string> = new Set(['fe80::/64', 'ff00::/8', '224.0.0.0/4'])
const routeRows = z.array(z.object({ dst: z.string(), dev: z.string().optional() }))

/** Returns the networks to which this host has routes, apart from the default one. Throws ViolinError. */
export async function ownRoutes(
  family: '-4' | '-6'
): Promise<readonly { readonly to: string; readonly dev: string }[]> {
  const rows = routeRows.parse(await ipJson(family, 'route', 'show', 'table', 'all'))
  return rows.flatMap(({ dst, dev }) => (dst === 'default' ? [] : [{ to: dst, dev: dev ?? '' }]))
}

/** Returns a function that finds a route of this host that overlaps with a network. */
async function ownRouteFinder(): Promise<(cidr: string) => { to: string; dev: string } | undefined> {
  const routes = await Promise.all([ownRoutes('-4'), ownRoutes('-6')])
  const ownNetworks = routes.flat().flatMap(({ to, dev }) => {
    const network = commonNetworks.has(to) ? null : parseNetwork(to)
    return network === null ? [] : [{ network, to, dev }]
  })
  return (cidr) => {
    const network = parseNetwork(cidr)
    return network === null ? undefined : ownNetworks.find((one) => overlaps(one.network, network))
  }
}

/**
 * Throws ViolinError `refused` if a vLAN overlaps with a route of this host, because this host then already uses the
 * vLAN's addresses for another network.
 */
export async function assertNoOverlap(lan: Pick<SpecLan, 'name' | 'subnet' | 'ipv6'>): Promise<void> {
  const findRoute = await ownRouteFinder()
  for (const network of [lan.subnet, lan.ipv6]) {
    const conflicting = network === undefined ? undefined : findRoute(network)
    if (conflicting !== undefined)
      throw new ViolinError(
        'refused',
        `${network} of ${lan.name} overlaps the route ${conflicting.to} (${conflicting.dev}) of this host`,
        'change the subnet of the vLAN, or attach another host'
      )
  }
}

/**
 * Returns the routes of an attached entity that do not conflict with routes of this host. Throws as {@link
 * assertNoOverlap}.
 */
export async function usableRoutes(entity: SpecEntity, lan: SpecLan): Promise<SpecEntity['routes']> {
  await assertNoOverlap(lan)
  const findRoute = await ownRouteFinder()
  const offered = offeredRoutes(entity)
  return entity.routes.filter(
    ({ to }) => to !== 'default' && !offered.includes(to) && findRoute(to) === undefined
  )
}

/** Opens the attachment. Throws ViolinError, SyscallError. */
export async function openAttached({
  entity,
  lan,
  device,
  mac,
  mtu,
  offload,
  reach,
  folder,
  ownPorts,
  onBlocked,
  onAddresses: reportAddresses
}: DoorPlan): Promise<Door> {
  const routes = await usableRoutes(entity, lan)
  const ips = entity.nics.flatMap((nic) => nic.ips)
  const hasDhcp = usesDhcp(entity, [lan])
  const name = `violin_${device}`
  const rules = attachedRules({ table: name, device, reach, subnet: lan.subnet ?? null, ownPorts })
  const table = await OwnedTable.open({ table: `inet ${name}`, rules, device, sources: [] })
  let tap: number | null = null
  try {
    tap = openTap(device, { offload })
    configureInterface(device, { mac, mtu, txQueueLength })
    isolateInterface(device, ips.some(isIpv6))
    await ip([
      // `nodad`: the check for duplicate addresses is not necessary, because the owner assigned the address to this
      // host.
      ...ips.map((address) => `address add ${address} dev ${device}${isIpv6(address) ? ' nodad' : ''}`),
      `link set ${device} up`,
      ...routes.filter(({ via }) => isIpv6(via) || !hasDhcp).map(routeCommand(device))
    ])
  } catch (error: unknown) {
    if (tap !== null) close(tap)
    await table.close()
    throw error
  }
  const watch = watchAddresses(device, ips, onBlocked)
  const { broken } = table.asDoor()
  const door = { tap, device, broken, close: () => watch.close().then(() => table.close()) }
  if (!hasDhcp)
    return { ...door, text: `attached as ${ips.join(', ')} (${device})`, addresses: Promise.resolve(ips) }
  const { promise: addresses, resolve: resolveAddresses } = Promise.withResolvers<readonly string[]>()
  const gateways = routes.filter(({ via }) => !isIpv6(via)).map(routeCommand(device))
  const onAddress = async (address: string | null, formerAddress: string | null): Promise<void> => {
    // Remove the former address, which also ends its connections.
    if (formerAddress !== null) await ip([`address delete ${formerAddress} dev ${device}`])
    reportAddresses(address === null ? [] : [address])
    if (address === null) return
    await ip([`address add ${address} dev ${device}`, ...gateways])
    resolveAddresses([address, ...ips])
  }
  const { subnet = '' } = lan
  const lease = new DhcpClient({ device, name: entity.name, subnet, folder, onAddress })
  const clientEnded = lease.ended.then(() => 'the DHCP client exited')
  const text = `waiting for a DHCP address on ${lan.name} (${device})`
  return {
    ...door,
    text,
    addresses,
    broken: Promise.race([door.broken, clientEnded]),
    close: () => lease.close().then(door.close)
  }
}

/** Makes the host answer ARP requests only for its address on the vLAN, and accept no routes from the vLAN. */
function isolateInterface(device: string, hasIpv6: boolean): void {
  for (const [family, name, value] of [
    ['ipv4', 'arp_ignore', '1'],
    ['ipv4', 'arp_announce', '2'],
    ['ipv4', 'accept_redirects', '0'],
    ['ipv6', 'accept_ra', '0'],
    ['ipv6', 'accept_redirects', '0'],
    ['ipv6', 'disable_ipv6', hasIpv6 ? '0' : '1']
  ] as const)
    setSysctl(`${family}/conf/${device}/${name}`, value)
}

function routeCommand(device: string): (route: SpecRoute) => string {
  return ({ to, via }) => `route add ${to} via ${via} dev ${device}`
}

/** Removes an interface if it still exists. */
export async function deleteInterface(device: string, namespace: number | null = null): Promise<void> {
  await ip([`link delete ${device}`], namespace).catch(() => undefined)
}
