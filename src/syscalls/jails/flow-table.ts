/**
 * Writes the nftables table of a flow cache by netlink, because a slice has no `nft`. All functions throw SyscallError.
 *
 *     table netdev violin {
 *       set lease { flags timeout }
 *       map flows { type iface_index . ether_addr . ether_addr : iface_index; counter }
 *       chain switch { 0 @lease fwd to iif . ether daddr . ether saddr map @flows; fwd to iif ^ 0x100000 }
 *       chain tap1 { type filter hook ingress devices = { tap1, veth1 } priority 0; goto switch }
 *     }
 */
import { attribute, exchange, message, netlinkFlag, type NetlinkMessage, valuesAt, words } from './netlink.ts'

/** The indexes of a port's TAP and of its veth differ in this bit. So one rule passes all other frames between them. */
export const vethIndexBit = 0x100000

// The numbers are those of linux/netfilter/nf_tables.h.
const NFNL_SUBSYS_NFTABLES = 10
const NFNL_MSG_BATCH_BEGIN = 16
const NFNL_MSG_BATCH_END = 17
const NFPROTO_NETDEV = 5
const NFT_SET_MAP = 8
const NFT_SET_TIMEOUT = 0x10
const NFT_META_IIF = 4
const NFT_PAYLOAD_LL_HEADER = 0
const NF_NETDEV_INGRESS = 0
const NFT_REG_VERDICT = 0
const NFT_REG32_00 = 8
const NFT_GOTO = -4
const NFTA_LIST_ELEM = 1
const NFTA_DEVICE_NAME = 1
/** The first attribute of every request. */
const NFTA_TABLE = 1
const verbs = {
  addTable: 0,
  addChain: 3,
  deleteChain: 5,
  addRule: 6,
  addSet: 9,
  addElements: 12,
  getElements: 13,
  deleteElements: 14
} as const
/** The attributes of each kind of object. */
const fields = {
  chain: { name: 3, hook: 4, type: 7 },
  hook: { number: 1, priority: 2, devices: 4 },
  rule: { chain: 2, expressions: 4 },
  set: {
    name: 2,
    flags: 3,
    keyBytes: 5,
    valueType: 6,
    valueBytes: 7,
    description: 9,
    id: 10,
    timeoutMs: 11,
    expression: 17
  },
  description: { size: 1 },
  elements: { set: 2, list: 3 },
  element: { key: 1, value: 2, expression: 7 },
  data: { value: 1, verdict: 2 },
  verdict: { code: 1, chain: 2 },
  expression: { name: 1, data: 2 },
  counter: { bytes: 1, packets: 2 },
  immediate: { to: 1, data: 2 },
  meta: { to: 1, key: 2 },
  payload: { to: 1, base: 2, offset: 3, bytes: 4 },
  lookup: { set: 1, from: 2, to: 3 },
  bitwise: { from: 1, to: 2, bytes: 3, mask: 4, xor: 5 },
  fwd: { device: 1 }
} as const

type Kind = keyof typeof fields
type Values<K extends Kind> = Partial<Record<keyof (typeof fields)[K], number | string | Buffer | Buffer[]>>

/** The answers to this many deletions fit into the buffer of a socket. */
const flowsPerRequest = 128
/** The kernel counts the bytes after this header. */
const ethernetHeaderBytes = 14
const leaseKey = data(words(0))

/** The outer end of a veth, with the MAC of the inner one. */
interface FlowEnd {
  readonly index: number
  readonly mac: string
}

interface TableFlow {
  readonly from: FlowEnd
  readonly to: FlowEnd
}

/** The traffic between two interfaces since their flow was added. */
export interface TableCount {
  readonly from: number
  readonly to: number
  readonly frames: number
  readonly bytes: number
}

export function createFlowTable(socket: number, maxFlows: number, leaseMs: number): void {
  const register = NFT_REG32_00
  const loadDevice = expression('meta', { to: register, key: NFT_META_IIF })
  const forward = expression('fwd', { device: register })
  const lease = { name: 'lease', id: 1, flags: NFT_SET_TIMEOUT, keyBytes: 4 }
  const flows = { name: 'flows', id: 2, flags: NFT_SET_MAP, keyBytes: 16, valueType: 0, valueBytes: 4 }
  const description = encode('description', { size: maxFlows })
  commit(socket, 'add the table of nftables', [
    request('addTable', []),
    request('addSet', encode('set', { ...lease, timeoutMs: long(leaseMs) })),
    request(
      'addSet',
      encode('set', { ...flows, description, expression: encode('expression', { name: 'counter' }) })
    ),
    request('addChain', encode('chain', { name: 'switch' })),
    rule('switch', [
      expression('immediate', { to: register, data: leaseKey }),
      expression('lookup', { set: 'lease', from: register }),
      loadDevice,
      expression('payload', { to: register + 1, base: NFT_PAYLOAD_LL_HEADER, offset: 0, bytes: 12 }),
      expression('lookup', { set: 'flows', from: register, to: register }),
      forward
    ]),
    rule('switch', [
      loadDevice,
      expression('bitwise', {
        from: register,
        to: register,
        bytes: 4,
        mask: data(words(-1)),
        xor: data(words(vethIndexBit))
      }),
      forward
    ])
  ])
}

/** Passes all frames that arrive on these devices to the table. */
export function addPortChain(socket: number, name: string, deviceNames: readonly string[]): void {
  const devices = deviceNames.map((device) => attribute(NFTA_DEVICE_NAME, device))
  const hook = encode('hook', { number: NF_NETDEV_INGRESS, priority: 0, devices })
  const verdict = encode('verdict', { code: NFT_GOTO, chain: 'switch' })
  commit(socket, 'add a chain of nftables', [
    request('addChain', encode('chain', { name, hook, type: 'filter' })),
    rule(name, [expression('immediate', { to: NFT_REG_VERDICT, data: encode('data', { verdict }) })])
  ])
}

/** Returns the requests that delete the chains of ports. */
export function chainsDeletion(names: readonly string[]): Buffer {
  return transaction(names.map((name) => request('deleteChain', encode('chain', { name }))))
}

/** The entries of a table. */
export class FlowTable {
  readonly #socket: number

  /** Removes the flows that a former user of the socket has left. */
  constructor(socket: number) {
    this.#socket = socket
    commit(socket, 'delete all flows', [request('deleteElements', encode('elements', { set: 'flows' }))])
  }

  add(flows: readonly TableFlow[]): void {
    for (const part of partsOf(flows)) {
      const list = part.map((flow) =>
        item('element', { key: keyOf(flow), value: data(words(flow.to.index)) })
      )
      commit(this.#socket, 'add flows', [request('addElements', encode('elements', { set: 'flows', list }))])
    }
  }

  /** Returns their final counts. */
  remove(flows: readonly TableFlow[]): TableCount[] {
    return partsOf(flows).flatMap((part) => {
      const list = part.map((flow) => item('element', { key: keyOf(flow) }))
      const deletion = request('deleteElements', encode('elements', { set: 'flows', list }), netlinkFlag.echo)
      return countsIn(commit(this.#socket, 'delete flows', [deletion]))
    })
  }

  counts(): TableCount[] {
    const dump = request('getElements', encode('elements', { set: 'flows' }), netlinkFlag.dump)
    return countsIn(exchange(this.#socket, 'read flows', dump))
  }

  /** Replaces the lease: kernels before Linux 6.12 cannot extend one. */
  renewLease(): void {
    commit(this.#socket, 'renew the lease of flows', [
      request('deleteElements', encode('elements', { set: 'lease' })),
      request('addElements', encode('elements', { set: 'lease', list: [item('element', { key: leaseKey })] }))
    ])
  }
}

/** Leaves out elements without a counter, as all are before Linux 5.7. */
function countsIn(answers: readonly NetlinkMessage[]): TableCount[] {
  const elements = answers.flatMap(({ body }) =>
    valuesAt(body.subarray(4), fields.elements.list, NFTA_LIST_ELEM)
  )
  return elements.flatMap((element) => {
    const [from] = valuesAt(element, fields.element.key, fields.data.value)
    const [to] = valuesAt(element, fields.element.value, fields.data.value)
    const [counter] = valuesAt(element, fields.element.expression, fields.expression.data)
    if (from === undefined || to === undefined || counter === undefined) return []
    const read = (field: number): number => Number(valuesAt(counter, field)[0]?.readBigUInt64BE())
    const frames = read(fields.counter.packets)
    const bytes = read(fields.counter.bytes) + frames * ethernetHeaderBytes
    return [{ from: from.readInt32LE(), to: to.readInt32LE(), frames, bytes }]
  })
}

function partsOf(flows: readonly TableFlow[]): TableFlow[][] {
  return [...Map.groupBy(flows, (_, index) => Math.floor(index / flowsPerRequest)).values()]
}

function keyOf({ from, to }: TableFlow): Buffer[] {
  return data(Buffer.concat([words(from.index), Buffer.from((to.mac + from.mac).replaceAll(':', ''), 'hex')]))
}

function commit(socket: number, name: string, requests: readonly Buffer[]): NetlinkMessage[] {
  return exchange(socket, name, transaction(requests))
}

function transaction(requests: readonly Buffer[]): Buffer {
  // struct nfgenmsg: family, version, subsystem 2.
  const header = Buffer.of(0, 0, 0, NFNL_SUBSYS_NFTABLES)
  return Buffer.concat([
    message(NFNL_MSG_BATCH_BEGIN, 0, header),
    ...requests,
    message(NFNL_MSG_BATCH_END, 0, header)
  ])
}

function request(verb: keyof typeof verbs, attributes: readonly Buffer[], flags = 0): Buffer {
  const type = (NFNL_SUBSYS_NFTABLES << 8) | verbs[verb]
  const all = flags | (verb.startsWith('add') ? netlinkFlag.create : 0)
  return message(type, all, words(NFPROTO_NETDEV), attribute(NFTA_TABLE, 'violin'), ...attributes)
}

function rule(chain: string, expressions: Buffer[]): Buffer {
  return request('addRule', encode('rule', { chain, expressions }), netlinkFlag.append)
}

function expression<K extends Kind>(name: K, values: Values<K>): Buffer {
  return item('expression', { name, data: encode(name, values) })
}

function item<K extends Kind>(kind: K, values: Values<K>): Buffer {
  return attribute(NFTA_LIST_ELEM, encode(kind, values))
}

function data(value: Buffer): Buffer[] {
  return encode('data', { value })
}

/** Encodes the attributes of an object. Numbers have the byte order of the network. */
function encode<K extends Kind>(kind: K, values: Values<K>): Buffer[] {
  return Object.entries<number>(fields[kind]).flatMap(([name, type]) => {
    const value = values[name as keyof Values<K>]
    if (value === undefined) return []
    return [attribute(type, typeof value === 'number' ? words(value).swap32() : value)]
  })
}

function long(value: number): Buffer {
  return words(0, value).swap32()
}
