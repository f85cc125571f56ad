/** Reads facts from shell commands, /etc/network/interfaces and configurations of FRR. Other commands yield none. */
import { createHash } from 'node:crypto'
import { after, canonical, type Machine, present, routeKey } from './facts.ts'

const interfacesPath = '/etc/network/interfaces'
const routingFile = /^\/etc\/(?:frr|quagga|zebra)\//
const accountFile = /^\/etc\/(?:passwd|shadow|group)$/
const routingDaemons = /^(zebra|bgpd|ospfd|ospf6d|ripd|ripngd|isisd|bfdd|vrrpd|pbrd|ldpd)=(?:yes|1)/gm

/** Adds the facts of a script. Skips here-documents, and indented lines other than `ifup`, which may be conditional. */
export function readScript(machine: Machine, text: string, originOf: (line: number) => string): void {
  let end: string | undefined
  for (const [index, line] of text.split(/\r?\n/).entries()) {
    machine.commands.push(line)
    if (end !== undefined) end = line.trim() === end ? undefined : end
    else {
      end = /(?<!<)<<-?\s*["']?(\w+)/.exec(line)?.[1]
      if (/^(?:\s|if |for |while |until )/.test(line) && !/^\s+ifup /.test(line)) continue
      for (const command of line.replace(/(^|\s)#.*/, '').split(/;|&&/))
        readCommand(machine, command.replace(/\d?>\s*\/dev\/null.*|\|\|.*/, ''), originOf(index + 1))
    }
  }
}

function readCommand(machine: Machine, command: string, origin: string): void {
  if (/[$`|]/.test(command)) return
  const [path = '', ...words] = command.replaceAll(/["']/g, '').trim().split(/\s+/)
  const program = path.replace(/^.*\//, '')
  const script = machine.files.get(/^(?:ba)?sh$/.test(program) ? (words[0] ?? '') : path)?.toString()
  const started = /^(?:systemctl (?:re)?start (\w+)|(?:service )?(\w+) (?:re)?start)/.exec(
    [program, ...words].join(' ')
  )
  const service = started?.[1] ?? started?.[2] ?? ''
  if (script !== undefined && !machine.commands.includes(script)) {
    machine.commands.push(script)
    readScript(machine, script, () => origin)
  } else if (program === 'ip') readIp(machine, words, origin)
  else if (program === 'ifconfig') readIfconfig(machine, words, origin)
  else if (program === 'route' && words[0] === 'add') readRoute(machine, words.slice(1), origin)
  else if (program === 'hostname' && words.length === 1) set(machine, 'hostname', words[0], origin)
  else if (program === 'sysctl') readSysctl(machine, words.at(-1) ?? '', origin)
  else if (program === 'tc' && words[1] === 'add' && words.includes('root') && words[0] === 'qdisc')
    set(
      machine,
      `queue ${after(words, 'dev')}`,
      after(words, words.includes('handle') ? (after(words, 'handle') ?? '') : 'root'),
      origin
    )
  else if (program === 'ifup' || service === 'networking') readInterfaces(machine, words, origin)
  else if (/^(?:frr|quagga|zebra)$/.test(service)) readRouting(machine, origin)
  else if (/^(?:dnsmasq|radvd)$/.test(service)) set(machine, `process ${service}`, present, origin)
}

function set({ facts }: Machine, key: string, value: string | undefined, origin: string): void {
  if (value !== undefined) facts.set(key, { value, origin })
}

function forget({ facts }: Machine, start: string): void {
  for (const key of facts.keys()) if (`${key} `.startsWith(`${start} `)) facts.delete(key)
}

export function readSysctl(machine: Machine, setting: string, origin: string): void {
  const [key = '', value] = setting.split('=')
  if (key === 'net.ipv4.conf.all.forwarding') set(machine, 'sysctl net.ipv4.ip_forward', value, origin)
  else if (/^net\.[\w.-]+$/.test(key)) set(machine, `sysctl ${key}`, value, origin)
}

function readIp(machine: Machine, all: readonly string[], origin: string): void {
  const [object = '?', verb = '?', ...words] = all.filter((word) => !word.startsWith('-'))
  const adds = 'add'.startsWith(verb) || verb === 'replace'
  const removes = 'delete'.startsWith(verb) || verb === 'flush'
  const nic = after(words, 'dev')
  if ('address'.startsWith(object)) {
    const address = words.find((word) => /^[\da-f]*[.:][\da-f.:/]+$/i.test(word))
    const key = `address ${(nic ?? words[0])?.replace(/:.*/, '')}${address === undefined ? '' : ` ${canonical(address)}`}`
    if (adds) set(machine, key, present, origin)
    else if (removes) forget(machine, key)
  } else if ('route'.startsWith(object) && !words.includes('table') && !words.includes('nexthop')) {
    const via = after(words, 'via') ?? ''
    const key = routeKey(words.find((word) => /^default$|[.:]/.test(word)) ?? '', via, all.includes('-6'))
    if (removes) forget(machine, key)
    else if (verb === 'replace' || (adds && !machine.facts.has(key)))
      set(machine, key, via === '' ? present : canonical(via), origin)
  } else if ('link'.startsWith(object) || object === 'tunnel') readLink(machine, verb, words, origin)
}

function readLink(machine: Machine, verb: string, words: readonly string[], origin: string): void {
  const first = words[0] === 'link' ? words[2] : words.find((word) => word !== 'up' && word !== 'down')
  if (verb === 'add')
    return set(
      machine,
      `interface ${after(words, 'name') ?? (first === 'dev' ? words[1] : first)}`,
      present,
      origin
    )
  const nic = after(words, 'dev') ?? first
  if (verb !== 'set' || nic === 'group') return
  if (words.includes('netns') || words.includes('name'))
    for (const kind of ['interface', 'state', 'mtu', 'mac']) forget(machine, `${kind} ${nic}`)
  else readSettings(machine, nic, words, origin)
}

function readSettings(
  machine: Machine,
  nic: string | undefined,
  words: readonly string[],
  origin: string
): void {
  const mac = after(words, 'address', 'addr', 'ether')
    ?.replaceAll(/\b\w\b/g, '0$&')
    .toLowerCase()
  set(machine, `mac ${nic}`, mac, origin)
  set(machine, `mtu ${nic}`, after(words, 'mtu'), origin)
  set(machine, `master ${nic}`, after(words, 'master'), origin)
  set(
    machine,
    `state ${nic}`,
    words.find((word) => word === 'up' || word === 'down'),
    origin
  )
}

function withMask(address: string, mask: string | undefined): string {
  if (mask === undefined || address.includes('/')) return address
  const bits = mask.split('.').map((byte) => Number(byte).toString(2).replaceAll('0', ''))
  return `${address}/${mask.includes('.') ? bits.join('').length : mask}`
}

function classful(address: string): string {
  const first = Number.parseInt(address)
  return address.includes(':') ? '64' : first < 128 ? '8' : first < 192 ? '16' : '24'
}

function readIfconfig(machine: Machine, [label = '', ...words]: readonly string[], origin: string): void {
  const nic = label.replace(/:.*/, '')
  const address = after(words, 'add') ?? words.slice(0, 2).find((word) => /^\d+\./.test(word))
  readSettings(machine, nic, words, origin)
  if (address === undefined) return
  if (label === nic && !words.includes('add'))
    for (const key of machine.facts.keys())
      if (key.startsWith(`address ${nic} `) && !key.includes(':')) machine.facts.delete(key)
  const prefix = withMask(address, after(words, 'netmask') ?? classful(address))
  if (address !== '0.0.0.0') set(machine, `address ${nic} ${canonical(prefix)}`, present, origin)
}

function readRoute(machine: Machine, words: readonly string[], origin: string): void {
  const via = after(words, 'gw') ?? ''
  const to = words.find((word) => /^default$|[.:]/.test(word)) ?? ''
  const key = routeKey(withMask(to, after(words, 'netmask')), via, false)
  set(machine, key, via === '' ? present : canonical(via), origin)
}

/** `words`: those of `ifup`, or of the service, which starts the interfaces of `auto` lines. */
function readInterfaces(machine: Machine, words: readonly string[], origin: string): void {
  const text = (machine.files.get(interfacesPath)?.toString() ?? '').replaceAll(/^\s*#.*/gm, '')
  const automatic = Array.from(text.matchAll(/^\s*(?:auto|allow-hotplug)\s+(.*)/gm), ([, names]) => names)
  const isAll = words.includes('-a') || words.some((word) => word.endsWith('start'))
  const started = isAll ? automatic.join(' ').split(/\s+/) : words
  for (const stanza of text.split(/^\s*iface\s+/m).slice(1)) {
    const options = stanza.split(/\s+/)
    const [label = ''] = options
    const address = after(options, 'address')
    const gateway = after(options, 'gateway')
    if (!started.includes(label)) continue
    set(machine, `mtu ${label}`, /^\s*mtu\s+(\d+)/m.exec(stanza)?.[1], origin)
    if (address !== undefined) {
      const prefix = withMask(address, after(options, 'netmask') ?? classful(address))
      set(machine, `address ${label.replace(/:.*/, '')} ${canonical(prefix)}`, present, origin)
    }
    if (gateway !== undefined) readRoute(machine, ['default', 'gw', gateway], origin)
    for (const [, command = ''] of stanza.matchAll(/^\s*(?:pre-|post-)?up\s+(.*)/gm))
      readCommand(machine, command, origin)
  }
}

/** Adds the daemons of FRR or Quagga, and the addresses that they set. */
export function readRouting(machine: Machine, origin: string): void {
  for (const [path, data] of machine.files) {
    if (!routingFile.test(path)) continue
    if (path.endsWith('/daemons'))
      for (const [, daemon] of data.toString().matchAll(routingDaemons))
        set(machine, `process ${daemon}`, present, origin)
    if (!/\/(?:frr|zebra)\.conf$/.test(path)) continue
    let nic = ''
    for (const line of data.toString().split('\n')) {
      nic = /^\s*interface (\S+)/.exec(line)?.[1] ?? nic
      const address = /^\s*ip(?:v6)? address ([\da-f.:]+\/\d+)/i.exec(line)?.[1]
      if (address !== undefined && (nic === 'lo' || machine.facts.has(`interface ${nic}`)))
        set(
          machine,
          `address ${nic} ${canonical(address)}`,
          present,
          machine.facts.get(`interface ${nic}`)?.origin ?? path
        )
    }
  }
}

/** Adds the files of a machine, with their content unless a command may change it or it has CR LF. */
export function readFiles(machine: Machine): void {
  for (const [path, data] of machine.files) {
    // An image of VIOLIN joins routing files into one.
    if (
      routingFile.test(path) ||
      machine.commands.some((line) => /^(?:mv|rm) /.test(line) && line.includes(path))
    )
      continue
    const mayChange =
      data.includes('\r') || accountFile.test(path) || machine.commands.some((line) => line.includes(path))
    set(machine, `file ${path}`, mayChange ? present : createHash('md5').update(data).digest('hex'), path)
  }
}
