/**
 * Encrypts and decrypts many trunk datagrams in one native call. A call for each step of each datagram would take
 * longer than the encryption itself. On processors without a compiled datagram-cipher.c, each datagram is handled
 * separately.
 */
import { fileURLToPath } from 'node:url'
import { datagramHeaderBytes, nonceBytes, writeNonce } from '#frame/trunk/datagram.ts'
import { Gcm } from '#syscalls/evp.ts'
import { allocate, free, loadLibrary, type NativeMemory } from '#syscalls/libc.ts'

/** Maximum number of datagrams in one call: those of one long frame. */
export const maxBatchedDatagrams = 64

/** Fields of a job: doubles, see `struct job` in datagram-cipher.c. */
const field = { key: 0, datagram: 1, length: 2, counter: 3, authentic: 4 } as const
const fields = 5
/** Offsets in a key's memory: `struct key` (the cipher's context and the IV), then room for a nonce. */
const ivAt = 8
const nonceAt = 32
const keyBytes = 48

type NativeCall = (jobs: number, count: number) => number

const library = loadLibrary(fileURLToPath(new URL(`datagram-cipher-${process.arch}.so`, import.meta.url)))
const nativeCalls = {
  seal: library?.func('int seal_datagrams(uint64_t jobs, int count)') as NativeCall | undefined,
  open: library?.func('int open_datagrams(uint64_t jobs, int count)') as NativeCall | undefined
}

/** The key and IV of one direction. */
export class DatagramKey {
  readonly cipher: Gcm
  readonly #memory: NativeMemory = allocate(keyBytes)

  constructor(key: Uint8Array, iv: Uint8Array, direction: 'seal' | 'open') {
    this.cipher = new Gcm(key, direction)
    this.#memory.view.setFloat64(0, this.cipher.context, true)
    this.#memory.bytes.set(iv.subarray(0, nonceBytes), ivAt)
  }

  get address(): number {
    return this.#memory.address
  }

  /** Writes the nonce for a counter and returns its address. */
  nonce(counter: number): number {
    writeNonce(this.#memory.view, nonceAt, ivAt, counter)
    return this.#memory.address + nonceAt
  }

  /** Deletes the key, after the queued datagrams are encrypted. */
  close(): void {
    sealing.run()
    this.cipher.close()
    this.#memory.bytes.fill(0)
    free(this.#memory)
  }
}

/** Datagrams that are encrypted or decrypted in place, in one call. */
export class DatagramBatch {
  readonly #direction: 'seal' | 'open'
  readonly #native: NativeCall | undefined
  readonly #memory = allocate(maxBatchedDatagrams * fields * Float64Array.BYTES_PER_ELEMENT)
  readonly #jobs = new Float64Array(this.#memory.bytes.buffer)
  readonly #keys: DatagramKey[] = []
  #count = 0

  /** `isSingle` handles each datagram separately, as on processors without a compiled library. */
  constructor(direction: 'seal' | 'open', isSingle = false) {
    this.#direction = direction
    this.#native = isSingle ? undefined : nativeCalls[direction]
  }

  get isFull(): boolean {
    return this.#count === maxBatchedDatagrams
  }

  /** Adds the datagram at address `datagram`, whose text has `length` bytes. Runs a full batch first. */
  add(key: DatagramKey, datagram: number, length: number, counter: number): void {
    if (this.isFull) this.run()
    const jobs = this.#jobs
    const job = this.#count * fields
    jobs[job + field.key] = key.address
    jobs[job + field.datagram] = datagram
    jobs[job + field.length] = length
    jobs[job + field.counter] = counter
    this.#keys[this.#count++] = key
  }

  /** Encrypts or decrypts the added datagrams, and empties the batch. */
  run(): void {
    const count = this.#count
    if (count === 0) return
    this.#count = 0
    if (this.#native === undefined) for (let i = 0; i < count; i++) this.#runOne(i)
    else if (this.#native(this.#memory.address, count) !== 1) throw new Error(`${this.#direction} failed`)
  }

  /** Returns whether a datagram of the last run was authentic, by the order of `add`. */
  isAuthentic(index: number): boolean {
    return this.#jobs[index * fields + field.authentic] === 1
  }

  #runOne(index: number): void {
    const jobs = this.#jobs
    const job = index * fields
    const { cipher } = this.#keys[index] as DatagramKey
    const nonce = (this.#keys[index] as DatagramKey).nonce(jobs[job + field.counter] as number)
    const header = jobs[job + field.datagram] as number
    const text = header + datagramHeaderBytes
    const length = jobs[job + field.length] as number
    if (this.#direction === 'seal') cipher.seal(nonce, header, datagramHeaderBytes, text, length)
    else jobs[job + field.authentic] = cipher.open(nonce, header, datagramHeaderBytes, text, length) ? 1 : 0
  }
}

/** The datagrams of this thread that wait for their encryption. Run it before anything reads them. */
export const sealing: DatagramBatch = new DatagramBatch('seal')
