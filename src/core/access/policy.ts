/** The access rules of a private network with the addresses of its ports, as the filter (frame/filter) needs them. */
import type { HostId } from '../base/ids.ts'
import { routerProbeNetwork } from '../networks/routers.ts'
import type { Access } from '../spec/access/words.ts'
import type { Spec, SpecLan } from '../spec/spec.ts'
import { type AddressRange, includesAddress, isPublic, rangesOf } from './addresses.ts'
import { type BoundPort, boundPorts, subnetsOf } from './ports.ts'
import { keysIn, noRule, RuleSet, sitesOf } from './rule-set.ts'

/** Plain data, which the daemon sends to its slice. */
export interface LanAccess<Port = BoundPort> {
  readonly access: Access
  readonly subnets: readonly string[]
  readonly ports: readonly Port[]
}

/** A port whose MAC is a number of 48 bits. Its hosts can have any form of name. */
export interface PolicyPort extends Pick<BoundPort, 'key' | 'addresses' | 'routes' | 'isExit'> {
  readonly mac: number
  readonly hosts: readonly string[]
}

/** Returns the rules of a vLAN; undefined: it has none. */
export function lanAccessOf(spec: Spec, lan: SpecLan): LanAccess | undefined {
  const { access, lans } = spec
  if (access === undefined || lan.name !== lans[0]?.name) return undefined
  const ports = boundPorts(spec).map((port) =>
    port.routes.length === 0 ? port : { ...port, routes: [...port.routes, routerProbeNetwork] }
  )
  return { access, subnets: subnetsOf(spec), ports }
}

/** Returns the candidates for the vSwitch of a vLAN: those of its `members` that the rules trust, or else its own. */
export function trustedCandidates(spec: Spec, lan: SpecLan, members: readonly HostId[]): readonly HostId[] {
  const { access, lans } = spec
  if (access?.vswitch === undefined || lan.name !== lans[0]?.name) return lan.hosts
  return [...new Set(keysIn(access, access.vswitch))].flatMap(
    (key) => members.find((host) => host === key) ?? []
  )
}

interface CompiledPort {
  readonly key: string
  readonly hosts: readonly string[]
  readonly addresses: ReadonlySet<bigint>
  readonly routes: readonly AddressRange[]
  readonly isExit: boolean
}

export class AccessPolicy {
  readonly #rules: RuleSet
  readonly #subnets: readonly AddressRange[]
  readonly #sites: readonly {
    readonly ranges: readonly AddressRange[]
    readonly routers: readonly string[]
  }[]
  readonly #ports = new Map<number, CompiledPort>()
  readonly #keys = new Map<bigint, string>()

  constructor({ access, subnets, ports }: LanAccess<PolicyPort>) {
    this.#rules = new RuleSet(access)
    this.#subnets = rangesOf(subnets)
    this.#sites = sitesOf(access).map(({ subnet, routers }) => ({ ranges: rangesOf([subnet]), routers }))
    for (const { mac, hosts, key, addresses: texts, routes, isExit } of ports) {
      // A member can search for a name with the MAC of another one. It must not gain that member's addresses.
      if (this.#ports.has(mac)) continue
      const addresses = new Set(rangesOf(texts).map(({ first }) => first))
      for (const address of addresses) this.#keys.set(address, key)
      this.#ports.set(mac, { key, hosts, addresses, routes: rangesOf(routes), isExit })
    }
  }

  isOnHost(mac: number, host: string): boolean {
    return this.#ports.get(mac)?.hosts.includes(host) === true
  }

  hasAddress(mac: number, address: bigint): boolean {
    return this.#ports.get(mac)?.addresses.has(address) === true
  }

  leadsTo(mac: number, address: bigint): boolean {
    const port = this.#ports.get(mac)
    if (port === undefined) return false
    if (includesAddress(this.#subnets, address)) return port.addresses.has(address)
    // Any member can offer any route. That must not give it the rights of a site.
    const sites = this.#sites.filter(({ ranges }) => includesAddress(ranges, address))
    if (sites.length > 0 && !sites.some(({ routers }) => routers.includes(port.key))) return false
    return includesAddress(port.routes, address) || (port.isExit && isPublic(address))
  }

  isBroadcast(address: bigint): boolean {
    return this.#subnets.some(({ last }) => last === address) && !this.#keys.has(address)
  }

  firstAddress(mac: number): bigint | undefined {
    return this.#ports.get(mac)?.addresses.values().next().value
  }

  decide(source: bigint, destination: bigint, protocol: number, port: number): number {
    const [from, to] = [source, destination].map((address) =>
      includesAddress(this.#subnets, address) ? this.#keys.get(address) : address
    )
    return from === undefined || to === undefined ? noRule : this.#rules.decide({ from, to, protocol, port })
  }

  allows(rule: number): boolean {
    return this.#rules.allows(rule)
  }
}
