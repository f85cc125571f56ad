/** Reads addresses and services from the start-up commands of a node. */
import { parseScript, quote, type SimpleCommand } from '#core/base/shell.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import type { ForeignCommand, Place } from '../foreign.ts'
import { type Address, type Address6, parseAddress, parseAddress6 } from '../network/subnets.ts'

/** Meaning of a command. */
export type ParsedCommand =
  | { readonly kind: 'address'; readonly nic: string; readonly address: Address }
  | { readonly kind: 'ipv6'; readonly nic: string; readonly address: Address6 }
  /** Starts a service; `service` is the name of its unit. */
  | { readonly kind: 'service'; readonly service: string }
  | { readonly kind: 'other' }

const other: ParsedCommand = { kind: 'other' }

export interface PlacedCommand extends SimpleCommand {
  readonly place: Place
}

/** Returns the simple commands of a node. The lines of one file are one script; other lines stand alone. */
export function commandsIn(lines: readonly ForeignCommand[]): PlacedCommand[] {
  const scripts = Map.groupBy(lines, (line) => (line.role === undefined ? line.place.file : line))
  return [...scripts.values()].flatMap((script) => {
    const text = script.map((line) => line.words?.map(quote).join(' ') ?? line.text).join('\n')
    const { place } = script.at(-1) as ForeignCommand
    return parseScript(text).map((one) => ({ ...one, place: script[one.line - 1]?.place ?? place }))
  })
}

/** The first address of each vNIC, by its name in the lab. */
export interface NicAddresses {
  readonly addresses: ReadonlyMap<string, Address>
  readonly ipv6: ReadonlyMap<string, Address6>
}

/** Returns the addresses that commands set on `nics` without a condition. */
export function addressesIn(commands: readonly SimpleCommand[], nics: ReadonlySet<string>): NicAddresses {
  const [addresses, ipv6] = [new Map<string, Address>(), new Map<string, Address6>()]
  let isConditional = false
  for (const { words, end, isNested } of commands) {
    const parsed = isNested || isConditional ? other : meaningOf(words)
    if ('nic' in parsed && nics.has(parsed.nic)) {
      if (parsed.kind === 'address' && !addresses.has(parsed.nic)) addresses.set(parsed.nic, parsed.address)
      if (parsed.kind === 'ipv6' && !ipv6.has(parsed.nic)) ipv6.set(parsed.nic, parsed.address)
    }
    // Before `&&`, these programs are steps and not tests.
    const isStep: boolean = !isConditional && /\b(?:ip|ifconfig|sysctl|sleep)$/.test(words[0] ?? '')
    isConditional = end === '||' || (end === '&&' && !isStep)
  }
  return { addresses, ipv6 }
}

/** Returns the meaning of a simple command. That of a command with variables is not known. */
export function meaningOf([path = '', ...rest]: readonly string[]): ParsedCommand {
  if (!rest.every((word) => /^[\w./:@+-]{1,1000}$/.test(word))) return other
  const name = path.replace(/^\/(?:usr\/)?s?bin\//, '')
  if (name === 'ip') return parseIp(rest)
  if (name === 'ifconfig') return parseIfconfig(rest)
  const started = serviceStarted(name, rest)
  return started === null ? other : { kind: 'service', service: started.replace(/\.service$/, '') }
}

/** Returns the services that the lines of a node start. */
export function servicesIn(lines: readonly ForeignCommand[]): { service: string; place: Place }[] {
  return commandsIn(lines).flatMap(({ words, place }) => {
    const parsed = meaningOf(words)
    return parsed.kind === 'service' ? [{ service: parsed.service, place }] : []
  })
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
