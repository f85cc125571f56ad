/**
 * A jetway of mode `nat`: a network namespace with the TAP of the vLAN, and a link from the namespace to this host.
 * Each jetway has its own namespace, and so its own connection table. Therefore, VIOLINs with the same addresses do not
 * conflict. The namespace translates addresses, and the host translates them again.
 *
 *     vLAN ── TAP lan │ namespace: translates │ out ═══ DEVICE │ host: only to the outside │ ── real network
 */
import { readFileSync, closeSync } from 'node:fs'
import * as z from 'zod'
import { isIpv6 } from '#core/layout/addresses.ts'
import { ViolinError } from '#core/base/errors.ts'
import { jetwayPrefix } from '#core/doors/interface-names.ts'
import {
  hostRules,
  hostSideMac,
  namespaceInterfaces,
  namespaceRules,
  hostNetworksCommand,
  type TransitLink,
  transitLink,
  transitPrefixLength,
  maxTransitLinks
} from '#core/doors/jetway-rules.ts'
import { close } from '#syscalls/libc.ts'
import { newNetworkNamespace } from '#syscalls/netns.ts'
import { ownRoutes, deleteInterface } from './attached.ts'
import { combineReasons, type Door, type DoorPlan, openLanTap } from './door.ts'
import { FirewallCheck } from './firewalls/firewall-check.ts'
import { monitoredDoor } from './monitored-door.ts'
import { lostAddressReason, ownAddresses } from './own-addresses.ts'
import { OwnedTable } from './owned-table.ts'
import { ip, ipJson, namespacePath, nft, setSysctl } from './tools.ts'

const defaultRoutes = z.array(z.object({ dev: z.string() }))

/** A door with a network namespace of its own, which is open as long as the door. */
export interface NatDoor extends Door {
  readonly namespace: number
}

export type NatPlan = Pick<
  DoorPlan,
  'device' | 'mac' | 'mtu' | 'offload' | 'reach' | 'firewalls' | 'onBlocked'
> & {
  readonly entity: Pick<DoorPlan['entity'], 'nics' | 'routes'>
}

/**
 * Opens the jetway. Throws ViolinError `refused` if this host has no default route or IP forwarding is disabled;
 * SyscallError.
 */
export async function openNat(plan: NatPlan, randomNumber: number): Promise<NatDoor> {
  const { device, reach } = plan
  await assertForwarding()
  const transit = await freeTransit(randomNumber)
  await deleteInterface(device)
  const name = `violin_${device}`
  const rules = hostRules({ table: name, device, transit, reach })
  const table = await OwnedTable.open({
    table: `inet ${name}`,
    rules,
    device,
    sources: [transit.inner, transit.host]
  })
  const namespace = newNetworkNamespace()
  let tap: number | null = null
  try {
    const updateOwnNetworks = async (): Promise<void> =>
      table.load([
        hostNetworksCommand(
          name,
          (await ownRoutes('-4')).map(({ to }) => to)
        )
      ])
    await updateOwnNetworks()
    tap = await configureNamespace(plan, namespace, transit)
    await configureHostEnd(device, transit)
    const reportFrom = combineReasons(plan.onBlocked, ['address', 'filter'])
    const unwatch = await plan.firewalls.watch(
      { hook: 'forward', what: 'its traffic', from: { device, address: transit.inner }, to: {} },
      reportFrom('filter')
    )
    const checkAddress = async (): Promise<void> =>
      reportFrom('address')(await lostAddressReason(device, [transit.host]))
    const door = natDoor({ tap, device, table, namespace, transit, updateOwnNetworks, checkAddress, unwatch })
    return { ...door, namespace }
  } catch (error: unknown) {
    if (tap !== null) close(tap)
    closeSync(namespace)
    await table.close()
    throw error
  }
}

/**
 * Opens a jetway without a vLAN for a test, and closes it again. Returns why no traffic would pass; empty: traffic
 * would pass. Throws as {@link openNat}.
 */
export async function testNat(): Promise<string> {
  let problem = ''
  await using cleanup = new AsyncDisposableStack()
  // The daemon reports why it cannot probe. That does not stop a jetway.
  const firewalls = cleanup.adopt(new FirewallCheck(() => undefined), (one) => one.close())
  const door = await openNat(
    {
      entity: { nics: [], routes: [] },
      device: `${jetwayPrefix}-${process.pid}`,
      mac: '02:00:5e:00:53:02',
      mtu: 1_500,
      offload: false,
      reach: [],
      firewalls,
      onBlocked: (why) => (problem = why)
    },
    process.pid
  )
  close(door.tap)
  await door.close()
  return problem
}

/** Sets up the namespace and its end of the link to the host; returns the TAP's descriptor. */
async function configureNamespace(plan: NatPlan, namespace: number, transit: TransitLink): Promise<number> {
  const { out } = namespaceInterfaces
  await nft(namespaceRules(), namespace)
  setSysctl('ipv6/conf/default/disable_ipv6', '1', namespace)
  setSysctl('ipv4/ip_forward', '1', namespace)
  const tap = openLanTap(plan, namespace)
  try {
    await ip([
      `link add ${plan.device} address ${hostSideMac(plan.mac)} type veth peer name ${out} netns ${namespacePath(namespace)}`
    ])
    await ip(
      [
        'link set lo up',
        `address add ${transit.inner}/${transitPrefixLength} dev ${out}`,
        `link set ${out} up`,
        `route add default via ${transit.host}`,
        ...lanCommands(plan.entity)
      ],
      namespace
    )
    return tap
  } catch (error: unknown) {
    close(tap)
    throw error
  }
}

/** Returns the commands of `ip` for the TAP of the vLAN. Only IPv4 is translated. */
export function lanCommands({ nics, routes }: NatPlan['entity']): string[] {
  const { lan } = namespaceInterfaces
  const addresses = nics.flatMap(({ ips }) => ips).filter((one) => !isIpv6(one))
  return [
    ...addresses.map((address) => `address add ${address} dev ${lan}`),
    `link set ${lan} up`,
    ...routes.filter(({ via }) => !isIpv6(via)).map(({ to, via }) => `route add ${to} via ${via} dev ${lan}`)
  ]
}

/** Sets up the host's end of the link. */
async function configureHostEnd(device: string, transit: TransitLink): Promise<void> {
  setSysctl(`ipv6/conf/${device}/disable_ipv6`, '1')
  setSysctl(`ipv4/conf/${device}/forwarding`, '1')
  await ip([`address add ${transit.host}/${transitPrefixLength} dev ${device}`, `link set ${device} up`])
}

interface NatParts {
  readonly tap: number
  readonly device: string
  readonly table: OwnedTable
  readonly namespace: number
  readonly transit: TransitLink
  /** Updates the list of this host's own networks. */
  readonly updateOwnNetworks: () => Promise<void>
  readonly checkAddress: () => Promise<void>
  /** Ends the probes of other firewalls. */
  readonly unwatch: () => void
}

function natDoor(parts: NatParts): Door {
  const { tap, device, table, namespace, transit, unwatch } = parts
  const door: Door = {
    tap,
    device,
    text: `NAT to the network of this host, source ${transit.inner}`,
    broken: table.ended.then(() => 'the process that holds its firewall rules exited'),
    async close() {
      unwatch()
      await table.close()
      // Delete the TAP explicitly: the slice may still have it open, which keeps the namespace alive.
      await deleteInterface(namespaceInterfaces.lan, namespace)
      closeSync(namespace)
    }
  }
  return monitoredDoor(door, 'routes', async (isClosed, fail) => {
    await parts.updateOwnNetworks().catch(() => fail('cannot block the networks of this host'))
    if (!isClosed()) await parts.checkAddress()
  })
}

/** Returns the interface of the default route. Throws ViolinError `refused`. */
export async function defaultDevice(): Promise<string> {
  const [route] = defaultRoutes.parse(await ipJson('-4', 'route', 'show', 'default'))
  if (route === undefined)
    throw new ViolinError(
      'refused',
      'this host has no default route',
      'add one: ip route add default via GATEWAY'
    )
  return route.dev
}

export async function assertForwarding(remedy = 'enable it: sysctl -w net.ipv4.ip_forward=1'): Promise<void> {
  const device = await defaultDevice()
  if (readFileSync(`/proc/sys/net/ipv4/conf/${device}/forwarding`, 'latin1').trim() === '1') return
  throw new ViolinError('refused', `IP forwarding is disabled on this host (${device})`, remedy)
}

/** Returns unused addresses for the link between a jetway and this host. Tries candidates from number `randomNumber` on. */
async function freeTransit(randomNumber: number): Promise<TransitLink> {
  const usedAddresses = await ownAddresses()
  for (let offset = 0; offset < maxTransitLinks; offset++) {
    const transit = transitLink(randomNumber + offset)
    if (!usedAddresses.has(transit.host)) return transit
  }
  throw new ViolinError('refused', 'this host has no free link-local address', 'close other jetways')
}
