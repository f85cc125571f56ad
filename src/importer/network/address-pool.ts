/**
 * Assigns addresses to vNICs. A vNIC without an address in the lab, such as that of a switch, normally gets the next
 * free one of the vLAN. If this could collide with an address in a script, it gets one that does not occur in the lab.
 */
import { formatIpv4, parseIpv4 } from '#core/ip/ipv4.ts'
import { formatIpv6, parseIpv6 } from '#core/ip/ipv6.ts'
import { maxScriptBytes } from '#core/spec/stored-files.ts'
import type { Network } from '#core/ip/networks.ts'
import type { ForeignLab } from '../foreign.ts'

/** Highest offset at which the search starts. It goes down, because people assign the lowest addresses first. */
const maxOffset = 65_534n

export class AddressPool {
  /** All texts in scripts and files that look like an address. */
  readonly #mentioned: ReadonlySet<string>
  /** Addresses of the lab, by vLAN. */
  readonly #known: ReadonlyMap<string, ReadonlySet<string>>
  readonly #reserved = new Set<string>()

  constructor(lab: ForeignLab, knownAddresses: ReadonlyMap<string, ReadonlySet<string>>) {
    this.#mentioned = new Set(mentionedIn(lab))
    this.#known = knownAddresses
  }

  /** Reserves an address; false: another vNIC of the vLAN has it. */
  reserve(lan: string, address: string): boolean {
    const key = `${lan} ${address}`
    if (this.#reserved.has(key)) return false
    this.#reserved.add(key)
    return true
  }

  /** Returns an address for a vNIC that has none in the lab; null: the next free address of the vLAN is safe. */
  choose(lan: string, network: Network): string | null {
    const lanAddresses = this.#known.get(lan)
    const mayCollide = (text: string): boolean => !lanAddresses?.has(text) && contains(network, text)
    if (![...this.#mentioned].some(mayCollide)) return null
    const size = network.last - network.first + 1n
    for (let ip = network.first + (size - 2n < maxOffset ? size - 2n : maxOffset); ip > network.first; ip--) {
      const text = network.isIpv6 ? formatIpv6(ip) : formatIpv4(Number(ip))
      if (!this.#mentioned.has(text) && this.reserve(lan, text)) return text
    }
    return null
  }
}

function contains({ isIpv6, first, last }: Network, text: string): boolean {
  const ip = isIpv6 ? parseIpv6(text) : parseIpv4(text)
  return ip !== null && BigInt(ip) >= first && BigInt(ip) <= last
}

function* mentionedIn({ nodes }: ForeignLab): Generator<string> {
  const texts = new Set(
    nodes.flatMap(({ commands, files }) => [
      ...commands.map(({ text }) => text),
      ...files.flatMap(({ data }) => (data.length > maxScriptBytes ? [] : new TextDecoder().decode(data)))
    ])
  )
  for (const text of texts) {
    for (const [ip] of text.matchAll(/(?<![\d.])\d{1,3}(?:\.\d{1,3}){3}(?![\d.])/g)) yield ip
    for (const [word] of text.matchAll(/(?<![\da-fA-F:])(?:[\da-fA-F]{0,4}:){2,8}[\da-fA-F]{0,4}/g)) {
      const ip = parseIpv6(word)
      if (ip !== null) yield formatIpv6(ip)
    }
  }
}
