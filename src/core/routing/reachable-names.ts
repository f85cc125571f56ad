/**
 * Chooses the address of each name for one machine. A name has the addresses of its entity's first vNIC. A machine that cannot
 * reach them gets the addresses on a vLAN that it shares with that entity. The addresses behind a NAT with a kind exist only
 * for the machines behind it. Pure.
 */
import { findByName } from '../base/find-by-name.ts'
import { frrPath } from './config-paths.ts'
import { realmsAround, realmsOf } from '../spec/realms.ts'
import { aliasesOf } from '../spec/aliases.ts'
import { entitiesOn } from '../spec/lan-index.ts'
import type { Spec, SpecEntity } from '../spec/spec.ts'
import { isImported } from '../spec/stored-files.ts'
import { isIpv6, selfAssigned, withoutPrefixLength } from '../layout/addresses.ts'
import { type ServiceName, withServiceNames } from './service-names.ts'

export interface NameRow {
  readonly name: string
  readonly ip: string
  /** The NAT behind which the address lies (spec/realms.ts). */
  readonly realm?: string
}

/** The facts of an entity that decide which addresses it reaches, and at which addresses others reach it. */
export interface Endpoint {
  readonly name: string
  readonly aliases: readonly string[]
  readonly isRouter: boolean
  /** It has routes that the topology does not show, so it may reach every address. */
  readonly setsRoutes: boolean
  /** The next hops of its default routes. */
  readonly gateways: readonly string[]
  readonly nics: readonly EndpointNic[]
}

interface EndpointNic {
  readonly lan: string
  /** Without prefix lengths. */
  readonly ips: readonly string[]
  readonly servesDns: boolean
  readonly hasNat: boolean
  /** The realms around its vLAN, the innermost first. Absent: none. */
  readonly realms?: readonly string[]
}

/** Matches `ip route add`, its short forms, and `route add`. */
const routeCommand = /\bip +(?:-\S+ +)*r[oute]* +(?:a|r)|\broute +(?:-\S+ +)*add\b/

/** Returns the entities with several vNICs. Only their names can have another address, and only they connect vLANs. */
export function multihomedOf(spec: Spec): Endpoint[] {
  return spec.entities.filter(({ nics }) => nics.length > 1).map((entity) => endpointOf(entity, spec))
}

function endpointOf(entity: SpecEntity, spec: Pick<Spec, 'entities' | 'lans'>): Endpoint {
  const { name, kind, run, files, routes } = entity
  const isRouter = kind === 'router'
  const hostRunsFrr = !isRouter && files.some(({ path }) => path === frrPath)
  return {
    name,
    aliases: aliasesOf(entity),
    isRouter,
    setsRoutes: routeCommand.test(run) || hostRunsFrr || isImported(entity),
    gateways: routes.filter(({ to }) => to === 'default').map(({ via }) => via),
    nics: entity.nics.map((nic) => ({
      lan: nic.lan,
      ips: [...nic.ips, ...selfAssigned(entity, nic.name)].map(withoutPrefixLength),
      servesDns: findByName(spec.lans, nic.lan)?.services?.dns === name,
      hasNat: entity.nat === nic.lan,
      ...(realmsOf(spec).has(nic.lan) ? { realms: realmsAround(spec, nic.lan) } : {})
    }))
  }
}

/** The rows of /etc/hosts for the machines of one version of a VIOLIN. */
export class ReachableNames {
  /** The rows with the first addresses. */
  readonly rows: readonly NameRow[]
  readonly multihomed: readonly Endpoint[]
  readonly serviceNames: readonly ServiceName[]
  readonly #routers: readonly Endpoint[]
  /** The addresses of routers, each as `LAN ADDRESS`. */
  readonly #routerAddresses: ReadonlySet<string>
  /** The realms around each vLAN that has any. A router is on each such vLAN. */
  readonly #realms: ReadonlyMap<string, readonly string[]>
  /** Results of `#routedLans`, by vLAN and address family. */
  readonly #routed = new Map<string, ReadonlySet<string>>()
  /** Results of `rowsFor`, by the facts on which they depend. */
  readonly #views = new Map<string, readonly NameRow[]>()

  constructor(
    rows: readonly NameRow[],
    multihomed: readonly Endpoint[],
    serviceNames: readonly ServiceName[] = []
  ) {
    this.rows = rows
    this.serviceNames = serviceNames
    this.multihomed = multihomed
    this.#routers = multihomed.filter(({ isRouter }) => isRouter)
    const nics = this.#routers.flatMap((router) => router.nics)
    this.#routerAddresses = new Set(nics.flatMap(({ lan, ips }) => ips.map((ip) => `${lan} ${ip}`)))
    this.#realms = new Map(nics.flatMap(({ lan, realms }) => (realms === undefined ? [] : [[lan, realms]])))
  }

  /** Returns the same list for machines with the same vLANs and routes, so that they can share one file. */
  rowsFor(machine: SpecEntity): readonly NameRow[] {
    const asker = findByName(this.multihomed, machine.name) ?? endpointOf(machine, { entities: [], lans: [] })
    const nics = asker.nics.map((nic) => ({ ...nic, ips: nic.ips.map(isIpv6) }))
    const key = JSON.stringify([asker.isRouter, asker.setsRoutes, asker.gateways, nics])
    const view = this.#views.getOrInsertComputed(key, () => this.#viewOf(asker))
    const { service } = machine.container ?? {}
    if (service === undefined) return view
    const { hosts = [] } = service
    const lans = machine.nics.map(({ lan }) => lan)
    // Through a router, a service also reaches those of other vLANs.
    const isRouted = lans.some((lan) => entitiesOn(this.#routers, lan).length > 0)
    return this.#views.getOrInsertComputed(JSON.stringify([key, hosts]), () =>
      withOwnRows(isRouted ? view : withServiceNames(view, this.serviceNames, lans), hosts)
    )
  }

  #viewOf(asker: Endpoint): readonly NameRow[] {
    const replaced = this.#replacementsFor(asker)
    const isVisible = this.#visibleTo(asker)
    // A DNS server publishes its file. Unless it is a router, its clients may reach fewer vLANs than it does.
    const served = asker.isRouter ? [] : asker.nics.filter(({ servesDns }) => servesDns)
    const ofClients = served.map((nic) =>
      this.#replacementsFor({ ...asker, isRouter: true, setsRoutes: false, nics: [nic] })
    )
    for (const [name, ips] of ofClients.flatMap((client) => [...client])) {
      const own =
        replaced.get(name) ??
        this.rows.filter((row) => row.name === name && isVisible(row.realm)).map(({ ip }) => ip)
      replaced.set(name, [...new Set([...own, ...ips])])
    }
    if (replaced.size === 0 && this.#realms.size === 0) return this.rows
    // The other rows are not copied: each of a thousand machines can have a view of its own.
    const view: NameRow[] = []
    let previous = ''
    for (const row of this.rows) {
      const ips = replaced.get(row.name)
      if (ips === undefined && isVisible(row.realm)) view.push(row)
      else if (ips !== undefined && row.name !== previous)
        view.push(...ips.map((ip) => ({ name: row.name, ip })))
      previous = row.name
    }
    return view
  }

  /** Returns the addresses of the names that must not have their first addresses. */
  #replacementsFor(asker: Endpoint): Map<string, string[]> {
    const replacements = new Map<string, string[]>()
    const replace = ({ name, aliases }: Endpoint, ips: readonly string[]): void => {
      for (const one of [name, ...aliases]) replacements.set(one, [...(replacements.get(one) ?? []), ...ips])
    }
    const isVisible = this.#visibleTo(asker)
    // So the name of a NAT has its outside address for the machines outside.
    for (const target of this.#realms.size === 0 ? [] : this.multihomed) {
      const visible = target.nics.find(({ realms }) => isVisible(realms?.[0]))
      if (visible !== undefined && visible !== target.nics[0]) replace(target, visible.ips)
    }
    for (const target of new Set(asker.nics.flatMap(({ lan }) => entitiesOn(this.multihomed, lan)))) {
      const [first, ...others] = target.nics as readonly [EndpointNic, ...EndpointNic[]]
      if (!isVisible(first.realms?.[0])) continue
      const reached = first.ips.filter((ip) => this.#reaches(asker, target, first.lan, isIpv6(ip)))
      if (reached.length === first.ips.length) continue
      const isUsable = (lan: string, ipv6: boolean): boolean =>
        !hasFamily(reached, ipv6) && asker.nics.some((nic) => nic.lan === lan && hasFamily(nic.ips, ipv6))
      const shared = others
        .map(({ lan, ips }) => ips.filter((ip) => isUsable(lan, isIpv6(ip))))
        .find((ips) => ips.length > 0)
      if (shared !== undefined) replace(target, [...reached, ...shared])
    }
    return replacements
  }

  /** Returns a test whether the addresses of a realm exist for a machine. */
  #visibleTo({ nics }: Endpoint): (realm: string | undefined) => boolean {
    const around = new Set(nics.flatMap(({ lan }) => this.#realms.get(lan) ?? []))
    return (realm) => realm === undefined || around.has(realm)
  }

  /** Returns whether packets can get to the target's address on a vLAN, and its replies can get back. */
  #reaches(asker: Endpoint, target: Endpoint, lan: string, ipv6: boolean): boolean {
    const isTranslated = (): boolean =>
      entitiesOn(this.#routers, lan).some(({ nics }) => nics.some((nic) => nic.lan === lan && nic.hasNat))
    return this.#sourceLans(asker, lan, ipv6).some(
      (source) => this.#sourceLans(target, source, ipv6).length > 0 || isTranslated()
    )
  }

  /** Returns the vLANs from which an entity may send packets to a vLAN; none: it has no route. */
  #sourceLans({ nics, isRouter, setsRoutes, gateways }: Endpoint, to: string, ipv6: boolean): string[] {
    if (nics.some(({ lan }) => lan === to)) return [to]
    const hasGateway = (lan: string): boolean =>
      gateways.some((via) => isIpv6(via) === ipv6 && this.#routerAddresses.has(`${lan} ${via}`))
    // A vNIC without an address can get a default route by DHCP or from a router advertisement.
    const hasRoute = ({ lan, ips }: EndpointNic): boolean =>
      this.#routedLans(to, ipv6).has(lan) && (isRouter || hasGateway(lan) || !hasFamily(ips, ipv6))
    return nics.filter((nic) => setsRoutes || hasRoute(nic)).map(({ lan }) => lan)
  }

  /** Returns the vLANs that routers connect with a vLAN. A router with `routing: none` counts: its user adds the routes. */
  #routedLans(start: string, ipv6: boolean): ReadonlySet<string> {
    const known = this.#routed.get(`${start} ${ipv6}`)
    if (known !== undefined) return known
    const lans = new Set([start])
    // The iteration also visits the vLANs that it adds.
    for (const lan of lans) {
      this.#routed.set(`${lan} ${ipv6}`, lans)
      for (const router of entitiesOn(this.#routers, lan)) {
        const usable = router.nics.filter(({ ips }) => ips.length === 0 || hasFamily(ips, ipv6))
        if (usable.some((nic) => nic.lan === lan)) for (const nic of usable) lans.add(nic.lan)
      }
    }
    return lans
  }
}

/** `own` has rows as `NAME=ADDRESS`, which replace the others of their names. */
function withOwnRows(rows: readonly NameRow[], own: readonly string[]): NameRow[] {
  const added = own.map((row) => row.split('=')).map(([name = '', ip = '']) => ({ name, ip }))
  return [...added, ...rows.filter(({ name }) => findByName(added, name) === undefined)]
}

function hasFamily(ips: readonly string[], ipv6: boolean): boolean {
  return ips.some((ip) => isIpv6(ip) === ipv6)
}
