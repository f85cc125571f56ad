/**
 * Forward error correction for the datagrams of a trunk (packer.ts). After each block of datagrams the sender adds
 * repairs, and the receiver computes lost datagrams from as many repairs. The code is a Cauchy code over GF(256), so any
 * repairs of a block will do.
 *
 *     repair: 0 seq u32 of the first datagram │ 4 number of datagrams u8 │ 5 index u8 │ 6 coded bytes
 *
 * The coded bytes of a datagram are its length (u16), and its plaintext without the sequence number.
 */
import { reorderWindow } from './datagram.ts'

/** Maximum number of datagrams in a block, and of their repairs. */
export const maxBlockDatagrams = 28
export const maxRepairs = 8
const repairHeaderBytes = 6
const lengthBytes = 2
const seqBytes = 4
/** Number of bytes by which a repair is longer than the longest datagram of its block. */
export const repairExtraBytes: number = repairHeaderBytes + lengthBytes - seqBytes
/** Number of received datagrams that are kept for a later repair: those of several blocks. */
const keptDatagrams = 128
/** Number of blocks whose repairs are kept. */
const keptBlocks = 4

/** The products of GF(256) with the polynomial 0x11d: row by row for each factor. */
const products = multiplicationTable()

function multiplicationTable(): Uint8Array {
  const table = new Uint8Array(256 * 256)
  for (let a = 0; a < 256; a++)
    for (let bit = 0, value = a; bit < 8; bit++, value = (value << 1) ^ (value & 0x80 ? 0x11d : 0))
      for (let b = 1 << bit; b < 256; b = (b + 1) | (1 << bit))
        table[(a << 8) | b] = (table[(a << 8) | b] as number) ^ value
  return table
}

function multiply(a: number, b: number): number {
  return products[(a << 8) | b] as number
}

function invert(a: number): number {
  return products.subarray(a << 8, (a + 1) << 8).indexOf(1)
}

/** Returns the factor of a datagram, by its position in the block, in the repair `index`. */
function factorOf(index: number, position: number): number {
  return invert(index ^ (maxRepairs + position))
}

/** Number of repairs whose bytes share a word, so that one look-up adds to all of them. */
const repairsPerWord = 4

/** For each position in the block: the products of each byte for the first repairs, then those for the others. */
const sumsByByte: readonly Uint32Array[] = Array.from({ length: maxBlockDatagrams }, (_, position) =>
  Uint32Array.from({ length: 512 }, (_word, i) => {
    const firstRepair = i < 256 ? 0 : repairsPerWord
    let word = 0
    for (let repair = 0; repair < repairsPerWord; repair++)
      word |= multiply(factorOf(firstRepair + repair, position), i & 0xff) << (8 * repair)
    return word
  })
)

/** Computes the repairs of one block after another. */
export class RepairEncoder {
  readonly #memory: Uint8Array
  readonly #view: DataView
  /** The coded bytes of all repairs: two words for each position of a byte. */
  readonly #sums: Uint32Array
  #first = 0
  /** Number of datagrams in the block. */
  count = 0
  #longest = 0

  /** Datagrams are in `memory`; their plaintexts have at most `maxBytes` bytes. */
  constructor(memory: Uint8Array, view: DataView, maxBytes: number) {
    this.#memory = memory
    this.#view = view
    this.#sums = new Uint32Array(2 * maxBytes)
  }

  /** Length of a repair of the block. */
  get repairBytes(): number {
    return repairHeaderBytes + this.#longest
  }

  /** Adds the plaintext of a datagram to the block, which must not be full. A gap before it starts a new block. */
  add(at: number, length: number): void {
    const seq = this.#view.getUint32(at)
    if (seq !== (this.#first + this.count) >>> 0) this.clear()
    if (this.count === 0) this.#first = seq
    const table = sumsByByte[this.count++] as Uint32Array
    const coded = length - seqBytes
    this.#longest = Math.max(this.#longest, coded + lengthBytes)
    this.#addByte(table, 0, length >>> 8)
    this.#addByte(table, 1, length & 0xff)
    const memory = this.#memory
    const start = at + seqBytes - lengthBytes
    for (let i = lengthBytes; i < coded + lengthBytes; i++)
      this.#addByte(table, i, memory[start + i] as number)
  }

  #addByte(table: Uint32Array, i: number, byte: number): void {
    const sums = this.#sums
    sums[2 * i] = (sums[2 * i] as number) ^ (table[byte] as number)
    sums[2 * i + 1] = (sums[2 * i + 1] as number) ^ (table[byte + 256] as number)
  }

  /** Writes the repair `index` of the block at `at`, and returns its length. */
  write(index: number, at: number): number {
    this.#view.setUint32(at, this.#first)
    this.#memory[at + 4] = this.count
    this.#memory[at + 5] = index
    const start = at + repairHeaderBytes
    const word = index < repairsPerWord ? 0 : 1
    const shift = 8 * (index % repairsPerWord)
    for (let i = 0; i < this.#longest; i++)
      this.#memory[start + i] = (this.#sums[2 * i + word] as number) >>> shift
    return this.repairBytes
  }

  /** Begins a new block. */
  clear(): void {
    this.#sums.fill(0, 0, 2 * this.#longest)
    this.count = 0
    this.#longest = 0
  }
}

/** The repairs of a block that have arrived. */
interface Block {
  readonly first: number
  readonly count: number
  readonly repairs: { readonly index: number; readonly coded: Uint8Array }[]
}

/** Keeps received datagrams, and computes lost ones from repairs. */
export class RepairDecoder {
  readonly #memory: Uint8Array
  readonly #view: DataView
  readonly #maxBytes: number
  /** By the sequence number modulo {@link keptDatagrams}: coded bytes, and sequence number; -1: none. */
  readonly #coded: Uint8Array
  readonly #seq = new Float64Array(keptDatagrams).fill(-1)
  /** By the sequence number modulo the reorder window: the last one that was received or computed; -1: none. */
  readonly #known = new Float64Array(reorderWindow).fill(-1)
  #blocks: Block[] = []

  /** Datagrams are in `memory`; their plaintexts have at most `maxBytes` bytes. */
  constructor(memory: Uint8Array, view: DataView, maxBytes: number) {
    this.#memory = memory
    this.#view = view
    this.#maxBytes = maxBytes
    this.#coded = new Uint8Array(keptDatagrams * maxBytes)
  }

  /** Keeps the plaintext of a received datagram; returns false if it is known already. */
  keep(at: number, length: number): boolean {
    const seq = this.#view.getUint32(at)
    if (this.#isKnown(seq)) return false
    if (length <= seqBytes || length > this.#maxBytes - repairExtraBytes) return true
    this.#known[seq % reorderWindow] = seq
    const former = this.#seq[seq % keptDatagrams] as number
    // A late datagram must not replace one of a current block.
    if (former >= 0 && ((seq - former) | 0) < 0) return true
    const slot = this.#slotOf(seq)
    this.#seq[seq % keptDatagrams] = seq
    slot[0] = length >>> 8
    slot[1] = length & 0xff
    slot.set(this.#memory.subarray(at + seqBytes, at + length), lengthBytes)
    slot.fill(0, length - seqBytes + lengthBytes)
    return true
  }

  /**
   * Handles the plaintext of a repair. Calls `recovered` for each datagram that it makes known, whose plaintext then
   * replaces the repair at `at`. Ignores invalid repairs.
   */
  repair(at: number, length: number, recovered: (length: number) => void): void {
    const count = this.#memory[at + 4] as number
    const index = this.#memory[at + 5] as number
    const coded = length - repairHeaderBytes
    if (coded <= lengthBytes || coded > this.#maxBytes || index >= maxRepairs) return
    if (count === 0 || count > maxBlockDatagrams) return
    const first = this.#view.getUint32(at)
    if (this.#isTooLate(first, count)) return
    let block = this.#blocks.find((one) => one.first === first && one.count === count)
    if (block === undefined) {
      block = { first, count, repairs: [] }
      this.#blocks = [block, ...this.#blocks].slice(0, keptBlocks)
    }
    const missing = this.#missingIn(block)
    if (missing.length === 0 || block.repairs.some((one) => one.index === index)) return
    const start = at + repairHeaderBytes
    block.repairs.push({ index, coded: this.#memory.slice(start, start + coded) })
    if (missing.length > block.repairs.length) return
    for (const [i, bytes] of this.#solve(block, missing).entries()) {
      const seq = (first + (missing[i] as number)) >>> 0
      const plain = ((bytes[0] as number) << 8) | (bytes[1] as number)
      // A peer can send repairs that fit no datagram.
      if (plain <= seqBytes || plain - seqBytes + lengthBytes > bytes.length) return
      this.#view.setUint32(at, seq)
      this.#memory.set(bytes.subarray(lengthBytes, lengthBytes + plain - seqBytes), at + seqBytes)
      this.keep(at, plain)
      recovered(plain)
    }
  }

  /** Returns the positions of the datagrams of a block that have not arrived. */
  #missingIn({ first, count }: Block): number[] {
    const positions = Array.from({ length: count }, (_, position) => position)
    return positions.filter((position) => !this.#has((first + position) >>> 0))
  }

  /** Returns whether a block has a known datagram whose bytes are no longer kept. */
  #isTooLate(first: number, count: number): boolean {
    for (let position = 0; position < count; position++) {
      const seq = (first + position) >>> 0
      if (this.#isKnown(seq) && !this.#has(seq)) return true
    }
    return false
  }

  #isKnown(seq: number): boolean {
    return this.#known[seq % reorderWindow] === seq
  }

  #has(seq: number): boolean {
    return this.#seq[seq % keptDatagrams] === seq
  }

  #slotOf(seq: number): Uint8Array {
    const start = (seq % keptDatagrams) * this.#maxBytes
    return this.#coded.subarray(start, start + this.#maxBytes)
  }

  /** Returns the coded bytes of the missing datagrams, by Gauss-Jordan elimination. */
  #solve({ first, count, repairs }: Block, missing: readonly number[]): Uint8Array[] {
    const rows = repairs.slice(0, missing.length).map(({ index, coded }) => {
      const sum = Uint8Array.from(coded)
      for (let position = 0; position < count; position++)
        if (!missing.includes(position))
          addProduct(sum, this.#slotOf((first + position) >>> 0), factorOf(index, position))
      return { factors: missing.map((position) => factorOf(index, position)), sum }
    })
    for (const [column, pivot] of rows.entries()) {
      const scale = invert(pivot.factors[column] as number)
      pivot.factors = pivot.factors.map((factor) => multiply(factor, scale))
      pivot.sum = pivot.sum.map((byte) => multiply(byte, scale))
      for (const row of rows) {
        const factor = row === pivot ? 0 : (row.factors[column] as number)
        if (factor === 0) continue
        row.factors = row.factors.map((one, i) => one ^ multiply(pivot.factors[i] as number, factor))
        addProduct(row.sum, pivot.sum, factor)
      }
    }
    return rows.map(({ sum }) => sum)
  }
}

/** Adds `factor` times `bytes` to `sum`. */
function addProduct(sum: Uint8Array, bytes: Uint8Array, factor: number): void {
  const length = Math.min(sum.length, bytes.length)
  for (let i = 0; i < length; i++) sum[i] = (sum[i] as number) ^ multiply(bytes[i] as number, factor)
}
