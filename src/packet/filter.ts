/** Filters decoded packets by the simple words of tcpdump: `(icmp or arp) and net 10.0.0.0/24`, `udp not port 53`. */
import { isAddress, isPrefix } from '#core/ip/address.ts'
import { parseIpv4 } from '#core/ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '#core/ip/ipv6.ts'
import { parseMac } from '#frame/ethernet.ts'
import { type Packet, protocolNames } from './decode.ts'

type Condition = (packet: Packet) => boolean

export interface PacketFilter {
  readonly matches: Condition
  /** The words that are no protocol, address or port. They are searched in the line of a packet. */
  readonly texts: readonly string[]
  /** Why the filter is not understood, in which case all packets match; null: it is understood. */
  readonly problem: string | null
}

/** The words before a value. */
interface Qualifiers {
  readonly side?: string | undefined
  readonly kind?: string | undefined
}

const aliases: ReadonlyMap<string, string> = new Map([
  ...protocolNames.map((name) => [name.toLowerCase(), name] as const),
  ['ether', 'Ethernet'],
  ['ip', 'IPv4'],
  ['ip6', 'IPv6'],
  ['icmp6', 'ICMPv6'],
  ['isis', 'IS-IS']
])
const symbols: ReadonlyMap<string, string> = new Map([
  ['&&', 'and'],
  ['||', 'or'],
  ['!', 'not']
])
const examples = { host: 'host 10.0.0.1', net: 'net 10.0.0.0/24', port: 'port 53' } as const
/** Comparisons, the fields of Wireshark, and the offsets and further keywords of tcpdump. */
const unsupported = /[=<>&|]|\w\[|^(?:eth|ip|ipv6|tcp|udp)\.[a-z]|^(?:portrange|proto|greater|less|mask)$/
/** Limits the recursion. */
const maxWords = 200
const all: Condition = () => true

class FilterError extends Error {}

/** `and` binds tighter than `or`, and can be left out. An operator at the end has no effect, because the user still types. */
export function filterOf(text: string): PacketFilter {
  const found = text.toLowerCase().match(/[()]|&&|\|\||!(?!=)|(?:(?!&&|\|\|)[^\s()])+/g) ?? []
  const words = found.map((word) => symbols.get(word) ?? word)
  while (['and', 'or', 'not'].includes(words.at(-1) ?? '')) words.pop()
  try {
    if (words.length > maxWords) throw new FilterError(`a filter can have ${maxWords} words`)
    const reader = new FilterReader(words)
    return { matches: reader.read(), texts: reader.texts, problem: null }
  } catch (error: unknown) {
    if (error instanceof FilterError) return { matches: all, texts: [], problem: error.message }
    throw error
  }
}

/** Its methods throw FilterError. */
class FilterReader {
  readonly texts: string[] = []
  readonly #words: string[]
  #last: Qualifiers = {}

  constructor(words: string[]) {
    this.#words = words
  }

  read(): Condition {
    const condition = this.#words.length === 0 ? all : this.#alternatives()
    if (this.#words.length > 0) throw new FilterError('a ")" has no "("')
    return condition
  }

  #alternatives(): Condition {
    const alternatives = [this.#conjunction()]
    while (this.#take('or')) alternatives.push(this.#conjunction())
    return (packet) => alternatives.some((matches) => matches(packet))
  }

  #conjunction(): Condition {
    const conditions = [this.#operand()]
    while (![undefined, 'or', ')'].includes(this.#words[0])) {
      if (!this.#take('and')) this.#last = {}
      conditions.push(this.#operand())
    }
    return (packet) => conditions.every((matches) => matches(packet))
  }

  #operand(): Condition {
    if (this.#take('not')) {
      const matches = this.#operand()
      return (packet) => !matches(packet)
    }
    if (!this.#take('(')) return this.#term()
    const inner = this.#alternatives()
    if (!this.#take(')')) throw new FilterError('a "(" has no ")"')
    return inner
  }

  #term(): Condition {
    const stated = { side: this.#take('src', 'dst'), kind: this.#take('host', 'net', 'port') }
    const word = this.#words.shift() ?? ''
    if (unsupported.test(word))
      throw new FilterError(`"${word}" is not supported; write ${Object.values(examples).join(', ')}`)
    const isBare = stated.side === undefined && stated.kind === undefined
    // As in tcpdump, `port 53 or 80` repeats the words before the first value.
    const qualifiers = isBare && valueCondition(word, this.#last) !== null ? this.#last : stated
    this.#last = qualifiers
    const condition = valueCondition(word, qualifiers)
    if (condition !== null) return condition
    if (!isBare) {
      const example = examples[(stated.kind ?? 'host') as keyof typeof examples]
      throw new FilterError(`"${stated.kind ?? stated.side}" needs a value, as in ${example}`)
    }
    if (['', 'and', 'or', ')'].includes(word)) throw new FilterError('a condition is missing')
    return this.#wordCondition(word)
  }

  #wordCondition(word: string): Condition {
    const name = aliases.get(word)
    if (name !== undefined) return ({ protocols }) => protocols.includes(name)
    this.texts.push(word)
    return ({ source, destination, protocol, summary }) =>
      `${source} ${destination} ${protocol} ${summary}`.toLowerCase().includes(word)
  }

  /** Removes and returns the next word if it is one of these. */
  #take(...expected: readonly string[]): string | undefined {
    return expected.includes(this.#words[0] ?? '') ? this.#words.shift() : undefined
  }
}

/** Returns the condition for an address, a subnet or a port; null: the word is no value of that kind. */
function valueCondition(word: string, { side, kind }: Qualifiers): Condition | null {
  const places = side === undefined ? [0, 1] : [side === 'src' ? 0 : 1]
  const has = <T>(pairs: readonly (readonly T[])[], test: (value: T) => boolean): boolean =>
    pairs.some((pair) => places.some((place) => test(pair[place] as T)))
  if (kind === 'port')
    return /^\d+$/.test(word) && Number(word) < 2 ** 16
      ? ({ ports }) => has(ports, (port) => port === Number(word))
      : null
  if (kind === 'net') {
    if (!isPrefix(word)) return null
    const [base = '', length] = word.split('/')
    const network = networkOf(base, Number(length))
    return ({ addresses }) => has(addresses, (one) => networkOf(one, Number(length)) === network)
  }
  if (!isAddress(word) && parseMac(word) === null) return null
  const ipv6 = parseIpv6(word)
  const address = ipv6 === null ? word : formatIpv6(ipv6)
  return ({ addresses }) => has(addresses, (one) => one === address)
}

/** Returns the family and the first bits of an address; null: it is a MAC. */
function networkOf(address: string, length: number): string | null {
  const ipv4 = parseIpv4(address)
  if (ipv4 !== null) return `4 ${BigInt(ipv4) >> BigInt(32 - length)}`
  const ipv6 = parseIpv6(address)
  return ipv6 === null ? null : `6 ${ipv6 >> BigInt(128 - length)}`
}
