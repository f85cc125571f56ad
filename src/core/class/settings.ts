/** Reads the network settings of a machine from the output of its commands. Pure. */
import { interfacesIn, queuesIn } from './interfaces.ts'

/** The files of a student's work that have the output of commands. */
export const stateFiles = {
  interfaces: 'interfaces.txt',
  queues: 'queues.txt',
  addresses: 'addresses.txt',
  routes: 'routes.txt',
  rules: 'rules.txt',
  iptables: 'running-iptables.conf',
  forwarding: 'forwarding.txt',
  names: 'names.txt',
  frr: 'running-frr.conf',
  firewall: 'running-nftables.conf'
} as const

/** Precedes the routes of IPv6 in their file. A default route without a gateway does not show its family. */
export const ipv6Heading = '# IPv6'

export interface Setting {
  readonly kind: keyof typeof stateFiles
  /** Identifies it, as in `the address 10.1.0.10/24 of eth0`. */
  readonly name: string
  /** A line of a script that makes it has all these words. */
  readonly words: readonly string[]
  readonly add: readonly string[]
  readonly remove: readonly string[]
  /** For a rule of iptables: the start of the command that appends it. */
  readonly chain?: string
}

/** Returns the settings of a machine in the order in which they can be made. `read` returns one of {@link stateFiles}. */
export function settingsOf(read: (file: string) => string): Setting[] {
  const [ipv4Routes = '', ipv6Routes = ''] = read(stateFiles.routes).split(ipv6Heading)
  return [
    ...interfacesIn(read(stateFiles.interfaces)).map((one) => ({ ...one, kind: 'interfaces' as const })),
    ...queuesIn(read(stateFiles.queues)).map((one) => ({ ...one, kind: 'queues' as const })),
    ...addressesIn(read(stateFiles.addresses)),
    ...routesIn(ipv4Routes, '-4'),
    ...routesIn(ipv6Routes, '-6'),
    ...rulesIn(read(stateFiles.rules)),
    ...iptablesIn(read(stateFiles.iptables)),
    ...forwardingIn(read(stateFiles.forwarding)),
    ...namesIn(read(stateFiles.names)),
    ...tablesIn(read(stateFiles.firewall)),
    ...frrLinesIn(read(stateFiles.frr))
  ]
}

function* addressesIn(text: string): Generator<Setting> {
  let device = ''
  for (const line of text.split('\n')) {
    device = /^\d+: ([^:@\s]+)/.exec(line)?.[1] ?? device
    const [, address = '', peer] = /^ +inet6? (\S+)(?: peer (\S+))? /.exec(line) ?? []
    // The kernel derives the long addresses of a link.
    if (address === '' || / dynamic|scope host| fe80::\w+:\w+:\w+/.test(line)) continue
    const rest = [address, ...(peer === undefined ? [] : ['peer', peer]), 'dev', device]
    const add = ['ip', 'addr', 'add', ...rest]
    const remove = ['ip', 'addr', 'del', ...rest]
    yield { kind: 'addresses', name: `the address ${address} of ${device}`, words: [address], add, remove }
  }
}

/** The `ip` of busybox prints no protocol, so the kernel's own routes are known by their form. Those of FRR have the metric 20. */
const learnedRoute =
  /proto (?!boot|static)|proto static .*metric 20\b|expires|^\S+ dev \S+ (?:scope link src|metric 256)|^(?:multicast|local|anycast) /

function routesIn(text: string, family: '-4' | '-6'): Setting[] {
  const lines = text.split(/\n(?![ \t])/).map((line) => line.trim().replaceAll(/\s+/g, ' '))
  const routes = lines
    .filter((line) => line !== '' && !learnedRoute.test(line))
    .map((line) => line.replaceAll(/ (?:linkdown|dead|pref medium|metric 1024)\b/g, ''))
  // A gateway can need a direct route.
  return routes
    .toSorted((a, b) => Number(a.includes(' via ')) - Number(b.includes(' via ')))
    .map((route) => {
      const ip = ['ip', family, 'route']
      const rest = route.split(' ')
      const words = rest.filter((word) => /^default$|^[\da-f]*[.:]/.test(word))
      const add = [...ip, 'replace', ...rest]
      const remove = [...ip, 'del', ...rest]
      return { kind: 'routes', name: `the route ${route}`, words, add, remove }
    })
}

/** Each line begins with its family. Priorities depend on the other rules, so they are no part of a name. */
function rulesIn(text: string): Setting[] {
  const lines = text.matchAll(/^(-[46]) (?!0:|3276[67]:)(\d+):\s(?!.* proto )(.*)$/gm)
  return Array.from(lines, ([, family = '', priority = '', rule = '']) => {
    const rest = rule.trim().split(/\s+/)
    return {
      kind: 'rules',
      name: `the rule "${rest.join(' ')}" of IPv${family.slice(1)}`,
      words: rest.filter((word) => /\d/.test(word)),
      add: ['ip', family, 'rule', 'add', 'priority', priority, ...rest],
      remove: ['ip', family, 'rule', 'del', ...rest]
    }
  })
}

/** Reads the output of iptables-save, which quotes as a shell does. */
function* iptablesIn(text: string): Generator<Setting> {
  let program = ''
  let table = ''
  const setting = (rule: string, remove: string): Setting => {
    const command = `${program} -t ${table}`
    const values = rule.replaceAll(/(?:-m|--reject-with|--icmp-type) \S+/g, '').split(/[\s,"]+/)
    return {
      kind: 'iptables',
      name: `the rule "${command} ${rule}"`,
      words: values.filter((word) => /^\w|^-[NP]$/.test(word)),
      add: ['sh', '-c', `${command} ${rule}`],
      remove: ['sh', '-c', `${command} ${remove}`]
    }
  }
  for (const line of text.split('\n')) {
    const [first = '', second = '', ...rest] = line.split(' ')
    program = /^# Generated by (ip6?tables)/.exec(line)?.[1] ?? program
    if (first.startsWith('*')) table = first.slice(1)
    if (first.startsWith(':') && second === '-') yield setting(`-N ${first.slice(1)}`, `-X ${first.slice(1)}`)
    if (first.startsWith(':') && second === 'DROP')
      yield setting(`-P ${first.slice(1)} DROP`, `-P ${first.slice(1)} ACCEPT`)
    if (first === '-A')
      yield {
        ...setting(line, `-D ${second} ${rest.join(' ')}`),
        chain: `${program} -t ${table} -A ${second}`
      }
  }
}

function forwardingIn(text: string): Setting[] {
  return Array.from(text.matchAll(/^(\/proc\/sys\/net\/ipv([46])[\w/]+):1$/gm), ([, path, family]) => ({
    kind: 'forwarding',
    name: `the forwarding of IPv${family}`,
    words: [`ipv${family}`],
    add: ['sh', '-c', `echo 1 >${path}`],
    remove: ['sh', '-c', `echo 0 >${path}`]
  }))
}

/** Every start writes these two files again, so their lines are settings. */
function namesIn(text: string): Setting[] {
  const lines = text.matchAll(
    /^(\/etc\/(?:hosts|resolv\.conf)):(?!#|\S+\tlocalhost$|127\.0\.1\.1\t)(.*\S.*)$/gm
  )
  return Array.from(lines, ([, path = '', line = '']) => {
    const words = line.trim().split(/\s+/)
    return {
      kind: 'names',
      name: `the line "${words.join(' ')}" of ${path}`,
      words,
      add: ['sh', '-c', 'printf "%s\\n" "$1" >>"$0"', path, line],
      remove: ['sh', '-c', 'rest=$(grep -vxF -e "$1" "$0"); printf "%s\\n" "$rest" >"$0"', path, line]
    }
  })
}

function tablesIn(text: string): Setting[] {
  return text
    .replaceAll(/ packets \d+ bytes \d+/g, '')
    .split(/^(?=table )/m)
    .flatMap((table) => {
      const head = /^table \w+ (?!violin)\S+/.exec(table)?.[0]
      if (head === undefined) return []
      const words = table
        .split('\n')
        .map((line) => line.replace(/^\s*type [^;]*;(?: policy accept;)?|#.*/, ''))
      const add = ['nft', `add ${head}\ndelete ${head}\n${table}`]
      const remove = ['nft', `delete ${head}`]
      return { kind: 'firewall', name: `the rules of ${head}`, words, add, remove }
    })
}

/** Lines that FRR prints by itself, or that only end a block. */
const frrFrame =
  /^(?:$|[!#]|end$|exit|Building |Current |frr |hostname |domainname |username |log |(?:no )?(?:service |ip(?:v6)? forwarding))/
/** FRR nests no deeper. */
const maxFrrDepth = 8

export function frrLinesIn(text: string): Setting[] {
  let blocks: { readonly indent: number; readonly line: string }[] = []
  return text.split('\n').flatMap((written) => {
    const indent = written.search(/\S/)
    const line = written.trim().replaceAll(/\s+/g, ' ')
    if (frrFrame.test(line)) return []
    blocks = [...blocks.filter((one) => one.indent < indent).slice(0, maxFrrDepth), { indent, line }]
    const path = blocks.map((one) => one.line)
    const vtysh = (last: string): string[] => [
      'vtysh',
      ...['configure terminal', ...path.with(-1, last)].flatMap((one) => ['-c', one])
    ]
    const opposite = line.startsWith('no ') ? line.slice('no '.length) : `no ${line}`
    return { kind: 'frr', name: frrName(path), words: [line], add: vtysh(line), remove: vtysh(opposite) }
  })
}

export function frrName(path: readonly string[]): string {
  return `the line "${path.join(' > ')}" of FRR`
}
