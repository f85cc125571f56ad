/** Checks the routing, multicast and service settings of a topology file against the rest of the file. */
import { entitiesOn, lansOf } from '#core/spec/lan-index.ts'
import { driverTraits } from '#core/spec/drivers.ts'
import { isIpv6 } from '#core/layout/addresses.ts'
import { tinyImage } from '#core/spec/image.ts'
import { isHostAddress, parseIpv4, parseSubnet } from '#core/ip/ipv4.ts'
import { isHostAddress6, parseIpv6, parseSubnet6 } from '#core/ip/ipv6.ts'
import { closestMatch, nearestNames } from '#core/base/suggest.ts'
import { type Network, overlaps, parseNetwork, unusableReason } from '#core/ip/networks.ts'
import { lanWithoutIpv6 } from '#core/layout/resolve.ts'
import { firewallPath } from '#core/routing/config-paths.ts'
import { isOutsideOf, lansBehind, realmsAround, realmsOf } from '#core/spec/realms.ts'
import { isProtocol } from '#core/routing/routed-nics.ts'
import {
  noAddress,
  noGateway,
  type Topology,
  type TopologyEntity,
  type TopologyLan
} from '#core/spec/spec.ts'
import type { RoutingRule } from '#core/spec/words.ts'
import { plainAddress } from './networking.ts'
import type { Path, Source } from './yaml/source.ts'

/** Checks the networking settings of all entities and vLANs. Throws ViolinError `topology-invalid`. */
export function checkNetworking(
  source: Source,
  topology: Topology,
  pathOf: (entity: TopologyEntity) => Path
): void {
  checkSubnets(source, topology)
  for (const lan of topology.lans) checkServices(source, topology, lan)
  for (const entity of topology.entities) {
    const path = pathOf(entity)
    const ipv6 = lanWithoutIpv6(entity, topology.lans)
    if (ipv6 !== undefined)
      throw source.errorAt(
        [...path, 'image'],
        `the image ${tinyImage.name} does not support the IPv6 of ${ipv6}`,
        'omit `image:`, or use `image: router`'
      )
    if (
      driverTraits[entity.driver].packetFilter !== 'nftables' &&
      entity.container?.services !== 'none' &&
      entity.files.some((file) => file.path === firewallPath)
    )
      throw source.errorAt(
        [...path, 'firewall'],
        'the kernel of virtual machines has no nftables',
        'use `driver: netns`, or iptables in the `run:` script',
        'key'
      )
    // A router without vNICs forwards nothing, as when its links are yet to be drawn.
    const lacksIpv4 =
      entity.nics.length > 0 && lansOf(topology.lans, entity).every(({ subnet }) => subnet === undefined)
    if (entity.multicast !== undefined && lacksIpv4 && !driverTraits[entity.driver].forwardsIpv6Multicast)
      throw source.errorAt(
        [...path, 'multicast'],
        `${entity.name} has only IPv6, and the kernel of virtual machines forwards no IPv6 multicast`,
        'use `driver: netns`, or add `subnet:` to its vLANs'
      )
    for (const [index, rule] of (entity.rules ?? []).entries())
      checkRule(source, topology, entity, rule, [...path, 'rules', index])
    for (const address of entity.anycast ?? [])
      checkAnycast(source, topology, entity, address, [...path, 'anycast'])
  }
  const { rendezvous } = topology
  const forwarding = topology.entities.flatMap(({ name, multicast }) =>
    multicast === undefined ? [] : [name]
  )
  if (rendezvous !== undefined && !forwarding.includes(rendezvous)) {
    const suggestion = closestMatch(rendezvous, forwarding)
    throw source.errorAt(
      ['rendezvous'],
      `${rendezvous} is not a router with \`multicast:\``,
      suggestion === null
        ? `routers with multicast: ${forwarding.join(', ') || 'none; add `multicast: pim`'}`
        : `did you mean ${suggestion}?`
    )
  }
}

/** Checks the `nat:` of an entity, on which gateways and subnets depend. Throws ViolinError `topology-invalid`. */
export function checkNat(source: Source, topology: Topology, entity: TopologyEntity, path: Path): void {
  const { name, nat, natKind, driver, routing } = entity
  if (nat === undefined) return
  const invalid = (problem: string, remedy: string): Error =>
    source.errorAt([...path, 'nat'], problem, remedy)
  if (!isOnLan(entity, nat)) throw invalid(`${name} is not on ${nat}`, `choose one of ${lanNamesOf(entity)}`)
  if (natKind === undefined) return
  if (natKind === 'full-cone' && driverTraits[driver].packetFilter !== 'nftables')
    throw invalid(
      `a full cone needs nftables, which \`driver: ${driver}\` lacks`,
      `give ${name} \`driver: netns\``
    )
  if (isProtocol(routing))
    throw invalid(
      `\`routing: ${routing}\` would announce the vLANs behind the NAT ${name}`,
      `give ${name} \`routing: static\``
    )
  const behind = lansBehind(entity, topology.entities)
  if (behind.has(nat) || realmsAround(topology, nat).includes(name))
    throw invalid(
      `${nat} is both outside and behind ${name}`,
      'remove the other router that connects its two sides'
    )
  const realms = realmsOf(topology)
  const shared = [...behind].find((lan) => realms.get(lan) !== name)
  if (shared !== undefined)
    throw invalid(
      `${shared} is behind both ${name} and ${realms.get(shared)}`,
      'give each NAT its own vLANs, or write `nat: LAN` without a kind'
    )
}

/** An IPv4 subnet can repeat in realms of which neither surrounds the other, unless a machine is on both vLANs. */
function checkSubnets(source: Source, topology: Topology): void {
  const { lans, entities } = topology
  const realms = realmsOf(topology)
  checkOverlaps(
    source,
    lans.map((lan) => (realms.has(lan.name) ? { ...lan, subnet: undefined } : lan))
  )
  if (realms.size === 0) return
  const byRealm = Map.groupBy(lans, ({ name }) => realms.get(name))
  for (const [lan] of byRealm.values()) {
    const around = [undefined, ...realmsAround(topology, lan?.name ?? '').toReversed()]
    checkOverlaps(
      source,
      around.flatMap((realm) => byRealm.get(realm) ?? [])
    )
  }
  for (const entity of entities)
    checkOverlaps(source, lansOf(lans, entity), `use different addresses, because ${entity.name} is on both`)
}

/** Rejects overlapping networks, because routers could reach an address in only one of the two vLANs. */
function checkOverlaps(
  source: Source,
  lans: readonly { name: string; subnet?: string | undefined; ipv6?: string }[],
  remedy = 'use different addresses for each vLAN'
): void {
  const networks = lans.flatMap(({ name, subnet, ipv6 }) =>
    Object.entries({ subnet, ipv6 }).flatMap(([word, text]) =>
      text === undefined ? [] : [{ name, word, text, network: parseNetwork(text) as Network }]
    )
  )
  // The ranges are sorted, so a range that overlaps any earlier range also overlaps the earlier range that ends last.
  const sorted = networks.toSorted((a, b) => (a.network.first < b.network.first ? -1 : 1))
  for (const isIpv6 of [false, true]) {
    let lastEnding: (typeof networks)[number] | null = null
    for (const current of sorted) {
      if (current.network.isIpv6 !== isIpv6) continue
      if (lastEnding !== null && overlaps(lastEnding.network, current.network)) {
        const [former, later] =
          networks.indexOf(lastEnding) < networks.indexOf(current)
            ? [lastEnding, current]
            : [current, lastEnding]
        throw source.errorAt(
          ['lans', later.name, later.word],
          `${later.text} of ${later.name} and ${former.text} of ${former.name} overlap`,
          remedy
        )
      }
      if (lastEnding === null || current.network.last > lastEnding.network.last) lastEnding = current
    }
  }
}

function checkServices(source: Source, topology: Topology, lan: TopologyLan): void {
  for (const [service, provider] of Object.entries(lan.services ?? {})) {
    const path = ['lans', lan.name, service]
    const onLan = entitiesOn(topology.entities, lan.name)
    const routers = onLan.filter((one) => one.kind === 'router' && !isOutsideOf(one, lan.name))
    const network = service === 'dhcp' ? lan.subnet : service === 'ra' ? lan.ipv6 : ''
    if (network === undefined)
      throw source.errorAt(
        path,
        `${lan.name} has no ${service === 'ra' ? 'IPv6' : 'IPv4'} network`,
        `add \`${service === 'ra' ? 'ipv6' : 'subnet'}:\``,
        'key'
      )
    if (service === 'dhcp' && lan.subnet?.endsWith('/31') === true)
      throw source.errorAt(path, `${lan.subnet} has no addresses to lease`, 'use a larger subnet', 'key')
    const server =
      provider === ''
        ? (routers.find(({ name }) => name === lan.gateway) ?? routers[0])
        : onLan.find(({ name }) => name === provider)
    if (server !== undefined && !hasAddress(server, lan, service === 'dns' ? undefined : service === 'ra'))
      throw source.errorAt(path, `${server.name} has no address on ${lan.name}`, 'give it one', 'key')
    if (service === 'ra' && lan.ipv6?.endsWith('/64') !== true)
      throw source.errorAt(path, `${lan.ipv6} is not a /64`, 'automatic addresses need a /64', 'key')
    if (provider === '' && (lan.gateway ?? noGateway) === noGateway && routers.length !== 1)
      throw source.errorAt(
        path,
        `${lan.name} has ${routers.length} routers`,
        `choose one: \`${service}: NAME\``
      )
    if (provider !== '' && !onLan.some(({ name }) => name === provider)) {
      const names = onLan.map(({ name }) => name)
      const suggestion = closestMatch(provider, names)
      throw source.errorAt(
        path,
        `${provider} is not on ${lan.name}`,
        suggestion === null ? `available: ${nearestNames(provider, names)}` : `did you mean ${suggestion}?`
      )
    }
  }
}

function checkRule(
  source: Source,
  topology: Topology,
  entity: TopologyEntity,
  rule: RoutingRule,
  path: Path
): void {
  const lans = topology.lans.map(({ name }) => name)
  for (const word of ['from', 'to'] as const) {
    const named = rule[word]
    if (named === undefined || named.includes('/') || lans.includes(named)) continue
    const suggestion = closestMatch(named, lans)
    throw source.errorAt(
      [...path, word],
      `no vLAN ${named}`,
      suggestion === null ? `available: ${nearestNames(named, lans)}` : `did you mean ${suggestion}?`
    )
  }
  if (plainAddress(rule.via) !== null) {
    const entityLans = topology.lans.filter(({ name }) => isOnLan(entity, name))
    const isOwn = entity.nics.some(({ ip, ipv6 }) => [ip, ipv6].some((one) => sameAddress(one, rule.via)))
    if (!isOwn && entityLans.some((lan) => isInside(rule.via, lan))) return
    const networks = entityLans.flatMap(({ subnet, ipv6 }) =>
      [subnet, ipv6].filter((one) => one !== undefined)
    )
    throw source.errorAt(
      [...path, 'via'],
      isOwn
        ? `${rule.via} is an address of the router itself`
        : `${rule.via} is not on a vLAN of ${entity.name}`,
      `use a neighbour, or an address in ${networks.join(', ')}`
    )
  }
  const neighbours = topology.entities.flatMap(({ name, nics }) =>
    name !== entity.name && nics.some(({ lan }) => isOnLan(entity, lan)) ? [name] : []
  )
  if (neighbours.includes(rule.via)) {
    const next = topology.entities.find(({ name }) => name === rule.via) as TopologyEntity
    if (topology.lans.some((lan) => hasAddress(entity, lan) && hasAddress(next, lan))) return
    throw source.errorAt(
      [...path, 'via'],
      `${entity.name} and ${rule.via} have no addresses on a common vLAN`,
      'give each of them one'
    )
  }
  const suggestion = closestMatch(rule.via, neighbours)
  throw source.errorAt(
    [...path, 'via'],
    `${rule.via} is not on a vLAN of ${entity.name}`,
    suggestion === null ? `available: ${nearestNames(rule.via, neighbours)}` : `did you mean ${suggestion}?`
  )
}

function checkAnycast(
  source: Source,
  topology: Topology,
  entity: TopologyEntity,
  address: string,
  path: Path
): void {
  for (const lan of topology.lans) {
    if (isInside(address, lan))
      throw source.errorAt(path, `${address} belongs to ${lan.name}`, 'use an address outside all vLANs')
  }
  const why = unusableReason(parseNetwork(address) as Network)
  if (why !== null)
    throw source.errorAt(
      path,
      `${address} is not a host address: ${why}`,
      'use one such as 10.99.0.1 or fd99::1'
    )
  const hasRoutingNeighbour = topology.entities.some(
    ({ kind, routing, nics }) =>
      kind === 'router' && isProtocol(routing) && nics.some(({ lan }) => isOnLan(entity, lan))
  )
  if (!hasRoutingNeighbour)
    throw source.errorAt(
      path,
      `no router next to ${entity.name} runs a routing protocol`,
      'add `routing: ospf`, or another protocol, to the router on its vLAN'
    )
}

function sameAddress(text: string | undefined, address: string): boolean {
  return text !== undefined && plainAddress(text) === address
}

/** Returns whether a machine on a vLAN may have an address. */
function isInside(address: string, { subnet, ipv6 }: TopologyLan): boolean {
  const v4 = parseSubnet(subnet ?? '')
  const v6 = parseSubnet6(ipv6 ?? '')
  return isIpv6(address)
    ? v6 !== null && isHostAddress6(v6, parseIpv6(address) as bigint)
    : v4 !== null && isHostAddress(v4, parseIpv4(address) as number)
}

/** Returns whether an entity gets an address on a vLAN; without `inIpv6`, of either family. */
function hasAddress({ nics }: TopologyEntity, lan: TopologyLan, inIpv6?: boolean): boolean {
  return nics.some(
    (nic) =>
      nic.lan === lan.name &&
      ((inIpv6 !== true && lan.subnet !== undefined && nic.ip !== noAddress) ||
        (inIpv6 !== false && lan.ipv6 !== undefined && nic.ipv6 !== noAddress))
  )
}

function isOnLan(entity: TopologyEntity, lan: string): boolean {
  return entity.nics.some((nic) => nic.lan === lan)
}

function lanNamesOf(entity: TopologyEntity): string {
  return entity.nics.map(({ lan }) => lan).join(', ')
}
