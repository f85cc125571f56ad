/** Reads addresses and services from the start-up commands of a node. */
import { parseScript, quote, type SimpleCommand, withoutComments } from '#core/base/shell.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import type { Call, ForeignCommand, Place } from '../foreign.ts'
import { type Address, type Address6, parseAddress, parseAddress6 } from '../network/subnets.ts'

/** Meaning of a command. */
type ParsedCommand =
  | { readonly kind: 'address'; readonly nic: string; readonly address: Address }
  | { readonly kind: 'ipv6'; readonly nic: string; readonly address: Address6 }
  /** Starts a service; `service` is the name of its unit. */
  | { readonly kind: 'service'; readonly service: string }
  | { readonly kind: 'other' }

const other: ParsedCommand = { kind: 'other' }

/** The lines of one file are one script; other lines stand alone. */
function scriptsIn(lines: readonly ForeignCommand[]): ForeignCommand[][] {
  return [...Map.groupBy(lines, (line) => (line.role === undefined ? line.place.file : line)).values()]
}

function textOf(script: readonly ForeignCommand[]): string {
  return script.map((line) => line.words?.map(asWord).join(' ') ?? line.text).join('\n')
}

export function asWord(word: string): string {
  return /^[\w./:=,+-]+$/.test(word) ? word : quote(word)
}

/** Returns the simple commands of a node in the order of its lines. */
export function commandsIn(lines: readonly ForeignCommand[], inDocuments = false): (SimpleCommand & Call)[] {
  const all = scriptsIn(lines).flatMap((script) => {
    const last = script.at(-1) as ForeignCommand
    return parseScript(textOf(script), inDocuments).map((one) => ({
      ...one,
      source: script[one.line - 1] ?? last
    }))
  })
  const byLine = Map.groupBy(all, ({ source }) => source)
  return lines.flatMap((line) => byLine.get(line) ?? [])
}

function unconditional(lines: readonly ForeignCommand[]): (SimpleCommand & Call)[] {
  let isConditional = false
  return commandsIn(lines).filter(({ words, end, isNested }) => {
    const runs = !isNested && !isConditional
    // Before `&&`, these programs are steps and not tests.
    const isStep = !isConditional && /\b(?:ip|ifconfig|sysctl|sleep)$/.test(words[0] ?? '')
    isConditional = end === '||' || (end === '&&' && !isStep)
    return runs
  })
}

const ipv6Text = /\s-6\s|inet6|\bipv6\b|\s[\da-fA-F]{0,4}:[\da-fA-F:]*:[\da-fA-F]{0,4}\/\d/

/** Returns the programs that a script always starts in the background. */
export function backgroundPrograms(script: readonly ForeignCommand[]): { program: string; line: number }[] {
  return unconditional(script).flatMap(({ words, end, line }) =>
    end === '&' ? [{ program: words.find((word) => word !== 'nohup') ?? '', line }] : []
  )
}

/** Returns the lines without comments, to search for a text that can also be in a variable or a redirection. */
export function codeOf(lines: readonly ForeignCommand[]): string[] {
  return scriptsIn(lines).flatMap((script) => withoutComments(textOf(script)).split('\n'))
}

export function mentionsIpv6(lines: readonly ForeignCommand[]): boolean {
  return codeOf(lines).some((line) => ipv6Text.test(line))
}

/** The lines of a node, and the first address that they set on each vNIC, by its name in the lab. */
export interface Commands {
  readonly lines: readonly (ForeignCommand & { readonly address: Address | Address6 | null })[]
  readonly addresses: ReadonlyMap<string, Address>
  readonly ipv6: ReadonlyMap<string, Address6>
}

export function readCommands(lines: ForeignCommand[], nics: Set<string>): Commands {
  const addresses = new Map<string, Address>()
  const ipv6 = new Map<string, Address6>()
  const byLine = new Map<ForeignCommand, Address | Address6>()
  for (const { words, source } of unconditional(lines)) {
    const parsed = meaningOf(words)
    const known: Map<string, Address | Address6> = parsed.kind === 'address' ? addresses : ipv6
    if (!('nic' in parsed) || !nics.has(parsed.nic) || known.has(parsed.nic)) continue
    known.set(parsed.nic, parsed.address)
    byLine.set(source, parsed.address)
  }
  return { addresses, ipv6, lines: lines.map((line) => ({ ...line, address: byLine.get(line) ?? null })) }
}

/** Returns the name of the program that a command runs, after the programs of `wrappers`. */
export function programOf(words: readonly string[], wrappers: RegExp = /^(?:exec|nohup)$/): string {
  const path = words.find((word) => !wrappers.test(word)) ?? ''
  return path.slice(0, 300).replace(/^\/[\w/]+\//, '')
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

/** Returns the services that these commands start. */
export function servicesIn(calls: readonly Call[]): { service: string; place: Place }[] {
  return calls.flatMap(({ words, source: { place } }) => {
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
    const address = parseAddress(text)
    const ipv6 = parseAddress6(text)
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
