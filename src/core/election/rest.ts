/**
 * Lets the election of an idle vLAN rest. Its clock then stands still: no beat is due and no time-out runs. When a frame
 * or any other news arrives, the election continues as if no time had passed.
 *
 * The active follows each beat with `rest` while it is idle. An idle follower answers `rest` and stops its clock, and a
 * busy one objects with a probe. The active stops its own clock when all followers have agreed.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import type { ElectionContext } from './context.ts'
import type { FollowerRole } from './follower.ts'
import type { ElectionMessage } from './message.ts'
import { restAfterMs } from './settings.ts'
import type { ElectionInput } from './types.ts'

type Input = ElectionInput<ElectionMessage>

export class Rest {
  isPermitted = false
  readonly #context: ElectionContext
  readonly #follower: FollowerRole
  /** How far the clock of the election is behind the caller's. */
  #lagMs = 0
  #isResting = false
  /** By the caller's clock. */
  #busyAt: number
  /** The followers that have agreed since then. */
  readonly #agreed = new Set<HostKey>()
  /** Whether `rest` was the last message of the followed active. */
  #isAsked = false

  constructor(context: ElectionContext, follower: FollowerRole) {
    this.#context = context
    this.#follower = follower
    this.#busyAt = context.now
  }

  get isResting(): boolean {
    return this.#isResting
  }

  get lagMs(): number {
    return this.#lagMs
  }

  /** Sets the clock of the election. */
  advance(now: Instant): void {
    const context = this.#context
    if (this.#isResting) this.#lagMs = now - context.now
    else context.now = Math.max(context.now, now - this.#lagMs) as Instant
  }

  /** Call it after the election has applied an input. */
  noteInput(input: Input, now: Instant): void {
    const context = this.#context
    if (!this.isPermitted || isNews(input, context)) return this.#wake(now)
    if (input.kind !== 'message') return
    const { from, message } = input
    if (from === context.followed?.peer) this.#isAsked = message.kind === 'rest'
    if (message.kind !== 'rest') return
    if (context.activeTerm === null) context.send(from, { kind: this.#isIdle(now) ? 'rest' : 'probe' })
    else if (this.#isIdle(now)) this.#agreed.add(from)
  }

  /** Call it last for each input: asks the receivers of its beats, and stops or starts the clock. */
  finish(now: Instant, isSettled: boolean): void {
    const context = this.#context
    const { activeTerm, followed, effects, peers } = context
    this.#isResting = false
    if (!this.#isIdle(now) || !isSettled) return
    if (activeTerm === null) {
      this.#isResting = this.#isAsked && followed !== null && followed.suspectAt === null
      return
    }
    for (const effect of effects.slice())
      if (effect.kind === 'send' && effect.message.kind === 'beat') context.send(effect.to, { kind: 'rest' })
    this.#isResting = [...peers.values()].every(({ key, up }) => !up || this.#agreed.has(key))
  }

  #isIdle(now: Instant): boolean {
    return this.isPermitted && now - this.#busyAt >= restAfterMs
  }

  #wake(now: Instant): void {
    const context = this.#context
    this.#busyAt = now
    this.#agreed.clear()
    this.#isAsked = false
    if (!this.#isResting || context.followed === null) return
    // The standby must begin to time the active, too. The first beat needs a round trip, which is no silence.
    for (const host of [context.followed.peer, this.#follower.standby])
      if (host !== null) context.send(host, { kind: 'probe' })
    this.#lagMs += context.peers.get(context.followed.peer)?.rttMs ?? 0
  }
}

/** Returns false for the inputs that an idle vLAN has all the time. */
function isNews(input: Input, { followed, activeTerm }: ElectionContext): boolean {
  if (input.kind !== 'message') return input.kind !== 'tick'
  const { kind, followedTerm } = input.message
  if (activeTerm === null) return input.from !== followed?.peer || (kind !== 'beat' && kind !== 'rest')
  return followedTerm?.host !== activeTerm.term.host || (kind !== 'status' && kind !== 'rest')
}
