/**
 * Checks the addresses and gateways of a topology file. An address must be unique and inside its network, and a gateway
 * must be a router.
 */
import { isOutsideOf } from '#core/spec/realms.ts'
import { entitiesOn } from '#core/spec/lan-index.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { formatIpv4, isHostAddress, parseIpv4, parseSubnet } from '#core/ip/ipv4.ts'
import { formatIpv6, isHostAddress6, parseIpv6, parseSubnet6 } from '#core/ip/ipv6.ts'
import { closestMatch, nearestNames } from '#core/base/suggest.ts'
import { isMachine } from '#core/spec/drivers.ts'
import { noAddress, noGateway, type TopologyLan } from '#core/spec/spec.ts'
import type { PlacedEntity } from './entities.ts'
import type { Path, Source } from './yaml/source.ts'

/** Removes the prefix lengths from the addresses of an entity. Throws `topology-invalid` for one that its vLAN lacks. */
export function withoutPrefixes(
  source: Source,
  lans: readonly TopologyLan[],
  placed: PlacedEntity
): PlacedEntity {
  const nics = placed.entity.nics.map((nic, index) => {
    const plain = { ...nic }
    for (const word of ['ip', 'ipv6'] as const) {
      const [text, address, length] = /^([\da-f.:]+)(\/\d+)$/i.exec(nic[word] ?? '') ?? []
      if (address === undefined || length === undefined) continue
      const network = findByName(lans, nic.lan)?.[word === 'ip' ? 'subnet' : word]
      if (network?.endsWith(length) === false)
        throw source.errorAt(
          [...(placed.nicPaths[index] as Path), word],
          `${text} has another prefix length than ${network} (${nic.lan})`,
          `write ${address}, or change the vLAN`
        )
      plain[word] = address
    }
    return plain
  })
  return { ...placed, entity: { ...placed.entity, nics } }
}

/** Throws ViolinError `topology-invalid` for an address outside its vLAN or in use. */
export function checkAddresses(
  source: Source,
  lans: readonly TopologyLan[],
  entities: readonly PlacedEntity[]
): void {
  const owners = new Map<string, string>()
  for (const { entity, nicPaths } of entities) {
    for (const [index, nic] of entity.nics.entries()) {
      const lan = findByName(lans, nic.lan) as TopologyLan
      for (const word of ['ip', 'ipv6'] as const) {
        const text = nic[word]
        if (text === undefined || (text === noAddress && isMachine(entity))) continue
        const path = [...(nicPaths[index] as Path), word]
        const address =
          word === 'ip' ? checkIpv4(source, path, text, lan) : checkIpv6(source, path, text, lan)
        const key = `${nic.lan} ${address}`
        const owner = owners.get(key)
        if (owner !== undefined)
          throw source.errorAt(
            path,
            `${text} is used twice on ${nic.lan}; ${owner} also has it`,
            'change or omit one of them'
          )
        owners.set(key, entity.name)
      }
    }
  }
}

function checkIpv4(source: Source, path: Path, text: string, lan: TopologyLan): number {
  const address = parseIpv4(text)
  if (address === null)
    throw source.errorAt(path, `${text} is not an IPv4 address`, 'write it as 192.168.1.7')
  const subnet = parseSubnet(lan.subnet ?? '')
  if (subnet === null) throw source.errorAt(path, `${lan.name} has no IPv4 network`, 'add `subnet:` to it')
  if (!isHostAddress(subnet, address))
    throw source.errorAt(
      path,
      `${text} is not a host address in ${lan.subnet} (${lan.name})`,
      `use one such as ${formatIpv4(subnet.base + 1)}`
    )
  return address
}

function checkIpv6(source: Source, path: Path, text: string, lan: TopologyLan): bigint {
  const address = parseIpv6(text)
  if (address === null) throw source.errorAt(path, `${text} is not an IPv6 address`, 'write it as fd00:1::7')
  const subnet = parseSubnet6(lan.ipv6 ?? '')
  if (subnet === null) throw source.errorAt(path, `${lan.name} has no IPv6 network`, 'add `ipv6:` to it')
  if (!isHostAddress6(subnet, address))
    throw source.errorAt(
      path,
      `${text} is not a host address in ${lan.ipv6} (${lan.name})`,
      `use one such as ${formatIpv6(subnet.base + 1n)}`
    )
  return address
}

/** Requires `gateway:` on vLANs with hosts and several routers. Throws ViolinError `topology-invalid`. */
export function checkGateways(
  source: Source,
  lans: readonly TopologyLan[],
  entities: readonly PlacedEntity[]
): void {
  const all = entities.map(({ entity }) => entity)
  for (const lan of lans) {
    const onLan = entitiesOn(all, lan.name)
    const names = onLan.flatMap((one) =>
      one.kind === 'router' && !isOutsideOf(one, lan.name) ? [one.name] : []
    )
    const path = ['lans', lan.name]
    if (lan.gateway === noGateway) continue
    if (onLan.some((one) => one.name === lan.gateway && isOutsideOf(one, lan.name)))
      throw source.errorAt(
        [...path, 'gateway'],
        `the NAT ${lan.gateway} forwards nothing for its outside vLAN ${lan.name}`,
        'choose another router, or omit `gateway:`'
      )
    if (lan.gateway !== undefined && !names.includes(lan.gateway)) {
      const suggestion = closestMatch(lan.gateway, names)
      throw source.errorAt(
        [...path, 'gateway'],
        `${lan.gateway} is not a router on ${lan.name}`,
        suggestion === null
          ? `routers there: ${nearestNames(lan.gateway, names)}`
          : `did you mean ${suggestion}?`
      )
    }
    const hasHosts = onLan.some(({ kind }) => kind === 'host')
    const hasNetwork = lan.subnet !== undefined || lan.ipv6 !== undefined
    if (lan.gateway === undefined && names.length > 1 && hasHosts && hasNetwork) {
      throw source.errorAt(
        path,
        `${lan.name} has ${names.length} routers (${names.join(', ')}) but no \`gateway:\``,
        `add \`gateway: ${names[0]}\`, or \`gateway: ${noGateway}\` for no default route`,
        'key'
      )
    }
  }
}
