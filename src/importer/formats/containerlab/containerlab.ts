/** Reads a containerlab file (`*.clab.yml`): nodes become entities, links and bridges become vLANs. */
import { reasonOf } from '#core/base/errors.ts'
import { decodeText } from '#core/base/text-file.ts'
import { fromFields } from '#core/base/fields.ts'
import { type ContainerSettings, isContainerUser, maxWaitSeconds } from '#core/spec/words.ts'
import { resolvPath } from '#core/routing/config-paths.ts'
import { isRouting, memoryMiBOf, programWords } from '../../container.ts'
import { type ContainerlabFile, nodeKeys } from './file.ts'
import { type Bind, checkBindSizes, localPath, parseBinds, readBinds } from './binds.ts'
import { certificatesOf } from './certificates.ts'
import { commandsOf, delayOf } from './commands.ts'
import { aliasCommands, resolverFiles } from './docker.ts'
import { withToolVariables } from './environment.ts'
import { frrFiles, frrKeys, frrKinds, frrSettings } from './frr.ts'
import { isBridge, isExternal, type LinkedNode, readLinks } from './links.ts'
import { inputOf } from './input.ts'
import { inventoryOf } from './inventory.ts'
import { gatewayOf, isManaged, managementOf } from './management.ts'
import { genericVmDisk } from './vm.ts'
import { vendorGuide } from '../../disk.ts'
import { readWithoutTemplates } from './templates.ts'
import { parseEnvFile, VariableError } from '../env-file.ts'
import { containerlabReferences, expandMagic, expandVariables } from './variables.ts'
import {
  type Folder,
  type ForeignCommand,
  type ForeignImage,
  type ForeignLab,
  type ForeignNode,
  Notes,
  type ForeignPort
} from '../../foreign.ts'
import { recordReads } from '../../recorded-folder.ts'
import { portNetwork } from '../../network/real-network.ts'
import { withSharedBinds } from '../shared-folders.ts'

/** Kinds of nodes that run on Linux. Other kinds, such as `vr-sros`, have a system that containerlab starts in its own way. */
const linuxKinds: ReadonlySet<string> = new Set(['', 'linux', ...frrKinds])
/** Keys of `mgmt` that are imported, or that concern only Docker. */
const managementKeys: ReadonlySet<string> = new Set([
  'ipv4-subnet',
  'ipv6-subnet',
  'ipv4-gw',
  'ipv6-gw',
  'network',
  'bridge',
  'external-access',
  'skip-when-unused',
  'driver-opts'
])

interface Context {
  readonly lab: ContainerlabFile
  readonly name: string
  readonly folder: Folder
  /** The commands that add all `aliases` to /etc/hosts. */
  readonly aliases: readonly ForeignCommand[]
  /** The part of each node in the management network. */
  readonly management: ReadonlyMap<string, LinkedNode>
}

/**
 * Reads a containerlab file in `folder`. `env` has the environment variables that the file can use. Throws
 * `topology-invalid`.
 */
export function readContainerlab(
  text: string,
  file: string,
  folder: Folder,
  notes: Notes,
  env: Readonly<Record<string, string | undefined>> = {}
): ForeignLab {
  const lab = readWithoutTemplates(expandVariables(text, env), file, notes)
  const { topology } = lab.content
  lab.noteUnsupported([], lab.content, new Set(['name', 'topology', 'prefix', 'mgmt', 'settings']))
  lab.noteUnsupported(['topology'], topology, new Set(['defaults', 'kinds', 'groups', 'nodes', 'links']))
  const { mtu, ...mgmt } = lab.content.mgmt ?? {}
  lab.noteUnsupported(['mgmt'], mtu == null || mtu === '1500' ? mgmt : { ...mgmt, mtu }, managementKeys)
  const names = Object.keys(topology.nodes)
  if (names.length === 0) throw lab.source.errorAt(['topology', 'nodes'], 'has no node', 'add a node')
  for (const node of names.filter((node) => isExternal(lab, node) && lab.all(node, 'exec').length > 0))
    notes.add(
      lab.at(['topology', 'nodes', node]),
      'start-up commands',
      `the commands of ${node} are for this host, and are not run`
    )
  const { nodes: links, outside } = readLinks(lab)
  const machines = names.filter((node) => !isBridge(lab, node) && !isExternal(lab, node))
  const managed = machines.filter((node) => isManaged(lab, node, links.get(node)))
  const management = managementOf(lab, managed)
  const aliases = aliasCommands(lab, managed)
  const name = nameOf(lab)
  const context: Context = { lab, name, folder, aliases, management }
  checkBindSizes(
    folder,
    machines.flatMap((node) => bindsOf(context, node))
  )
  const outsideNetworks = new Set(outside.map(({ network }) => network))
  const input = inputOf(lab)
  const nodes = machines.map((node): ForeignNode => {
    const own = recordReads(folder)
    const linked = links.get(node) ?? { nics: [], commands: [] }
    const read = readNode({ ...context, folder: own.folder }, node, linked, outsideNetworks)
    return { ...read, input: [input.ofNode(node), own.reads] }
  })
  return {
    name,
    title: `the containerlab file of ${name}`,
    tool: 'containerlab',
    nodes: withSharedBinds(
      nodes.map((node) => withToolVariables(lab, name, node, links.get(node.name)?.nics.length ?? 0))
    ),
    input: input.common,
    outside,
    inventory: inventoryOf(lab, name, machines),
    hostAddress: gatewayOf(lab, managed),
    ...certificatesOf(lab, name, machines, folder)
  }
}

/** Returns the paths of the binds and env files in a containerlab file, relative to its folder. Throws `topology-invalid`. */
export function namedPathsOf(
  text: string,
  file: string,
  env: Readonly<Record<string, string | undefined>>
): string[] {
  const lab = readWithoutTemplates(expandVariables(text, env), file, new Notes())
  const name = nameOf(lab)
  return Object.keys(lab.content.topology.nodes).flatMap((node) => [
    ...bindsOf({ lab, name }, node).map(({ local }) => local),
    ...lab.all(node, 'env-files').map(({ value }) => localPath(expandMagic(value, name, node)))
  ])
}

function nameOf({ content }: ContainerlabFile): string {
  return content.name.replaceAll(/__git(?:Branch|Hash)__/g, 'none')
}

function readNode(
  context: Context,
  name: string,
  links: LinkedNode,
  outsideNetworks: ReadonlySet<string>
): ForeignNode {
  const { lab } = context
  const path = ['topology', 'nodes', name]
  const kind = lab.kindOf(name)
  const isFrr = frrKinds.has(kind)
  const keys = isFrr ? nodeKeys.union(frrKeys) : nodeKeys
  for (const part of lab.settingsOf(name)) lab.noteUnsupported(part.path, part.value, keys)
  const group = lab.first(name, 'group')
  // Without any groups, the word only sorts the nodes of a picture.
  const { groups } = lab.content.topology
  if (group !== null && groups != null && !Object.hasOwn(groups, group.value))
    lab.notes.add(lab.at(group.path), 'settings', `${name} has a group without entry under \`groups:\``)
  const managed = context.management.get(name) ?? { nics: [], commands: [] }
  const wiring = {
    nics: [...managed.nics, ...links.nics],
    commands: [...managed.commands, ...links.commands]
  }
  const disk = kind === 'generic_vm' ? genericVmDisk(lab, name, wiring) : null
  if (!linuxKinds.has(kind) && disk === null)
    lab.notes.add(
      lab.at([...path, 'kind']),
      'nodes',
      `${name} is of kind ${kind.slice(0, 60)}, whose image we cannot test: it becomes a plain Linux machine; to run its system, see ${vendorGuide}`
    )
  const image = linuxKinds.has(kind) ? imageOf(context, name) : null
  noteNetworkMode(lab, name)
  noteStartupConfig(lab, name)
  const commands = [...(isFrr ? frrSettings(lab, name) : []), ...commandsOf(lab, context.name, name)]
  const files = readBinds(lab, context.folder, bindsOf(context, name))
  const networks = new Set(links.nics.map(({ network }) => network))
  for (const network of [...outsideNetworks, portNetwork]) networks.delete(network)
  const isRouter = kind !== 'linux' || isRouting(image?.reference ?? '')
  return {
    name,
    place: lab.at(path),
    kind: (isRouter && links.nics.length > 0) || networks.size > 1 ? 'router' : 'host',
    image,
    ...(disk === null ? {} : { disk }),
    after: predecessorsOf(context, name),
    ...limitsOf(context, name),
    nics: wiring.nics,
    ports: managed.nics.length === 0 ? [] : portsOf(context, name),
    commands: [...containerNames(context), ...context.aliases, ...wiring.commands, ...commands],
    env: { ...envFilesOf(context, name), ...lab.merged(name, 'env') },
    memoryMiB: memoryOf(lab, name),
    files: [
      ...files,
      ...(disk !== null || files.some(({ path: one }) => one === resolvPath) ? [] : resolverFiles(lab, name)),
      ...(isFrr ? frrFiles(lab, name, files) : [])
    ]
  }
}

/** Returns the `startup-delay` and the `cpu` of a node. */
function limitsOf({ lab }: Context, name: string): Pick<ForeignNode, 'waitSeconds' | 'cpuLimit'> {
  const seconds = delayOf(lab, name)
  const cpu = lab.first(name, 'cpu')
  if (seconds > maxWaitSeconds)
    lab.notes.add(
      lab.at(['topology', 'nodes', name]),
      'start order',
      `${name} waits only ${maxWaitSeconds} s before its start`
    )
  return {
    ...(seconds > 0 ? { waitSeconds: Math.min(seconds, maxWaitSeconds) } : {}),
    ...(cpu === null || Number(cpu.value) === 0
      ? {}
      : { cpuLimit: { cpus: Number(cpu.value), place: lab.at(cpu.path) } })
  }
}

/** Returns the image of a node with its `entrypoint`, `cmd` and `user`; null: none. */
function imageOf({ lab }: Context, name: string): ForeignImage | null {
  const image = lab.first(name, 'image')
  if (image === null) return null
  const unset = /\$\{?(\w+)/.exec(image.value)?.[1]
  if (unset !== undefined)
    lab.notes.add(lab.at(image.path), 'variables', `the environment variable ${unset} is not set`)
  const words = (key: 'entrypoint' | 'cmd'): string[] | undefined => {
    const found = lab.first(name, key)
    return found === null || found.value === ''
      ? undefined
      : programWords(found.value, lab.at(found.path), lab.notes)
  }
  const user = lab.first(name, 'user')
  if (user !== null && !isContainerUser(user.value))
    lab.notes.add(lab.at(user.path), 'settings', `the user of ${name} is not imported: it is not valid`)
  const settings = fromFields<Pick<ContainerSettings, 'entrypoint' | 'command' | 'user'>>({
    entrypoint: words('entrypoint'),
    command: words('cmd'),
    user: user !== null && isContainerUser(user.value) ? user.value : undefined
  })
  const startsFrr = frrKinds.has(lab.kindOf(name)) && (settings.entrypoint ?? settings.command) === undefined
  return { reference: image.value, place: lab.at(image.path), settings, ...(startsFrr && { startsFrr }) }
}

function noteNetworkMode(lab: ContainerlabFile, name: string): void {
  const mode = lab.first(name, 'network-mode')
  if (mode !== null && mode.value !== 'none')
    lab.notes.add(
      lab.at(mode.path),
      mode.value === 'host' ? 'real network' : 'nodes',
      `${name} has a network of its own instead of \`network-mode: ${mode.value.slice(0, 60)}\``
    )
}

function portsOf({ lab }: Context, name: string): ForeignPort[] {
  return lab.all(name, 'ports').map(({ value, path }) => ({ text: value, place: lab.at(path) }))
}

/** Returns the command that adds the names of the containers, such as `clab-LAB-NODE`, to /etc/hosts. */
function containerNames({ lab, name }: Context): ForeignCommand[] {
  const { prefix = 'clab' } = lab.content
  const before = prefix === '__lab-name' ? `${name}-` : `${prefix ?? ''}-${name}-`
  if ((prefix ?? '') === '' || !/^[\w-]+$/.test(before)) return []
  const script = String.raw`/localhost/!s/\t\([^ ]*\)$/\t\1 ${before}\1/`
  const text = `hosts=$(sed '${script}' /etc/hosts) && echo "$hosts" > /etc/hosts`
  return [{ text, place: lab.at(['name']), role: 'setting' }]
}

/** Returns the nodes for which a node waits. */
function predecessorsOf({ lab }: Context, name: string): string[] {
  const waits = lab
    .settingsOf(name)
    .flatMap(({ value }) => Object.values(value.stages ?? {}))
    .flatMap((stage) => stage?.['wait-for'] ?? [])
  return [...new Set(waits.map(({ node }) => node))]
}

function envFilesOf({ lab, name: labName, folder }: Context, name: string): Record<string, string> {
  const parts = lab.all(name, 'env-files').map(({ value, path }) => {
    const local = localPath(expandMagic(value, labName, name))
    try {
      if (!folder.files.includes(local)) throw new Error('it is not in the folder of the lab')
      return Object.fromEntries(parseEnvFile(decodeText(folder.read(local).data), containerlabReferences))
    } catch (error: unknown) {
      const why =
        error instanceof VariableError
          ? `line ${error.line}: ${error.message}; ${error.remedy}`
          : reasonOf(error)
      lab.notes.add(lab.at(path), 'variables', `${value.slice(0, 200)} is not imported: ${why}`)
      return {}
    }
  })
  return Object.assign({}, ...parts) as Record<string, string>
}

function memoryOf(lab: ContainerlabFile, name: string): number | null {
  const found = lab.first(name, 'memory')
  if (found === null) return null
  const memory = memoryMiBOf(found.value, 'bytes')
  if (memory === null)
    lab.notes.add(
      lab.at(found.path),
      'memory',
      `the memory of ${name} is not imported: it is not a valid size`
    )
  return memory
}

function noteStartupConfig(lab: ContainerlabFile, name: string): void {
  const config = lab.first(name, 'startup-config')
  if (config !== null && !frrKinds.has(lab.kindOf(name)))
    lab.notes.add(
      lab.at(config.path),
      'nodes',
      `the \`startup-config\` of ${name} is not imported: VIOLIN does not run its system`
    )
}

/** Returns the binds of a node, with one for the `startup-config` of FRR. */
function bindsOf({ lab, name: labName }: Pick<Context, 'lab' | 'name'>, name: string): Bind[] {
  const kind = lab.kindOf(name)
  const config = lab.first(name, 'startup-config')
  const binds = [
    ...(config !== null && frrKinds.has(kind)
      ? [{ value: `${config.value}:/etc/frr/frr.conf`, path: config.path }]
      : []),
    ...lab.all(name, 'binds')
  ]
  return parseBinds(lab, labName, name, binds)
}

/** Returns whether a YAML text looks like a containerlab file. */
export function looksLikeContainerlab(text: string): boolean {
  return /^topology:/m.test(text) && /^\s+nodes:/m.test(text)
}
