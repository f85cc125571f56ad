/**
 * Attaches this host itself to a vLAN, with a TAP in its own network stack, an address and routes to the other vLANs.
 * A member of a private network gets such routes only as accepted ones (accepted-routes.ts).
 */
import * as z from 'zod'
import { usesDhcp } from '#core/layout/doors.ts'
import { offeredRoutes } from '#core/layout/networks.ts'
import { exitTableOf } from '#core/doors/exit-rules.ts'
import { forwardTableOf } from '#core/doors/forward-rules.ts'
import { attachedPrefix } from '#core/doors/interface-names.ts'
import { removeRulesCommands } from '#core/doors/route-table.ts'
import { attachedRules, memberInputRules } from '#core/doors/jetway-rules.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { type Network, overlaps, parseNetwork } from '#core/ip/networks.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecEntity, SpecLan, SpecRoute } from '#core/spec/spec.ts'
import { openPipe } from '#syscalls/files/pipe.ts'
import { close } from '#syscalls/libc.ts'
import { isIpv6Off } from '#syscalls/sockets/interfaces.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { type AdoptedDoor, type Door, type DoorPlan, txQueueLength } from './door.ts'
import { DhcpClient } from './dhcp-client.ts'
import { Lease } from './lease.ts'
import { hasOtherMac, isUpWith, watchAddresses } from './own-addresses.ts'
import { OwnedTable } from './owned-table.ts'
import { deleteTableCommands, ip, ipJson, setSysctl } from './tools.ts'

type AttachedPlan = Pick<
  DoorPlan,
  'entity' | 'lan' | 'device' | 'mac' | 'reach' | 'ownPorts' | 'leaseKey' | 'onBlocked'
>

/** Networks that every interface has. */
const commonNetworks: ReadonlySet<string> = new Set(['fe80::/64', 'ff00::/8', '224.0.0.0/4'])
const routeRows = z.array(
  z.object({
    dst: z.string(),
    dev: z.string().optional(),
    gateway: z.string().optional(),
    table: z.string().optional()
  })
)

interface OwnRoute extends SpecRoute {
  readonly dev: string
  /** Absent: the main table. */
  readonly table: string | undefined
  /** It leads to a gateway, and a route to a part of it takes precedence, as over the default route. */
  readonly isSummary: boolean
}

/** Returns the networks to which this host has routes, apart from the default one. Throws ViolinError. */
export async function ownRoutes(family: '-4' | '-6'): Promise<readonly OwnRoute[]> {
  const rows = routeRows.parse(await ipJson(family, 'route', 'show', 'table', 'all'))
  return rows.flatMap(({ dst: to, dev = '', gateway: via = '', table }) => {
    // An accepted route yields to every narrower route of this host.
    const isSummary = via !== '' && (table === undefined || dev.startsWith(attachedPrefix))
    return to === 'default' ? [] : [{ to, via, dev, table, isSummary }]
  })
}

/** Returns the next hop of this host's default route for IPv4, or else its interface; null: it has none. Throws ViolinError. */
export async function defaultGateway(): Promise<string | null> {
  const [route] = routeRows.parse(await ipJson('-4', 'route', 'show', 'default'))
  return route?.gateway ?? route?.dev ?? null
}

/** Returns the routes through an interface, without those that every interface has. Throws ViolinError. */
export async function routesThrough(device: string): Promise<readonly OwnRoute[]> {
  const routes = await Promise.all([ownRoutes('-4'), ownRoutes('-6')])
  return routes
    .flat()
    .filter(({ to, dev, table }) => dev === device && table !== 'local' && !commonNetworks.has(to))
}

/** Returns a function that finds a route of this host that overlaps with a network. */
async function ownRouteFinder(
  ignoresSummaries = false,
  ignoredDevice?: string
): Promise<(cidr: string) => OwnRoute | undefined> {
  const routes = await Promise.all([ownRoutes('-4'), ownRoutes('-6')])
  const ownNetworks = routes.flat().flatMap((route) => {
    const network =
      commonNetworks.has(route.to) || route.dev === ignoredDevice ? null : parseNetwork(route.to)
    return network === null ? [] : [{ ...route, network }]
  })
  return (cidr) => {
    const network = parseNetwork(cidr)
    const size = ({ first, last }: Network): bigint => last - first
    return ownNetworks.find(
      (one) =>
        network !== null &&
        overlaps(one.network, network) &&
        !(ignoresSummaries && one.isSummary && size(one.network) > size(network))
    )
  }
}

/**
 * Throws ViolinError `refused` if a vLAN overlaps with a route of this host, because this host then already uses the
 * vLAN's addresses for another network. A private network may lie within a wider route to a gateway. Routes through
 * `ownDevice` do not count.
 */
export async function assertNoOverlap(
  lan: Pick<SpecLan, 'name' | 'subnet' | 'ipv6'>,
  isPrivateNetwork = false,
  ownDevice?: string
): Promise<void> {
  const findRoute = await ownRouteFinder(isPrivateNetwork, ownDevice)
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

/** Creates the interface and its rules; the keeper inherits the given descriptors. Throws ViolinError, SyscallError. */
async function createInterface(
  plan: DoorPlan,
  routes: readonly SpecRoute[],
  inherited: readonly number[] = []
): Promise<{ readonly tap: number; readonly table: OwnedTable }> {
  const { entity, device, mac, mtu, offload, leaseKey } = plan
  const ips = leaseKey === null ? addressesOf(entity) : memberAddresses(entity)
  const rules = rulesOf(plan)
  const table = await OwnedTable.open({
    table: `inet ${tableOf(device)}`,
    rules,
    device,
    sources: [],
    cleanup: leaseKey === null ? [] : removeRulesCommands(device),
    inherited
  })
  let tap: number | null = null
  try {
    // The filters of a former interface with this name would open the new one (marking-table.ts).
    await table.load([forwardTableOf(device), exitTableOf(device)].flatMap(deleteTableCommands))
    tap = openTap(device, { offload })
    configureInterface(device, { mac, mtu, txQueueLength })
    await enableInterface(device, ips, routes)
    return { tap, table }
  } catch (error: unknown) {
    if (tap !== null) close(tap)
    await table.close()
    throw error
  }
}

/** Throws ViolinError. */
async function enableInterface(
  device: string,
  ips: readonly string[],
  routes: readonly SpecRoute[]
): Promise<void> {
  const hasIpv6 = ips.some(isIpv6)
  isolateInterface(device, hasIpv6)
  await ip([
    // `nodad`: the check for duplicate addresses is not necessary, because the owner assigned the address to this
    // host.
    ...ips.map((address) => `address replace ${address} dev ${device}${isIpv6(address) ? ' nodad' : ''}`),
    `link set ${device} up`,
    ...routes.filter(({ via }) => hasIpv6 || !isIpv6(via)).map(routeCommand(device))
  ])
}

/** Opens the attachment. Throws ViolinError, SyscallError. */
export async function openAttached(plan: DoorPlan): Promise<Door> {
  const { entity, lan, device, folder, leaseKey, onAddresses: reportAddresses } = plan
  if (leaseKey !== null) await assertNoOverlap(lan, true)
  const routes = leaseKey === null ? await usableRoutes(entity, lan) : []
  const ips = addressesOf(entity)
  const hasDhcp = usesDhcp(entity, [lan])
  // Without a daemon, nothing would remove an address of DHCP when it expires.
  if (leaseKey !== null && !hasDhcp) return openLeased(plan, leaseKey)
  const { tap, table } = await createInterface(
    plan,
    routes.filter(({ via }) => isIpv6(via) || !hasDhcp)
  )
  const watch = watchAddresses(device, () => ips.filter((one) => !isIpv6(one)), plan.onBlocked)
  const { broken } = table.asDoor()
  const door = { tap, device, broken, close: () => watch.close().then(() => table.close()) }
  if (!hasDhcp) return { ...door, ...describe(device, ips) }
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
  const client = new DhcpClient({ device, name: entity.name, subnet, folder, onAddress })
  const clientEnded = client.ended.then(() => 'the DHCP client exited')
  const text = `waiting for a DHCP address on ${lan.name} (${device})`
  return {
    ...door,
    text,
    addresses,
    broken: Promise.race([door.broken, clientEnded]),
    close: () => client.close().then(door.close)
  }
}

async function openLeased(plan: DoorPlan, key: string): Promise<Door> {
  const { folder, device } = plan
  await using undo = new AsyncDisposableStack()
  const pipe = openPipe()
  undo.adopt(pipe.read, close)
  const { tap, table } = await createInterface(plan, [], [pipe.write]).finally(() => close(pipe.write))
  undo.defer(() => table.close())
  undo.adopt(tap, close)
  const lease = await Lease.start({ key, rules: rulesOf(plan), folder, device, table })
  undo.move()
  return { ...leasedDoor(plan, lease), tap, leasePipe: pipe.read }
}

/** Returns the attachment that an earlier daemon opened; null: it differs from the plan, and must be closed. */
export async function adoptAttached(plan: AttachedPlan, lease: Lease): Promise<AdoptedDoor | null> {
  const isIntact = await isUpWith(plan.device, memberAddresses(plan.entity))
  return isIntact && isDeepEqual(lease.rules, rulesOf(plan)) ? leasedDoor(plan, lease) : null
}

function leasedDoor(plan: AttachedPlan, lease: Lease): AdoptedDoor {
  const wanted = (): readonly string[] => memberAddresses(plan.entity)
  const watch = watchAddresses(plan.device, wanted, plan.onBlocked, () => memberProblem(plan))
  return {
    ...describe(plan.device, wanted()),
    device: plan.device,
    // The slice notices the loss of the TAP or the lease, and requests the door again.
    broken: new Promise(() => undefined),
    close: () => watch.close().then(() => lease.end()),
    async restore() {
      const { device, mac } = plan
      const ips = wanted()
      if ((await hasOtherMac(device, mac)) && lease.isHeld) await ip([`link set ${device} address ${mac}`])
      if (!(await isUpWith(device, ips)) && lease.isHeld) await enableInterface(device, ips, [])
      if (lease.isHeld) await restoreSubnetRoute(plan)
      await watch.check()
    },
    release: () => watch.close().then(() => lease.release())
  }
}

/** Returns why the interface of a private network loses packets although it has its addresses; empty: it loses none. */
async function memberProblem(plan: AttachedPlan): Promise<string> {
  if (await hasOtherMac(plan.device, plan.mac))
    return `another program changed the MAC address of ${plan.device}`
  const clash = await clashOf(plan)
  if (clash !== '' || !(await lacksSubnetRoute(plan))) return clash
  return `another program removed the route of ${plan.device} to ${plan.lan.subnet}`
}

function clashOf({ lan, device }: AttachedPlan): Promise<string> {
  return assertNoOverlap(lan, true, device).then(
    () => '',
    (error: unknown) => (errorData(error).code === 'refused' ? errorData(error).message : '')
  )
}

/** Returns false also for an interface that is gone, which has no local routes either. */
async function lacksSubnetRoute({ lan: { subnet }, device }: AttachedPlan): Promise<boolean> {
  const routes = (await ownRoutes('-4')).filter(({ dev }) => dev === device)
  return subnet !== undefined && routes.length > 0 && !routes.some(({ to }) => to === subnet)
}

/** Adds the route again that a clashing one has replaced, once that is gone. Throws ViolinError. */
async function restoreSubnetRoute(plan: AttachedPlan): Promise<void> {
  if (!(await lacksSubnetRoute(plan)) || (await clashOf(plan)) !== '') return
  await ip([`route replace ${plan.lan.subnet} dev ${plan.device} proto kernel scope link`])
}

function describe(device: string, ips: readonly string[]): Pick<Door, 'text' | 'addresses'> {
  return { text: `attached as ${ips.join(', ')} (${device})`, addresses: Promise.resolve(ips) }
}

function addressesOf({ nics }: SpecEntity): readonly string[] {
  return nics.flatMap(({ ips }) => ips)
}

/** Returns the addresses of a private network's member. A host with IPv6 disabled may have no firewall for it. */
function memberAddresses(entity: SpecEntity): readonly string[] {
  return addressesOf(entity).filter((address) => !isIpv6(address) || !isIpv6Off())
}

function tableOf(device: string): string {
  return `violin_${device}`
}

function rulesOf({ device, reach, lan, ownPorts, leaseKey }: AttachedPlan): string[] {
  const table = tableOf(device)
  const subnets = [lan.subnet, lan.ipv6].filter((subnet) => subnet !== undefined)
  return [
    ...attachedRules({ table, device, reach, subnet: lan.subnet ?? null, ownPorts }),
    ...(leaseKey === null ? [] : memberInputRules(table, device, [...subnets, ...reach]))
  ]
}

/** Makes the host answer ARP requests only for its address on the vLAN, and accept no routes from the vLAN. */
export function isolateInterface(device: string, hasIpv6: boolean): void {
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
