/** Converts an imported lab to a topology file and the files that it needs. */
import type { MachineDriver } from '#core/spec/drivers.ts'
import { formatLinkSettings } from '#core/spec/link.ts'
import type { EntityKind } from '#core/spec/spec.ts'
import { lanMtu, type RoutingMode } from '#core/spec/words.ts'
import { ViolinError } from '#core/base/errors.ts'
import { dnsmasqPath } from '#core/routing/config-paths.ts'
import { maxRecordBytes } from '#core/records/record.ts'
import { specLimits } from '#core/spec/limits.ts'
import { maxFilesBytes } from '../files.ts'
import { formatYaml } from '../output/format.ts'
import { maxEntities } from '../schema.ts'
import type { MissingImages } from './container.ts'
import { type ForeignLab, Notes } from './foreign.ts'
import { chooseGateway } from './gateways.ts'
import { AddressPool } from './address-pool.ts'
import { OutputFiles } from './output-files.ts'
import { macLines } from './mac.ts'
import { NameAllocator } from './name-allocator.ts'
import { type Node, readNode } from './node.ts'
import { addressesOf, ipv4Of, ipv6Of, type Networks, networksOf } from './numbering.ts'
import { jetwaysOf, noteOutsideLinks } from './real-network.ts'
import { isBashScript, needsRouterImage } from './services.ts'
import { bytesOverLimit } from './size.ts'
import { startOrderOf } from './start-order.ts'
import { type Address, type Address6, formatSubnet, formatSubnet6 } from './subnets.ts'

/** Minimum memory of a virtual machine, MiB. */
const minMemoryMiB = 64

export interface WriteOptions {
  /** Driver of all entities; absent: the default. */
  readonly driver?: MachineDriver
  /** Folder of the files, relative to the topology file. */
  readonly filesFolder: string
  /** Container images that entities cannot run. Images of VIOLIN replace them. */
  readonly missingImages: MissingImages
}

export interface WrittenTopology {
  readonly name: string
  readonly yaml: string
  /** Files by their paths relative to the topology file. */
  readonly files: ReadonlyMap<string, { readonly data: Uint8Array; readonly mode: number }>
}

/** Limits that keep the record of a topology small enough. */
interface RecordBudget {
  /** Routing of all routers; null: static routes, the default. */
  readonly routing: RoutingMode | null
  readonly filesBytes: number
}

/** Returns the name of the imported VIOLIN. */
export function violinNameOf(lab: ForeignLab): string {
  return new NameAllocator().entityName(lab.name, 'lab')
}

/**
 * Writes a topology file that `apply` accepts, and adds notes for missing parts. Throws `topology-invalid`
 * for a lab that is too large for a record.
 */
export function writeTopology(lab: ForeignLab, notes: Notes, options: WriteOptions): WrittenTopology {
  if (lab.nodes.length > maxEntities)
    throw tooLarge(lab, `${lab.nodes.length} nodes; the limit is ${maxEntities}`)
  const networks = new Set(lab.nodes.flatMap(({ nics }) => nics.map(({ network }) => network))).size
  const budget = chooseBudget(lab, networks, options)
  if (budget.routing === 'ospf')
    notes.add(
      { file: lab.title, line: 0 },
      'routing',
      `static routes to ${networks} networks are too many: routers use OSPF and the image router`
    )
  return writeDraft(lab, notes, options, budget)
}

/**
 * Chooses static routes if the record has space for them, otherwise a routing protocol. Files get the remaining space.
 */
function chooseBudget(lab: ForeignLab, networks: number, options: WriteOptions): RecordBudget {
  if (networks > specLimits.lans) throw tooLarge(lab, `${networks} networks; the limit is ${specLimits.lans}`)
  const definesRoutes = lab.nodes.some((node) => node.definesRoutes)
  const preferred = { routing: definesRoutes ? ('none' as const) : null, filesBytes: maxFilesBytes }
  const overLimit = (candidate: RecordBudget): number => {
    const { yaml, files } = writeDraft(lab, new Notes(), options, candidate)
    return bytesOverLimit(yaml, files)
  }
  const fitsStaticRoutes = definesRoutes || networks <= specLimits.routes
  if (fitsStaticRoutes && overLimit(preferred) <= 0) return preferred
  const reduced: RecordBudget = definesRoutes ? preferred : { ...preferred, routing: 'ospf' }
  const excessBytes = overLimit(reduced)
  if (excessBytes <= 0) return reduced
  const filesBytes = maxFilesBytes - excessBytes
  if (filesBytes >= 0 && overLimit({ ...reduced, filesBytes }) <= 0) return { ...reduced, filesBytes }
  throw tooLarge(
    lab,
    `${lab.nodes.length} nodes on ${networks} networks, which exceed the record limit of ${maxRecordBytes / 1024} KiB`
  )
}

function tooLarge({ title }: ForeignLab, size: string): ViolinError {
  return new ViolinError('topology-invalid', `${title} has ${size}`, 'split it into several labs')
}

function writeDraft(
  lab: ForeignLab,
  notes: Notes,
  options: WriteOptions,
  { routing, filesBytes }: RecordBudget
): WrittenTopology {
  const name = violinNameOf(lab)
  const naming = new NameAllocator()
  const nodes = lab.nodes.map((node) => readNode(node, options.missingImages, naming, notes))
  const lanNames = nameLans(nodes, naming)
  noteOutsideLinks(lab, name, lanNames, notes)
  const networks = networksOf(nodes)
  const files = new OutputFiles(options.filesFolder, filesBytes, notes)
  const addressPool = new AddressPool(lab, addressesOf(nodes, lanNames))
  const startOrder = startOrderOf(nodes, notes)
  const section = (kind: EntityKind): Record<string, unknown> =>
    Object.fromEntries(
      nodes
        .filter((node) => node.kind === kind)
        .map((node) => [
          node.name,
          {
            ...entityOf(node, networks, lanNames, addressPool, files, notes),
            ...startOrder.get(node.name)
          }
        ])
    )
  const [routers, hosts] = [section('router'), section('host')]
  const renamed = nodes.filter((node) => node.name !== node.foreign.name)
  for (const node of renamed)
    notes.add(
      node.foreign.place,
      'names',
      `${JSON.stringify(node.foreign.name.slice(0, 100))} is renamed to ${node.name}`
    )
  const hasRouters = Object.keys(routers).length > 0
  const yaml = formatYaml(`From ${lab.title}.`, {
    name,
    ...(options.driver === undefined ? {} : { driver: options.driver }),
    ...(routing === null || !hasRouters ? {} : { defaults: { routing } }),
    lans: lansOf(nodes, networks, lanNames),
    ...(Object.keys(hosts).length === 0 ? {} : { hosts }),
    ...(hasRouters ? { routers } : {}),
    ...jetwaysOf(nodes, lanNames, naming, notes)
  })
  return { name, yaml, files: files.all }
}

function lansOf(
  nodes: readonly Node[],
  networks: Networks,
  lanNames: ReadonlyMap<string, string>
): Record<string, unknown> {
  return Object.fromEntries(
    Array.from(lanNames, ([network, lan]) => {
      const [subnet, prefix] = [networks.subnets.get(network), networks.prefixes.get(network)]
      const gateway = chooseGateway(network, nodes, networks)
      return [
        lan,
        {
          ...(subnet === undefined ? {} : { subnet: formatSubnet(subnet) }),
          ...(prefix === undefined ? {} : { ipv6: formatSubnet6(prefix) }),
          ...mtuOf(network, nodes),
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

/** Assigns names to vLANs, which must differ from those of entities. */
function nameLans(nodes: readonly Node[], naming: NameAllocator): Map<string, string> {
  const names = new Map<string, string>()
  for (const { network } of nodes.flatMap(({ nics }) => nics))
    if (!names.has(network)) names.set(network, naming.entityName(network, 'lan'))
  return names
}

function entityOf(
  node: Node,
  { subnets, prefixes }: Networks,
  lanNames: ReadonlyMap<string, string>,
  addressPool: AddressPool,
  files: OutputFiles,
  notes: Notes
): Record<string, unknown> {
  const { foreign } = node
  const replaced = new Set<Address | Address6>()
  const nics = node.nics.map((nic, index) => {
    const lan = lanNames.get(nic.network) as string
    const ipv4 = ipv4Of(node, nic, subnets.get(nic.network), lan, addressPool, notes)
    const ipv6 = ipv6Of(node, nic, prefixes.get(nic.network), lan, addressPool, notes)
    for (const { replaces } of [ipv4, ipv6]) if (replaces !== null) replaced.add(replaces)
    return {
      ...(nic.name === `eth${index}` ? {} : { name: nic.name }),
      lan,
      ...(ipv4.text === null ? {} : { ip: ipv4.text }),
      ...(ipv6.text === null ? {} : { ipv6: ipv6.text }),
      ...(Object.keys(nic.link).length === 0 ? {} : { link: formatLinkSettings(nic.link) })
    }
  })
  const entity: Record<string, unknown> = { nics }
  if (foreign.memoryMiB !== null) {
    if (foreign.memoryMiB < minMemoryMiB)
      notes.add(
        foreign.place,
        'memory',
        `${node.name} gets ${minMemoryMiB} MiB of memory instead of ${foreign.memoryMiB}`
      )
    entity['memory'] = `${Math.max(minMemoryMiB, Math.min(foreign.memoryMiB, 999_999))}M`
  }
  const env = variablesOf(node, notes)
  if (env !== null) entity['env'] = env
  const commands = node.commands.lines
    .filter(({ address }) => address === null || !replaced.has(address))
    .map(({ text }) => text)
  const hasNoIpv6 = node.nics.every(({ network }) => !prefixes.has(network))
  const script = [
    ...macLines(node, !hasNoIpv6 || commands.some(configuresIpv6)),
    ...(foreign.reportsFailures === true && commands.some(isCommand) ? withReports(commands) : commands)
  ]
  const forwardsIpv6 = hasNoIpv6 && script.some(configuresIpv6)
  if (node.image !== null && script.some(isCommand))
    script.unshift(inBash, ...(forwardsIpv6 && node.kind === 'router' ? [forwardIpv6] : []))
  else if (forwardsIpv6)
    notes.add(
      foreign.place,
      'routing',
      `only the script of ${node.name} sets IPv6 addresses: without \`ipv6:\` on its vLANs, virtual machines need \`image: router\` for IPv6, and routers do not forward it`
    )
  const run = script.some(isCommand) ? files.addScript(node, script) : null
  const frr = node.frr === null ? null : files.addFrr(node, node.frr)
  if (frr !== null) entity['frr'] = frr
  const ownFiles = files.addFiles(node)
  if (Object.keys(ownFiles).length > 0) entity['files'] = ownFiles
  if (run !== null) entity['run'] = run
  const words =
    node.image === null ? replacementImage(node, ownFiles, run === null ? [] : script) : containerWords(node)
  return { ...entity, ...words }
}

/** Returns lines that run each command by itself, and report those that fail as warnings of `apply`. */
function withReports(commands: readonly string[]): string[] {
  return [
    'while IFS= read -r command; do',
    '  eval "$command" </dev/null || printf "violin: a command ended with status %s: %s\\n" $? "$command"',
    "done <<'END'",
    ...commands,
    'END'
  ]
}

/** Runs the rest of a script in bash, if the image has it, as other tools do. */
const inBash = '[ -n "$BASH_VERSION" ] || ! command -v bash >/dev/null || exec bash "$0"'
const forwardIpv6 = 'echo 1 >/proc/sys/net/ipv6/conf/all/forwarding'

/** Returns the `image:` of a node without its own one, if it needs more programs than the default image has. */
function replacementImage(
  { files }: Node,
  ownFiles: Readonly<Record<string, string>>,
  script: readonly string[]
): { readonly image?: string } {
  const hasBashScript = files.some(
    ({ path, data }) =>
      Object.hasOwn(ownFiles, path) && isBashScript(new TextDecoder().decode(data.subarray(0, 100)))
  )
  const needsPrograms = Object.hasOwn(ownFiles, dnsmasqPath) || hasBashScript || script.some(needsRouterImage)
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

/** Returns whether a command configures IPv6. */
function configuresIpv6(line: string): boolean {
  return (
    isCommand(line) && /\s-6\s|inet6|\bipv6\b|\s[\da-fA-F]{0,4}:[\da-fA-F:]*:[\da-fA-F]{0,4}\/\d/.test(line)
  )
}

/** Returns whether a line contains a command; false for empty lines, comments and removed commands. */
function isCommand(line: string): boolean {
  return /^\s*[^\s#:]/.test(line)
}

function isVariable(key: string, value: string): boolean {
  return (
    /^[A-Za-z_][A-Za-z0-9_]{0,127}$/.test(key) &&
    key !== '__proto__' &&
    !/[\0\n]/.test(value) &&
    value.length <= specLimits.text
  )
}
