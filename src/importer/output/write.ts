/** Converts an imported lab to a topology file and the files that it needs. */
import { isAlias, toValidName } from '#core/base/name.ts'
import { defaultDriver, driverTraits } from '#core/spec/drivers.ts'
import { formatLinkSettings } from '#core/spec/link.ts'
import { type EntityKind, maxCableEnds, noAddress, noGateway } from '#core/spec/spec.ts'
import { lanMtu, type LanWords } from '#core/spec/words.ts'
import { dnsmasqPath } from '#core/routing/config-paths.ts'
import { specLimits } from '#core/spec/limits.ts'
import { formatYaml } from '#topology/output/format.ts'
import { maxEntities } from '#topology/schema.ts'
import { isToolbox } from '../container.ts'
import { chooseBudget, type RecordBudget, tooLarge } from './budget.ts'
import { diskWords } from '../disk.ts'
import { type ForeignLab, type ForeignNode, type LabTool, Notes, type Place } from '../foreign.ts'
import { type LabMounts, mountWords, withMounts } from '../formats/lab-mounts.ts'
import { noteSharedFolders, withBindMarks, withOwnBinds } from '../formats/shared-folders.ts'
import { AddressPool } from '../network/address-pool.ts'
import { OutputFiles } from './output-files.ts'
import { labFunctions, pathWithTools } from '../startup/lab-functions.ts'
import { NameAllocator } from '../name-allocator.ts'
import type { Node, NodeOptions } from '../node.ts'
import {
  addressesOf,
  ipv4Of,
  ipv6Of,
  type Networks,
  networksOf,
  statedNetworks
} from '../network/numbering.ts'
import {
  hasBridge,
  hostLinksOf,
  jetwaysOf,
  managementLinks,
  noteOutsideLinks,
  portNetwork
} from '../network/real-network.ts'
import { execPlaces, labScript, readyWords, usesIpv6 } from './script.ts'
import {
  startsServicesLater,
  isBashScript,
  needsRouterImage,
  plainlyNeedsRouterImage
} from '../services/services.ts'
import { noteMissingPrograms } from '../services/stand-in.ts'
import { withStartCommand } from '../services/start-command.ts'
import { memoryOf, noteCpuLimit } from '../startup/resources.ts'
import { startOrderOf } from '../startup/start-order.ts'
import {
  type Address,
  type Address6,
  formatAddress,
  formatAddress6,
  formatSubnet,
  formatSubnet6
} from '../network/subnets.ts'
import { readNode } from './read-node.ts'

export interface WriteOptions extends NodeOptions {
  /** Name of the VIOLIN; absent: that of the lab. */
  readonly name?: string
  /** Folder of the files, relative to the topology file. */
  readonly filesFolder: string
  /** Shared folders are kept in sync with the lab's folder; absent: they are not. */
  readonly isInSync?: boolean
  /** Absent: no node mounts a folder. */
  readonly mounts?: LabMounts | undefined
  /** The image `router` replaces images with tools; absent: only where the commands of a node need it. */
  readonly givesTools?: boolean
  /** For hosts that cannot run more: only plain commands select the image `router`, and a node's own binds are copies. */
  readonly isMinimal?: boolean
}

/** The state of one conversion. */
interface Draft {
  readonly options: WriteOptions
  /** The tool whose rules apply; null: VIOLIN assigns all addresses. */
  readonly tool: LabTool | null
  readonly networks: Networks
  readonly lanNames: ReadonlyMap<string, string>
  readonly addressPool: AddressPool
  readonly files: OutputFiles
  readonly notes: Notes
}

export interface WrittenTopology {
  readonly name: string
  readonly yaml: string
  /** Places of the `exec` lines of each entity. A script has none, because an edit above them would restart its machine. */
  readonly execPlaces: ReadonlyMap<string, readonly Place[]>
  /** The node of each machine, by the machine's name. */
  readonly nodes: ReadonlyMap<string, ForeignNode>
  /** Files by their paths relative to the topology file. */
  readonly files: ReadonlyMap<string, { readonly data: Uint8Array; readonly mode: number }>
}

/** Returns the name of the imported VIOLIN. */
export function violinNameOf(lab: ForeignLab): string {
  return new NameAllocator().entityName(lab.name, 'lab')
}

/**
 * Writes a topology file that `apply` accepts, and adds notes for missing parts. Throws `topology-invalid`
 * for a lab with too many nodes or networks.
 */
export function writeTopology(lab: ForeignLab, notes: Notes, options: WriteOptions): WrittenTopology {
  if (lab.nodes.length > maxEntities)
    throw tooLarge(lab, `${lab.nodes.length} nodes; the limit is ${maxEntities}`)
  const networks = new Set(lab.nodes.flatMap(({ nics }) => nics.map(({ network }) => network))).size
  if (networks > specLimits.lans) throw tooLarge(lab, `${networks} networks; the limit is ${specLimits.lans}`)
  const budget = chooseBudget(lab, (sized, one) => writeDraft(sized, new Notes(), options, one))
  if (budget.routing === 'ospf')
    notes.add(
      { file: lab.title, line: 0 },
      'routing',
      `routers use OSPF and the image router for its ${networks} networks; \`routing: static\` in an imported file starts faster`
    )
  return writeDraft(lab, notes, options, budget)
}

function writeDraft(
  lab: ForeignLab,
  notes: Notes,
  options: WriteOptions,
  { routing, isGrouped }: RecordBudget
): WrittenTopology {
  const name = options.name ?? violinNameOf(lab)
  const naming = new NameAllocator()
  const tool = lab.tool ?? null
  // Copies of a lab get neither its folders nor its host.
  const isLive = options.isInSync === true && tool !== null && options.isMinimal !== true
  const nodes = readNodes(lab, naming, notes, { ...options, isLive })
  const lanNames = nameLans(nodes, naming)
  const { outside = [] } = lab
  const networks = tool === null ? networksOf(nodes) : statedNetworks(nodes, networksOf(nodes))
  const management = isLive
    ? managementLinks(name, lab.hostAddress, nodes, networks.subnets.get(portNetwork))
    : []
  const hostLinks = hostLinksOf([...outside, ...management], lanNames)
  const unconnected = outside.filter((link) => !hostLinks.includes(link))
  noteOutsideLinks(unconnected, name, lanNames, notes)
  noteSharedFolders(lab.nodes, options.isInSync === true, notes)
  const files = new OutputFiles(options.filesFolder, notes)
  const labFiles = tool === null ? {} : files.addFunctions(labFunctions(tool))
  // A machine without a seed cannot have the files of `defaults:`.
  const isDefault = tool !== null && nodes.every(isConfigured)
  const functions = isDefault ? { files: labFiles } : {}
  const addressPool = new AddressPool(lab, addressesOf(nodes, lanNames))
  const startOrder = startOrderOf(nodes, notes)
  const nearness = nearnessOf(nodes)
  const draft = { options, tool, networks, lanNames, addressPool, files, notes }
  const entities = entitiesOf(nodes, draft, isDefault ? {} : labFiles)
  const ordered = isGrouped ? groupedByFields(entities) : nodes
  const section = (kind: EntityKind): Record<string, unknown> =>
    Object.fromEntries(
      ordered
        .filter((node) => node.kind === kind)
        .map((node) => [
          node.name,
          { ...entities.get(node), ...startOrder.get(node.name), ...nearness.get(node) }
        ])
    )
  const routers = section('router')
  const hosts = section('host')
  for (const { name: entity, foreign } of nodes.filter((node) => !keepsName(node, tool)))
    notes.add(foreign.place, 'names', `${JSON.stringify(foreign.name.slice(0, 100))} is renamed to ${entity}`)
  const hasRouters = Object.keys(routers).length > 0
  const defaults = { ...(routing === null || !hasRouters ? {} : { routing }), ...functions }
  const yaml = formatYaml(`From ${lab.title}.`, {
    name,
    ...(options.driver === undefined ? {} : { driver: options.driver }),
    ...(Object.keys(defaults).length === 0 ? {} : { defaults }),
    lans: lansOf(nodes, networks, lanNames, tool),
    ...(Object.keys(hosts).length === 0 ? {} : { hosts }),
    ...(hasRouters ? { routers } : {}),
    ...jetwaysOf(nodes, hostLinks, lanNames, naming, notes)
  })
  const places = new Map(nodes.map((node) => [node.name, execPlaces(node)]))
  const byName = new Map(nodes.map((node) => [node.name, node.foreign]))
  return { name, yaml, execPlaces: places, nodes: byName, files: files.all }
}

/** Reads the nodes, with the form that each of their bound folders takes. */
function readNodes(lab: ForeignLab, naming: NameAllocator, notes: Notes, options: WriteOptions): Node[] {
  const { mounts, isLive = false, driver } = options
  const mounting = mounts === undefined ? lab.nodes : lab.nodes.map((node) => withMounts(node, mounts))
  return (isLive ? withOwnBinds(mounting, driver) : mounting)
    .map((node) => readNode(node, lab.tool ?? null, naming, notes, options))
    .map((node) => (isLive ? withBindMarks(node, notes) : node))
}

/** Returns whether the lab's name of a node works as its host name, in /etc/hosts, and in commands (client/input/names.ts). */
function keepsName(node: Node, tool: LabTool | null): boolean {
  const { name } = node.foreign
  const isUsable = tool !== null && isConfigured(node) && isAlias(name) && toValidName(name) === node.name
  return name === node.name || isUsable
}

/** Returns whether files and a script reach a node. */
function isConfigured({ foreign }: Node): boolean {
  return foreign.disk?.hasSeed !== false
}

/** Such a node does not fail over, because only its host has the current files of the folder. */
function writesToBind({ foreign }: Node): boolean {
  return foreign.files.some(({ bind }) => bind?.isReadOnly === false)
}

/** Returns the `near:` of each node with a shared folder, which only machines on one host have in common. A node with mounts has `on:`. */
function nearnessOf(nodes: readonly Node[]): Map<Node, { readonly near: readonly string[] }> {
  const [first, ...others] = nodes.filter(({ foreign }) => foreign.shared?.some(({ isOwn }) => !isOwn))
  const free = others.filter(({ foreign }) => foreign.mounts === undefined)
  return new Map(first === undefined ? [] : free.map((node) => [node, { near: [first.name] }]))
}

/** Groups the nodes by their optional fields: a packed record repeats all files of an entity that lacks a field of the one before. */
function groupedByFields(entities: ReadonlyMap<Node, Record<string, unknown>>): Node[] {
  const groups = Map.groupBy(entities.keys(), (node) => {
    const { assigns, alias, memory } = entities.get(node) ?? {}
    return [node.kind, node.image, ...[assigns, alias, memory].map((field) => field === undefined)].join()
  })
  return [...groups.values()].flat()
}

function lansOf(
  nodes: readonly Node[],
  networks: Networks,
  lanNames: ReadonlyMap<string, string>,
  tool: LabTool | null
): Record<string, unknown> {
  return Object.fromEntries(
    Array.from(lanNames, ([network, lan]) => {
      const subnet = networks.subnets.get(network)
      const prefix = networks.prefixes.get(network)
      const hasRouter = nodes.some(
        ({ kind, nics }) => kind === 'router' && nics.some((nic) => nic.network === network)
      )
      const hasWayOut = hasRouter || (network === portNetwork && hasBridge(nodes))
      const gateway = tool !== null && hasWayOut && (subnet ?? prefix) !== undefined ? noGateway : undefined
      return [
        lan,
        {
          ...(subnet === undefined ? {} : { subnet: formatSubnet(subnet) }),
          ...(prefix === undefined ? {} : { ipv6: formatSubnet6(prefix) }),
          ...mtuOf(network, nodes),
          ...wiringOf(network, nodes),
          ...(gateway === undefined ? {} : { gateway })
        }
      ]
    })
  )
}

/** Returns the `mtu:` of a vLAN, the smallest of its links. */
function mtuOf(network: string, nodes: readonly Node[]): { readonly mtu?: number } {
  const all = nodes.flatMap(({ nics }) =>
    nics.flatMap((nic) => (nic.network === network ? (nic.mtu ?? []) : []))
  )
  const mtu = Math.min(...all)
  return all.length === 0 || mtu === lanMtu ? {} : { mtu }
}

/** Returns the words of a cable or a hub. A hub with two interfaces passes every frame like a cable, but keeps its carrier. */
function wiringOf(network: string, nodes: readonly Node[]): Pick<LanWords, 'cable' | 'switching'> {
  const ends = nodes.flatMap(({ foreign }) => foreign.nics.filter((nic) => nic.network === network))
  if (ends.length === maxCableEnds && ends.every(({ wiring }) => wiring === 'cable')) return { cable: true }
  return ends.length > 1 && ends.some(({ wiring }) => wiring === 'hub') ? { switching: 'hub' } : {}
}

/** Assigns names to vLANs, which must differ from those of entities. */
function nameLans(nodes: readonly Node[], naming: NameAllocator): Map<string, string> {
  const names = new Map<string, string>()
  for (const { network } of nodes.flatMap(({ nics }) => nics))
    if (!names.has(network)) names.set(network, naming.entityName(network, 'lan'))
  return names
}

/** Returns the entries of all nodes. */
function entitiesOf(
  nodes: readonly Node[],
  draft: Draft,
  labFiles: Readonly<Record<string, string>>
): Map<Node, Record<string, unknown>> {
  const sorted = (['router', 'host'] as const).flatMap((kind) => nodes.filter((node) => node.kind === kind))
  const complete = (node: Node, { run, ...entity }: Record<string, unknown>) => {
    const files = { ...(isConfigured(node) ? labFiles : {}), ...draft.files.addFiles(node) }
    const { disk } = node.foreign
    const words =
      disk !== undefined
        ? diskWords(disk)
        : node.image === null
          ? replacementImage(node, files, draft)
          : containerWords(node)
    return {
      ...entity,
      ...(Object.keys(files).length === 0 ? {} : { files }),
      ...draft.files.addShared(node),
      ...mountWords(node.foreign, draft.options.mounts),
      ...(draft.options.isInSync === true && writesToBind(node) && { restart: 'on-failure' }),
      ...(run === undefined ? {} : { run }),
      ...(draft.tool !== null && readyWords(node, draft.tool)),
      ...words
    }
  }
  const started = sorted.map((node) => ({ node, entity: entityOf(node, draft) }))
  return new Map(started.map(({ node, entity }) => [node, complete(node, entity)]))
}

/** Returns the vNICs of a node, the addresses of the lab that they get, and those that the node sets itself. */
function nicsOf(node: Node, { tool, networks, lanNames, addressPool }: Draft) {
  const replaced = new Set<Address | Address6>()
  const assigns: string[] = []
  const isGiven = (address: Address | Address6 | undefined): boolean =>
    tool === null || node.commands.lines.some((line) => line.address === address && line.role === 'setting')
  const nics = node.nics.map(({ name, foreign, network, link }, index) => {
    const lan = lanNames.get(network) as string
    const subnet = networks.subnets.get(network)
    const prefix = networks.prefixes.get(network)
    const v4 = node.addresses.get(foreign)
    const v6 = node.ipv6.get(foreign)
    const none = (known: object | undefined) => ({
      text: known === undefined ? null : noAddress,
      replaces: null
    })
    // Other tools assign addresses only on their management network, and containerlab not to links that lead there.
    const isManaged = network === portNetwork && (tool !== 'containerlab' || isGiven(v4) || isGiven(v6))
    const isNumbered = tool === null || isManaged
    const ipv4 = isNumbered ? ipv4Of(isGiven(v4) ? v4 : undefined, subnet, lan, addressPool) : none(subnet)
    const ipv6 = isNumbered ? ipv6Of(isGiven(v6) ? v6 : undefined, prefix, lan, addressPool) : none(prefix)
    for (const { replaces } of [ipv4, ipv6]) if (replaces !== null) replaced.add(replaces)
    if (!isNumbered && v4 !== undefined) assigns.push(`${name}=${formatAddress(v4)}`)
    if (!isNumbered && v6 !== undefined) assigns.push(`${name}=${formatAddress6(v6)}`)
    return {
      ...(name === `eth${index}` ? {} : { name }),
      lan,
      ...(ipv4.text === null ? {} : { ip: ipv4.text }),
      ...(ipv6.text === null ? {} : { ipv6: ipv6.text }),
      ...(Object.keys(link).length === 0 ? {} : { link: formatLinkSettings(link) })
    }
  })
  return { nics, replaced, assigns }
}

/** Returns the entry of a node without its image and its other files. */
function entityOf(node: Node, draft: Draft): Record<string, unknown> {
  const { foreign } = node
  const { tool, files, options, notes } = draft
  const { nics, replaced, assigns } = nicsOf(node, draft)
  const entity: Record<string, unknown> = { nics, ...(assigns.length === 0 ? {} : { assigns }) }
  // Only in containerlab do nodes know each other's names.
  if (tool === 'containerlab' && foreign.name !== node.name && isAlias(foreign.name))
    entity['alias'] = foreign.name
  const { machineMiB, programsMiB } = memoryOf(node, options, notes)
  if (machineMiB !== null) entity['memory'] = `${machineMiB}M`
  noteCpuLimit(node, options, notes)
  if (foreign.waitSeconds !== undefined) entity['wait'] = `${foreign.waitSeconds}s`
  noteMissingPrograms(node, tool, notes)
  const startsLater = startsServicesLater(node, tool)
  const env = { ...(startsLater ? { PATH: pathWithTools } : {}), ...variablesOf(node, notes) }
  if (Object.keys(env).length > 0) entity['env'] = env
  if (startsLater) entity['services'] = 'none'
  const script = tool === null ? [] : labScript(node, tool, replaced, programsMiB, notes)
  const run = script.length === 0 || !isConfigured(node) ? null : files.addScript(node, script)
  const frr = node.frr === null ? null : files.addFrr(node, node.frr)
  if (frr !== null) entity['frr'] = frr
  if (run !== null) entity['run'] = run
  return entity
}

/** Returns the `image:` of a node without its own one, if it needs more programs than the default image has. */
function replacementImage(
  node: Node,
  ownFiles: Readonly<Record<string, string>>,
  { options, tool }: Draft
): { readonly image?: string } {
  const isInNode = (path: string): boolean =>
    Object.hasOwn(ownFiles, path) ||
    node.foreign.mounts?.some((one) => path.startsWith(`${one.path}/`)) === true
  const hasBashScript = node.files.some(
    ({ path, data }) => isInNode(path) && isBashScript(new TextDecoder().decode(data.subarray(0, 100)))
  )
  // A start command alone must not keep a lab from a host without the image `router`.
  const started = options.isMinimal === true ? node : withStartCommand(node, tool)
  // A virtual machine has its own kernel, whose module for IPv6 only the image `router` contains.
  const needsIpv6 = !driverTraits[options.driver ?? defaultDriver].sharesHostKernel && usesIpv6(started)
  const exceedsBusybox = options.isMinimal === true ? plainlyNeedsRouterImage : needsRouterImage
  const hasTools = options.givesTools === true && isToolbox(node.foreign.image?.reference ?? '')
  const needsPrograms =
    hasTools || Object.hasOwn(ownFiles, dnsmasqPath) || hasBashScript || needsIpv6 || exceedsBusybox(started)
  return needsPrograms ? { image: 'router' } : {}
}

/** Returns the words for the container image of a node. Its own programs start its services. */
function containerWords({ image, foreign }: Node): Record<string, unknown> {
  return { image, ...foreign.image?.settings, services: 'none' }
}

/** Returns the environment of an entity; null: none. */
function variablesOf({ name, foreign }: Node, notes: Notes): Record<string, string> | null {
  const env = Object.entries(foreign.env).filter(([key, value]) => isVariable(key, value))
  if (env.length < Object.keys(foreign.env).length)
    notes.add(
      foreign.place,
      'variables',
      `variables of ${name} are not imported: their names or values are not valid`
    )
  if (env.length > specLimits.env)
    notes.add(
      foreign.place,
      'variables',
      `${env.length - specLimits.env} variables of ${name} are not imported: the limit is ${specLimits.env}`
    )
  return env.length === 0 ? null : Object.fromEntries(env.slice(0, specLimits.env))
}

function isVariable(key: string, value: string): boolean {
  return (
    /^[A-Za-z_][A-Za-z0-9_]{0,127}$/.test(key) &&
    key !== '__proto__' &&
    !value.includes('\0') &&
    value.length <= specLimits.text
  )
}
