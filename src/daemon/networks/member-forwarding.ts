/** Installs the accepted routes of this host's private networks, and the packet filters for its containers and its site. */
import { forwardRules, type ForwardSide, forwardTableOf, usageChain } from '#core/doors/forward-rules.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { isWithin } from '#core/networks/joined-subnets.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import {
  besideOwnRoutes,
  contestedRoutes,
  contestedSubnets,
  probeRoutes,
  type RouteCandidate,
  type RouteMove
} from '#core/networks/routers.ts'
import { readRoutes, setAcceptedRoutes } from '../doors/accepted-routes.ts'
import { defaultGateway, ownRoutes } from '../doors/attached.ts'
import { hasConnections } from '../doors/connections.ts'
import { containerBridges } from '../doors/container-bridges.ts'
import { MarkingTable } from '../doors/marking-table.ts'
import { monitorNetwork } from '../doors/monitor.ts'
import { countedBytes } from '../doors/tools.ts'
import type { ReconcileLoop } from '../local/reconcile-loop.ts'
import { chooseRouters, type IsUsed } from './router-choice.ts'
import { type ConfirmDeath, type CountBytes, RouterProbes } from './router-probes.ts'
import { hasLostLan } from './lan-carrier.ts'

/** The steps for an interface, which fail separately. */
export type ForwardStep = `${'routes' | 'filter'} ${string}`
type Steps = Pick<ReconcileLoop<ForwardStep>, 'attempt' | 'setFailure'>
type Routed = Pick<ForwardSide, 'accepted' | 'excepted' | 'probed'>

export interface ForwardPlan extends Omit<ForwardSide, keyof Routed | 'bridges'> {
  /** The IPv4 address of the member. */
  readonly address: string
  readonly acceptable: readonly RouteCandidate[]
  /** The routes that this host has installed last, also on an interface that is gone. */
  readonly lastRoutes: readonly SpecRoute[]
  /** Gets the routes after they are installed, with their moves and those of the portal. Never rejects. */
  readonly onRoutes: (
    routes: readonly SpecRoute[],
    moves: Record<'host' | 'devices', readonly RouteMove[]>
  ) => Promise<void>
  readonly ownPorts: readonly string[]
  /** The portal of this host in the network. Its packets take the trunks of this member, and so share its probes. */
  readonly portal: (OpenPortal & { readonly offers: readonly RouteCandidate[] }) | null
}

export interface OpenPortal {
  readonly bytes: CountBytes
  readonly hasConnections: IsUsed
  /** Returns the routes that its devices have had last, also before a restart. */
  readonly lastRoutes: () => readonly SpecRoute[]
}

/** The routes for the devices of a portal, and the subnets whose traffic the portal must count. */
export interface PortalRoutes {
  readonly routes: readonly SpecRoute[]
  readonly probed: readonly string[]
}

export class MemberForwarding {
  /** What each interface forwards. */
  readonly sides: Map<string, ForwardSide> = new Map()
  /** The accepted routes of each interface, if their packets would otherwise take a default route. */
  readonly diverted: Map<string, { readonly routes: readonly SpecRoute[]; readonly gateway: string }> =
    new Map()
  /** By interface. */
  readonly portals: Map<string, PortalRoutes & { readonly bytes: CountBytes }> = new Map()
  readonly #steps: Steps
  readonly #onChange: () => void
  readonly #confirmDeath: ConfirmDeath
  /** Has an entry for each interface until its table is removed. */
  readonly #probes = new Map<string, RouterProbes>()
  readonly #tables = new Map<string, MarkingTable>()
  #bridges: readonly string[] = []
  /** Runs while there are routes or containers: systemd-networkd removes foreign routing rules, and Compose adds bridges. */
  #monitor: { close(): void } | null = null
  #isClosed = false

  /** `onChange` asks for another {@link apply}. */
  constructor(steps: Steps, onChange: () => void, confirmDeath: ConfirmDeath) {
    this.#steps = steps
    this.#onChange = onChange
    this.#confirmDeath = confirmDeath
  }

  /** The kernel keeps forwarding until the lease of each interface ends. */
  close(): void {
    this.#isClosed = true
    this.#watch(false)
    for (const probes of this.#probes.values()) probes.stop()
  }

  /** Returns whether the router with this address has failed its last probe. */
  hasFailed(device: string, router: string): boolean {
    return this.#probes.get(device)?.historyOf(router)?.forwards === false
  }

  /** Notices traffic to probed routers, the first bridge of containers, a lost LAN, and a table that `nft flush ruleset` has removed. */
  async check(): Promise<void> {
    await Promise.all(Array.from(this.#probes.values(), (probes) => probes.checkUsage()))
    if (this.#tables.size === 0) return
    const intact = await Promise.all(Array.from(this.#tables.values(), (table) => table.isIntact()))
    for (const side of this.sides.values()) intact.push(side.hasLostLan === (await hasLostLan(side.routes)))
    if (!this.#isClosed && (intact.includes(false) || !isDeepEqual(containerBridges(), this.#bridges)))
      this.#onChange()
  }

  /** Makes the host forward for exactly these interfaces. Reports each failure as that of a {@link ForwardStep}. */
  async apply(plans: readonly ForwardPlan[]): Promise<void> {
    const bridges = (this.#bridges = containerBridges())
    this.#watch(
      !this.#isClosed &&
        plans.some(
          ({ acceptable, portal }) => acceptable.length + bridges.length + (portal?.offers.length ?? 0) > 0
        )
    )
    for (const [device, probes] of this.#probes) {
      if (this.#isClosed || plans.some((plan) => plan.device === device)) continue
      probes.stop()
      this.sides.delete(device)
      this.portals.delete(device)
      this.diverted.delete(device)
      this.#steps.setFailure(`routes ${device}`, null)
      await this.#steps.attempt(`filter ${device}`, async () => {
        await this.#load(device, [])
        this.#tables.delete(device)
        this.#probes.delete(device)
      })
    }
    for (const plan of plans) {
      const { device } = plan
      let routed: Routed = { accepted: [], excepted: [], probed: [] }
      await this.#steps.attempt(`routes ${device}`, async () => {
        routed = await this.#setRoutes(plan)
      })
      const side = { ...plan, ...routed, bridges, hasLostLan: await hasLostLan(plan.routes) }
      await this.#steps.attempt(`filter ${device}`, () => this.#load(device, forwardRules(side)))
      this.sides.set(device, side)
    }
  }

  async #setRoutes(plan: ForwardPlan): Promise<Routed> {
    const { device, address, addresses, site, acceptable, portal } = plan
    const probes = this.#probes.getOrInsertComputed(
      device,
      () => new RouterProbes(() => this.#bytes(device), this.#confirmDeath, this.#onChange)
    )
    const containers = acceptable.length === 0 ? [] : await subnetsOn(this.#bridges)
    const sources = [...new Set([...addresses, ...site, ...containers])].filter((one) => !isIpv6(one))
    const { present, local, elsewhere } = await readRoutes(device)
    const { usable, excepted } = besideOwnRoutes(acceptable, local, elsewhere)
    const offers = portal?.offers ?? []
    // The daemon's own connections to a router's LAN address bypass the routes, and so have another source.
    const isUsed: IsUsed = (subnet) => hasConnections(subnet, isWithin([address, ...site]))
    const ofDevices = await chooseRouters(
      offers,
      this.portals.get(device)?.routes ?? portal?.lastRoutes() ?? [],
      probes,
      portal?.hasConnections ?? isUsed
    )
    const ofHost = await chooseRouters(usable, [...present, ...plan.lastRoutes], probes, isUsed)
    const chosen = ofHost.routes
    const contested = [...contestedRoutes(usable), ...contestedRoutes(offers)]
    const forProbes = probeRoutes(contested)
    await setAcceptedRoutes({ ...plan, sources, excepted }, present, [...chosen, ...forProbes])
    if (portal === null) this.portals.delete(device)
    else
      this.portals.set(device, {
        routes: ofDevices.routes,
        probed: contestedSubnets(offers),
        bytes: portal.bytes
      })
    if (!this.#isClosed)
      probes.setPlan({
        source: address,
        contested,
        probeRoutes: forProbes,
        used: [...chosen, ...ofDevices.routes],
        hasDeadRouter: ofHost.hasDeadRouter || ofDevices.hasDeadRouter,
        returns: [...ofHost.returns, ...ofDevices.returns]
      })
    await plan.onRoutes(chosen, { host: ofHost.moves, devices: ofDevices.moves })
    const gateway = chosen.length === 0 ? null : await defaultGateway()
    if (gateway === null) this.diverted.delete(device)
    else this.diverted.set(device, { routes: chosen, gateway })
    return { accepted: chosen.map(({ to }) => to), excepted, probed: contestedSubnets(usable) }
  }

  async #bytes(device: string): Promise<number> {
    const ofDevices = (await this.portals.get(device)?.bytes()) ?? 0
    return ofDevices + (await countedBytes(forwardTableOf(device), usageChain))
  }

  #load(device: string, rules: readonly string[]): Promise<void> {
    const table = this.#tables.getOrInsertComputed(
      device,
      () => new MarkingTable(forwardTableOf(device), device)
    )
    return table.load(rules)
  }

  #watch(isNeeded: boolean): void {
    if (isNeeded === (this.#monitor !== null)) return
    this.#monitor?.close()
    // The next update starts a monitor that has failed.
    const forget = (): void => void (this.#monitor = null)
    this.#monitor = isNeeded ? monitorNetwork('routing', this.#onChange, forget) : null
  }
}

async function subnetsOn(bridges: readonly string[]): Promise<string[]> {
  const routes = bridges.length === 0 ? [] : await ownRoutes('-4')
  return routes.flatMap(({ to, dev, table }) => (table === undefined && bridges.includes(dev) ? to : []))
}
