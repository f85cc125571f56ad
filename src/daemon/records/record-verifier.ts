/** Verifies the records that a set merges. A merge cannot wait, so a thread verifies long records ahead of it. */
import { withSignatureCache } from '#core/admission/signature-cache.ts'
import { hex } from '#core/base/derive.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { PublicKey } from '#core/base/ids.ts'
import { type InvalidRecord, maxRecordBytes, type SignedRecord, verifyRecord } from '#core/records/record.ts'
import { crypto } from '../local/crypto.ts'
import type { TaskThread } from './task-thread.ts'

type Verified = SignedRecord | InvalidRecord

/** With this many records in the thread, further ones must wait for the next synchronisation. */
const maxRunning = 64

/** A packed record stands for a longer one. A short record that merely contains the word only takes a detour. */
const isLong = (bytes: Uint8Array): boolean =>
  bytes.length > maxRecordBytes || Buffer.from(bytes).includes('packed')
const hashOf = (bytes: Uint8Array): string => hex(crypto.sha256(bytes))

export class RecordVerifier {
  readonly #root: PublicKey
  readonly #thread: TaskThread
  readonly #linkCrypto = withSignatureCache(crypto)
  /** By hash. Several peers often send one record at the same time. */
  readonly #running = new Map<string, Promise<Verified>>()
  /** The results for the merge that runs now, by hash. */
  #ready: ReadonlyMap<string, Verified> = new Map()

  constructor(root: PublicKey, thread: TaskThread) {
    this.#root = root
    this.#thread = thread
  }

  verify(bytes: Uint8Array): Verified {
    const ready = isLong(bytes) ? this.#ready.get(hashOf(bytes)) : undefined
    return ready ?? verifyRecord(bytes, this.#root, crypto, this.#linkCrypto)
  }

  /** Calls `merge` when the long ones of these records are verified, and at once if none is long. Throws ViolinError. */
  async ahead<T>(records: readonly Uint8Array[], merge: () => T | Promise<T>): Promise<T> {
    const long = records.filter(isLong)
    if (long.length === 0) return merge()
    if (this.#running.size >= maxRunning)
      throw new ViolinError('refused', `${maxRunning} large records wait for their verification`, 'try again')
    this.#ready = new Map(await Promise.all(long.map((bytes) => this.#verifyInThread(bytes))))
    const merged = merge()
    this.#ready = new Map()
    return merged
  }

  async #verifyInThread(bytes: Uint8Array): Promise<[string, Verified]> {
    const hash = hashOf(bytes)
    const running = this.#running.getOrInsertComputed(hash, () =>
      this.#thread.run('verifyRecord', bytes, this.#root).finally(() => this.#running.delete(hash))
    )
    return [hash, await running]
  }
}
