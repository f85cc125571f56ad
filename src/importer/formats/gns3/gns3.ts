/** Reads a GNS3 project: its Docker containers, QEMU machines, virtual PCs, Ethernet switches and hubs. */
import { ViolinError } from '#core/base/errors.ts'
import type { LinkSettings } from '#core/spec/link.ts'
import type { Folder, ForeignLab, ForeignNic, ForeignNode, Notes, Place } from '../../foreign.ts'
import { dhcpScript } from '../dhcp-client.ts'
import { dockerParts, macOf, type ProjectContext, readProjectFile } from './docker.ts'
import { type Gns3Link, type Gns3Node, parseGns3 } from './file.ts'
import { qemuDisk } from './qemu.ts'
import { conditionsOf, type DrawnLink, type MachineEnd, nicsOfLinks, type SegmentEnd } from '../segments.ts'
import { vpcsCommands } from './vpcs.ts'

/** Types of nodes that are no machines, each with the reason why it is not imported. */
const omittedTypes: ReadonlyMap<string, string> = new Map([
  ['cloud', 'use a jetway to connect to the real network'],
  ['nat', 'use a jetway to connect to the real network'],
  ['frame_relay_switch', 'VIOLIN has only Ethernet'],
  ['atm_switch', 'VIOLIN has only Ethernet']
])

/** Reads the text of a project's file; `folder` has its `project-files`, and is named `label`. Throws `topology-invalid`. */
export function readGns3(
  text: string,
  file: string,
  folder: Folder,
  label: string,
  notes: Notes
): ForeignLab {
  const project = parseGns3(text, file)
  const context: ProjectContext = { project, folder, label, notes }
  const all = new Map(project.topology.nodes.map((node) => [node.node_id, node]))
  folder.checkSizes?.(
    folder.files.filter((path) => all.has(/^project-files\/(?:docker|vpcs)\/([^/]+)\//.exec(path)?.[1] ?? ''))
  )
  const nics = nicsOfLinks(
    project.topology.links.flatMap((link) => readLink(link, all, context)),
    notes
  )
  const nodes = [...all.values()].flatMap((node) => {
    const why = omittedTypes.get(node.node_type)
    if (why !== undefined)
      notes.add(project.placeOf(node.node_id), 'nodes', `${node.name} is not imported: ${why}`)
    return isMachine(node) ? [readNode(node, nics.get(node.node_id) ?? [], context)] : []
  })
  if (nodes.length === 0)
    throw new ViolinError('topology-invalid', `${file} has no machine`, 'add a Docker container or a VPCS')
  return { name: project.name, title: `the GNS3 project ${project.name}`, tool: 'gns3', nodes }
}

/** A switch that adds or removes tags becomes a machine with a Linux bridge. */
function isMachine({ node_type: type, properties }: Gns3Node): boolean {
  if (type === 'ethernet_switch')
    return properties.ports_mapping?.some((port) => (port.type ?? 'access') !== 'access') === true
  return type !== 'ethernet_hub' && !omittedTypes.has(type)
}

function readLink(
  link: Gns3Link,
  all: ReadonlyMap<string, Gns3Node>,
  { project, notes }: ProjectContext
): DrawnLink[] {
  const place = project.placeOf(link.link_id ?? '')
  const [one, other, third] = link.nodes.map(
    ({ node_id: id, adapter_number: adapter, port_number: port }) => {
      const node = all.get(id)
      return node === undefined ? undefined : endOf(node, adapter, port)
    }
  )
  if (one !== undefined && other !== undefined && third === undefined)
    return [{ ends: [one, other], settings: filtersOf(link, place, notes), place }]
  notes.add(place, 'links', 'the link is not imported: it does not connect two nodes')
  return []
}

function endOf(node: Gns3Node, adapter: number, port: number): MachineEnd | SegmentEnd {
  const { node_id: id, node_type: type, name: label } = node
  if (isMachine(node)) {
    const nic = type === 'ethernet_switch' ? `eth${port}` : `eth${adapter}${port === 0 ? '' : `-${port}`}`
    return { node: id, label, nic, ...(type === 'docker' ? macOf(node, adapter) : {}) }
  }
  if (type === 'ethernet_hub') return { segment: id, label, isHub: true }
  if (type !== 'ethernet_switch') return { segment: `${id} ${port}`, label, isHub: false }
  const vlan = vlanOf(node, port)
  return { segment: `${id} ${vlan}`, label: vlan === 1 ? label : `${label}-vlan${vlan}`, isHub: false }
}

function vlanOf({ properties }: Gns3Node, port: number): number {
  return properties.ports_mapping?.find((one) => one.port_number === port)?.vlan ?? 1
}

function filtersOf({ filters, suspend }: Gns3Link, place: Place, notes: Notes): LinkSettings {
  const { delay = [], packet_loss: loss = [], frequency_drop: drop = [], ...others } = filters ?? {}
  const every = Number(drop[0] ?? 0)
  for (const [name, [value = 0]] of Object.entries(others))
    if (value !== 0 && value !== '')
      notes.add(place, 'links', `the filter ${name} of the link is not imported`)
  if (every > 1)
    notes.add(place, 'links', `the link drops one of ${every} frames at random, not at fixed intervals`)
  const passing = (1 - Number(loss[0] ?? 0) / 100) * (every > 0 ? 1 - 1 / every : 1)
  const values = {
    delayUs: Number(delay[0] ?? 0) * 1_000,
    jitterUs: Number(delay[1] ?? 0) * 1_000,
    lossPpm: (1 - passing) * 1_000_000
  }
  return { ...conditionsOf(values, place, notes), ...(suspend === true || every < 0 ? { down: true } : {}) }
}

function readNode(node: Gns3Node, nics: readonly ForeignNic[], context: ProjectContext): ForeignNode {
  const { name, node_type: type, node_id: id } = node
  const place = context.project.placeOf(id)
  const plain: ForeignNode = {
    name,
    place,
    kind: null,
    image: null,
    nics,
    commands: [],
    env: {},
    memoryMiB: null,
    files: []
  }
  if (type === 'docker') return { ...plain, ...dockerParts(node, nics, context) }
  if (type === 'ethernet_switch')
    return { ...plain, kind: 'host', commands: bridgeCommands(node, nics, place, context.notes) }
  const disk = type === 'qemu' ? qemuDisk(node, nics, context) : null
  if (disk !== null) return { ...plain, disk }
  if (type !== 'vpcs') {
    const text = `${name} is of type ${type}${type === 'qemu' ? ' and boots no disk of a PC' : ', whose system VIOLIN cannot run'}: it becomes a plain Linux machine without a configuration`
    context.notes.add(place, 'nodes', text)
    return plain
  }
  const path = `project-files/vpcs/${id}/startup.vpc`
  const script = context.folder.files.includes(path)
    ? new TextDecoder().decode(readProjectFile(context, path).data)
    : node.properties.startup_script
  if (script == null) context.notes.add(place, 'files', `${name} has no address: ${path} is missing`)
  const commands = vpcsCommands(script ?? '', `${context.label}/${path}`, context.notes)
  const files = commands.some(({ text }) => text.startsWith('udhcpc ')) ? [dhcpScript(place)] : []
  const unlinked = { name: 'eth0', network: `${name}-eth0`, place }
  return { ...plain, nics: nics.length === 0 ? [unlinked] : nics, commands, files }
}

/** A `dot1q` port carries all VLANs, and its own one without a tag. */
function bridgeCommands(
  node: Gns3Node,
  nics: readonly ForeignNic[],
  place: Place,
  notes: Notes
): ForeignNode['commands'] {
  const ports = nics.flatMap(({ name }) => {
    const port = Number(name.slice('eth'.length))
    const type = node.properties.ports_mapping?.find((one) => one.port_number === port)?.type ?? 'access'
    if (type !== 'access' && type !== 'dot1q')
      notes.add(place, 'links', `port ${port} of ${node.name} is an access port instead of ${type}`)
    return [
      `ip link set ${name} master br0`,
      ...(type === 'dot1q' ? [`bridge vlan add dev ${name} vid 1-4094`] : []),
      `bridge vlan add dev ${name} vid ${vlanOf(node, port)} pvid untagged`
    ]
  })
  const add = 'ip link add br0 type bridge vlan_filtering 1 vlan_default_pvid 0 mcast_snooping 0'
  return [add, ...ports, 'ip link set br0 up'].map((text) => ({ text, place, role: 'setting' }))
}
