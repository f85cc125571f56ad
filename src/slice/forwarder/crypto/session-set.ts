/** The sessions of one trunk: the current one, a pending one that the peer has not used yet, and a replaced one. */
import type { TrunkSession } from './trunk-session.ts'

/** Time for which a replaced session still accepts datagrams. */
export const replacedSessionMs = 5_000

export class SessionSet {
  /** The session used for sending; null until the peer has used a session. */
  current: TrunkSession | null = null
  pending: TrunkSession | null = null
  #replaced: TrunkSession | null = null
  #replacedUntilMs = Infinity
  /** Called for each session that ends. */
  readonly #ended: (session: TrunkSession) => void

  constructor(ended: (session: TrunkSession) => void) {
    this.#ended = ended
  }

  get isEmpty(): boolean {
    return this.current === null && this.pending === null
  }

  /** Adds a new session, which replaces a pending one. */
  add(session: TrunkSession): void {
    this.#end(this.pending)
    this.pending = session
  }

  /** Uses the pending session from now on. */
  promote(nowMs: number): void {
    this.#end(this.#replaced)
    this.#replaced = this.current
    this.#replacedUntilMs = this.#replaced === null ? Infinity : nowMs + replacedSessionMs
    this.current = this.pending
    this.pending = null
  }

  /** Extends the time for which the daemons authorise the sessions. */
  renew(untilMs: number): void {
    for (const session of [this.current, this.pending]) if (session !== null) session.authUntilMs = untilMs
  }

  endCurrent(): void {
    this.#end(this.current)
    this.current = null
  }

  endAll(): void {
    for (const session of [this.current, this.pending, this.#replaced]) this.#end(session)
    this.current = this.pending = this.#replaced = null
    this.#replacedUntilMs = Infinity
  }

  /** Time at which the next session or key ends, or a key must change, ms. */
  get deadlineMs(): number {
    return Math.min(
      this.#replacedUntilMs,
      this.current?.endsAtMs ?? Infinity,
      this.current?.deadlineMs ?? Infinity,
      this.pending?.endsAtMs ?? Infinity
    )
  }

  /** Ends expired sessions except the current one. Deletes the current session's previous key if it has expired. */
  deleteExpired(nowMs: number): void {
    if (nowMs >= this.#replacedUntilMs) {
      this.#end(this.#replaced)
      this.#replaced = null
      this.#replacedUntilMs = Infinity
    }
    if (this.pending?.hasEnded(nowMs) === true) {
      this.#end(this.pending)
      this.pending = null
    }
    this.current?.deletePreviousKey(nowMs)
  }

  #end(session: TrunkSession | null): void {
    if (session === null) return
    this.#ended(session)
    session.close()
  }
}
