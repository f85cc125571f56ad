/** Builds frames from their description, and a private network whose ports filter them. */
import { AccessPolicy, type PolicyPort } from '#core/access/policy.ts'
import { rangesOf } from '#core/access/addresses.ts'
import type { Access } from '#core/spec/access/words.ts'
import { PacketFilter } from '#frame/filter/filter.ts'
import type { Verdict } from '#frame/filter/policy.ts'
import { checkOffload, offloadHeaderBytes } from '#frame/offload.ts'

export const names = ['a', 'b', 'router', 'exit'] as const
export type Name = (typeof names)[number]

export const macOf = (name: Name): number => 0x02_00_00_00_00_01 + names.indexOf(name)
export const addressOf = (name: Name, isIpv6 = false): string =>
  `${isIpv6 ? 'fd00::' : '10.0.0.'}${names.indexOf(name) + 1}`
export const broadcast = 0xff_ff_ff_ff_ff_ff

/** The router also offers a network that contains the subnet of the members. */
const ports = names.map((name): PolicyPort => ({
  mac: macOf(name),
  key: `key-${name}`,
  hosts: [name],
  addresses: [addressOf(name), addressOf(name, true)],
  routes: name === 'router' ? ['192.168.7.0/24', '10.0.0.0/8'] : [],
  isExit: name === 'exit'
}))

export function policyOf(access: Access): AccessPolicy {
  const keys = Object.fromEntries(names.map((name) => [name, `key-${name}`]))
  return new AccessPolicy({ access: { ...access, keys }, subnets: ['10.0.0.0/24', 'fd00::/64'], ports })
}

export const bytesOf = (value: number | bigint, length: number): Buffer =>
  Buffer.from(
    value
      .toString(16)
      .padStart(2 * length, '0')
      .slice(-2 * length),
    'hex'
  )

export const addressBytes = (address: string): Buffer =>
  bytesOf(rangesOf([address])[0]?.first ?? 0, address.includes(':') ? 16 : 4)

export const tcpFlags = { syn: 0x02, synAck: 0x12, ack: 0x10, fin: 0x11 } as const

export function tcp(from: number, to: number, flags: number): Buffer {
  return Buffer.concat([
    bytesOf(from, 2),
    bytesOf(to, 2),
    Buffer.alloc(8),
    Buffer.of(0x50, flags),
    Buffer.alloc(6)
  ])
}

export function udp(from: number, to: number): Buffer {
  return Buffer.concat([bytesOf(from, 2), bytesOf(to, 2), bytesOf(8, 2), Buffer.alloc(2)])
}

export function icmp(type: number, id: number, ...rest: Buffer[]): Buffer {
  return Buffer.concat([Buffer.of(type, 0, 0, 0), bytesOf(id, 2), Buffer.alloc(2), ...rest])
}

export interface IpOptions {
  /** Types of IPv6 extension headers. */
  readonly extensions?: readonly number[]
  readonly fragment?: { readonly id: number; readonly offset: number; readonly hasMore: boolean }
}

export function ip(
  from: string,
  to: string,
  protocol: number,
  payload: Buffer,
  options: IpOptions = {}
): Buffer {
  const { fragment, extensions = [] } = options
  const { id = 0, offset = 0, hasMore = false } = fragment ?? {}
  const addresses = [addressBytes(from), addressBytes(to)]
  if (!from.includes(':')) {
    const start = [Buffer.of(0x45, 0), bytesOf(20 + payload.length, 2), bytesOf(id, 2)]
    const field = bytesOf(offset / 8 + (hasMore ? 0x2000 : 0), 2)
    return Buffer.concat([...start, field, Buffer.of(64, protocol, 0, 0), ...addresses, payload])
  }
  const chain = [...extensions, ...(fragment === undefined ? [] : [44]), protocol]
  const headers = chain.slice(0, -1).map((type, index) => {
    const next = chain[index + 1] as number
    return type === 44
      ? Buffer.concat([Buffer.of(next, 0), bytesOf(offset + Number(hasMore), 2), bytesOf(id, 4)])
      : Buffer.concat([Buffer.of(next, index % 2), Buffer.alloc(index % 2 === 0 ? 6 : 14)])
  })
  const body = Buffer.concat([...headers, payload])
  const start = [Buffer.of(0x60, 0, 0, 0), bytesOf(body.length, 2), Buffer.of(chain[0] as number, 64)]
  return Buffer.concat([...start, ...addresses, body])
}

export function ethernet(from: number, to: number, payload: Buffer, type?: number): Buffer {
  const ipType = (payload[0] as number) >>> 4 === 6 ? 0x86dd : 0x0800
  return Buffer.concat([bytesOf(to, 6), bytesOf(from, 6), bytesOf(type ?? ipType, 2), payload])
}

/** One filter for all ports, as on a portal. */
export class FilteredLan {
  nowMs = 1
  readonly #memory = new Uint8Array(4_096)
  readonly #filter: PacketFilter

  constructor(access: Access, entries?: number) {
    this.#filter = new PacketFilter(this.#memory, policyOf(access), 7, entries)
  }

  change(access: Access): void {
    this.#filter.setPolicy(policyOf(access))
  }

  /** Passes an IP packet from one port to another. */
  pass(from: Name, to: Name, packet: Buffer, offload?: Buffer): Verdict {
    return this.passFrame(to, ethernet(macOf(from), macOf(to), packet), offload)
  }

  /** The frame ends with the memory, so that reading beyond it throws. */
  passFrame(to: Name, frame: Buffer, offload: Buffer = Buffer.alloc(offloadHeaderBytes)): Verdict {
    const memory = this.#memory
    const at = memory.length - frame.length
    memory.set(Buffer.concat([offload, frame]), at - offloadHeaderBytes)
    if (
      !checkOffload(
        memory,
        new DataView(memory.buffer),
        at - offloadHeaderBytes,
        offloadHeaderBytes + frame.length
      )
    )
      throw new Error('the offload header does not reach the filter')
    this.#filter.send(at, frame.length, this.nowMs)
    return this.#filter.receive(at, frame.length, macOf(to), this.nowMs)
  }
}
