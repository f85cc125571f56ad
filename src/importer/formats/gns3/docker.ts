/** Reads a Docker node of a GNS3 project: its image, variables and persisted folders. */
import { reasonOf, ViolinError } from '#core/base/errors.ts'
import { isRouting, programWords } from '../../container.ts'
import type {
  Folder,
  ForeignCommand,
  ForeignFile,
  ForeignNic,
  ForeignNode,
  Notes,
  Place
} from '../../foreign.ts'
import { busyboxIfupSteps, dhcpInterfaces } from '../../startup/ifupdown.ts'
import { parseMac } from '../../network/mac.ts'
import { dhcpScript } from '../dhcp-client.ts'
import type { Gns3Node, Gns3Project } from './file.ts'

export interface ProjectContext {
  readonly project: Gns3Project
  readonly folder: Folder
  /** The name of the folder in messages. */
  readonly label: string
  readonly notes: Notes
}

/** The file in each persisted folder in which GNS3 keeps modes and owners. */
const modesName = '.gns3_perms'

/** GNS3 configures every container with the `ifup` of busybox. Container images have it in /usr/lib/violin. */
const ifup = [
  'for d in pre-up up down post-down; do mkdir -p /var/run /etc/network/if-$d.d; done',
  'PATH=$PATH:/usr/lib/violin busybox ifup -a -f'
]

export function dockerParts(
  node: Gns3Node,
  linked: readonly ForeignNic[],
  context: ProjectContext
): Partial<ForeignNode> {
  const { image, start_command: start, memory } = node.properties
  const place = context.project.placeOf(node.node_id)
  const files = filesOf(node, context)
  const command = programWords(start ?? '', place, context.notes)
  const interfaces = files.find(({ path }) => path === '/etc/network/interfaces')
  const configures = interfaces === undefined ? [] : ifup.map((text) => ({ text, place: interfaces.place }))
  return {
    kind: isRouting(image ?? '') ? 'router' : null,
    image:
      image == null ? null : { reference: image, place, settings: command.length === 0 ? {} : { command } },
    nics: withUnlinked(node, linked, files, context),
    commands: [...hostsCommands(node, place, context.notes), ...configures],
    implied: interfaces === undefined ? [] : busyboxIfupSteps(interfaces),
    env: variablesOf(node, context),
    memoryMiB: memory == null || memory <= 0 ? null : Math.ceil(memory),
    files: dhcpInterfaces({ files }).length === 0 ? files : [...files, dhcpScript(place)]
  }
}

/** Returns the MAC address of an adapter if the project sets one. Adapters count up from that of the node. */
export function macOf(
  { custom_adapters: custom, properties }: Gns3Node,
  adapter: number
): { readonly mac?: string } {
  const own = parseMac(custom?.find((one) => one.adapter_number === adapter)?.mac_address ?? '')
  const base = parseMac(properties.mac_address ?? '')
  if (own !== null || base === null) return own === null ? {} : { mac: own }
  const digits = (Number.parseInt(base.replaceAll(':', ''), 16) + adapter).toString(16).padStart(12, '0')
  return { mac: digits.replaceAll(/..(?!$)/g, '$&:') }
}

/** Throws `topology-invalid`. */
export function readProjectFile({ folder, label }: ProjectContext, path: string): ReturnType<Folder['read']> {
  try {
    return folder.read(path)
  } catch (error: unknown) {
    throw new ViolinError(
      'topology-invalid',
      `${label}/${path} cannot be read: ${reasonOf(error)}`,
      'fix or remove it'
    )
  }
}

/** Returns the files of the persisted folders, without an interfaces file that has only comments. */
function filesOf({ node_id: id, name }: Gns3Node, context: ProjectContext): ForeignFile[] {
  const { folder, label, notes, project } = context
  const top = `project-files/docker/${id}/`
  for (const { path, why } of folder.skipped)
    if (path.startsWith(top))
      notes.add({ file: `${label}/${path}`, line: 0 }, 'files', `is not imported: ${why}`)
  const all = folder.files
    .filter((path) => path.startsWith(top))
    .map((path) => ({
      path: path.slice(top.length - 1),
      place: { file: `${label}/${path}`, line: 0 },
      ...readProjectFile(context, path)
    }))
  if (all.length === 0)
    notes.add(project.placeOf(id), 'files', `${name} has no configuration: ${top} is missing`)
  const textOf = ({ data }: ForeignFile): string => new TextDecoder().decode(data)
  const executables = new Set(
    all
      .filter(({ path }) => path.endsWith(`/${modesName}`))
      .flatMap((file) =>
        Array.from(textOf(file).matchAll(/^\d?[1357]\d\d:\d+:\d+:(.*)$/gm), ([, path]) => path)
      )
  )
  for (const file of all.filter(({ path }) => path.endsWith(`/${modesName}`)))
    for (const [, mode, path] of textOf(file).matchAll(/^(\d?\d\d0):\d+:\d+:(.*)$/gm))
      if (all.some((one) => one.path === path))
        notes.add(
          file.place,
          'files',
          `${path} of ${name} is readable for all users, instead of mode ${mode}`
        )
  return all
    .filter((file) => !file.path.endsWith(`/${modesName}`))
    .filter((file) => file.path !== '/etc/network/interfaces' || /^[ \t]*[^#\s]/m.test(textOf(file)))
    .map((file) => (executables.has(file.path) ? { ...file, mode: 0o755 } : file))
}

/** Adds the adapters without a link that the node's files name, each on a network of its own. */
function withUnlinked(
  node: Gns3Node,
  linked: readonly ForeignNic[],
  files: readonly ForeignFile[],
  { project, notes }: ProjectContext
): ForeignNic[] {
  const place = project.placeOf(node.node_id)
  const texts = files.map(({ data }) => new TextDecoder().decode(data).replaceAll(/#.*/g, ''))
  const named = new Set(
    [...texts, node.properties.start_command ?? ''].flatMap((text) => text.match(/\beth\d+/g) ?? [])
  )
  const unlinked = Array.from({ length: node.properties.adapters ?? 0 }, (_, index) => `eth${index}`).filter(
    (name) => !linked.some((nic) => nic.name === name)
  )
  const omitted = unlinked.filter((name) => !named.has(name))
  if (omitted.length > 0)
    notes.add(place, 'names', `${node.name} lacks its unused adapters: ${omitted.join(', ').slice(0, 200)}`)
  const added = unlinked.filter((name) => named.has(name))
  return [...linked, ...added.map((name) => ({ name, network: `${node.name}-${name}`, place }))]
}

function hostsCommands({ name, properties }: Gns3Node, place: Place, notes: Notes): ForeignCommand[] {
  return (properties.extra_hosts ?? '').split('\n').flatMap((line): ForeignCommand[] => {
    const [, host, address] = /^([\w.-]+) *: *([\da-fA-F.:]+)$/.exec(line.trim()) ?? []
    if (host !== undefined) return [{ text: `echo ${address} ${host} >>/etc/hosts`, place, role: 'setting' }]
    if (line.trim() !== '')
      notes.add(place, 'settings', `an extra host of ${name} is not imported: it is not NAME:ADDRESS`)
    return []
  })
}

/** Returns the variables of the project and the node. Their values can use those of the project. */
function variablesOf({ properties }: Gns3Node, { project }: ProjectContext): Record<string, string> {
  const shared = new Map(
    project.variables?.flatMap(({ name, value }) => (name === '' ? [] : [[name, value ?? '']]))
  )
  const own = (properties.environment ?? '').split('\n').flatMap((line) => {
    const [name = '', ...value] = line.trim().split('=')
    return name === '' || name.startsWith('GNS3_') ? [] : [[name, value.join('=')] as const]
  })
  const expand = (value: string): string =>
    value
      .slice(0, 65_536)
      .replaceAll(/\$\{(\w+)\}/g, (whole, name: string) => shared.get(name)?.slice(0, 4_096) ?? whole)
  return Object.fromEntries([...shared, ...own].map(([name, value]) => [name, expand(value)]))
}
