/**
 * Enforces the access rules of one vLAN at the local ports that receive its frames. The caller has checked that the
 * source MAC of a frame is that of its sender. Only IPv4, IPv6 and ARP pass, and no frame with a VLAN tag.
 */
import { ethernetHeaderBytes, etherType, isGroup, macAt } from '../ethernet.ts'
import { hasOffload, hasSegments, isLongUdp, offloadAt, offloadHeaderBytes } from '../offload.ts'
import { Connections } from './connections.ts'
import { FlowTable } from './flow-table.ts'
import { addressValue, IpHeaders, ipProtocol } from './headers.ts'
import {
  checkArp,
  checkDiscovery,
  isLinkScoped,
  neighbourAdvertisement,
  neighbourSolicitation
} from './neighbours.ts'
import type { FilterPolicy, Verdict } from './policy.ts'

/** Packets whose later fragments can pass at one time, and for how long. */
export const maxFragmentedPackets = 4_096
export const fragmentTimeoutMs = 5_000

/** Unreachable, too big, time exceeded and parameter problem. */
const icmpErrors = { ipv4: [3, 11, 12], ipv6: [1, 2, 3, 4] } as const
/** Redirects and router advertisements would give a member the traffic for others. */
const icmpRouting = { ipv4: [5, 9], ipv6: [134, 137] } as const

export class PacketFilter {
  /** Frames by the rule that decided about them. */
  readonly framesByRule: Map<number, { frames: number }> = new Map()

  readonly #memory: Uint8Array
  readonly #view: DataView
  readonly #packet: IpHeaders
  readonly #quoted: IpHeaders
  readonly #connections: Connections
  readonly #fragments: FlowTable
  #policy: FilterPolicy

  /** `seed` is random. `entries` replaces the limit of tracked connections. */
  constructor(memory: Uint8Array, policy: FilterPolicy, seed: number, entries?: number) {
    this.#memory = memory
    this.#view = new DataView(memory.buffer, memory.byteOffset, memory.byteLength)
    this.#packet = new IpHeaders(this.#view)
    this.#quoted = new IpHeaders(this.#view)
    this.#connections = new Connections(this.#view, policy, seed, entries)
    this.#fragments = new FlowTable(maxFragmentedPackets, seed)
    this.#policy = policy
  }

  /** Replaces the rules, also for open connections. */
  setPolicy(policy: FilterPolicy): void {
    this.#policy = policy
    this.#connections.setPolicy(policy)
  }

  /** Notes the frame at `at` from a local port, so that its answers pass. */
  send(at: number, length: number, nowMs: number): void {
    const packet = this.#packet
    if (isGroup(this.#view.getUint16(at)) || !this.#readIp(at, length) || packet.fragment === 'later') return
    if (this.#icmpKind() === 'other') this.#connections.send(packet, macAt(this.#view, at + 6), nowMs)
  }

  /** Decides about the frame at `at`, after its checked offload header, for the local port `mac`. */
  receive(at: number, length: number, mac: number, nowMs: number): Verdict {
    const view = this.#view
    const packet = this.#packet
    const isToGroup = isGroup(view.getUint16(at))
    if (!isToGroup && macAt(view, at) !== mac) return 'ignored'
    const sender = macAt(view, at + 6)
    const isPlain = !hasOffload(this.#memory, at - offloadHeaderBytes)
    if (view.getUint16(at + 12) === etherType.arp && isPlain)
      return checkArp(this.#policy, view, at + ethernetHeaderBytes, at + length, sender)
    if (!this.#readIp(at, length) || !(isPlain || this.#isOffloadSafe(at))) return 'unsupported'
    if (packet.fragment === 'later') {
      const entry = this.#findFragment(mac, nowMs)
      return entry >= 0 && this.#fragments.peer[entry] === sender ? 'pass' : 'unsupported'
    }
    const verdict = this.#receiveIp(mac, sender, isToGroup, nowMs)
    if (verdict === 'pass' && packet.fragment === 'first') this.#expectFragments(mac, sender, nowMs)
    return verdict
  }

  #receiveIp(mac: number, sender: number, isToGroup: boolean, nowMs: number): Verdict {
    const packet = this.#packet
    const kind = this.#icmpKind()
    if (kind === 'discovery') return checkDiscovery(this.#policy, this.#view, packet, sender)
    if (kind === 'error') return this.#receiveError(mac, sender, nowMs)
    if (kind === 'routing' || isLinkScoped(packet.source)) return 'unsupported'
    if (isToGroup && !this.#isGroupAddress()) return 'unsupported'
    const verdict = isToGroup
      ? this.#connections.receiveGroup(packet, mac, sender)
      : this.#connections.receive(packet, mac, sender, nowMs)
    if (verdict === 'pass' || verdict === 'denied') this.#count(this.#connections.rule)
    return verdict
  }

  /** A receiver may accept a unicast packet in a broadcast frame, which must not escape the rules for its destination. */
  #isGroupAddress(): boolean {
    const { isIpv6, destination } = this.#packet
    if (isIpv6) return (destination[0] as number) >>> 24 === 0xff
    return (destination[3] as number) >>> 28 >= 0xe || this.#policy.isBroadcast(addressValue(destination))
  }

  /** An error can have the address of any router on the path. So its sender must lead to the destination of the quote. */
  #receiveError(mac: number, sender: number, nowMs: number): Verdict {
    const packet = this.#packet
    const quoted = this.#quoted
    const isRead = quoted.read(packet.transport + 8, packet.end, packet.isIpv6, true)
    if (!isRead || quoted.fragment === 'later') return 'unsupported'
    const isToSource = addressValue(packet.destination) === addressValue(quoted.source)
    if (!isToSource || !this.#policy.leadsTo(sender, addressValue(quoted.destination))) return 'forged'
    return this.#connections.hasSent(quoted, mac, nowMs) ? 'pass' : 'unsupported'
  }

  #readIp(at: number, length: number): boolean {
    const type = this.#view.getUint16(at + 12)
    const isIp = type === etherType.ip4 || type === etherType.ip6
    return isIp && this.#packet.read(at + ethernetHeaderBytes, at + length, type === etherType.ip6, false)
  }

  #icmpKind(): 'discovery' | 'error' | 'routing' | 'other' {
    const { isIcmp, isIpv6, transport } = this.#packet
    if (!isIcmp) return 'other'
    const type = this.#view.getUint8(transport)
    const family = isIpv6 ? 'ipv6' : 'ipv4'
    if (isIpv6 && (type === neighbourSolicitation || type === neighbourAdvertisement)) return 'discovery'
    if (icmpErrors[family].some((one) => one === type)) return 'error'
    return icmpRouting[family].some((one) => one === type) ? 'routing' : 'other'
  }

  /** The sender chooses where a later device writes the checksum. That must not change a field that the filter reads. */
  #isOffloadSafe(at: number): boolean {
    const { protocol, transport, fragment, isIcmp, hasPorts } = this.#packet
    const header = at - offloadHeaderBytes
    const start = at + this.#view.getUint16(header + offloadAt.checksumStart, true)
    if (fragment !== 'none' || isIcmp) return false
    if (hasSegments(this.#memory, header))
      return (
        start === transport &&
        protocol === (isLongUdp(this.#memory, header) ? ipProtocol.udp : ipProtocol.tcp)
      )
    const readBytes = !hasPorts ? 0 : protocol === ipProtocol.tcp ? 16 : 6
    return start + this.#view.getUint16(header + offloadAt.checksumField, true) >= transport + readBytes
  }

  #findFragment(mac: number, nowMs: number): number {
    const { source, destination, isIpv6, protocol, fragmentId } = this.#packet
    return this.#fragments.find(mac, destination, source, isIpv6 ? 0 : protocol, fragmentId, nowMs)
  }

  #expectFragments(mac: number, sender: number, nowMs: number): void {
    const known = this.#findFragment(mac, nowMs)
    const entry = known >= 0 ? known : this.#fragments.add(false, nowMs)
    this.#fragments.peer[entry] = sender
    this.#fragments.expiresAtMs[entry] = nowMs + fragmentTimeoutMs
  }

  #count(rule: number): void {
    const counter = this.framesByRule.get(rule)
    if (counter === undefined) this.framesByRule.set(rule, { frames: 1 })
    else counter.frames++
  }
}
