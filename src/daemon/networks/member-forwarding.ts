/** Installs the accepted routes of this host's private networks, and the packet filters for its containers and its site. */
import { forwardRules, type ForwardSide, forwardTableOf } from '#core/doors/forward-rules.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { SpecRoute } from '#core/spec/spec.ts'
import { setAcceptedRoutes } from '../doors/accepted-routes.ts'
import { ownRoutes } from '../doors/attached.ts'
import { containerBridges } from '../doors/container-bridges.ts'
import { monitorNetwork } from '../doors/monitor.ts'
import { deleteTable, hasRules, nft } from '../doors/tools.ts'

export interface ForwardPlan extends Omit<ForwardSide, 'accepted' | 'bridges'> {
  readonly acceptable: readonly SpecRoute[]
  readonly ownPorts: readonly string[]
}

export class MemberForwarding {
  /** What each interface forwards. */
  readonly sides: Map<string, ForwardSide> = new Map()
  readonly #onChange: () => void
  /** The rules of each interface as last loaded; empty: it has no table. */
  readonly #loaded = new Map<string, string>()
  #bridges: readonly string[] = []
  /** Runs while there are routes or containers: systemd-networkd removes foreign routing rules, and Compose adds bridges. */
  #monitor: { close(): void } | null = null
  #isClosed = false

  /** `onChange` asks for another {@link apply}. */
  constructor(onChange: () => void) {
    this.#onChange = onChange
  }

  /** The kernel keeps forwarding until the lease of each interface ends. */
  close(): void {
    this.#isClosed = true
    this.#watch(false)
  }

  /** Notices the first bridge of containers, and a table that `nft flush ruleset` has removed. */
  async check(): Promise<void> {
    if (this.#loaded.size === 0) return
    const intact = await Promise.all(Array.from(this.#loaded.keys(), (device) => this.#isIntact(device)))
    if (!this.#isClosed && (intact.includes(false) || !isDeepEqual(containerBridges(), this.#bridges)))
      this.#onChange()
  }

  /** Makes the host forward for exactly these interfaces. Throws ViolinError. */
  async apply(plans: readonly ForwardPlan[]): Promise<void> {
    const bridges = (this.#bridges = containerBridges())
    this.#watch(!this.#isClosed && plans.some(({ acceptable }) => acceptable.length + bridges.length > 0))
    for (const device of this.#loaded.keys()) {
      if (this.#isClosed || plans.some((plan) => plan.device === device)) continue
      await this.#load(device, '')
      this.#loaded.delete(device)
      this.sides.delete(device)
    }
    for (const plan of plans) {
      const { device, addresses, site, acceptable } = plan
      const containers = acceptable.length === 0 ? [] : await subnetsOn(bridges)
      const sources = [...new Set([...addresses, ...site, ...containers])].filter((one) => !isIpv6(one))
      const accepted = (await setAcceptedRoutes({ ...plan, sources }, acceptable)).map(({ to }) => to)
      const side = { ...plan, accepted, bridges }
      await this.#load(device, forwardRules(side).join('\n'))
      this.sides.set(device, side)
    }
  }

  async #load(device: string, rules: string): Promise<void> {
    if (rules === this.#loaded.get(device) && (await this.#isIntact(device))) return
    await (rules === '' ? deleteTable(forwardTableOf(device)) : nft([rules]))
    this.#loaded.set(device, rules)
  }

  async #isIntact(device: string): Promise<boolean> {
    return this.#loaded.get(device) === '' || (await hasRules(forwardTableOf(device), 'forward'))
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
