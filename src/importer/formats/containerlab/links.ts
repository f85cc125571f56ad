/** Reads the links of a containerlab file: each becomes a vLAN, and so does each bridge. */
import { quote } from '#core/base/shell.ts'
import { maxLanMtu, minLanMtu } from '#core/spec/words.ts'
import type { ContainerlabFile, Endpoint, Link } from './file.ts'
import type { ForeignCommand, ForeignNic, Place, OutsideLink } from '../../foreign.ts'
import { parseMac } from '../../network/mac.ts'
import { portNetwork } from '../../network/real-network.ts'

/** Kinds of nodes that become a vLAN. */
const bridgeKinds: ReadonlySet<string> = new Set(['bridge', 'ovs-bridge'])
/** Names of link ends that are outside the lab, which are also types of links. */
const externalNodes: ReadonlySet<string> = new Set(['host', 'macvlan'])
/** Name of link ends on the management network, which is also a type of links. */
const managementNode = 'mgmt-net'
/** Kinds of nodes that stand for something outside the lab. */
const externalKinds: ReadonlySet<string> = new Set(['host', 'ext-container'])
/** containerlab's MTU of links that state none. Links to `mgmt` and out of the lab get the usual one of a vLAN instead. */
const defaultMtu = 9_500
const linkKeys: ReadonlySet<string> = new Set([
  'type',
  'endpoints',
  'endpoint',
  'host-interface',
  'mtu',
  'ipv4',
  'ipv6'
])

/** What the links add to a node. */
export interface LinkedNode {
  readonly nics: ForeignNic[]
  /** Commands that set the addresses of links. */
  readonly commands: ForeignCommand[]
}

interface End {
  readonly node: string
  readonly nic: string
  readonly mac: string | null
  readonly addresses: readonly string[]
}

export function isBridge(lab: ContainerlabFile, node: string): boolean {
  return bridgeKinds.has(lab.kindOf(node))
}

/** Returns whether a node stands for the host, or for a container outside the lab. */
export function isExternal(lab: ContainerlabFile, node: string): boolean {
  return externalKinds.has(lab.kindOf(node))
}

/** Returns the links of each node, and those that lead out of the lab. Throws `topology-invalid`. */
export function readLinks(lab: ContainerlabFile): {
  readonly nodes: ReadonlyMap<string, LinkedNode>
  readonly outside: readonly OutsideLink[]
} {
  const nodes = new Map<string, LinkedNode>()
  const outside: OutsideLink[] = []
  const networks = new Set<string>()
  const inner = innerBridges(lab)
  const vlanOf = mergeBridges(lab, inner)
  const linked = (name: string): LinkedNode =>
    nodes.get(name) ?? (nodes.set(name, { nics: [], commands: [] }).get(name) as LinkedNode)
  for (const { node, device, place } of inner.values())
    linked(node).commands.push(
      { text: `ip link add name ${device} type bridge`, place, role: 'setting' },
      { text: `ip link set ${device} up`, place, role: 'setting' }
    )
  for (const [index, link] of (lab.content.topology.links ?? []).entries()) {
    const path = ['topology', 'links', index]
    lab.noteUnsupported(path, link, linkKeys, 'VIOLIN has no such setting of a link')
    const ends = endsOf(link)
    if (!isImported(lab, link, ends, index) || ends.every(({ node }) => vlanOf.has(node))) continue
    const base = ends.map(({ node }) => inner.get(node)?.node ?? node).join('-')
    const bridge = ends.find(({ node }) => vlanOf.has(node))
    const network = vlanOf.get(bridge?.node ?? '') ?? (networks.has(base) ? `${base}-${index}` : base)
    networks.add(network)
    const place = lab.at([...path, link.endpoints === undefined ? 'endpoint' : 'endpoints'])
    const isInside = network !== portNetwork && !ends.some(({ node }) => isOutside(lab, node))
    const mtu = mtuOf(lab, link, index, isInside ? defaultMtu : null)
    for (const end of ends) {
      if (end === bridge) continue
      if (isOutside(lab, end.node)) {
        outside.push(outsideLink(lab, end, network, place))
        continue
      }
      const owner = inner.get(end.node)
      const node = linked(owner?.node ?? end.node)
      if (owner !== undefined)
        node.commands.push({
          text: `ip link set ${quote(end.nic)} master ${owner.device}`,
          place,
          role: 'setting'
        })
      const mac = parseMac(end.mac ?? '')
      if (end.mac !== null && mac === null)
        lab.notes.add(
          place,
          'links',
          `${end.mac.slice(0, 40)} is not imported: it is not a valid MAC address of a device`
        )
      node.nics.push({
        name: end.nic,
        network,
        ...(mac === null ? {} : { mac }),
        ...(mtu === null ? {} : { mtu }),
        ...(isInside && bridge === undefined ? { wiring: 'cable' } : {}),
        place
      })
      node.commands.push(...addressCommands(lab, end, place))
    }
  }
  return { nodes, outside }
}

function addressCommands(lab: ContainerlabFile, { nic, addresses }: End, place: Place): ForeignCommand[] {
  for (const text of addresses.filter((address) => !isAddress(address)))
    lab.notes.add(
      place,
      'links',
      `${text.slice(0, 60)} is not imported: it is not an address with a prefix length`
    )
  return addresses
    .filter(isAddress)
    .map((address) => ({ text: `ip address add ${address} dev ${nic}`, place, role: 'setting' }))
}

function isAddress(text: string): boolean {
  return /^[\da-fA-F.:]+\/\d+$/.test(text)
}

function isStated(text: string | null | undefined): text is string {
  return text != null && text !== ''
}

/** A bridge in the namespace of a node. */
interface InnerBridge {
  readonly node: string
  readonly device: string
  readonly place: Place
}

/** Returns the bridges with `network-mode: container:NODE`, whose names are `DEVICE|NODE`. */
function innerBridges(lab: ContainerlabFile): Map<string, InnerBridge> {
  const { nodes } = lab.content.topology
  return new Map(
    Object.keys(nodes).flatMap((name) => {
      const [, device = '', node = ''] = /^([\w.-]{1,15})\|(.+)$/.exec(name) ?? []
      const isInner =
        lab.kindOf(name) === 'bridge' && lab.first(name, 'network-mode')?.value === `container:${node}`
      const isMachine = Object.hasOwn(nodes, node) && !isBridge(lab, node) && !isExternal(lab, node)
      return isInner && isMachine
        ? [[name, { node, device, place: lab.at(['topology', 'nodes', name]) }] as const]
        : []
    })
  )
}

function isOutside(lab: ContainerlabFile, node: string): boolean {
  return externalNodes.has(node) || isExternal(lab, node)
}

function outsideLink(lab: ContainerlabFile, end: End, network: string, place: Place): OutsideLink {
  const isHost = end.node === 'host' || lab.kindOf(end.node) === 'host'
  const ip = end.addresses
    .find((address) => isAddress(address) && !address.includes(':'))
    ?.replace(/\/.*/, '')
  const to = isHost ? 'host' : end.node === 'macvlan' ? end.nic : end.node
  const named = isHost && !end.addresses.some(isAddress) ? { hostInterface: end.nic } : {}
  return { network, place, to, ...named, ...(ip === undefined ? {} : { ip }) }
}

/** Returns whether a link has a node of the lab; adds a note otherwise. Throws `topology-invalid` for unknown nodes. */
function isImported(lab: ContainerlabFile, link: Link, ends: readonly End[], index: number): boolean {
  const path = ['topology', 'links', index]
  const { type = 'veth' } = link
  const needed = { veth: 2, 'veth-stitch': 2, dummy: 1, host: 2, macvlan: 2, [managementNode]: 2 }[type]
  if (needed !== ends.length) {
    const text = `a link of type ${type.slice(0, 40)} is not imported: only links between two nodes are supported`
    lab.notes.add(lab.at(path), 'links', text)
    return false
  }
  if (ends.every(({ node }) => isOutside(lab, node) || node === managementNode)) {
    lab.notes.add(lab.at(path), 'real network', 'a link without a node of the lab is not imported')
    return false
  }
  const unknown = ends.find(
    ({ node }) =>
      !isOutside(lab, node) && node !== managementNode && !Object.hasOwn(lab.content.topology.nodes, node)
  )
  if (unknown !== undefined)
    throw lab.source.errorAt(
      [...path, 'endpoints'],
      `no node ${JSON.stringify(unknown.node.slice(0, 100))}`,
      'add it under `nodes:`'
    )
  return true
}

/** Returns the vLAN of each bridge. Bridges with a link between them become one vLAN. */
function mergeBridges(
  lab: ContainerlabFile,
  inner: ReadonlyMap<string, InnerBridge>
): ReadonlyMap<string, string> {
  const bridges = Object.keys(lab.content.topology.nodes).filter(
    (node) => isBridge(lab, node) && !inner.has(node)
  )
  const vlanOf = new Map(bridges.map((bridge) => [bridge, bridge]))
  vlanOf.set(managementNode, portNetwork)
  for (const [index, link] of (lab.content.topology.links ?? []).entries()) {
    const [first, second] = endsOf(link).map(({ node }) => vlanOf.get(node))
    if (first === undefined || second === undefined || first === second) continue
    for (const [bridge, vlan] of vlanOf) if (vlan === second) vlanOf.set(bridge, first)
    lab.notes.add(lab.at(['topology', 'links', index]), 'names', `${first} and ${second} become one vLAN`)
  }
  return vlanOf
}

/** Returns the MTU of a link, or `usual` if it states none that a vLAN can have. */
function mtuOf(lab: ContainerlabFile, { mtu }: Link, index: number, usual: number | null): number | null {
  if (mtu == null) return usual
  const value = Number(mtu)
  if (Number.isInteger(value) && value >= minLanMtu && value <= maxLanMtu) return value
  const text = `the MTU ${mtu.slice(0, 20)} is not imported: vLANs have ${minLanMtu} to ${maxLanMtu}`
  lab.notes.add(lab.at(['topology', 'links', index, 'mtu']), 'links', text)
  return usual
}

function endsOf({ type = '', endpoints, endpoint, ipv4, ipv6, ...link }: Link): End[] {
  const outside =
    externalNodes.has(type) || type === managementNode ? [`${type}:${String(link['host-interface'])}`] : []
  const ends = endpoints ?? (endpoint === undefined ? [] : [endpoint, ...outside])
  return ends.map((end, index) => endOf(end, [ipv4?.[index], ipv6?.[index]]))
}

function endOf(end: Endpoint, addresses: readonly (string | null | undefined)[]): End {
  if (typeof end !== 'string')
    return {
      node: end.node,
      nic: end.interface,
      mac: end.mac ?? null,
      addresses: [end.ipv4, end.ipv6, ...addresses].filter(isStated)
    }
  const at = end.indexOf(':')
  const [node, nic] = at < 0 ? [end, ''] : [end.slice(0, at), end.slice(at + 1)]
  return { node, nic, mac: null, addresses: addresses.filter(isStated) }
}
