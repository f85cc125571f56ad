/**
 * Reads a Kathará (or Netkit) lab: `lab.conf` connects devices to collision domains, `NAME.startup` runs in the
 * device NAME, and the files of the folder NAME are copied to its root.
 */
import { contentAt } from '#core/spec/line-ends.ts'
import type { SharedFolder } from '#core/spec/spec.ts'
import { errorData, reasonOf, ViolinError } from '#core/base/errors.ts'
import { quote } from '#core/base/shell.ts'
import { decodeText } from '#core/base/text-file.ts'
import { isRouting, memoryMiBOf, programWords } from '../container.ts'
import type {
  Folder,
  ForeignCommand,
  ForeignFile,
  ForeignImage,
  ForeignLab,
  ForeignNic,
  ForeignNode,
  Notes,
  Place,
  ForeignPort
} from '../foreign.ts'
import { parseMac } from '../network/mac.ts'
import type { NoteKind } from '../note-kinds.ts'
import { bridgeCommands, portNetwork } from '../network/real-network.ts'

/** The folder of a lab that all devices have at /shared. */
export const katharaShared = 'shared'
const confName = 'lab.conf'
/** File with the devices that start before others: `pc2: pc1 r1`. */
const depName = 'lab.dep'
/** Image of devices for which the lab names none. */
const defaultImage = 'kathara/base'
/** Port of the host that leads to a device whose `port` names only one port. */
const defaultPort = 3_000
/** Maximum number of devices and interfaces. */
const maxDevices = 1_000
const maxInterface = 999

interface Device {
  readonly name: string
  readonly place: Place
  /** Its lines of lab.conf. */
  readonly settings: string[]
  readonly nics: Map<number, ForeignNic>
  readonly ports: ForeignPort[]
  readonly commands: ForeignCommand[]
  readonly env: Record<string, string>
  memoryMiB: number | null
  disablesIpv6: boolean
  isBridged: boolean
  image: ForeignImage
  start: ForeignImage['settings']
}

/**
 * Reads a lab from its folder. `label` is the path of the folder in messages, and `folderName` the name of a lab
 * without `LAB_NAME`. Throws `topology-invalid`.
 */
export function readKathara(
  folder: Folder,
  label: string,
  notes: Notes,
  folderName: string = label.slice(label.lastIndexOf('/') + 1),
  image: string = defaultImage
): ForeignLab {
  const devices = new Map<string, Device>()
  const at = (file: string, line: number): Place => ({ file: `${label}/${file}`, line })
  let name = folderName
  for (const [index, line] of linesOf(folder, confName, at).entries()) {
    const where = at(confName, index + 1)
    const text = line.trim()
    if (text === '' || text.startsWith('#')) continue
    const meta = /^LAB_([A-Z]+)\s*=\s*(.*)$/.exec(text)
    if (meta !== null) {
      if (meta[1] === 'NAME') name = unquote(meta[2] as string) || name
      else if (!['DESCRIPTION', 'VERSION', 'AUTHOR', 'EMAIL', 'WEB'].includes(meta[1] as string))
        notes.add(where, 'settings', `LAB_${meta[1]} is not imported`)
      continue
    }
    const entry = /^([\w.-]{1,64})\s*\[\s*["']?(\w{1,32})["']?\s*\]\s*=\s*(.*)$/.exec(text)
    if (entry === null) {
      const quoted = JSON.stringify(text.slice(0, 100))
      notes.add(where, 'invalid lines', `is not a valid line of lab.conf: ${quoted}`)
      continue
    }
    const device = deviceOf(devices, entry[1] as string, where, image)
    device.settings.push(text)
    applyArgument(device, entry[2] as string, unquote(entry[3] as string), where, notes)
  }
  if (devices.size === 0)
    throw new ViolinError(
      'topology-invalid',
      `${label}/${confName} defines no device`,
      'write lines as `pc1[0]="A"`'
    )
  const files = filesOf(folder, devices, at, notes)
  const startOrder = readStartOrder(folder, devices, at, notes)
  const scripts = (...paths: string[]) => paths.flatMap((path) => commandsOf(folder, path, at))
  const nodes = Array.from(devices.values(), (device): ForeignNode => ({
    name: device.name,
    place: device.place,
    kind: isRouting(device.image.reference) ? 'router' : null,
    image: { ...device.image, settings: device.start },
    after: startOrder.get(device.name) ?? [],
    nics: nicsOf(device),
    ports: device.ports,
    commands: [...scripts('shared.startup', `${device.name}.startup`), ...device.commands],
    shutdown: scripts(`${device.name}.shutdown`, 'shared.shutdown'),
    disablesIpv6: device.disablesIpv6,
    env: device.env,
    memoryMiB: device.memoryMiB,
    files: files.get(device.name) ?? [],
    input: inputOf(device, folder)
  }))
  for (const node of nodes) noteLineEnds(node, notes)
  const shared = sharedFolderOf(folder, nodes)
  const withShared = nodes.map((node) =>
    shared === null ? node : { ...node, shared: [{ ...shared, place: at('shared', 0) }] }
  )
  return {
    name,
    title: `the Kathará lab ${name}`,
    tool: 'kathara',
    nodes: withBridge(withShared, devices).map((node) => withHostlab(withFolders(node, folder)))
  }
}

/** Connects the devices with `bridged` to Docker's bridge, by their last interface. Published ports use the same network. */
function withBridge(
  nodes: readonly ForeignNode[],
  devices: ReadonlyMap<string, Device>
): readonly ForeignNode[] {
  const all = [...devices.values()]
  if (!all.some(({ isBridged }) => isBridged)) return nodes
  const connected = all.filter(({ isBridged, ports }) => isBridged || ports.length > 0)
  return nodes.map((node) => {
    const device = devices.get(node.name) as Device
    const index = connected.indexOf(device)
    // A collision domain with the name of that network must not lead outside.
    const own = node.nics
      .slice(0, device.nics.size)
      .map((nic) => (nic.network === portNetwork ? { ...nic, network: `${portNetwork} of the lab` } : nic))
    if (index < 0) return { ...node, nics: own }
    const nic = extraNic(device)
    const commands = [...bridgeCommands(nic.name, index, device.isBridged, node.place), ...node.commands]
    return { ...node, isBridged: device.isBridged, nics: [...own, nic], commands }
  })
}

/** Kathará converts the line ends of all text files, and VIOLIN only those of scripts and in /etc. */
function noteLineEnds({ commands, files }: ForeignNode, notes: Notes): void {
  const words = new Set(commands.flatMap(({ text }) => text.replace(/#.*/, '').split(/[^\w./-]+/)))
  for (const { path, data, place } of files) {
    if (![path, `.${path}`, path.slice(1)].some((word) => words.has(word))) continue
    const head = Buffer.from(contentAt(path, data).subarray(0, 4_096))
    if (head.includes('\r\n') && !head.includes(0))
      notes.add(
        place,
        'files',
        'keeps the line ends of Windows, which Kathará converts; save it with those of Unix'
      )
  }
}

/** Creates the empty folders of a device, and opens its /var/www to all users as Kathará does. */
function withFolders(node: ForeignNode, { folders = [] }: Folder): ForeignNode {
  const own = folders
    .filter((path) => path.startsWith(`${node.name}/`))
    .map((path) => path.slice(node.name.length))
  const paths = [...own, ...node.files.map(({ path }) => path)]
  const parents = new Set(paths.map((path) => path.slice(0, path.lastIndexOf('/'))))
  const lines = [
    ...own.filter((path) => !parents.has(path)).map((path) => `mkdir -p ${quote(path)}`),
    ...(paths.some((path) => /^\/var\/www\/[^.]/.test(path)) ? ['chmod -R 777 /var/www/*'] : [])
  ]
  const added = lines.map((text): ForeignCommand => ({ text, place: node.place, role: 'setting' }))
  return { ...node, commands: [...added, ...node.commands] }
}

/** Adds the copy of a device's files that Kathará keeps in /hostlab, if a command mentions it. */
function withHostlab(node: ForeignNode): ForeignNode {
  if (!node.commands.some(({ text }) => /^[^#]*\bhostlab\//.test(text))) return node
  const copies = node.files.map((file) => ({ ...file, path: `/hostlab/${node.name}${file.path}` }))
  return { ...node, files: [...node.files, ...copies] }
}

/** Returns the settings, scripts, files and folders of a device as the lab has them. */
function inputOf({ name, settings, image }: Device, folder: Folder): unknown {
  const scripts = new Set([`${name}.startup`, `${name}.shutdown`, 'shared.startup', 'shared.shutdown'])
  const isOwn = (path: string): boolean => scripts.has(path) || path.startsWith(`${name}/`)
  const files = folder.files.filter(isOwn).map((path) => {
    const { data, mode } = readFile(folder, path)
    return [path, data, mode]
  })
  return [settings, image.reference, files, folder.folders?.filter(isOwn)]
}

/** Returns the folder that Kathará mounts in all devices; null: the lab neither has nor mentions it. */
function sharedFolderOf(folder: Folder, nodes: readonly ForeignNode[]): SharedFolder | null {
  const files = folder.files
    .filter((path) => path.startsWith('shared/'))
    .map((path) => ({ path: path.slice('shared'.length), ...readFile(folder, path) }))
  const isMentioned = nodes.some(({ commands, shutdown = [] }) =>
    [...commands, ...shutdown].some(({ text }) => /^[^#]*(?<![\w./])\/shared\b/.test(text))
  )
  const exists = files.length > 0 || folder.folders?.includes('shared') === true
  return exists || isMentioned ? { path: '/shared', source: katharaShared, files } : null
}

/** Returns the interfaces in their order. As in Kathará, the one for published ports is the last. */
function nicsOf(device: Device): ForeignNic[] {
  const sorted = [...device.nics].toSorted(([a], [b]) => a - b).map(([, nic]) => nic)
  return device.ports.length === 0 ? sorted : [...sorted, extraNic(device)]
}

function extraNic({ nics, place }: Device): ForeignNic {
  return { name: `eth${Math.max(-1, ...nics.keys()) + 1}`, network: portNetwork, place }
}

/** Returns the devices that start before each device. */
function readStartOrder(
  folder: Folder,
  devices: ReadonlyMap<string, Device>,
  at: (file: string, line: number) => Place,
  notes: Notes
): Map<string, string[]> {
  const order = new Map<string, string[]>()
  if (!folder.files.includes(depName)) return order
  for (const [index, line] of linesOf(folder, depName, at).entries()) {
    const text = line.replace(/#.*/, '').trim()
    const entry = /^([\w.-]{1,64})\s*:\s*([\w.\s-]*)$/.exec(text)
    if (entry === null) {
      if (text !== '') notes.add(at(depName, index + 1), 'invalid lines', `is not a valid line of ${depName}`)
      continue
    }
    const [device = '', ...before] = `${entry[1]} ${entry[2]}`.split(/\s+/).filter(Boolean)
    const unknown = [device, ...before].filter((name) => !devices.has(name))
    if (unknown.length > 0)
      notes.add(at(depName, index + 1), 'start order', `${confName} has no device ${unknown.join(', ')}`)
    order.set(device, before)
  }
  return order
}

function deviceOf(devices: Map<string, Device>, name: string, place: Place, image: string): Device {
  const existing = devices.get(name)
  if (existing !== undefined) return existing
  if (devices.size >= maxDevices)
    throw new ViolinError(
      'topology-invalid',
      `${place.file}:${place.line}: more than ${maxDevices} devices`,
      'split it into several labs'
    )
  const device: Device = {
    name,
    place,
    settings: [],
    nics: new Map(),
    ports: [],
    commands: [],
    env: {},
    memoryMiB: null,
    disablesIpv6: false,
    isBridged: false,
    start: {},
    // One note about this image is enough.
    image: { reference: image, place: { ...place, line: 0 }, settings: {} }
  }
  devices.set(name, device)
  return device
}

function addInterface(device: Device, argument: string, value: string, place: Place, notes: Notes): void {
  const skip = (what: string, why: string): void =>
    notes.add(place, 'links', `${what} is not imported: ${why}`)
  const [domain = '', mac] = value.split('/')
  const number = Number(argument)
  const entry = `${device.name}[${argument}]`
  if (domain === '' || number > maxInterface) return skip(entry, 'it has no collision domain')
  if (device.nics.has(number)) return skip(entry, 'the interface is defined twice')
  const address = mac === undefined ? null : parseMac(mac)
  if (mac !== undefined && address === null)
    skip(mac.slice(0, 40), 'it is not a valid MAC address of a device')
  device.nics.set(number, {
    name: `eth${number}`,
    network: domain,
    wiring: 'hub',
    ...(address === null ? {} : { mac: address }),
    place
  })
}

function applyArgument(device: Device, argument: string, value: string, place: Place, notes: Notes): void {
  if (/^\d+$/.test(argument)) return addInterface(device, argument, value, place, notes)
  const skip = (why: string, kind: NoteKind = 'settings'): void =>
    notes.add(place, kind, `${device.name}[${argument}] is not imported: ${why}`)
  switch (argument) {
    case 'mem': {
      const memory = memoryMiBOf(value, 'mebibytes')
      if (memory === null) return skip('it is not a valid size', 'memory')
      device.memoryMiB = memory
      return
    }
    case 'env': {
      const [key, ...rest] = value.split('=')
      if (!/^[A-Za-z]\w*$/.test(key ?? '')) return skip('it is not a variable', 'variables')
      device.env[key as string] = rest.join('=')
      return
    }
    case 'exec':
      device.commands.push({ text: value, place, role: 'exec' })
      return
    case 'ipv6':
      if (!/^(?:true|false)$/i.test(value)) return skip('it is neither true nor false')
      device.disablesIpv6 = value.toLowerCase() === 'false'
      return
    case 'sysctl': {
      const setting = value.trim().replace(/\s*=\s*/, '=')
      if (!/^\w[\w./-]*=/.test(setting)) return skip('it is not of the form NAME=VALUE')
      const word = /^[\w./=-]+$/.test(setting) ? setting : quote(setting)
      device.commands.push({ text: `sysctl -w ${word}`, place, role: 'setting' })
      return
    }
    case 'image':
      device.image = { reference: value, place, settings: {} }
      return
    case 'entrypoint':
    case 'args':
      if (value === '') return
      device.start = {
        ...device.start,
        [argument === 'args' ? 'command' : 'entrypoint']: programWords(value, place, notes)
      }
      return
    case 'port':
      device.ports.push({ text: value.includes(':') ? value : `${defaultPort}:${value}`, place })
      return
    case 'num_terms':
      // VIOLIN opens no windows: `violin console` gives any number of terminals.
      return
    case 'bridged':
      if (!/^(?:true|t|y(?:es)?|on|1|false|f|no?|off|0)$/i.test(value))
        return skip('it is neither true nor false')
      device.isBridged = /^(?:[ty1]|on)/i.test(value)
      return
    default:
      return skip('VIOLIN has no such setting')
  }
}

/** Returns the files of each device. Kathará ignores those that belong to no device. */
function filesOf(
  folder: Folder,
  devices: ReadonlyMap<string, Device>,
  at: (file: string, line: number) => Place,
  notes: Notes
): Map<string, ForeignFile[]> {
  const files = new Map<string, ForeignFile[]>()
  const isUsed = (name: string = ''): boolean => devices.has(name) || name === 'shared'
  for (const { path, why } of folder.skipped)
    if (isUsed(path.split('/')[0]?.replace(/\.(?:startup|shutdown)$/, '')) || path === depName)
      notes.add(at(path, 0), 'files', `is not imported: ${why}`)
  folder.checkSizes?.(
    folder.files.filter((path) => isUsed(/^([^/]+)(?:\/|\.(?:startup|shutdown)$)/.exec(path)?.[1]))
  )
  for (const path of folder.files) {
    const [top, ...rest] = path.split('/')
    const place = at(path, 0)
    if (rest.length > 0 && top === 'shared') continue
    if (rest.length > 0 && devices.has(top as string)) {
      const deviceFiles = files.getOrInsert(top as string, [])
      deviceFiles.push({ path: `/${rest.join('/')}`, place, ...readFile(folder, path) })
    }
  }
  return files
}

function readFile(folder: Folder, path: string): { readonly data: Uint8Array; readonly mode: number } {
  try {
    return folder.read(path)
  } catch (error: unknown) {
    throw new ViolinError(
      'topology-invalid',
      `${path} cannot be read: ${reasonOf(error)}`,
      'fix or remove it',
      { cause: error }
    )
  }
}

function commandsOf(
  folder: Folder,
  path: string,
  at: (file: string, line: number) => Place
): ForeignCommand[] {
  if (!folder.files.includes(path)) return []
  return linesOf(folder, path, at).map((text, index) => ({ text, place: at(path, index + 1) }))
}

function linesOf(folder: Folder, path: string, at: (file: string, line: number) => Place): string[] {
  const { data } = readFile(folder, path)
  try {
    return decodeText(data, at(path, 0).file).split(/\r\n?|\n/)
  } catch (error: unknown) {
    const { message, remedy } = errorData(error)
    throw new ViolinError('topology-invalid', message, remedy)
  }
}

/** Returns the text between quotes, or up to a comment. */
function unquote(text: string): string {
  const quoted = /^(["'])(.*?)\1/.exec(text)
  return (quoted?.[2] ?? text.replace(/\s#.*$/, '')).trim()
}
