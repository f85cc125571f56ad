/** Finds the partition or delay that applies to a frame for a port (core/faults/tables.ts). */
import type { PortPaths, Senders } from '#core/faults/tables.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { parseIpv6 } from '#core/ip/ipv6.ts'
import { etherType, ipHeaderAt, macAt, macNumber } from '#frame/ethernet.ts'
import type { LinkDirection } from '#frame/links/direction.ts'
import { noImpairment } from '#frame/links/settings.ts'

/** Each set of conditions has a link of its own. A common one would hold fast frames behind slow ones. */
export type Path = LinkDirection | 'cut'

/** IPv4 or IPv6. */
type Address = number | bigint

const ipv4HeaderBytes = 20
const ipv6HeaderBytes = 40
const icmpv6 = 58
const neighbourSolicitation = 135
const neighbourAdvertisement = 136

export class PathTable {
  readonly #links = new Map<string, LinkDirection>()
  readonly #byMac = new Map<number, Path>()
  readonly #byRouterMac = new Map<number, Path>()
  readonly #byAddress = new Map<Address, Path>()
  readonly #own: ReadonlySet<Address> | null

  /** Takes over the links of the `former` table whose conditions stay, so that their frames keep their order. */
  constructor(
    { senders, own }: PortPaths,
    former: PathTable | null,
    newLink: () => LinkDirection,
    nowMs: number
  ) {
    this.#own = own === undefined ? null : new Set(own.map(addressOf))
    for (const group of senders) {
      const path = group.isCut ? 'cut' : this.#linkOf(group, former, newLink, nowMs)
      for (const mac of group.macs) this.#byMac.set(macNumber(mac), path)
      for (const mac of group.routerMacs) this.#byRouterMac.set(macNumber(mac), path)
      for (const address of group.addresses) this.#byAddress.set(addressOf(address), path)
    }
  }

  /** Returns undefined for a frame that passes unchanged. ARP and neighbour discovery do, or a one-way cut would break both ways. */
  pathOf(view: DataView, at: number, length: number): Path | undefined {
    const mac = macAt(view, at + 6)
    const ip = at + ipHeaderAt(view, at)
    const bytes = at + length - ip
    const type = bytes < 0 ? 0 : view.getUint16(ip - 2)
    if (type === etherType.arp) return undefined
    if (type === etherType.ip4 && bytes >= ipv4HeaderBytes) {
      const source = view.getUint32(ip + 12)
      const destination = view.getUint32(ip + 16)
      const isForwarded = this.#own !== null && !this.#own.has(destination)
      return isForwarded && !isGroupFrame(view, at) ? undefined : this.#ofSource(mac, source, source === 0)
    }
    if (type !== etherType.ip6 || bytes < ipv6HeaderBytes)
      return this.#byMac.get(mac) ?? this.#byRouterMac.get(mac)
    if (isNeighbourDiscovery(view, ip, bytes)) return undefined
    const isLocal = isLinkLocal(view, ip + 8)
    const isForwarded =
      this.#own !== null && !isLinkLocal(view, ip + 24) && !this.#own.has(ipv6At(view, ip + 24))
    return isForwarded && !isGroupFrame(view, at)
      ? undefined
      : this.#ofSource(mac, ipv6At(view, ip + 8), isLocal)
  }

  #ofSource(mac: number, source: Address, isLocal: boolean): Path | undefined {
    return this.#byMac.get(mac) ?? (isLocal ? this.#byRouterMac.get(mac) : this.#byAddress.get(source))
  }

  #linkOf(
    { delayUs, jitterUs, lossPpm }: Senders,
    former: PathTable | null,
    newLink: () => LinkDirection,
    nowMs: number
  ): LinkDirection {
    const key = `${delayUs} ${jitterUs} ${lossPpm}`
    let link = former === null ? undefined : former.#links.get(key)
    if (link === undefined) {
      link = newLink()
      link.set(
        { ...noImpairment, delayMs: delayUs / 1_000, jitterMs: jitterUs / 1_000, loss: lossPpm / 1e6 },
        nowMs
      )
    }
    this.#links.set(key, link)
    return link
  }
}

function isGroupFrame(view: DataView, at: number): boolean {
  return (view.getUint8(at) & 1) === 1
}

function isNeighbourDiscovery(view: DataView, ip: number, bytes: number): boolean {
  if (view.getUint8(ip + 6) !== icmpv6 || bytes === ipv6HeaderBytes) return false
  const type = view.getUint8(ip + ipv6HeaderBytes)
  return type === neighbourSolicitation || type === neighbourAdvertisement
}

function isLinkLocal(view: DataView, address: number): boolean {
  return (view.getUint16(address) & 0xffc0) === 0xfe80
}

function ipv6At(view: DataView, at: number): bigint {
  return (view.getBigUint64(at) << 64n) | view.getBigUint64(at + 8)
}

function addressOf(text: string): Address {
  return parseIpv4(text) ?? parseIpv6(text) ?? -1
}
