/**
 * Seals and opens the datagrams of one trunk session, and changes its keys from phase to phase.
 *
 * A key change: the initiator sends a new public key, and the responder answers with one and accepts the new phase
 * from then on. The initiator then sends with the new phase at once. The responder does so after it has received the
 * first datagram of the new phase. The previous key is still accepted for a while. Each side handles only one public
 * key of the peer per phase, so that a peer cannot cause more computation. If no new phase follows in time, the
 * session ends.
 */
import {
  datagramOverheadBytes,
  maxCounter,
  nextPhase,
  threadShift,
  writeHeader
} from '#frame/trunk/datagram.ts'
import { decodeRekey, encodeRekey, type Rekey } from '#frame/trunk/control.ts'
import { ReplayWindow } from '#frame/trunk/replay-window.ts'
import type { NativeMemory } from '#syscalls/libc.ts'
import type { TrunkSessionParams } from '../base/contract.ts'
import { DatagramBatch, DatagramKey, sealing } from './datagram-cipher.ts'
import {
  type DhKey,
  expandPhase,
  generateDhKey,
  keysOfSide,
  type PhaseKeys,
  sharedSecret
} from './key-schedule.ts'

/** Time and number of datagrams after which a new phase begins (RFC 9001, appendix B). */
export const phaseMs = 120_000
export const phaseDatagrams: number = 2 ** 26
/** Maximum time for which a key is used (WireGuard's Reject-After-Time). */
export const maxPhaseMs = 180_000
/** Shortest phase that the responder permits. The phases of an honest initiator are always longer. */
export const minPhaseMs = 10_000
/** Time for which the previous phase's key is still accepted after the peer has used the new one. Then it is deleted. */
export const previousPhaseMs = 5_000
/** Retry interval of an unanswered rekey. */
const rekeyRetryMs = 500

/** One key phase: the keys of both directions, and counters. */
export class Phase {
  readonly number: number
  readonly sendKey: DatagramKey
  readonly receiveKey: DatagramKey
  readonly window: ReplayWindow = new ReplayWindow()
  /** Counter of the next sent datagram. */
  counter = 0
  received = 0

  constructor(number: number, keys: Omit<PhaseKeys, 'chainKey'>) {
    this.number = number
    this.sendKey = new DatagramKey(keys.sendKey, keys.sendIv, 'seal')
    this.receiveKey = new DatagramKey(keys.receiveKey, keys.receiveIv, 'open')
  }

  close(): void {
    this.sendKey.close()
    this.receiveKey.close()
  }
}

export class TrunkSession {
  readonly localIndex: number
  readonly remoteIndex: number
  readonly initiator: boolean
  /** Time at which the session expires unless it is renewed, ms. */
  authUntilMs: number
  /** Whether the peer accepts frames with offload. */
  peerTakesOffload = false
  /** Whether the peer accepts frames with several UDP packets. */
  peerTakesLongUdp = false
  /** Share of datagrams that the peer misses; null: it has not measured it; undefined: it takes no repairs. */
  peerLoss: number | null | undefined
  readonly #memory: NativeMemory
  readonly #hasThreads: boolean
  #chainKey: Uint8Array
  #current: Phase
  #startedMs: number
  #previous: Phase | null = null
  #previousUntilMs = Infinity
  /** Responder only: the next phase, which is accepted but not yet used for sending. */
  #next: Phase | null = null
  #nextChainKey: Uint8Array | null = null
  /** Initiator only: own key for the next phase, and when it was last sent. */
  #offer: DhKey | null = null
  #offeredMs = -Infinity
  /** Initiator only: whether an answer to the offer was handled. */
  #isAnswered = false
  /**
   * Responder only: the answer to the first public key for the next phase. If the peer repeats its rekey, this answer
   * is sent again.
   */
  #answer: { readonly to: string; readonly body: Uint8Array | null } | null = null

  /** Datagrams are in `memory`. */
  constructor(memory: NativeMemory, session: TrunkSessionParams, nowMs: number) {
    this.#memory = memory
    this.localIndex = session.localIndex
    this.remoteIndex = session.remoteIndex
    this.initiator = session.initiator
    this.authUntilMs = nowMs + session.authForMs
    this.#chainKey = session.chainKey
    this.#hasThreads = session.thread !== undefined
    this.#current = new Phase((session.thread ?? 0) << threadShift, session)
    this.#startedMs = nowMs
  }

  /** Number of the phase used for sending, modulo 256. */
  get phase(): number {
    return this.#current.number
  }

  /** Whether the key must not be used any more: all counters are used, or it is too old. */
  isExhausted(nowMs: number): boolean {
    return this.#current.counter >= maxCounter || nowMs >= this.#startedMs + maxPhaseMs
  }

  hasEnded(nowMs: number): boolean {
    return nowMs >= this.authUntilMs || this.isExhausted(nowMs)
  }

  /** Time at which the session ends unless it is renewed and its keys change, ms. */
  get endsAtMs(): number {
    return Math.min(this.authUntilMs, this.#startedMs + maxPhaseMs)
  }

  /**
   * Seals the datagram at `at` in place and returns its length. The plaintext has `length` bytes and starts after the
   * space for the header. The datagram is encrypted when {@link sealing} runs. The session must not be exhausted.
   */
  seal(type: number, at: number, length: number): number {
    const phase = this.#current
    if (phase.counter >= maxCounter) throw new Error('the session is exhausted')
    const counter = phase.counter++
    writeHeader(this.#memory.view, at, type, phase.number, this.remoteIndex, counter)
    sealing.add(phase.sendKey, this.#memory.address + at, length, counter)
    return length + datagramOverheadBytes
  }

  /**
   * Adds a datagram (see `isDatagram`) to a batch that decrypts it. Returns its phase for {@link accept}, or null if it
   * is repeated or has no key.
   */
  open(batch: DatagramBatch, at: number, length: number, nowMs: number): Phase | null {
    const view = this.#memory.view
    const phase = this.#phaseOf(view.getUint8(at + 1), nowMs)
    const counter = view.getUint32(at + 12)
    if (phase === null || !phase.window.isNew(counter)) return null
    batch.add(phase.receiveKey, this.#memory.address + at, length - datagramOverheadBytes, counter)
    return phase
  }

  /** Records an authentic datagram of a phase; returns false if it is repeated. */
  accept(phase: Phase, at: number, nowMs: number): boolean {
    if (!phase.window.accept(this.#memory.view.getUint32(at + 12))) return false
    phase.received++
    if (phase === this.#next) this.#advance(phase, nowMs)
    if (phase.received === 1 && phase === this.#current && this.#previous !== null)
      this.#previousUntilMs = nowMs + previousPhaseMs
    return true
  }

  /** Time of the next {@link rekey} or {@link deletePreviousKey}, ms. */
  get deadlineMs(): number {
    return Math.min(this.#rekeyDueMs, this.#previousUntilMs)
  }

  /** Deletes the previous phase's key when it has expired. */
  deletePreviousKey(nowMs: number): void {
    if (nowMs < this.#previousUntilMs) return
    this.#previous?.close()
    this.#previous = null
    this.#previousUntilMs = Infinity
  }

  get #rekeyDueMs(): number {
    if (!this.initiator) return Infinity
    return this.#offer === null ? this.#startedMs + phaseMs : this.#offeredMs + rekeyRetryMs
  }

  /** Returns the body of a rekey to send now; null if none is due, and always for the responder. */
  rekey(nowMs: number): Uint8Array | null {
    if (!this.initiator) return null
    const isPhaseFull = this.#current.counter >= phaseDatagrams || this.#current.received >= phaseDatagrams
    if (nowMs < this.#rekeyDueMs && !(isPhaseFull && this.#offer === null)) return null
    this.#offer ??= generateDhKey()
    this.#offeredMs = nowMs
    return encodeRekey({ phase: this.#nextNumber(), answer: false, publicKey: this.#offer.publicKey })
  }

  /** Handles a rekey of the peer; returns the body of the answer, if one is due. */
  handleRekey(body: Uint8Array, nowMs: number): Uint8Array | null {
    const rekey = decodeRekey(body)
    if (rekey === null || rekey.answer !== this.initiator || rekey.phase !== this.#nextNumber()) return null
    if (!this.initiator) return this.#respond(rekey, nowMs)
    this.#finish(rekey, nowMs)
    return null
  }

  /** Deletes all keys. */
  close(): void {
    this.#current.close()
    this.#previous?.close()
    this.#next?.close()
    this.#previous = null
    this.#next = null
  }

  #finish({ phase: number, publicKey }: Rekey, nowMs: number): void {
    if (this.#offer === null || this.#isAnswered) return
    this.#isAnswered = true
    const shared = sharedSecret(this.#offer.privateKey, publicKey)
    if (shared === null) return
    const { phase, chainKey } = this.#derive(shared, number)
    this.#offer = null
    this.#nextChainKey = chainKey
    this.#advance(phase, nowMs)
  }

  #respond({ phase, publicKey }: Rekey, nowMs: number): Uint8Array | null {
    const to = Buffer.from(publicKey).toString('hex')
    if (this.#answer === null) {
      if (nowMs < this.#startedMs + minPhaseMs) return null
      this.#answer = { to, body: this.#prepareNext(phase, publicKey) }
    }
    return this.#answer.to === to ? this.#answer.body : null
  }

  /** Accepts the next phase from now on; returns the answer, or null for an invalid key. */
  #prepareNext(number: number, publicKey: Uint8Array): Uint8Array | null {
    const ownKey = generateDhKey()
    const shared = sharedSecret(ownKey.privateKey, publicKey)
    if (shared === null) return null
    const { phase, chainKey } = this.#derive(shared, number)
    this.#next = phase
    this.#nextChainKey = chainKey
    return encodeRekey({ phase: number, answer: true, publicKey: ownKey.publicKey })
  }

  #derive(shared: Uint8Array, number: number): { phase: Phase; chainKey: Uint8Array } {
    const secrets = expandPhase(shared, this.#chainKey, `violin trunk phase ${number}`)
    const phase = new Phase(number, keysOfSide(secrets, this.initiator))
    return { phase, chainKey: secrets.chainKey }
  }

  /** Uses `phase` for sending from now on. */
  #advance(phase: Phase, nowMs: number): void {
    this.#previous?.close()
    this.#previous = this.#current
    // On a resting trunk, the responder keeps its key until the next probe.
    this.#previousUntilMs = this.#startedMs + maxPhaseMs
    this.#current = phase
    this.#startedMs = nowMs
    this.#next = null
    this.#isAnswered = false
    this.#answer = null
    if (this.#nextChainKey !== null) this.#chainKey = this.#nextChainKey
    this.#nextChainKey = null
  }

  #phaseOf(number: number, nowMs: number): Phase | null {
    if (nowMs >= this.#startedMs + maxPhaseMs) return null
    if (number === this.#current.number) return this.#current
    if (number === this.#next?.number) return this.#next
    if (number === this.#previous?.number && nowMs < this.#previousUntilMs) return this.#previous
    return null
  }

  #nextNumber(): number {
    return nextPhase(this.#current.number, this.#hasThreads)
  }
}
