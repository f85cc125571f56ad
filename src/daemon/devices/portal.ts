/**
 * The portal of one VIOLIN on this host: a network namespace with WireGuard, a name server and the ports of devices
 * (core/doors/portal-rules.ts). The caller runs one operation at a time.
 */
import { closeSync, existsSync } from 'node:fs'
import {
  closePortCommands,
  exitCommands,
  type FamilyCommands,
  openPortCommands,
  portalAddress,
  type PortalPort,
  portalRules,
  portalSysctls,
  portalUsageRules,
  portalUsageTable,
  portMarkRule,
  portName,
  siteRouteCommands,
  tunnelCommands
} from '#core/doors/portal-rules.ts'
import { usageChain } from '#core/doors/forward-rules.ts'
import { overlapsText } from '#core/ip/networks.ts'
import type { Exit } from '#core/networks/exits.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { programPath } from '#process/programs.ts'
import { close } from '#syscalls/libc.ts'
import { inNetworkNamespaceFd, newNetworkNamespace } from '#syscalls/netns.ts'
import { configureInterface, openTap } from '#syscalls/tap.ts'
import { type DnsServerOptions, startDnsServer } from '../dns/server.ts'
import { hasConnections } from '../doors/connections.ts'
import { deleteInterface } from '../doors/attached.ts'
import { type DoorPlan, txQueueLength } from '../doors/door.ts'
import { countedBytes, deleteTableCommands, nft, runIn, setSysctl } from '../doors/tools.ts'
import { WireGuard, type WireGuardPlan } from './wireguard.ts'

export type PortalPlan = Omit<WireGuardPlan, 'namespace'> & Pick<DnsServerOptions, 'sourcesFor'>

interface OpenPort extends PortalPort {
  exit: Exit | null
  siteRoutes: readonly SpecRoute[]
}

export class Portal {
  readonly wireguard: WireGuard
  readonly #tunnel: string
  readonly #namespace: number
  readonly #cleanup: AsyncDisposableStack
  /** By the name of the device. */
  readonly #ports = new Map<string, OpenPort>()
  /** The addresses of each peer, by its key. */
  readonly #peers = new Map<string, readonly string[]>()
  /** The last name of each address. */
  readonly #names = new Map<string, string>()
  #countedSubnets: readonly string[] = []

  private constructor(
    tunnel: string,
    namespace: number,
    wireguard: WireGuard,
    cleanup: AsyncDisposableStack
  ) {
    this.#tunnel = tunnel
    this.#namespace = namespace
    this.wireguard = wireguard
    this.#cleanup = cleanup
  }

  /** Resolves when the portal listens. Throws ViolinError, SyscallError. */
  static async open({ sourcesFor, ...plan }: PortalPlan): Promise<Portal> {
    await using cleanup = new AsyncDisposableStack()
    const namespace = cleanup.adopt(newNetworkNamespace(), closeSync)
    for (const [name, value] of portalSysctls) setSysctl(name, value, namespace)
    await nft(portalRules(plan.name), namespace)
    const wireguard = cleanup.adopt(await WireGuard.create({ ...plan, namespace }), (one) => one.close())
    await configure(tunnelCommands(plan.name), namespace)
    const names = await startDnsServer({ address: portalAddress, port: 53, namespace, sourcesFor })
    cleanup.defer(() => names.close())
    await wireguard.waitListening()
    return new Portal(plan.name, namespace, wireguard, cleanup.move())
  }

  hasPort(device: string): boolean {
    return this.#ports.has(device)
  }

  /** Admits exactly these keys, each with its addresses. Throws ViolinError. */
  async setPeers(
    wanted: ReadonlyMap<string, readonly string[]>,
    lastEndpoints: Readonly<Record<string, string>>
  ): Promise<void> {
    for (const key of this.#peers.keys()) {
      if (wanted.has(key)) continue
      await this.wireguard.removePeer(key)
      this.#peers.delete(key)
    }
    for (const [key, addresses] of wanted) {
      if (isDeepEqual(this.#peers.get(key), addresses)) continue
      await this.wireguard.setPeer(key, addresses, this.#peers.has(key) ? null : (lastEndpoints[key] ?? null))
      this.#peers.set(key, addresses)
    }
  }

  /** Opens the port of a device, and returns the descriptor of its TAP. Throws ViolinError, SyscallError. */
  async openPort({ entity, lan, mac, mtu, offload }: DoorPlan): Promise<number> {
    const used = new Set(Array.from(this.#ports.values(), (port) => port.number))
    let number = 1
    while (used.has(number)) number++
    const port = { number, entity, lan, exit: null, siteRoutes: [] }
    const name = portName(port)
    const tap = inNetworkNamespaceFd(this.#namespace, () => openTap(name, { offload }))
    this.#ports.set(entity.name, port)
    try {
      inNetworkNamespaceFd(this.#namespace, () => configureInterface(name, { mac, mtu, txQueueLength }))
      // By default, the kernel delays answers for others by up to 0.8 s.
      setSysctl(`ipv4/neigh/${name}/proxy_delay`, '0', this.#namespace)
      await nft([portMarkRule(port)], this.#namespace)
      await configure(openPortCommands(this.#tunnel, port), this.#namespace)
      return tap
    } catch (error: unknown) {
      close(tap)
      await this.closePort(entity.name)
      throw error
    }
  }

  /** Sets the exit of a device whose port is open. Throws ViolinError. */
  async setExit(device: string, exit: Exit | null): Promise<void> {
    const port = this.#ports.get(device)
    if (port === undefined || isDeepEqual(port.exit, exit)) return
    await configure(exitCommands(port, exit), this.#namespace)
    port.exit = exit
  }

  /** Gives all open ports these routes to the LANs of sites. Throws ViolinError. */
  async setSiteRoutes(offered: readonly SpecRoute[]): Promise<void> {
    for (const port of this.#ports.values()) {
      const routes = offered.filter(({ via }) => overlapsText(via, port.lan.subnet ?? ''))
      if (isDeepEqual(port.siteRoutes, routes)) continue
      await configure(siteRouteCommands(port, port.siteRoutes, routes), this.#namespace)
      port.siteRoutes = routes
    }
  }

  /** Sets the subnets whose traffic {@link bytes} counts. Throws ViolinError. */
  async countTraffic(subnets: readonly string[]): Promise<void> {
    if (isDeepEqual(this.#countedSubnets, subnets)) return
    await nft([...deleteTableCommands(portalUsageTable), ...portalUsageRules(subnets)], this.#namespace)
    this.#countedSubnets = subnets
  }

  /** Never rejects. */
  bytes(): Promise<number> {
    return countedBytes(portalUsageTable, usageChain, this.#namespace)
  }

  /** Returns whether a device has a connection with a subnet of {@link countTraffic}. Never rejects. */
  hasConnections(subnet: string): Promise<boolean> {
    return hasConnections(subnet, () => true, this.#namespace)
  }

  /** Clears the neighbour caches if an address has passed to another name, from which its MAC is derived. Throws ViolinError. */
  async setNames(rows: readonly { readonly name: string; readonly ip: string }[]): Promise<void> {
    const isStale = rows.some(({ name, ip }) => (this.#names.get(ip) ?? name) !== name)
    const flush = ['neighbour flush nud all']
    if (isStale) await configure({ ipv4: flush, ipv6: flush }, this.#namespace)
    for (const { name, ip } of rows) this.#names.set(ip, name)
  }

  /** Removes the TAP of a device, even if the slice has it open. */
  async closePort(device: string): Promise<void> {
    const port = this.#ports.get(device)
    if (port === undefined) return
    this.#ports.delete(device)
    await deleteInterface(portName(port), this.#namespace)
    // A port that failed to open lacks some of its rules.
    await configure(closePortCommands(this.#tunnel, port), this.#namespace).catch(() => undefined)
  }

  async close(): Promise<void> {
    for (const port of this.#ports.values()) await deleteInterface(portName(port), this.#namespace)
    this.#ports.clear()
    await this.#cleanup.disposeAsync()
  }
}

/** Runs all commands, even after one failed. Omits those of IPv6 on a kernel without it. Throws ViolinError. */
async function configure({ ipv4, ipv6 }: FamilyCommands, namespace: number): Promise<void> {
  const batch = async (family: string, commands: readonly string[]): Promise<void> => {
    if (commands.length > 0)
      await runIn(namespace, [programPath('ip'), family, '-force', '-batch', '-'], `${commands.join('\n')}\n`)
  }
  await batch('-4', ipv4).finally(() => batch('-6', existsSync('/proc/sys/net/ipv6') ? ipv6 : []))
}
