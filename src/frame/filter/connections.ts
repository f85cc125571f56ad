/**
 * Applies access rules to connections: answers pass if the rules allow the connection in the direction in which it was
 * opened. After a change of the rules, the next packet of each connection is decided again.
 */
import { FlowTable } from './flow-table.ts'
import { addressValue, type IpHeaders, ipProtocol } from './headers.ts'
import type { FilterPolicy, Verdict } from './policy.ts'

/** Connections that one host tracks in one private network. */
export const maxTrackedConnections = 65_536
/** Time without a packet after which answers no longer pass: for open TCP connections, and for all others. */
export const tcpIdleMs: number = 5 * 24 * 3600_000
export const flowIdleMs = 180_000
/** Systems choose the ports of clients from here on (Linux), or higher (RFC 6335). */
const firstClientPort = 32_768

const tcpFlag = { fin: 0x01, syn: 0x02, reset: 0x04, ack: 0x10 } as const
const echo = { request: 8, reply: 0, request6: 128, reply6: 129 } as const

export class Connections {
  /** The rule that decided about the last inbound packet. */
  rule = 0

  readonly #view: DataView
  readonly #flows: FlowTable
  #policy: FilterPolicy
  #version = 1
  /** Facts of the current packet. An echo has its identifier as the port of the side that asks. */
  #sourcePort = 0
  #destinationPort = 0
  /** Whether it opens a connection, and so is never an answer. */
  #opens = false
  #idleMs = 0

  constructor(view: DataView, policy: FilterPolicy, seed: number, entries: number = maxTrackedConnections) {
    this.#view = view
    this.#policy = policy
    this.#flows = new FlowTable(entries, seed)
  }

  setPolicy(policy: FilterPolicy): void {
    this.#policy = policy
    this.#version++
  }

  /** Notes a packet that the local port `mac` sends. */
  send(packet: IpHeaders, mac: number, nowMs: number): void {
    this.#readTransport(packet)
    const entry = this.#find(packet, mac, true, nowMs)
    if (entry >= 0 && !this.#opens && this.#continues(entry, packet, true)) return this.#refresh(entry, nowMs)
    // A TCP connection can be older than the filter. Its server must not count as the side that opened it.
    const isServer =
      packet.protocol === ipProtocol.tcp &&
      !this.#opens &&
      this.#sourcePort < firstClientPort &&
      this.#destinationPort >= firstClientPort
    if (isServer) return
    const rule = this.#decide(packet, true)
    if (this.#policy.allows(rule)) this.#track(entry, true, rule, 0, nowMs)
  }

  /** Decides about a packet from the port `sender` to the local port `mac`. */
  receive(packet: IpHeaders, mac: number, sender: number, nowMs: number): Verdict {
    const flows = this.#flows
    const policy = this.#policy
    this.#readTransport(packet)
    const entry = this.#find(packet, mac, false, nowMs)
    const isKnown = entry >= 0 && !this.#opens && this.#continues(entry, packet, false)
    if (!isKnown || flows.peer[entry] !== sender) {
      if (!policy.leadsTo(sender, addressValue(packet.source))) return 'forged'
      if (!policy.leadsTo(mac, addressValue(packet.destination))) return 'unsupported'
    }
    this.rule = isKnown ? (flows.rule[entry] as number) : this.#decide(packet, true)
    if (!policy.allows(this.rule)) return 'denied'
    if (isKnown) {
      flows.peer[entry] = sender
      this.#refresh(entry, nowMs)
    } else this.#track(entry, false, this.rule, sender, nowMs)
    return 'pass'
  }

  /** Decides about a broadcast or multicast packet as if it were addressed to the local port `mac`. */
  receiveGroup(packet: IpHeaders, mac: number, sender: number): Verdict {
    const policy = this.#policy
    const source = addressValue(packet.source)
    const destination = policy.firstAddress(mac)
    if (!policy.leadsTo(sender, source)) return 'forged'
    if (destination === undefined) return 'ignored'
    this.#readTransport(packet)
    this.rule = policy.decide(
      source,
      destination,
      protocolOf(packet),
      packet.hasPorts ? this.#destinationPort : 0
    )
    return policy.allows(this.rule) ? 'pass' : 'denied'
  }

  /** Returns whether the local port `mac` has sent the packet that an ICMP error quotes, in an allowed connection. */
  hasSent(quoted: IpHeaders, mac: number, nowMs: number): boolean {
    this.#readPorts(quoted)
    const entry = this.#find(quoted, mac, true, nowMs)
    const isKnown = entry >= 0 && this.#continues(entry, quoted, true)
    return isKnown && this.#policy.allows(this.#flows.rule[entry] as number)
  }

  #find(packet: IpHeaders, mac: number, isSent: boolean, nowMs: number): number {
    const { source, destination, protocol } = packet
    const from = this.#sourcePort
    const to = this.#destinationPort
    return isSent
      ? this.#flows.find(mac, source, destination, protocol, (from << 16) | to, nowMs)
      : this.#flows.find(mac, destination, source, protocol, (to << 16) | from, nowMs)
  }

  /**
   * Returns whether a packet belongs to the connection of an entry, whose rule it brings up to date. A TCP connection
   * that is now denied keeps its entry, so that the packets of its server cannot open it in the other direction.
   */
  #continues(entry: number, packet: IpHeaders, isSent: boolean): boolean {
    const flows = this.#flows
    if (flows.version[entry] !== this.#version) {
      flows.version[entry] = this.#version
      flows.rule[entry] = this.#decide(packet, (flows.isOutbound[entry] === 1) === isSent)
      flows.peer[entry] = 0
    }
    return packet.protocol === ipProtocol.tcp || this.#policy.allows(flows.rule[entry] as number)
  }

  /** `isForward`: the sender of the packet opened the connection. */
  #decide(packet: IpHeaders, isForward: boolean): number {
    const source = addressValue(packet.source)
    const destination = addressValue(packet.destination)
    const port = !packet.hasPorts ? 0 : isForward ? this.#destinationPort : this.#sourcePort
    return isForward
      ? this.#policy.decide(source, destination, protocolOf(packet), port)
      : this.#policy.decide(destination, source, protocolOf(packet), port)
  }

  #track(former: number, isOutbound: boolean, rule: number, peer: number, nowMs: number): void {
    const flows = this.#flows
    const entry = former >= 0 ? former : flows.add(isOutbound, nowMs)
    if (entry < 0) return
    flows.isOutbound[entry] = Number(isOutbound)
    flows.rule[entry] = rule
    flows.version[entry] = this.#version
    flows.peer[entry] = peer
    this.#refresh(entry, nowMs)
  }

  #refresh(entry: number, nowMs: number): void {
    this.#flows.expiresAtMs[entry] = nowMs + this.#idleMs
  }

  #readTransport(packet: IpHeaders): void {
    this.#readPorts(packet)
    this.#idleMs = flowIdleMs
    if (packet.protocol !== ipProtocol.tcp) return
    const flags = this.#view.getUint8(packet.transport + 13)
    this.#opens = (flags & (tcpFlag.syn | tcpFlag.ack)) === tcpFlag.syn
    if ((flags & (tcpFlag.syn | tcpFlag.fin | tcpFlag.reset)) === 0) this.#idleMs = tcpIdleMs
  }

  #readPorts({ hasPorts, isIcmp, isIpv6, transport }: IpHeaders): void {
    const view = this.#view
    this.#sourcePort = hasPorts ? view.getUint16(transport) : 0
    this.#destinationPort = hasPorts ? view.getUint16(transport + 2) : 0
    this.#opens = false
    if (!isIcmp) return
    const type = view.getUint8(transport)
    this.#opens = type !== (isIpv6 ? echo.reply6 : echo.reply)
    if (!this.#opens) this.#destinationPort = view.getUint16(transport + 4)
    else if (type === (isIpv6 ? echo.request6 : echo.request))
      this.#sourcePort = view.getUint16(transport + 4)
  }
}

function protocolOf({ isIcmp, protocol }: IpHeaders): number {
  return isIcmp ? ipProtocol.icmp : protocol
}
