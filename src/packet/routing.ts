/** Reads the interior routing protocols: OSPF versions 2 and 3, RIP, RIPng and IS-IS. */
import { type Bytes, flagsOf, hex, joined, type Layer, type Layout, listItems, type Names } from './layer.ts'

const ospfTypes: Names = {
  1: 'hello',
  2: 'database description',
  3: 'LS request',
  4: 'LS update',
  5: 'LS acknowledgement'
}

const routers: Layout = { 'Designated router': [32, 'ipv4'], 'Backup router': [32, 'ipv4'] }
const exchange: Layout = { Flags: [8, flagsOf('master', 'more', 'init')], 'Sequence number': 32 }
/** The first fields of a body, by version and type. */
const ospfBodies: Readonly<Record<2 | 3, Readonly<Record<number, Layout>>>> = {
  2: {
    1: {
      Mask: [32, 'ipv4'],
      'Hello interval': 16,
      Options: [8, 'hex'],
      Priority: 8,
      'Dead interval': 32,
      ...routers
    },
    2: { MTU: 16, Options: [8, 'hex'], ...exchange },
    4: { LSAs: 32 }
  },
  3: {
    1: {
      Interface: 32,
      Priority: 8,
      Options: [24, 'hex'],
      'Hello interval': 16,
      'Dead interval': 16,
      ...routers
    },
    2: { Options: [32, 'hex'], MTU: 16, Reserved: 8, ...exchange },
    4: { LSAs: 32 }
  }
}
const lsaTypes: Names = {
  1: 'router',
  2: 'network',
  3: 'summary',
  4: 'ASBR summary',
  5: 'external',
  7: 'NSSA'
}

export function readOspf(bytes: Bytes): Layer {
  bytes.fields({
    Version: 8,
    Type: [8, ospfTypes],
    Length: 16,
    Router: [32, 'ipv4'],
    Area: [32, 'ipv4'],
    Checksum: [16, 'hex']
  })
  const version = bytes.u8(0)
  const type = bytes.u8(1)
  if (version !== 2 && version !== 3) return { summary: `version ${version}` }
  const body = bytes.slice(version === 2 ? 24 : 16, bytes.u16(2))
  bytes.fields(
    version === 2
      ? { Authentication: [16, { 0: 'none', 1: 'password', 2: 'cryptographic' }] }
      : { Instance: 8 },
    14
  )
  body.fields(ospfBodies[version][type] ?? {})
  const lsasAt = { 2: version === 2 ? 8 : 12, 4: 4, 5: 0 }[type]
  if (lsasAt !== undefined) body.whenOpened(() => listLsas(body.slice(lsasAt), type === 4))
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

/** Only an update contains more than the headers. */
function listLsas(bytes: Bytes, isUpdate: boolean): void {
  listItems(bytes, 'LSA', (at) => [
    joined(
      `${lsaTypes[bytes.u8(at + 3)] ?? `type ${bytes.u8(at + 3)}`} ${bytes.ipv4(at + 4)}`,
      `from ${bytes.ipv4(at + 8)}`,
      `seq 0x${hex(bytes.u32(at + 12), 8)}`,
      `age ${bytes.u16(at) & 0x7fff} s`
    ),
    isUpdate ? bytes.u16(at + 18) : 20
  ])
}

/** Both versions have the designated router and the neighbours at the same offsets. */
function describeHello(body: Bytes): string {
  const neighbours = listItems(body.slice(20), 'Neighbour', (at) => [body.ipv4(20 + at), 4])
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
  bytes.fields({ Command: [8, { 1: 'request', 2: 'response' }], Version: 8, Reserved: 16 })
  const command = bytes.u8(0)
  if (command !== 2) return { summary: `${version}${command === 1 ? 'request' : `command ${command}`}` }
  const routes = listItems(bytes.slice(4), 'Route', (at) => [describe(bytes.slice(4 + at)), ripEntryBytes])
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
  bytes.fields({
    Discriminator: [8, 'hex'],
    'Header length': 8,
    Version: 8,
    'ID length': 8,
    Reserved: 3,
    Type: [5, isisTypes]
  })
  const type = bytes.u8(4) & 0x1f
  const name = isisTypes[type]
  const system = (at: number): string =>
    bytes.field('System', [0, 2, 4].map((part) => hex(bytes.u16(at + part), 4)).join('.'), at, 6)
  if (name === undefined) return { summary: `type ${type}` }
  if (name.endsWith('hello')) {
    bytes.fields({ 'Hold time': 16, Length: 16 }, 15)
    return { summary: `${name}, system ${system(9)}, hold time ${bytes.u16(15)} s` }
  }
  bytes.fields({ Length: 16 }, 8)
  if (name.endsWith('SNP')) return { summary: `${name}, system ${system(10)}` }
  bytes.fields({ Lifetime: 16 }, 10)
  bytes.fields({ Pseudonode: 8, Fragment: 8, 'Sequence number': 32, Checksum: [16, 'hex'] }, 18)
  const id = `${system(12)}.${hex(bytes.u8(18), 2)}-${hex(bytes.u8(19), 2)}`
  return { summary: `${name} ${id}, seq ${bytes.u32(20)}, lifetime ${bytes.u16(10)} s` }
}

const bfdStates: Names = { 0: 'admin down', 1: 'down', 2: 'init', 3: 'up' }

export function readBfd(bytes: Bytes): Layer {
  const milliseconds = (microseconds: number): string => `${microseconds / 1_000} ms`
  bytes.fields({
    Version: 3,
    Diagnostic: 5,
    State: [2, bfdStates],
    Flags: [6, flagsOf('multipoint', 'demand', 'authenticated', 'independent', 'final', 'poll')],
    Multiplier: 8,
    Length: 8,
    'My discriminator': 32,
    'Your discriminator': 32,
    'Transmit interval': [32, milliseconds],
    'Receive interval': [32, milliseconds],
    'Echo interval': [32, milliseconds]
  })
  const interval = milliseconds(bytes.u32(12))
  return { summary: `${bfdStates[bytes.u8(1) >> 6]}, interval ${interval}, multiplier ${bytes.u8(2)}` }
}
