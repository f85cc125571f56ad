/** Reads the interior routing protocols: OSPF versions 2 and 3, RIP, RIPng and IS-IS. */
import { type Bytes, hex, joined, type Layer, listItems, type Names } from './layer.ts'

const ospfTypes: Names = {
  1: 'hello',
  2: 'database description',
  3: 'LS request',
  4: 'LS update',
  5: 'LS acknowledgement'
}

export function readOspf(bytes: Bytes): Layer {
  const [version, type] = [bytes.u8(0), bytes.u8(1)]
  if (version !== 2 && version !== 3) return { summary: `version ${version}` }
  const body = bytes.slice(version === 2 ? 24 : 16, bytes.u16(2))
  return {
    summary: joined(
      `v${version} ${ospfTypes[type] ?? `type ${type}`}`,
      `router ${bytes.ipv4(4)}`,
      `area ${bytes.ipv4(8)}`,
      type === 1 && describeHello(body),
      type === 4 && `${body.u32(0)} ${body.u32(0) === 1 ? 'LSA' : 'LSAs'}`
    )
  }
}

/** Both versions have the designated router and the neighbours at the same offsets. */
function describeHello(body: Bytes): string {
  const neighbours = listItems(body.slice(20), (at) => [body.ipv4(20 + at), 4])
  return joined(body.u32(12) !== 0 && `DR ${body.ipv4(12)}`, neighbours && `neighbours ${neighbours}`)
}

const ripEntryBytes = 20

export function readRip(bytes: Bytes): Layer {
  const isClassful = bytes.u8(1) === 1
  return describeRip(`v${bytes.u8(1)} `, bytes, (entry) => {
    // Other families mark the authentication, whose password a summary must not show.
    if (entry.u16(0) !== 2) return ''
    const prefix = isClassful ? '' : `/${Math.clz32(~entry.u32(8))}`
    return `${entry.ipv4(4)}${prefix} metric ${entry.u32(16)}`
  })
}

export function readRipng(bytes: Bytes): Layer {
  return describeRip('', bytes, (entry) =>
    entry.u8(19) === 0xff
      ? `next hop ${entry.ipv6(0)}`
      : `${entry.ipv6(0)}/${entry.u8(18)} metric ${entry.u8(19)}`
  )
}

function describeRip(version: string, bytes: Bytes, describe: (entry: Bytes) => string): Layer {
  const command = bytes.u8(0)
  if (command !== 2) return { summary: `${version}${command === 1 ? 'request' : `command ${command}`}` }
  const routes = listItems(bytes.slice(4), (at) => [describe(bytes.slice(4 + at)), ripEntryBytes])
  return { summary: joined(`${version}response`, routes) }
}

const isisTypes: Names = {
  15: 'L1 hello',
  16: 'L2 hello',
  17: 'point-to-point hello',
  18: 'L1 LSP',
  20: 'L2 LSP',
  24: 'L1 CSNP',
  25: 'L2 CSNP',
  26: 'L1 PSNP',
  27: 'L2 PSNP'
}

export function readIsis(bytes: Bytes): Layer {
  const type = bytes.u8(4) & 0x1f
  const name = isisTypes[type]
  const system = (at: number): string => [0, 2, 4].map((part) => hex(bytes.u16(at + part), 4)).join('.')
  if (name === undefined) return { summary: `type ${type}` }
  if (name.endsWith('hello')) return { summary: `${name}, system ${system(9)}, hold time ${bytes.u16(15)} s` }
  if (name.endsWith('SNP')) return { summary: `${name}, system ${system(10)}` }
  const id = `${system(12)}.${hex(bytes.u8(18), 2)}-${hex(bytes.u8(19), 2)}`
  return { summary: `${name} ${id}, seq ${bytes.u32(20)}, lifetime ${bytes.u16(10)} s` }
}
