/**
 * Repeatable random numbers for one direction of a link. Each IP protocol has its own sequence. Address resolution and
 * multicast share another one, because their frames depend on timers and would shift the decisions for other frames.
 */
import { etherType, ethernetHeaderBytes } from '../ethernet.ts'

/** Sequence of frames that are neither IP nor unicast, and of neighbour discovery. Those below are IP protocols. */
const background = 256
const icmp6 = 58
/** Types of ICMPv6 from this one on belong to multicast listeners and neighbour discovery (RFC 4861). */
const firstControlType = 130
const ip4ProtocolAt = ethernetHeaderBytes + 9
const ip6NextHeaderAt = ethernetHeaderBytes + 6
const icmp6TypeAt = ethernetHeaderBytes + 40

export class LinkRandom {
  readonly seed: number
  /** Number of values drawn from each sequence. */
  readonly #drawn = new Uint32Array(background + 1)
  #sequence = background

  constructor(seed: number) {
    this.seed = seed
  }

  /** Selects the sequence for the frame at `at`. */
  select(memory: Uint8Array, at: number, length: number): void {
    this.#sequence = sequenceOf(memory, at, length)
  }

  /** Returns the next number of the selected sequence, from 0 to below 1. */
  next(): number {
    const index = this.#drawn[this.#sequence] as number
    this.#drawn[this.#sequence] = index + 1
    return mix(mix(mix(this.seed) + this.#sequence) + index) / 2 ** 32
  }
}

/** Returns a seed of its own for each name, so that links with the same seed lose different frames. */
export function seedFor(seed: number, name: string): number {
  let state = mix(seed)
  for (let i = 0; i < name.length; i++) state = mix(state + name.charCodeAt(i))
  return state
}

function sequenceOf(memory: Uint8Array, at: number, length: number): number {
  const isMulticast = ((memory[at] as number) & 1) === 1
  if (isMulticast || length <= ip4ProtocolAt) return background
  const type = ((memory[at + 12] as number) << 8) | (memory[at + 13] as number)
  if (type === etherType.ip4) return memory[at + ip4ProtocolAt] as number
  if (type !== etherType.ip6 || length <= icmp6TypeAt) return background
  const protocol = memory[at + ip6NextHeaderAt] as number
  return protocol === icmp6 && (memory[at + icmp6TypeAt] as number) >= firstControlType
    ? background
    : protocol
}

/** Returns a hash of 32 bits: a step of the golden ratio, then the finalizer of MurmurHash3. */
function mix(value: number): number {
  let hash = (value + 0x9e37_79b9) >>> 0
  hash = Math.imul(hash ^ (hash >>> 16), 0x85eb_ca6b)
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2_ae35)
  return (hash ^ (hash >>> 16)) >>> 0
}
