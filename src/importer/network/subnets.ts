/** Chooses the subnet of each vLAN: the subnet of its addresses in the lab, otherwise a free one. */
import { ViolinError } from '#core/base/errors.ts'
import { type Network, overlaps, unusableReason } from '#core/ip/networks.ts'
import { formatIpv4, isHostAddress, parseIpv4, parseSubnet, type Subnet } from '#core/ip/ipv4.ts'
import { formatIpv6, isHostAddress6, parseIpv6, type Subnet6 } from '#core/ip/ipv6.ts'

/** Address ranges for networks without addresses, starting with those that few labs use. */
const pools: readonly { readonly base: number; readonly end: number }[] = [
  // 10.128.0.0/9, 172.16.0.0/12, and 198.18.0.0/15, which is reserved for benchmarks.
  { base: 0x0a800000, end: 0x0b000000 },
  { base: 0xac100000, end: 0xac200000 },
  { base: 0xc6120000, end: 0xc6140000 }
]
/** Shortest prefix length of a vLAN; shorter ones are probably typing errors. */
const minPrefix = 8
const minPrefix6 = 16

/** An address on a vNIC, `192.168.1.2/24`. */
export interface Address {
  readonly ip: number
  readonly prefix: number
}

export function formatAddress({ ip, prefix }: Address): string {
  return `${formatIpv4(ip)}/${prefix}`
}

/** Returns an IPv4 address with its prefix length; null: not a host address, or not a usable prefix length. */
export function parseAddress(text: string): Address | null {
  const [ipText, prefixText, rest] = text.split('/')
  if (ipText === undefined || prefixText === undefined || rest !== undefined) return null
  const ip = parseIpv4(ipText)
  if (ip === null || !/^\d{1,2}$/.test(prefixText) || Number(prefixText) < minPrefix) return null
  const subnet = subnetOf({ ip, prefix: Number(prefixText) })
  return subnet !== null && isHostAddress(subnet, ip) ? { ip, prefix: subnet.prefix } : null
}

/** An IPv6 address on a vNIC, `fd00::2/64`. */
export interface Address6 {
  readonly ip: bigint
  readonly prefix: number
}

export function formatAddress6({ ip, prefix }: Address6): string {
  return `${formatIpv6(ip)}/${prefix}`
}

/** Returns an IPv6 address with its prefix length; null: not a host address, or not a usable network. */
export function parseAddress6(text: string): Address6 | null {
  const [ipText = '', prefixText = '', rest] = text.split('/')
  const ip = parseIpv6(ipText)
  const prefix = Number(prefixText)
  if (ip === null || rest !== undefined || !/^\d{1,3}$/.test(prefixText)) return null
  if (prefix < minPrefix6 || prefix > 126) return null
  const subnet = subnet6Of({ ip, prefix })
  return isHostAddress6(subnet, ip) && unusableReason(range6Of(subnet)) === null ? { ip, prefix } : null
}

function subnet6Of({ ip, prefix }: Address6): Subnet6 {
  return { base: ip - BigInt.asUintN(128 - prefix, ip), prefix }
}

export function formatSubnet6({ base, prefix }: Subnet6): string {
  return formatAddress6({ ip: base, prefix })
}

export function isIn(subnet: Subnet6, { ip, prefix }: Address6): boolean {
  return prefix === subnet.prefix && isHostAddress6(subnet, ip)
}

export function range6Of({ base, prefix }: Subnet6): Network {
  return { isIpv6: true, first: base, last: base + (1n << BigInt(128 - prefix)) - 1n }
}

/** Returns the IPv6 prefix of each network: the prefix of its first address, unless another network already has it. */
export function choosePrefixes(
  requests: readonly { readonly network: string; readonly address: Address6 }[]
): Map<string, Subnet6> {
  const chosen = new Map<string, Subnet6>()
  for (const { network, address } of requests) {
    const subnet = subnet6Of(address)
    if (chosen.has(network)) continue
    if (![...chosen.values()].some((other) => overlaps(range6Of(other), range6Of(subnet))))
      chosen.set(network, subnet)
  }
  return chosen
}

/** Returns the subnet of an address. */
export function subnetOf({ ip, prefix }: Address): Subnet | null {
  if (prefix > 30) return null
  const size = 2 ** (32 - prefix)
  return parseSubnet(`${formatIpv4(ip - (ip % size))}/${prefix}`)
}

export function formatSubnet({ base, prefix }: Subnet): string {
  return `${formatIpv4(base)}/${prefix}`
}

/** A network that needs a subnet. */
export interface SubnetRequest {
  readonly network: string
  readonly addresses: readonly Address[]
  /** Number of its vNICs. */
  readonly nics: number
}

/**
 * Returns a subnet for each network: the subnet of most of its addresses, or the larger one if two have equally many.
 * If that subnet is unusable, taken or too small, the network gets a free /24 or larger; with `small`, a free /30 if it
 * has two vNICs.
 */
export function chooseSubnets(requests: readonly SubnetRequest[], small: boolean): Map<string, Subnet> {
  const chosen = new Map<string, Subnet>()
  for (const { network, addresses, nics } of requests) {
    const subnet = mostCommon(addresses)
    if (subnet === null || nics > subnet.size - 2 || unusableReason(rangeOf(subnet)) !== null) continue
    if (![...chosen.values()].some((other) => overlaps(rangeOf(other), rangeOf(subnet))))
      chosen.set(network, subnet)
  }
  const pool = new Pool(chosen.values())
  for (const { network, nics } of requests) {
    if (!chosen.has(network)) chosen.set(network, pool.allocate(small && nics <= 2 ? 4 : 256, nics + 2))
  }
  return chosen
}

export function rangeOf({ base, size }: Subnet): Network {
  return { isIpv6: false, first: BigInt(base), last: BigInt(base + size - 1) }
}

function mostCommon(addresses: readonly Address[]): Subnet | null {
  const counts = new Map<string, { readonly subnet: Subnet; count: number }>()
  for (const address of addresses) {
    const subnet = subnetOf(address)
    if (subnet === null) continue
    counts.getOrInsert(formatSubnet(subnet), { subnet, count: 0 }).count++
  }
  const [best] = [...counts.values()].toSorted((a, b) => b.count - a.count || b.subnet.size - a.subnet.size)
  return best?.subnet ?? null
}

/** Allocates subnets that do not overlap those in use. */
class Pool {
  readonly #used: readonly Subnet[]
  #place = 0
  #next = (pools[0] as (typeof pools)[number]).base

  constructor(used: Iterable<Subnet>) {
    this.#used = [...used]
  }

  /**
   * Returns the next free subnet for a number of addresses, with a size of at least `minSize`. Throws
   * `topology-invalid`.
   */
  allocate(minSize: number, addresses: number): Subnet {
    const size = Math.max(minSize, 2 ** Math.ceil(Math.log2(addresses)))
    for (;;) {
      const pool = pools[this.#place]
      if (pool === undefined)
        throw new ViolinError(
          'topology-invalid',
          'no private subnet is left for networks without an address',
          'assign addresses to them, or use smaller subnets elsewhere'
        )
      const base = Math.ceil(this.#next / size) * size
      if (base + size > pool.end) {
        this.#next = pools[++this.#place]?.base ?? 0
        continue
      }
      const overlapping = this.#used.find((used) => used.base < base + size && base < used.base + used.size)
      this.#next = overlapping === undefined ? base + size : overlapping.base + overlapping.size
      if (overlapping === undefined) return { base, size, prefix: 32 - Math.log2(size) }
    }
  }
}
