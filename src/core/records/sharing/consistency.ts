/** Checks the result of a merge: two changes of different parts can contradict each other. */
import { findByName } from '../../base/find-by-name.ts'
import { MalformedDataError } from '../../base/cbor.ts'
import { formatIpv4 } from '../../ip/ipv4.ts'
import { formatIpv6 } from '../../ip/ipv6.ts'
import { type Network, overlaps, parseNetwork } from '../../ip/networks.ts'
import type { Spec, SpecEntity } from '../../spec/spec.ts'
import { specFromWire, specToWire } from '../format/spec-body.ts'

/** Returns whether a record can store a spec, and its addresses and references fit together. */
export function isConsistent(spec: Spec): boolean {
  const lans = new Map(spec.lans.map((lan) => [lan.name, lan]))
  const names = new Set(spec.entities.map(({ name }) => name))
  const isComplete = spec.lans.every(
    ({ services = {}, thread = 0 }) =>
      thread < (spec.threads ?? 1) && Object.values(services).every((server) => names.has(server))
  )
  const addresses = spec.entities.flatMap(addressesOf)
  const isInside = ({ lan, address }: Address): boolean =>
    [lans.get(lan)?.subnet, lans.get(lan)?.ipv6].some((subnet) => contains(subnet, address))
  return (
    isComplete &&
    new Set(addresses.map(keyOf)).size === addresses.length &&
    addresses.every(isInside) &&
    isStorable(spec)
  )
}

function isStorable(spec: Spec): boolean {
  try {
    specFromWire(specToWire(spec))
    return true
  } catch (error: unknown) {
    if (error instanceof MalformedDataError) return false
    throw error
  }
}

/**
 * Gives the named vHosts the next free addresses instead of those that other entities have. Two owners who each add a
 * vHost choose the same one. Routers keep theirs, because the routes of other entities contain them.
 */
export function withFreeAddresses(spec: Spec, movable: ReadonlySet<string>): Spec {
  const isMovable = ({ name, kind }: SpecEntity): boolean => kind === 'host' && movable.has(name)
  const taken = new Set(
    spec.entities
      .filter((entity) => !isMovable(entity))
      .flatMap(addressesOf)
      .map(keyOf)
  )
  const used = new Set(spec.entities.flatMap(addressesOf).map(keyOf))
  const entities = spec.entities.map((entity) => {
    if (!isMovable(entity)) return entity
    const replaced = new Map<string, string>()
    const nics = entity.nics.map((nic) => {
      const ips = nic.ips.map((ip) => {
        const [address = '', length] = ip.split('/')
        const { subnet, ipv6 } = findByName(spec.lans, nic.lan) ?? {}
        const network = [subnet, ipv6].find((one) => contains(one, address))
        if (network === undefined || !taken.has(keyOf({ lan: nic.lan, address }))) return ip
        const free = freeAddress(network, (one) => used.has(keyOf({ lan: nic.lan, address: one }))) ?? address
        used.add(keyOf({ lan: nic.lan, address: free }))
        replaced.set(address, free)
        return `${free}/${length}`
      })
      return { ...nic, ips }
    })
    // A member of a private network is the next hop of the routes that it offers.
    const routes = entity.routes.map((route) => ({ ...route, via: replaced.get(route.via) ?? route.via }))
    return { ...entity, nics, routes }
  })
  return { ...spec, entities }
}

function freeAddress(subnet: string, isUsed: (address: string) => boolean): string | null {
  const { first, last, isIpv6 } = parseNetwork(subnet) as Network
  for (let number = first + 1n; number < last; number++) {
    const address = isIpv6 ? formatIpv6(number) : formatIpv4(Number(number))
    if (!isUsed(address)) return address
  }
  return null
}

interface Address {
  readonly lan: string
  readonly address: string
}

function addressesOf({ nics }: SpecEntity): Address[] {
  return nics.flatMap(({ lan, ips }) => ips.map((ip) => ({ lan, address: ip.split('/')[0] as string })))
}

function keyOf({ lan, address }: Address): string {
  return `${lan} ${address}`
}

function contains(subnet: string | undefined, address: string): boolean {
  const outer = parseNetwork(subnet ?? '')
  const inner = parseNetwork(address)
  return outer !== null && inner !== null && overlaps(outer, inner)
}
