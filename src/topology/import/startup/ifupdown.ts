/** Converts /etc/network/interfaces (interfaces(5)) to the commands with which `ifup` configures the interfaces. */
import { parseCommand, prefixOf } from './commands.ts'
import type { ForeignCommand, ForeignFile, ForeignNode, Place } from '../foreign.ts'
import { parseMac } from '../network/mac.ts'

const interfacesPath = '/etc/network/interfaces'
/** Words that begin a part of the file. */
const partWords = /^(?:iface|auto|allow-\S+|mapping|source|source-directory|no-auto-down|no-scripts)$/

interface Interface {
  readonly nic: string
  readonly isIpv6: boolean
  readonly method: string
  readonly options: (readonly [word: string, value: string])[]
}

/**
 * Returns the commands of a node, with the contents of its interfaces file in place of `ifup` and of the service
 * `networking`.
 */
export function withInterfaces({
  commands,
  files
}: Pick<ForeignNode, 'commands' | 'files'>): readonly ForeignCommand[] {
  const file = files.find(({ path }) => path === interfacesPath)
  if (file === undefined) return commands
  const { interfaces, automatic } = readInterfaces(file)
  return commands.flatMap((command) => {
    const nics = startedNics(command.text, automatic)
    if (nics === null) return [command]
    return interfaces
      .filter(({ nic }) => nic !== 'lo' && nics.has(nic))
      .flatMap((one) => commandsOf(one).map((text) => ({ text, place: file.place })))
  })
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

/** Returns the interfaces that a command brings up; null: it is another command. */
function startedNics(line: string, automatic: ReadonlySet<string>): ReadonlySet<string> | null {
  const parsed = parseCommand(line)
  if (parsed.kind === 'service') return parsed.service === 'networking' ? automatic : null
  const words = /^\s*(?:\/sbin\/)?ifup\s+([\w\s.:-]+)$/.exec(line)?.[1]?.trim().split(/\s+/)
  if (words === undefined) return null
  return words.includes('-a') ? automatic : new Set(words)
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

function commandsOf({ nic, isIpv6, options }: Interface): string[] {
  const first = (word: string): string | undefined => options.find(([one]) => one === word)?.[1]
  const all = (...words: string[]): string[] =>
    options.flatMap(([word, value]) => (words.includes(word) ? [value] : []))
  const [address, gateway] = [first('address'), first('gateway')]
  const mac = parseMac(first('hwaddress')?.replace(/^ether\s+/, '') ?? '')
  const netmask = first('netmask') ?? (isIpv6 ? '64' : '24')
  const prefix = netmask.includes('.') ? prefixOf(netmask) : netmask
  return [
    ...all('pre-up'),
    ...(mac === null ? [] : [`ip link set dev ${nic} address ${mac}`]),
    ...(address === undefined
      ? []
      : [`ip address add ${address.includes('/') ? address : `${address}/${prefix}`} dev ${nic}`]),
    ...(gateway === undefined
      ? []
      : [`ip ${isIpv6 ? '-6 ' : ''}route replace default via ${gateway} dev ${nic}`]),
    ...all('up', 'post-up')
  ]
}
