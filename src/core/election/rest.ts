/**
 * Lets each follower without traffic rest. It then gets no beats, and the clock of its election stands still, so no
 * time-out runs. When a frame or any other news arrives, the election continues as if no time had passed.
 *
 * The active follows its beats with `rest`. An idle follower answers `rest` and stops its clock, and a busy one objects
 * with a probe. The standby is asked last, because it must time the active while any host has traffic. The active stops
 * its own clock when all followers have agreed.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import type { ActiveTerm } from './active-term.ts'
import type { ElectionContext } from './context.ts'
import type { FollowerRole } from './follower.ts'
import type { ElectionMessage } from './message.ts'
import { lostTrunkSearchMs, restAfterMs, restRetryMs } from './settings.ts'
import type { AwakePeers, ElectionInput } from './types.ts'

type Input = ElectionInput<ElectionMessage>

export class Rest {
  awakePeers: AwakePeers = 'all'
  readonly #context: ElectionContext
  readonly #follower: FollowerRole
  /** How far the clock of the election is behind the caller's. */
  #lagMs = 0
  #isResting = false
  /** By the caller's clock. */
  #busyAt: number
  /** Whether `rest` was the last message of the followed active, and nothing has woken this host since. */
  #isAsked = false
  /** The standby that the resting followers of this host know. */
  #standby: HostKey | null = null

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
    const { activeTerm, followed, mayRest } = this.#context
    if (activeTerm !== null) this.#noteFollower(input, activeTerm)
    if (!mayRest || isNews(input, this.#context)) {
      this.#busyAt = now
      return this.#wake()
    }
    if (input.kind !== 'message' || activeTerm !== null) return
    if (input.from === followed?.peer) this.#isAsked = input.message.kind === 'rest'
    // Another host asks for a vote. This host checks the active, and rests again as soon as that asks.
    else if (input.message.kind === 'probe') this.#wake()
  }

  /** Call it last for each input: sends the requests and answers that are due, and stops or starts the clock. */
  finish(input: Input, now: Instant, isSettled: boolean): void {
    const { activeTerm, mayRest } = this.#context
    const isCalm = mayRest && isSettled
    if (activeTerm === null) this.#finishAsFollower(input, isCalm && this.#isIdle(now))
    else this.#finishAsActive(activeTerm, now, isCalm)
    // The set of a large vLAN's active is too costly for each message. Its next beat is soon enough.
    const isDeferred = activeTerm !== null && input.kind === 'message' && isCalm && !this.#isResting
    if (!isDeferred) this.#setAwakePeers(isCalm ? this.#findAwakePeers() : 'all')
  }

  #finishAsFollower(input: Input, isIdle: boolean): void {
    const context = this.#context
    this.#isResting = isIdle && this.#isAsked && context.followed?.suspectAt === null
    if (input.kind === 'message' && input.message.kind === 'rest' && input.from === context.followed?.peer) {
      this.#isAsked = this.#isResting
      context.send(input.from, { kind: this.#isResting ? 'rest' : 'probe' })
    }
  }

  #finishAsActive(activeTerm: ActiveTerm, now: Instant, isCalm: boolean): void {
    const context = this.#context
    const { resting, standby } = activeTerm
    // A host that wakes must know which standby to wake.
    if (!isCalm || standby !== this.#standby) for (const host of resting) activeTerm.wake(host, context.now)
    this.#standby = standby
    this.#isResting = false
    if (!isCalm) return
    const needed = this.#neededFollowers(activeTerm, now)
    for (const host of needed) activeTerm.wake(host, context.now)
    for (const effect of context.effects.slice()) {
      if (effect.kind !== 'send' || effect.message.kind !== 'beat') continue
      const peer = activeTerm.peers.get(effect.to)
      if (peer === undefined) continue
      peer.isAskedToRest = peer.isFollowing && context.now >= peer.mayRestAt && !needed.includes(peer.host)
      if (peer.isAskedToRest) context.send(peer.host, { kind: 'rest' })
    }
    this.#isResting = this.#isIdle(now) && this.#allRestExcept(activeTerm, [])
  }

  /** Returns the followers that must get beats even without traffic of their own. */
  #neededFollowers(activeTerm: ActiveTerm, now: Instant): readonly HostKey[] {
    const { standby, witnesses, isHeardBadly, returnsTo } = activeTerm
    const observers = [...(standby === null ? [] : [standby]), ...(isHeardBadly ? witnesses : [])]
    if (returnsTo !== null) return [...observers, returnsTo]
    return this.#isIdle(now) && this.#allRestExcept(activeTerm, observers) ? [] : observers
  }

  #allRestExcept({ resting }: ActiveTerm, hosts: readonly HostKey[]): boolean {
    for (const { key, up } of this.#context.peers.values())
      if (up && !resting.has(key) && !hosts.includes(key)) return false
    return true
  }

  /** Records that a follower has agreed, has objected, or has news. */
  #noteFollower(input: Input, activeTerm: ActiveTerm): void {
    const { now } = this.#context
    const host = input.kind === 'trunk' ? input.peer : 'from' in input ? input.from : null
    const peer = host === null ? undefined : activeTerm.peers.get(host)
    if (peer === undefined) return
    const kind = input.kind === 'message' && peer.isFollowing ? input.message.kind : null
    if (kind === 'rest' && peer.isAskedToRest) activeTerm.resting.add(peer.host)
    if (kind === 'rest' || kind === 'status') return
    const objects = kind === 'probe' && peer.isAskedToRest
    activeTerm.wake(peer.host, now)
    peer.isAskedToRest = false
    if (objects) peer.mayRestAt = now + restRetryMs
    if (input.kind === 'trunk') peer.mayRestAt = now + (input.up ? restAfterMs : lostTrunkSearchMs)
  }

  #findAwakePeers(): AwakePeers {
    const { activeTerm, followed, peers, now } = this.#context
    if (this.#isResting) return []
    if (activeTerm !== null) {
      const awake: HostKey[] = []
      for (const { key, up } of peers.values())
        if (up ? !activeTerm.resting.has(key) : now < (activeTerm.peers.get(key)?.mayRestAt ?? 0))
          awake.push(key)
      return awake
    }
    if (followed === null || this.#follower.asksOthers) return 'all'
    const { standby } = this.#follower
    return standby === null ? [followed.peer] : [followed.peer, standby]
  }

  #setAwakePeers(peers: AwakePeers): void {
    const former = this.awakePeers
    const isSame =
      peers === 'all' || former === 'all'
        ? peers === former
        : peers.length === former.length && peers.every((host, index) => host === former[index])
    if (!isSame) this.awakePeers = peers
  }

  #isIdle(now: Instant): boolean {
    return now - this.#busyAt >= restAfterMs
  }

  #wake(): void {
    const context = this.#context
    const { followed } = context
    this.#isAsked = false
    if (!this.#isResting || followed === null) return
    followed.wokenAt = context.now
    // The standby must begin to time the active, too. The first beat needs a round trip, which is no silence.
    for (const host of [followed.peer, this.#follower.standby])
      if (host !== null) context.send(host, { kind: 'probe' })
    this.#lagMs += context.peers.get(followed.peer)?.currentRttMs ?? 0
  }
}

/** Returns false for the inputs that a host has all the time while other hosts have traffic. */
function isNews(input: Input, context: ElectionContext): boolean {
  const { followed, activeTerm } = context
  if (input.kind === 'trunk') return !context.isBypass(input.peer)
  if (input.kind !== 'message') return input.kind !== 'tick'
  const { kind, followedTerm } = input.message
  if (activeTerm === null && input.from === followed?.peer) return kind !== 'beat' && kind !== 'rest'
  if (activeTerm !== null && followedTerm?.host !== activeTerm.term.host) return true
  return kind !== 'status' && kind !== 'probe' && kind !== 'rest'
}
