/** Reads the machines of a Kathará or containerlab lab. */
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { isMap, isNode, LineCounter, parseDocument } from 'yaml'
import { readFiles, readRouting, readScript, readSysctl } from './commands.ts'
import { addInterface, type Machine, newMachine, present } from './facts.ts'

/** `path`: a lab.conf or a *.clab.yml. */
export function readLab(path: string): Machine[] {
  const machines = basename(path) === 'lab.conf' ? readKathara(path) : readContainerlab(path)
  for (const machine of machines) readFiles(machine)
  return machines
}

function addFiles(machine: Machine, from: string, to: string): void {
  const info = statSync(from, { throwIfNoEntry: false })
  if (info?.isFile() === true) machine.files.set(to, readFileSync(from))
  if (info?.isDirectory() === true)
    for (const name of readdirSync(from)) addFiles(machine, join(from, name), join(to, name))
}

function readKathara(path: string): Machine[] {
  const machines = new Map<string, Machine>()
  const later: (() => void)[] = []
  const bridged = new Map<Machine, string>()
  for (const [index, line] of readFileSync(path, 'utf8').split('\n').entries()) {
    const [, name, key = '', value = ''] = /^\s*([\w.-]+)\[(\w+)\]\s*=\s*["']?([^"'#]*)/.exec(line) ?? []
    if (name === undefined) continue
    const origin = `lab.conf:${index + 1}`
    const machine = machines.get(name) ?? newMachine(name)
    if (!machines.has(name)) readSysctl(machine, 'net.ipv4.ip_forward=1', origin)
    machines.set(name, machine)
    const [network = '', mac] = value.trim().split('/')
    if (/^\d+$/.test(key)) {
      addInterface(machine, `eth${key}`, network, origin)
      if (mac !== undefined) machine.facts.set(`mac eth${key}`, { value: mac.toLowerCase(), origin })
    } else if (key === 'sysctl') readSysctl(machine, value.trim(), origin)
    else if (key === 'bridged' && /true/i.test(value)) bridged.set(machine, origin)
    else if (key === 'port') machine.isManaged = true
    else if (key === 'exec') later.push(() => readScript(machine, value, () => origin))
  }
  for (const [machine, origin] of bridged) {
    // Docker's bridge. The script can change both.
    machine.facts.set(`interface eth${machine.networks.size}`, { value: present, origin })
    machine.facts.set('route default', { value: '172.17.0.1', origin })
    machine.commands.push(`172.17.0.${2 + [...bridged.keys()].indexOf(machine)}`)
  }
  for (const machine of machines.values()) {
    addFiles(machine, join(dirname(path), machine.name), '/')
    const hosts = `127.0.0.1 localhost\n::1 localhost\n127.0.1.1 ${machine.name}\n`
    if ((machine.files.get('/etc/hosts')?.length ?? 0) === 0)
      machine.files.set('/etc/hosts', Buffer.from(hosts))
    for (const name of ['shared.startup', `${machine.name}.startup`]) {
      const file = join(dirname(path), name)
      if (existsSync(file)) readScript(machine, readFileSync(file, 'utf8'), (line) => `${name}:${line}`)
    }
  }
  for (const read of later) read()
  return [...machines.values()]
}

interface Settings {
  readonly kind?: string
  readonly group?: string
  readonly image?: string
  readonly exec?: readonly string[]
  readonly binds?: readonly string[]
  readonly sysctls?: Readonly<Record<string, string | number>>
  readonly 'mgmt-ipv4'?: string
}

interface Topology {
  readonly defaults?: Settings
  readonly nodes: Readonly<Record<string, Settings | null>>
  readonly groups?: Readonly<Record<string, Settings | null>>
  readonly links?: readonly {
    readonly endpoints?: readonly (string | { readonly node: string; readonly interface: string })[]
    readonly endpoint?: { readonly node: string; readonly interface: string }
    readonly type?: string
    readonly 'host-interface'?: string
    readonly mtu?: number
  }[]
}

function readContainerlab(path: string): Machine[] {
  const lineCounter = new LineCounter()
  const document = parseDocument(readFileSync(path, 'utf8'), { lineCounter, merge: true })
  const { topology } = document.toJS() as { topology: Topology }
  const at = (...keys: (string | number)[]): string => {
    const node = document.getIn(['topology', ...keys], true)
    return `${basename(path)}:${lineCounter.linePos(isNode(node) ? (node.range?.[0] ?? 0) : 0).line}`
  }
  const machines = new Map<string, Machine>()
  const kindOf = (name: string): string => {
    const own = topology.nodes[name]
    return own?.kind ?? topology.groups?.[own?.group ?? '']?.kind ?? topology.defaults?.kind ?? 'linux'
  }
  for (const name of Object.keys(topology.nodes))
    if (!/bridge$|^host$/.test(kindOf(name))) machines.set(name, { ...newMachine(name), isManaged: true })
  for (const [index, link] of (topology.links ?? []).entries()) {
    const { endpoint, endpoints = endpoint ? [endpoint] : [], mtu = 9_500 } = link
    const ends = endpoints.map((end) =>
      typeof end === 'string' ? end.split(':') : [end.node, end.interface]
    )
    const hostEnd =
      link.type === 'host'
        ? link['host-interface']
        : ends.find(([node = '']) => node === 'host' || kindOf(node) === 'host')?.[1]
    const bridge = ends.find(([node = '']) => !machines.has(node))?.[0]
    for (const [node = '', nic = ''] of ends) {
      const machine = machines.get(node)
      const origin = at('links', index)
      if (machine !== undefined) addInterface(machine, nic, bridge ?? `link ${index}`, origin)
      if (hostEnd !== undefined) machine?.facts.set(`host ${nic} ${hostEnd}`, { value: present, origin })
      if (bridge === undefined && endpoint === undefined)
        machine?.facts.set(`mtu ${nic}`, { value: String(mtu), origin })
    }
  }
  for (const [name, machine] of machines) {
    const places = [
      ['defaults'],
      ['kinds', kindOf(name)],
      ['groups', topology.nodes[name]?.group ?? ''],
      ['nodes', name]
    ]
    const parts = places.map((keys) => {
      const node = document.getIn(['topology', ...keys], true)
      const settings = (isMap(node) ? node.toJS(document) : {}) as Settings
      return { ...settings, at: (...rest: (string | number)[]) => at(...keys, ...rest) }
    })
    readNode(machine, parts, dirname(path))
  }
  return [...machines.values()]
}

/** `parts`: the settings that a node inherits, and then its own. */
function readNode(
  machine: Machine,
  parts: readonly (Settings & { readonly at: (...keys: (string | number)[]) => string })[],
  folder: string
): void {
  for (const { binds, sysctls, at, 'mgmt-ipv4': address } of parts) {
    for (const bind of binds ?? []) {
      const [from = '', to = ''] = bind.replaceAll('__clabNodeName__', machine.name).split(':')
      if (!from.startsWith('/')) addFiles(machine, join(folder, from), to)
    }
    for (const [key, value] of Object.entries(sysctls ?? {}))
      readSysctl(machine, `${key}=${value}`, at('sysctls'))
    if (address !== undefined) machine.facts.set('management', { value: address, origin: at('mgmt-ipv4') })
  }
  for (const { exec, at } of parts)
    for (const [index, command] of (exec ?? []).entries())
      readScript(machine, command.replace(/^(?:ba)?sh -c\s+/, '').trim(), () => at('exec', index))
  // The entry point of these images starts FRR.
  if (/frr/.test(parts.findLast(({ image }) => image !== undefined)?.image ?? ''))
    readRouting(machine, '/etc/frr/daemons')
}
