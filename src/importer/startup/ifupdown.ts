/** Converts /etc/network/interfaces (interfaces(5)) to the commands with which `ifup` configures the interfaces. */
import { hash } from 'node:crypto'
import { contentAt } from '#core/spec/line-ends.ts'
import { commandsIn, meaningOf, prefixOf } from './commands.ts'
import type { ForeignCommand, ForeignFile, ForeignNode, Notes, Place } from '../foreign.ts'
import { parseMac } from '../network/mac.ts'

const interfacesPath = '/etc/network/interfaces'
/** Words that begin a part of the file. */
const partWords = /^(?:iface|auto|allow-\S+|mapping|source|source-directory|no-auto-down|no-scripts)$/

/** Options that {@link commandsOf} applies, and those without an effect at the start of a container. */
const knownOptions =
  /^(?:address|netmask|broadcast|gateway|metric|mtu|hwaddress|network|dns-\S+|(?:pre-|post-)?(?:up|down))$/

interface Interface {
  readonly nic: string
  readonly isIpv6: boolean
  readonly method: string
  readonly options: (readonly [word: string, value: string])[]
}

/** Returns the lines of a node, each with its {@link ifupSteps}. */
export function withInterfaces(node: ForeignNode): ForeignCommand[] {
  const calls = Map.groupBy(commandsIn(node.commands, true), ({ source }) => source)
  return node.commands.flatMap((line) => {
    const steps = (calls.get(line) ?? []).flatMap(({ words }) => ifupSteps(words, node.files) ?? [])
    return [line, ...steps]
  })
}

/** Returns the commands of `ifup` or of the service `networking`; null: it is another command, or has no file. */
export function ifupSteps(words: readonly string[], files: readonly ForeignFile[]): ForeignCommand[] | null {
  const parsed = meaningOf(words)
  const isService = parsed.kind === 'service' && parsed.service === 'networking'
  if (!isService && !/^(?:\/sbin\/)?ifup [\w .:-]+$/.test(words.join(' '))) return null
  const file = files.find(({ path }) => path === interfacesPath)
  if (file === undefined) return null
  const { interfaces, automatic } = readInterfaces(file)
  const nics = isService || words.includes('-a') ? automatic : new Set(words.slice(1))
  const lines = interfaces.filter(({ nic }) => nics.has(nic)).flatMap(commandsOf)
  return lines.map((text) => ({ text, place: file.place }))
}

/** Returns the commands for the addresses, gateways and hooks that `ifup -a` of busybox applies. */
export function busyboxIfupSteps(file: ForeignFile): ForeignCommand[] {
  const { interfaces, automatic } = readInterfaces(file)
  const lines = interfaces.filter(({ nic }) => automatic.has(nic)).flatMap(busyboxCommandsOf)
  return lines.map((text) => ({ text, place: file.place }))
}

/** Returns the interfaces of a node that ask for DHCP, with the place of its file. */
export function dhcpInterfaces({
  files
}: Pick<ForeignNode, 'files'>): { readonly nic: string; readonly place: Place }[] {
  const file = files.find(({ path }) => path === interfacesPath)
  if (file === undefined) return []
  return readInterfaces(file).interfaces.flatMap(({ nic, method }) =>
    method === 'dhcp' ? [{ nic, place: file.place }] : []
  )
}

/** Adds a note for each word of a node's interfaces file that has no effect. */
export function noteIgnoredOptions({ name, files }: ForeignNode, notes: Notes): void {
  const file = files.find(({ path }) => path === interfacesPath)
  if (file === undefined) return
  const words = readInterfaces(file).interfaces.flatMap(({ options }) => options.map(([word]) => word))
  if (files.some(({ path }) => path.startsWith(`${interfacesPath}.d/`))) words.push('interfaces.d')
  for (const word of words.filter((one) => !knownOptions.test(one)))
    notes.add(
      file.place,
      'services',
      `\`${word.slice(0, 60)}\` of ${name} is not applied; use commands of \`ip\`, or the lab's image`
    )
}

/** Adds a note for each address that the `ifup` of busybox refuses. A script that a command calls runs that program. */
export function noteMissingNetmasks({ name, files }: ForeignNode, notes: Notes): void {
  const file = files.find(({ path }) => path === interfacesPath)
  if (file === undefined) return
  for (const stanza of readInterfaces(file).interfaces)
    if (stanza.method === 'static' && valuesOf(stanza, 'netmask').length === 0)
      notes.add(
        file.place,
        'services',
        `${stanza.nic.slice(0, 60)} of ${name} lacks an address: \`ifup\` in a called script needs a \`netmask\` line; add one, or use the lab's image`
      )
}

/** Returns a command that fails if the interfaces file of a machine is not that of the lab, from which its commands come. */
export function unchangedCheck({ files }: ForeignNode): string {
  const file = files.find(({ path }) => path === interfacesPath)
  const test =
    file === undefined
      ? `! grep -s '^ *iface ' ${interfacesPath} | grep -qv loopback`
      : `sha1sum ${interfacesPath} | grep -q ${hash('sha1', contentAt(file.path, file.data))}`
  return `${test} || { echo "changes of ${interfacesPath} are not applied: edit it in the lab, or use its image" >&2; false; }`
}

function readInterfaces(file: ForeignFile): {
  readonly interfaces: readonly Interface[]
  readonly automatic: ReadonlySet<string>
} {
  const interfaces: Interface[] = []
  const automatic = new Set<string>()
  let current: Interface | null = null
  const text = new TextDecoder().decode(file.data).replaceAll(/\\(?:\r\n?|\n)/g, ' ')
  for (const line of text.split(/\r\n?|\n/)) {
    const [word = '', ...rest] = line.trim().split(/\s+/)
    if (word === '' || word.startsWith('#')) continue
    if (partWords.test(word)) current = null
    if (word === 'auto' || word === 'allow-hotplug') for (const nic of rest) automatic.add(nic)
    else if (word === 'iface') {
      const [nic = '', family, method = ''] = rest
      current = { nic, isIpv6: family === 'inet6', method, options: [] }
      interfaces.push(current)
    } else current?.options.push([word, rest.join(' ')])
  }
  return { interfaces, automatic }
}

function valuesOf({ options }: Interface, ...words: string[]): string[] {
  return options.flatMap(([word, value]) => (words.includes(word) ? [value] : []))
}

/** Follows what `ifup --no-act` of Debian prints. */
function commandsOf(stanza: Interface): string[] {
  const { nic, isIpv6 } = stanza
  const option = (word: string, name = word): string =>
    valuesOf(stanza, word).map((value) => ` ${name} ${value}`)[0] ?? ''
  const hooks = (...words: string[]): string[] =>
    valuesOf(stanza, ...words).flatMap((line) =>
      line.includes('IFACE') ? [`export IFACE=${nic}`, line] : line
    )
  const [device = nic, alias] = nic.split(':')
  const [, parent, vlan] = /^(.+)\.(\d+)$/.exec(nic) ?? []
  const address = addressOf(stanza)
  const via = option('gateway', 'via')
  const mac = parseMac(valuesOf(stanza, 'hwaddress')[0]?.replace(/^ether\s+/, '') ?? '')
  const broadcast = isIpv6 ? '' : option('broadcast') || ' broadcast +'
  const label = alias === undefined ? '' : ` label ${nic}`
  return [
    ...hooks('pre-up'),
    ...(vlan === undefined
      ? []
      : [`[ -e /sys/class/net/${nic} ] || ip link add link ${parent} name ${nic} type vlan id ${vlan}`]),
    ...(mac === null ? [] : [`ip link set dev ${device} address ${mac}`]),
    ...(address === null ? [] : [`ip address add ${address}${broadcast} dev ${device}${label}`]),
    ...(nic === 'lo' ? [] : [`ip link set dev ${device}${option('mtu')} up`]),
    ...(via === ''
      ? []
      : [
          `ip ${isIpv6 ? '-6 route replace' : 'route add'} default${via}${option('metric')} dev ${device} onlink`
        ]),
    ...hooks('up', 'post-up')
  ]
}

/** Returns the address with its prefix length, which is by default that of its class; null: none. */
function addressOf(stanza: Interface): string | null {
  const [address, stated] = valuesOf(stanza, 'address')[0]?.split('/') ?? []
  if (address === undefined) return null
  const octet = Number.parseInt(address, 10)
  const usual = stanza.isIpv6 ? '128' : octet < 128 ? '8' : octet < 192 ? '16' : '24'
  const mask = valuesOf(stanza, 'netmask')[0] ?? stated ?? usual
  return `${address}/${mask.includes('.') ? (prefixOf(mask) ?? mask) : mask}`
}

function busyboxCommandsOf(stanza: Interface): string[] {
  const { nic, isIpv6 } = stanza
  if (nic === 'lo') return []
  const first = (word: string): string | undefined => valuesOf(stanza, word)[0]
  const address = first('address')
  const gateway = first('gateway')
  const mac = parseMac(first('hwaddress')?.replace(/^ether\s+/, '') ?? '')
  const netmask = first('netmask') ?? (isIpv6 ? '64' : '24')
  const prefix = netmask.includes('.') ? prefixOf(netmask) : netmask
  return [
    ...valuesOf(stanza, 'pre-up'),
    ...(mac === null ? [] : [`ip link set dev ${nic} address ${mac}`]),
    ...(address === undefined
      ? []
      : [`ip address add ${address.includes('/') ? address : `${address}/${prefix}`} dev ${nic}`]),
    ...(gateway === undefined
      ? []
      : [`ip ${isIpv6 ? '-6 ' : ''}route replace default via ${gateway} dev ${nic}`]),
    ...valuesOf(stanza, 'up', 'post-up')
  ]
}
