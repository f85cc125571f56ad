/**
 * Sorts the start-up commands of a node, one per line: removes those that the topology covers (addresses, `up`),
 * rewrites those that would conflict with it, and keeps the rest.
 */
import { parseIpv4 } from '#core/ip/ipv4.ts'
import type { ForeignCommand, Notes } from './foreign.ts'
import { isFrr } from './frr.ts'
import { startCommandOf } from './services.ts'
import { type Address, type Address6, parseAddress, parseAddress6 } from './subnets.ts'

/** Meaning of a line. */
export type ParsedCommand =
  | { readonly kind: 'address'; readonly nic: string; readonly address: Address }
  | { readonly kind: 'ipv6'; readonly nic: string; readonly address: Address6 }
  /** Brings an interface up, which the driver does. */
  | { readonly kind: 'up'; readonly nic: string }
  /** Replacement of the line. */
  | { readonly kind: 'reworded'; readonly text: string }
  /** Starts a service; `service` is the name of its unit. */
  | { readonly kind: 'service'; readonly service: string }
  | { readonly kind: 'other' }

const other: ParsedCommand = { kind: 'other' }

/**
 * Returns the meaning of one line of a start-up script. Supports only simple commands without pipes, quotes and
 * variables.
 */
export function parseCommand(line: string): ParsedCommand {
  if (line.length > 1_000 || !/^[\w\s./:@+-]+$/.test(line)) return other
  const words = line.trim().split(/\s+/)
  const [program, ...rest] = words as [string, ...string[]]
  const name = program.replace(/^\/(?:usr\/)?s?bin\//, '')
  if (name === 'ip') return parseIp(rest)
  if (name === 'ifconfig') return parseIfconfig(rest)
  if (name === 'route') return parseRoute(rest)
  const started = serviceStarted(name, rest)
  return started === null ? other : { kind: 'service', service: started.replace(/\.service$/, '') }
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
    // Commands with labels, peers or scopes stay in the script.
    const plain =
      at >= 0 && options.every((_, index) => index === at || index === at + 1 || isBroadcast(options, index))
    if (!plain || nic === undefined || nic === 'lo') return other
    if (ipv6 !== null) return { kind: 'ipv6', nic, address: ipv6 }
    return address === null ? other : { kind: 'address', nic, address }
  }
  if (/^l(i(nk?)?)?$/.test(object) && ['set', 's'].includes(verb)) {
    const [nic, state, end] = rest[0] === 'dev' ? rest.slice(1) : rest
    return nic !== undefined && nic !== 'lo' && state === 'up' && end === undefined
      ? { kind: 'up', nic }
      : other
  }
  if (/^r(o(u(te?)?)?)?$/.test(object) && ['add', 'a'].includes(verb)) {
    // `replace` also works if the topology has already added the route.
    return { kind: 'reworded', text: `ip ${words[0] === '-6' ? '-6 ' : ''}route replace ${rest.join(' ')}` }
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
  if (rest.length === 1 && rest[0] === 'up') return { kind: 'up', nic }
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

/** Converts `route add` of net-tools to iproute2. */
function parseRoute(words: readonly string[]): ParsedCommand {
  const [verb, ...rest] = words
  if (verb !== 'add') return other
  const kind = rest[0] === '-net' || rest[0] === '-host' ? rest.shift() : undefined
  const target = rest.shift()
  let [to, via, dev]: (string | undefined)[] = [target, undefined, undefined]
  for (let index = 0; index < rest.length; index++) {
    const word = rest[index]
    if (word === 'gw') via = rest[++index]
    else if (word === 'dev') dev = rest[++index]
    else if (word === 'netmask') to = `${target}/${prefixOf(rest[++index] ?? '') ?? 'x'}`
    else if (index === rest.length - 1 && dev === undefined) dev = word
    else return other
  }
  if (to === undefined || to.endsWith('/x') || (via === undefined && dev === undefined)) return other
  if (kind === '-net' && to !== 'default' && !to.includes('/')) return other
  const tail = `${via === undefined ? '' : ` via ${via}`}${dev === undefined ? '' : ` dev ${dev}`}`
  return { kind: 'reworded', text: `ip route replace ${to}${tail}` }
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

/** The sorted commands of a node. */
export interface Commands {
  /** First address of each vNIC, by its name in the lab. */
  readonly addresses: ReadonlyMap<string, Address>
  readonly ipv6: ReadonlyMap<string, Address6>
  /**
   * Lines of the remaining script; `address` is the address in {@link addresses} or {@link ipv6} that the line sets.
   */
  readonly lines: readonly { readonly text: string; readonly address: Address | Address6 | null }[]
}

/**
 * Sorts the start-up commands of a node. `nics` are its vNICs by their names in the lab; `isBuiltIn` returns whether
 * VIOLIN starts a service itself; null: the image of the node has its services.
 */
export function sortCommands(
  commands: readonly ForeignCommand[],
  nics: ReadonlySet<string>,
  isBuiltIn: ((service: string) => boolean) | null,
  notes: Notes
): Commands {
  const addresses = new Map<string, Address>()
  const ipv6 = new Map<string, Address6>()
  const lines: { text: string; address: Address | Address6 | null }[] = []
  /** End marker of the current here-document (`<< EOF`); null: none. */
  let hereDocEnd: string | null = null
  for (const command of commands) {
    const { place, text } = command
    const inHereDoc: boolean = hereDocEnd !== null
    // The written script has no interpreter of its own.
    if (!inHereDoc && text.startsWith('#!')) continue
    if (hereDocEnd === null) hereDocEnd = /<<-?\s*["'\\]?(\w+)/.exec(text)?.[1] ?? null
    else if (text.trim() === hereDocEnd) hereDocEnd = null
    // An indented line may be conditional, so it stays in the script.
    const parsed = inHereDoc ? other : parseCommand(text)
    const isUnconditional = !/^\s/.test(text)
    if (parsed.kind === 'address' && isUnconditional && nics.has(parsed.nic) && !addresses.has(parsed.nic)) {
      addresses.set(parsed.nic, parsed.address)
      lines.push({ text, address: parsed.address })
    } else if (parsed.kind === 'ipv6' && isUnconditional && nics.has(parsed.nic) && !ipv6.has(parsed.nic)) {
      ipv6.set(parsed.nic, parsed.address)
      lines.push({ text, address: parsed.address })
    } else if (parsed.kind === 'reworded') lines.push({ text: parsed.text, address: null })
    else if (parsed.kind === 'service' && isBuiltIn !== null) {
      const start = isBuiltIn(parsed.service) ? undefined : startCommandOf(parsed.service)
      if (start === undefined && !isBuiltIn(parsed.service)) {
        const why = isFrr(parsed.service) ? 'it has no configuration' : 'no image has such a service'
        notes.add(place, 'services', `${parsed.service} is not started: ${why}`)
      }
      lines.push({ text: start ?? `: ${text.trim()}`, address: null })
    } else if (parsed.kind !== 'up' || !isUnconditional || !nics.has(parsed.nic))
      lines.push({ text, address: null })
  }
  return { addresses, ipv6, lines }
}
