/** Reads addresses and services from the start-up commands of a node, one per line. */
import { parseIpv4 } from '#core/ip/ipv4.ts'
import type { ForeignCommand } from '../foreign.ts'
import { type Address, type Address6, parseAddress, parseAddress6 } from '../network/subnets.ts'

/** Meaning of a line. */
export type ParsedCommand =
  | { readonly kind: 'address'; readonly nic: string; readonly address: Address }
  | { readonly kind: 'ipv6'; readonly nic: string; readonly address: Address6 }
  /** Starts a service; `service` is the name of its unit. */
  | { readonly kind: 'service'; readonly service: string }
  | { readonly kind: 'other' }

const other: ParsedCommand = { kind: 'other' }

/**
 * Returns the meaning of one line of a start-up script. Supports only simple commands without pipes, quotes and
 * variables.
 */
export function parseCommand(line: string): ParsedCommand {
  const [name = '', ...rest] = plainWords(line)
  if (name === 'ip') return parseIp(rest)
  if (name === 'ifconfig') return parseIfconfig(rest)
  const started = serviceStarted(name, rest)
  return started === null ? other : { kind: 'service', service: started.replace(/\.service$/, '') }
}

/** Returns the words of a simple command, without the folder of its program; none for any other line. */
export function plainWords(line: string): string[] {
  if (line.length > 1_000 || !/^[\w\s./:@+-]+$/.test(line)) return []
  return line
    .trim()
    .replace(/^\/(?:usr\/)?s?bin\//, '')
    .split(/\s+/)
}

function parseIp(words: readonly string[]): ParsedCommand {
  const hasFamily = words[0] === '-4' || words[0] === '-6'
  const [object, verb, ...rest] = hasFamily ? words.slice(1) : words
  if (object === undefined || verb === undefined) return other
  if (/^a(d(d(r(e(ss?)?)?)?)?)?$/.test(object) && ['add', 'a', 'replace'].includes(verb)) {
    const [text = '', ...options] = rest
    const at = options.indexOf('dev')
    const nic = options[at + 1]
    const [address, ipv6] = [parseAddress(text), parseAddress6(text)]
    const plain =
      at >= 0 && options.every((_, index) => index === at || index === at + 1 || isBroadcast(options, index))
    if (!plain || nic === undefined || nic === 'lo') return other
    if (ipv6 !== null) return { kind: 'ipv6', nic, address: ipv6 }
    return address === null ? other : { kind: 'address', nic, address }
  }
  return other
}

function isBroadcast(options: readonly string[], index: number): boolean {
  return (
    /^(broadcast|brd)$/.test(options[index] as string) || /^(broadcast|brd)$/.test(options[index - 1] ?? '')
  )
}

function parseIfconfig(words: readonly string[]): ParsedCommand {
  const [nic, ...rest] = words
  if (nic === undefined || nic === 'lo' || nic.includes(':')) return other
  if (rest[0] === 'inet6' && rest[1] === 'add') {
    const address = rest.length === 3 ? parseAddress6(rest[2] ?? '') : null
    return address === null ? other : { kind: 'ipv6', nic, address }
  }
  const [text = '', ...options] = rest
  let prefix: number | null = null
  for (let index = 0; index < options.length; index++) {
    const word = options[index]
    if (word === 'up') continue
    if (word === 'netmask') prefix = prefixOf(options[++index] ?? '')
    else if (word === 'broadcast') index++
    else return other
  }
  const address = parseAddress(text.includes('/') || prefix === null ? text : `${text}/${prefix}`)
  return address === null ? other : { kind: 'address', nic, address }
}

/** Returns the prefix length of a netmask; null: not a netmask. */
export function prefixOf(mask: string): number | null {
  const bits = parseIpv4(mask)
  if (bits === null) return null
  const prefix = Math.clz32(~bits >>> 0)
  return bits === 2 ** 32 - 2 ** (32 - prefix) ? prefix : null
}

/** Returns the service that `/etc/init.d/x start`, `service x start` or `systemctl start x` starts; null: none. */
function serviceStarted(program: string, words: readonly string[]): string | null {
  const verb = /^(?:re)?start$/
  const init = /^\/etc\/init\.d\/([\w.-]+)$/.exec(program)?.[1]
  if (init !== undefined) return verb.test(words[0] ?? '') ? init : null
  if (program === 'service') return verb.test(words[1] ?? '') ? (words[0] ?? null) : null
  if (program === 'systemctl') return verb.test(words[0] ?? '') ? (words[1] ?? null) : null
  return null
}

export interface Line extends ForeignCommand {
  readonly parsed: ParsedCommand
  readonly isInHereDoc: boolean
  /** The address of {@link Commands} that the line sets. */
  readonly address: Address | Address6 | null
}

/** The commands of a node, and the addresses that they set. */
export interface Commands {
  /** First address of each vNIC, by its name in the lab. */
  readonly addresses: ReadonlyMap<string, Address>
  readonly ipv6: ReadonlyMap<string, Address6>
  readonly lines: readonly Line[]
}

/** Reads the start-up commands of a node. `nics` are its vNICs by their names in the lab. */
export function readCommands(commands: readonly ForeignCommand[], nics: ReadonlySet<string>): Commands {
  const addresses = new Map<string, Address>()
  const ipv6 = new Map<string, Address6>()
  /** End marker of the current here-document (`<< EOF`); null: none. */
  let hereDocEnd: string | null = null
  const lines = commands.map((command): Line => {
    const { text } = command
    const isInHereDoc = hereDocEnd !== null
    if (hereDocEnd === null) hereDocEnd = /<<-?\s*["'\\]?(\w+)/.exec(text)?.[1] ?? null
    else if (text.trim() === hereDocEnd) hereDocEnd = null
    const parsed = isInHereDoc ? other : parseCommand(text)
    const line = { ...command, parsed, isInHereDoc, address: null }
    // An indented line may be conditional.
    if (!('nic' in parsed) || /^\s/.test(text) || !nics.has(parsed.nic)) return line
    if ((parsed.kind === 'address' ? addresses : ipv6).has(parsed.nic)) return line
    if (parsed.kind === 'address') addresses.set(parsed.nic, parsed.address)
    else ipv6.set(parsed.nic, parsed.address)
    return { ...line, address: parsed.address }
  })
  return { addresses, ipv6, lines }
}

/** Returns whether a command configures IPv6. */
export function configuresIpv6(line: string): boolean {
  return (
    isCommand(line) && /\s-6\s|inet6|\bipv6\b|\s[\da-fA-F]{0,4}:[\da-fA-F:]*:[\da-fA-F]{0,4}\/\d/.test(line)
  )
}

/** Returns whether a line contains a command; false for empty lines, comments and `:`. */
export function isCommand(line: string): boolean {
  return /^\s*[^\s#:]/.test(line)
}

/** Splits a line of a script at `;` and `&&`, and removes its comment. Lines with quotes stay whole. */
export function simpleCommands(command: ForeignCommand): ForeignCommand[] {
  const line = command.text.replace(/(?:^|\s)#.*/, '')
  if (command.words !== undefined || /["']/.test(line)) return [command]
  return line.split(/;|&&/).flatMap((text) => (text.trim() === '' ? [] : [{ ...command, text }]))
}
