/** Reads ICMP and ICMPv6 with neighbour discovery. */
import { ipv4Header, ipv6Header } from './ip.ts'
import { type Bytes, joined, type Layer, type Layout, listItems, type Names } from './layer.ts'

const unreachable: Names = {
  0: 'network unreachable',
  1: 'host unreachable',
  2: 'protocol unreachable',
  3: 'port unreachable',
  9: 'network prohibited',
  10: 'host prohibited',
  13: 'communication prohibited'
}
const unreachable6: Names = {
  0: 'no route',
  1: 'communication prohibited',
  2: 'beyond the scope of the source',
  3: 'address unreachable',
  4: 'port unreachable'
}
const types: Names = {
  0: 'echo reply',
  3: 'destination unreachable',
  5: 'redirect',
  8: 'echo request',
  11: 'time exceeded'
}
const types6: Names = {
  1: 'destination unreachable',
  2: 'packet too big',
  3: 'time exceeded',
  4: 'parameter problem',
  128: 'echo request',
  129: 'echo reply',
  130: 'multicast listener query',
  131: 'multicast listener report',
  132: 'multicast listener done',
  133: 'router solicitation',
  134: 'router advertisement',
  135: 'neighbour solicitation',
  136: 'neighbour advertisement',
  137: 'redirect',
  143: 'multicast listener report v2'
}

/** The fields after the checksum, by type. */
const bodies: Readonly<Record<number, Layout>> = {
  3: { Unused: 16, 'Next-hop MTU': [16, { 0: 'unused' }], ...quoted(ipv4Header) },
  5: { Gateway: [32, 'ipv4'], ...quoted(ipv4Header) },
  11: { Unused: 32, ...quoted(ipv4Header) }
}
const bodies6: Readonly<Record<number, Layout>> = {
  1: { Unused: 32, ...quoted(ipv6Header) },
  2: { MTU: 32, ...quoted(ipv6Header) },
  3: { Unused: 32, ...quoted(ipv6Header) },
  134: { 'Hop limit': 8, Flags: [8, 'hex'], Lifetime: 16, 'Reachable time': 32, 'Retransmission time': 32 },
  135: { Reserved: 32, Target: [128, 'ipv6'] },
  136: { Router: 1, Solicited: 1, Override: 1, Reserved: 29, Target: [128, 'ipv6'] },
  137: { Reserved: 32, Target: [128, 'ipv6'], Destination: [128, 'ipv6'] }
}

function quoted(header: Layout): Layout {
  return Object.fromEntries(Object.entries(header).map(([name, field]) => [`Quoted: ${name}`, field]))
}

export function readIcmp(bytes: Bytes): Layer {
  bytes.fields({ Type: [8, types], Code: [8, bytes.u8(0) === 3 ? unreachable : {}], Checksum: [16, 'hex'] })
  bytes.fields(bodies[bytes.u8(0)] ?? {}, 4)
  const type = bytes.u8(0)
  const code = bytes.u8(1)
  // An error quotes the packet that caused it.
  const error = (text: string): Layer => ({ summary: `${text}, for a packet to ${bytes.ipv4(24)}` })
  if (type === 0 || type === 8) return echo(type === 8, bytes)
  if (type === 3 && code === 4) return error(`fragmentation needed, MTU ${bytes.u16(6)}`)
  if (type === 3) return error(unreachable[code] ?? `unreachable, code ${code}`)
  if (type === 5) return error(`redirect to ${bytes.ipv4(4)}`)
  if (type === 11) return error(code === 0 ? 'TTL exceeded' : 'reassembly time exceeded')
  return { summary: `type ${type}, code ${code}` }
}

export function readIcmp6(bytes: Bytes): Layer {
  bytes.fields({ Type: [8, types6], Code: [8, bytes.u8(0) === 1 ? unreachable6 : {}], Checksum: [16, 'hex'] })
  bytes.fields(bodies6[bytes.u8(0)] ?? {}, 4)
  const type = bytes.u8(0)
  const code = bytes.u8(1)
  const error = (text: string): Layer => ({ summary: `${text}, for a packet to ${bytes.ipv6(32)}` })
  if (type === 128 || type === 129) return echo(type === 128, bytes)
  if (type === 1) return error(unreachable6[code] ?? `unreachable, code ${code}`)
  if (type === 2) return error(`packet too big, MTU ${bytes.u32(4)}`)
  if (type === 3) return error(code === 0 ? 'hop limit exceeded' : 'reassembly time exceeded')
  if (type === 134) return discovery(`router advertisement, lifetime ${bytes.u16(6)} s`, bytes.slice(16))
  if (type === 135) return discovery(`neighbour solicitation for ${bytes.ipv6(8)}`, bytes.slice(24))
  if (type === 136) return discovery(`neighbour advertisement of ${bytes.ipv6(8)}`, bytes.slice(24))
  if (type === 137) return { summary: `redirect to ${bytes.ipv6(8)}, for a packet to ${bytes.ipv6(24)}` }
  return { summary: types6[type] ?? `type ${type}, code ${code}` }
}

function echo(isRequest: boolean, bytes: Bytes): Layer {
  bytes.fields({ Identifier: 16, 'Sequence number': 16 }, 4)
  return { summary: `echo ${isRequest ? 'request' : 'reply'}, id ${bytes.u16(4)}, seq ${bytes.u16(6)}` }
}

function discovery(text: string, options: Bytes): Layer {
  const describe = (at: number): string => {
    const type = options.u8(at)
    if (type === 1 || type === 2) return `${type === 1 ? 'from' : 'at'} ${options.mac(at + 2)}`
    if (type === 3) return `prefix ${options.ipv6(at + 16)}/${options.u8(at + 2)}`
    return type === 5 ? `MTU ${options.u32(at + 4)}` : ''
  }
  return {
    summary: joined(
      text,
      listItems(options, 'Option', (at) => [describe(at), options.u8(at + 1) * 8])
    )
  }
}
