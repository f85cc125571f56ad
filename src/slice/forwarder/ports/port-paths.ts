/** Finds the partition or delay that applies to a frame for a port (core/faults/tables.ts). */
import type { PortPaths, Senders } from '#core/faults/tables.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { parseIpv6 } from '#core/ip/ipv6.ts'
import { etherType, ipHeaderAt, macAt, macNumber } from '#frame/ethernet.ts'
import { protocolsWithPorts } from '#frame/queues/flow.ts'
import type { LinkDirection } from '#frame/links/direction.ts'
import { noImpairment } from '#frame/links/settings.ts'

/** Each set of conditions has a link of its own. A common one would hold fast frames behind slow ones. */
export type Path = LinkDirection | 'cut'

/** IPv4 or IPv6. */
type Address = number | bigint

const ipv4HeaderBytes = 20
const ipv6HeaderBytes = 40
const ipv6Fragment = 44
const icmpv6 = 58
const neighbourSolicitation = 135
const neighbourAdvertisement = 136

export class PathTable {
  readonly #links = new Map<string, LinkDirection>()
  readonly #general: SenderTable
  readonly #byPort: ReadonlyMap<number, SenderTable>

  /** Takes over the links of the `former` table whose conditions stay, so that their frames keep their order. */
  constructor(
    { senders, byPort = {}, own }: PortPaths,
    former: PathTable | null,
    newLink: () => LinkDirection,
    nowMs: number
  ) {
    const tableOf = (groups: readonly Senders[]): SenderTable =>
      new SenderTable(groups, own, (group) => this.#linkOf(group, former, newLink, nowMs))
    this.#general = tableOf(senders)
    this.#byPort = new Map(Object.entries(byPort).map(([port, groups]) => [Number(port), tableOf(groups)]))
  }

  /** Returns undefined for a frame that passes unchanged. `senderAt`: the MAC of the port that sent it. */
  pathOf(view: DataView, at: number, length: number, senderAt: number = at + 6): Path | undefined {
    const mac = macAt(view, senderAt)
    const general = this.#general.pathOf(view, at, length, mac)
    const ports = this.#byPort.size === 0 ? -1 : portsAt(view, at, length)
    if (ports < 0) return general
    const [ofSource, ofDestination] = [ports, ports + 2].map(
      (port) => this.#byPort.get(view.getUint16(port))?.pathOf(view, at, length, mac) ?? general
    )
    return ofSource === 'cut' || ofDestination === general ? ofSource : ofDestination
  }

  /** Empties the queues of the links that the `next` table has not taken over. Their frames still arrive. */
  retire(next: PathTable | null, nowMs: number): void {
    for (const [key, link] of this.#links)
      if (next === null || !next.#links.has(key)) link.set(noImpairment, nowMs)
  }

  #linkOf(
    { delayUs, jitterUs, lossPpm, rateBps = Infinity, seed }: Senders,
    former: PathTable | null,
    newLink: () => LinkDirection,
    nowMs: number
  ): LinkDirection {
    return this.#links.getOrInsertComputed(`${delayUs} ${jitterUs} ${lossPpm} ${rateBps} ${seed}`, (key) => {
      const known = former === null ? undefined : former.#links.get(key)
      if (known !== undefined) return known
      const link = newLink()
      const times = { delayMs: delayUs / 1_000, jitterMs: jitterUs / 1_000 }
      link.set({ ...noImpairment, ...times, loss: lossPpm / 1e6, rateBps, seed: seed ?? null }, nowMs)
      return link
    })
  }
}

class SenderTable {
  readonly #byMac = new Map<number, Path>()
  readonly #byRouterMac = new Map<number, Path>()
  readonly #byAddress = new Map<Address, Path>()
  readonly #severed = new Set<number>()
  readonly #own: ReadonlySet<Address> | null

  constructor(senders: readonly Senders[], own: PortPaths['own'], linkOf: (group: Senders) => LinkDirection) {
    this.#own = own === undefined ? null : new Set(own.map(addressOf))
    for (const group of senders) {
      const path = group.isCut ? 'cut' : linkOf(group)
      for (const mac of group.macs) this.#byMac.set(macNumber(mac), path)
      for (const mac of group.severedMacs ?? []) this.#severed.add(macNumber(mac))
      for (const mac of group.routerMacs) this.#byRouterMac.set(macNumber(mac), path)
      for (const address of group.addresses) this.#byAddress.set(addressOf(address), path)
    }
  }

  /** ARP and neighbour discovery pass unchanged, unless both directions are cut. */
  pathOf(view: DataView, at: number, length: number, mac: number): Path | undefined {
    if (this.#severed.has(mac)) return 'cut'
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
}

/** Returns where the two ports of a packet are, or -1. Of a fragmented packet, only the first fragment has them. */
function portsAt(view: DataView, at: number, length: number): number {
  const ip = at + ipHeaderAt(view, at)
  const end = at + length
  if (ip + ipv4HeaderBytes > end) return -1
  const type = view.getUint16(ip - 2)
  let protocol = 0
  let ports = end
  if (type === etherType.ip4 && (view.getUint16(ip + 6) & 0x1fff) === 0) {
    protocol = view.getUint8(ip + 9)
    ports = ip + (view.getUint8(ip) & 0xf) * 4
  } else if (type === etherType.ip6) {
    protocol = view.getUint8(ip + 6)
    ports = ip + ipv6HeaderBytes
    if (protocol === ipv6Fragment && ports + 8 <= end && view.getUint16(ports + 2) >>> 3 === 0) {
      protocol = view.getUint8(ports)
      ports += 8
    }
  }
  return protocolsWithPorts.has(protocol) && ports + 4 <= end ? ports : -1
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
