/**
 * The active's side of an election: starts and ends its terms, appoints the standby, hands over, and resolves
 * conflicts with rival actives.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import { Beats } from './beats.ts'
import type { FollowerRole } from './follower.ts'
import type { ElectionContext } from './context.ts'
import { betterHosts, maxReliefAttempts } from './last-choice.ts'
import type { ActiveState, Status } from './message.ts'
import type { Peer } from './peer.ts'
import { type Handover, ActiveTerm, type Rival, type VswitchPeer } from './active-term.ts'
import {
  initialFastBeatsMs,
  echoMaxAgeMs,
  handoverTimeoutMs,
  tagLingerMs,
  returnJitterMs,
  returnDelayMs,
  rivalSurveyMs
} from './settings.ts'
import { compareTerms } from './term.ts'
import type { Term } from './types.ts'
import { Survey } from './reception.ts'
import { isBadShare, Trial, TrialRequests } from './trial.ts'

export class ActiveRole {
  readonly #context: ElectionContext
  readonly #follower: FollowerRole
  readonly beats: Beats
  #trialRequests: TrialRequests | null = null
  /** The trial of this host as a successor. */
  #trial: Trial | null = null
  /** Of the host that waits for the return of the switch. */
  #returnSurvey: Survey | null = null
  /** How often the switch was due to return to each host in this term. */
  readonly #returnAttempts = new Map<HostKey, number>()

  constructor(context: ElectionContext, follower: FollowerRole) {
    this.#context = context
    this.#follower = follower
    this.beats = new Beats(context)
  }

  /** Whether the term of this host, if it has one, has neither a handover nor a rival. */
  get isSettled(): boolean {
    const { activeTerm } = this.#context
    if (activeTerm === null) return true
    return activeTerm.state === 'active' && activeTerm.handover === null && activeTerm.rivals.size === 0
  }

  /** Makes this host the active at once, in a higher term than all it has seen. Stops following any other active. */
  takeOver(): void {
    const context = this.#context
    this.#follower.unfollow(0)
    const activeTerm = context.activeTerm ?? this.#startTerm('active')
    activeTerm.state = 'active'
    activeTerm.handover = null
    activeTerm.noFollowersSince = Infinity as Instant
    if (compareTerms(activeTerm.term, context.minTerm) < 0) activeTerm.term = context.nextTerm()
    context.raiseMinTerm(activeTerm.term)
    activeTerm.fastBeatsUntil = (context.now + initialFastBeatsMs) as Instant
    activeTerm.returnDelayMs = returnDelayMs + context.random() * returnJitterMs
    this.beats.sendToAll()
  }

  /** Handles the active's request to take over: gives out tags and waits for the active to retire. */
  offerSuccession(from: HostKey, counter: number): void {
    const { followed, activeTerm, self } = this.#context
    const isRequested = followed?.peer === from && followed.term.counter === counter
    if (!isRequested || !this.#context.isEligible(self) || activeTerm !== null) return
    this.#startTerm('offer')
    this.beats.sendToAll()
  }

  /** Handles the active's request to take over if the edges hear this host well. */
  startTrial(from: HostKey): void {
    if (this.#context.followed?.peer === from) this.#trial ??= new Trial(this.#context, from)
  }

  /** Starts a handover that the owner or operator requested. */
  handoff(to: HostKey | null): void {
    const { activeTerm, now, candidates, self } = this.#context
    if (activeTerm?.state !== 'active' || activeTerm.handover !== null) return
    if (to === self) {
      activeTerm.isPinned = true
      activeTerm.returnDelayMs = Infinity
      return
    }
    const follows = (host: HostKey | null): host is HostKey =>
      host !== null && host !== self && activeTerm.peers.get(host)?.isFollowing === true
    const target = to ?? (follows(activeTerm.standby) ? activeTerm.standby : candidates.find(follows))
    if (target === undefined || !follows(target) || !this.#context.isEligible(target)) return
    this.#startHandover(activeTerm, {
      successor: target,
      term: null,
      since: now,
      forced: false,
      // A host that is no candidate has yet to open its trunks.
      optional: !candidates.includes(target)
    })
  }

  /** Ends the term at once, without waiting for a successor. */
  stop(): void {
    const { activeTerm } = this.#context
    if (activeTerm !== null) this.#endTerm(activeTerm)
  }

  /** Updates whether a host follows this vSwitch, from the term that every message names. */
  updateFollower(from: HostKey, followedTerm: Term | null): void {
    const { activeTerm, self, now } = this.#context
    const peer = activeTerm?.peers.get(from)
    if (activeTerm === null || peer === undefined) return
    if (followedTerm?.host === self) activeTerm.recordFollower(peer, now)
    else peer.isFollowing = false
  }

  /** Handles a status: the host's answer to a beat. */
  receiveStatus(status: Status, from: Peer): void {
    const context = this.#context
    const { activeTerm } = context
    if (activeTerm === null) return
    const peer = activeTerm.peers.get(from.key)
    if (peer === undefined) return
    this.beats.noteAnswer(from.key)
    activeTerm.setAcceptsTag(peer, peer.isFollowing || status.acceptedTerm?.host === context.self)
    peer.answeredAt = context.now
    peer.acceptsSuccessor =
      isSuccessorTerm(status.acceptedTerm, activeTerm) || isSuccessorTerm(status.followedTerm, activeTerm)
    if (activeTerm.state === 'active') this.#checkFollowedTerm(activeTerm, status, from)
    const hasNoActive = status.followedTerm === null || status.lostActive
    if (!peer.acceptsTag && hasNoActive) this.beats.sendNow(from)
  }

  /** Handles the beat of another host that is active or will be. */
  receiveBeat(state: ActiveState, term: Term, followers: number): void {
    const { activeTerm, now } = this.#context
    if (activeTerm === null) return
    if (activeTerm.handover?.successor === term.host && (state === 'offer' || state === 'active')) {
      if (compareTerms(term, activeTerm.term) > 0) activeTerm.handover.term = term
    }
    if (activeTerm.state !== 'active') return
    if (state === 'offer') this.#receiveOffer(activeTerm, term)
    if (state === 'ended' || state === 'retiring') activeTerm.rivals.delete(term.host)
    if (state !== 'active') return
    const rival = this.#recordRival(activeTerm, term)
    rival.lastBeatAt = now
    rival.reportedFollowers = followers
  }

  peerRestarted(host: HostKey): void {
    const { activeTerm } = this.#context
    this.beats.noteAnswer(host)
    this.#returnAttempts.delete(host)
    const peer = activeTerm?.peers.get(host)
    if (activeTerm !== null && peer !== undefined) {
      activeTerm.setAcceptsTag(peer, false)
      peer.isFollowing = peer.acceptsSuccessor = false
      peer.portsVersion = 0
    }
    activeTerm?.rivals.delete(host)
  }

  peerRemoved(host: HostKey): void {
    const { activeTerm } = this.#context
    this.beats.forget(host)
    if (activeTerm === null) return
    activeTerm.rivals.delete(host)
    if (activeTerm.handover?.successor === host) activeTerm.handover = null
    const peer = activeTerm.peers.get(host)
    if (peer !== undefined) this.#removePeer(activeTerm, peer)
  }

  /** Runs all actions that are due. `ticked`: all received messages have been processed. */
  checkTimeouts(ticked: boolean): void {
    const context = this.#context
    this.#advanceTrial()
    const { activeTerm, now } = context
    if (activeTerm === null) return
    if (activeTerm.state === 'active') {
      if (this.beats.isDue || activeTerm.standby === null)
        activeTerm.chooseStandby(
          context.candidates.filter((host) => betterHosts(context, activeTerm, host).length === 0),
          (host) => context.peers.get(host)?.currentRttMs ?? 0,
          now
        )
      if (!context.isEligible(context.self)) this.handoff(null)
      if (ticked && this.beats.isDue && !activeTerm.isPinned) this.#trialRequests?.check()
      this.#returnSwitch(activeTerm)
      this.#resolveRivals(activeTerm)
      this.#advanceHandover(activeTerm)
    } else if (activeTerm.state === 'offer') this.#checkOffer(activeTerm)
    if (activeTerm.state === 'retiring') this.#checkRetirement(activeTerm)
    if (context.activeTerm !== activeTerm) return
    this.beats.checkTimeouts(activeTerm, ticked)
  }

  #advanceTrial(): void {
    const trial = this.#trial
    if (trial === null) return
    const result = trial.advance()
    if (result === 'running') return
    this.#trial = null
    const { followed } = this.#context
    if (result === 'passed' && followed !== null) this.offerSuccession(trial.active, followed.term.counter)
  }

  /** Hands over to a candidate that has passed its trial. */
  #receiveOffer(activeTerm: ActiveTerm, term: Term): void {
    if (activeTerm.handover !== null || activeTerm.isPinned || compareTerms(term, activeTerm.term) < 0) return
    if (this.#trialRequests?.takeOffer(term.host) !== true) return
    const since = this.#context.now
    this.#startHandover(activeTerm, { successor: term.host, term, since, forced: false, optional: true })
  }

  #checkFollowedTerm(activeTerm: ActiveTerm, status: Status, from: Peer): void {
    const { self, now } = this.#context
    const { followedTerm } = status
    for (const rival of activeTerm.rivals.values()) rival.followers.delete(from.key)
    if (followedTerm !== null && followedTerm.host !== self && !status.lostActive) {
      // A killed active is no rival, although its followers name it until they notice. A survey would delay them.
      const named = this.#context.peers.get(followedTerm.host)
      if (named?.up === true && named.isRefused) return
      const rival = this.#recordRival(activeTerm, followedTerm)
      if (followedTerm.host !== from.key) rival.followers.set(from.key, now)
    } else if (followedTerm?.host === self) {
      // The follower remembers a term from before this host restarted, and accepts no lower term.
      if (followedTerm.counter > activeTerm.term.counter) this.#raiseTerm(activeTerm)
    } else if (status.highestCounter > activeTerm.term.counter && activeTerm.handover === null)
      this.#raiseTerm(activeTerm)
    if (status.rival !== null && status.rival.host !== self)
      this.#context.observeCounter(status.rival.counter)
  }

  #recordRival(activeTerm: ActiveTerm, term: Term): Rival {
    const isKnown = activeTerm.rivals.has(term.host)
    const rival = activeTerm.recordRival(term, this.#context.now)
    if (!isKnown) this.beats.sendToAll()
    return rival
  }

  /**
   * Resolves conflicts with other actives: the one with more followers wins, then the first in the record's
   * order. The loser hands over if the winner's term is higher.
   */
  #resolveRivals(activeTerm: ActiveTerm): void {
    const context = this.#context
    const { now } = context
    activeTerm.expireRivals(now)
    for (const [host, rival] of activeTerm.rivals) {
      const surveyEndsAt = rival.since + this.#rivalSurveyMs()
      if (now < surveyEndsAt) {
        context.requestTick(surveyEndsAt, 'resolve a rival')
        continue
      }
      const wins = this.#winsAgainst(activeTerm, host, rival)
      if (wins && compareTerms(rival.term, activeTerm.term) > 0) this.#raiseTerm(activeTerm)
      if (wins || activeTerm.handover !== null) continue
      const direct = now - rival.lastBeatAt < echoMaxAgeMs
      if (direct && compareTerms(rival.term, activeTerm.term) > 0) {
        this.#startHandover(activeTerm, {
          successor: host,
          term: rival.term,
          since: now,
          forced: true,
          optional: false
        })
      } else if (!direct && now - rival.since >= this.#handoverTimeoutMs()) this.#endTerm(activeTerm)
    }
  }

  /** Returns the time in which most hosts report whom they follow. A resting host reports only when it is asked. */
  #rivalSurveyMs(): number {
    const { peers, mayRest } = this.#context
    const waits = [...peers.values()].flatMap((peer) =>
      !peer.up ? [] : mayRest ? peer.currentRttMs : peer.farMs
    )
    return rivalSurveyMs + (waits.toSorted((a, b) => a - b)[Math.floor(waits.length / 2)] ?? 0)
  }

  /** A handover takes a round trip to the successor, and up to two to each follower. */
  #handoverTimeoutMs(): number {
    return handoverTimeoutMs + 3 * this.#context.farthestMs
  }

  #winsAgainst(activeTerm: ActiveTerm, host: HostKey, rival: Rival): boolean {
    const { now, self } = this.#context
    const ownFollowers = activeTerm.countFollowers(Math.max(rival.since, now - echoMaxAgeMs))
    let confirmed = 0
    for (const at of rival.followers.values()) if (now - at < echoMaxAgeMs) confirmed++
    const rivalFollowers = Math.max(
      confirmed,
      now - rival.lastBeatAt < echoMaxAgeMs ? rival.reportedFollowers : 0
    )
    if (ownFollowers !== rivalFollowers) return ownFollowers > rivalFollowers
    return this.#context.rank(self) < this.#context.rank(host)
  }

  /** Continues in a higher term. The tags stay valid because the vSwitch is the same. */
  #raiseTerm(activeTerm: ActiveTerm): void {
    activeTerm.term = this.#context.nextTerm()
    this.#context.raiseMinTerm(activeTerm.term)
    this.beats.sendToAll()
  }

  #startHandover(activeTerm: ActiveTerm, handover: Handover): void {
    activeTerm.handover = handover
    for (const peer of activeTerm.peers.values()) peer.acceptsSuccessor = false
    if (handover.term === null) {
      this.#context.send(handover.successor, { kind: 'handoff', counter: activeTerm.term.counter })
    } else this.beats.sendToAll()
  }

  /**
   * Returns the host that should get the switch, and for how long it must follow first: a better host if this one is a last
   * choice, or else the first candidate after a failover.
   */
  #returnTarget(activeTerm: ActiveTerm): { readonly host: HostKey | undefined; readonly delayMs: number } {
    const { candidates, self } = this.#context
    const better = activeTerm.isPinned ? [] : betterHosts(this.#context, activeTerm, self)
    if (better.length === 0) return { host: candidates[0], delayMs: activeTerm.returnDelayMs }
    const host = better.find((one) => (this.#returnAttempts.get(one) ?? 0) < maxReliefAttempts)
    return { host, delayMs: returnDelayMs }
  }

  /**
   * Hands the switch to the target of a return, once that host has followed for long enough. A host that
   * was lossy or slow in that time would soon lose the switch again, and a far one would slow down all others.
   */
  #returnSwitch(activeTerm: ActiveTerm): void {
    const { now } = this.#context
    const { host, delayMs } = this.#returnTarget(activeTerm)
    const peer = host === undefined ? undefined : activeTerm.peers.get(host)
    const returns = peer !== undefined && delayMs < Infinity && activeTerm.nearFollowers.includes(peer.host)
    if (activeTerm.returnsTo !== host) this.#returnSurvey = null
    activeTerm.returnsTo = returns ? peer.host : null
    if (!returns || activeTerm.handover !== null || activeTerm.rivals.size > 0) return
    if (this.#returnSurvey === null || this.#returnSurvey.since < peer.followingSince)
      this.#returnSurvey = new Survey([this.#context.peers.get(peer.host) as Peer], now)
    if (now < peer.followingSince + delayMs) return
    // If the handover fails, the full delay passes before the next attempt.
    peer.followingSince = now
    this.#returnAttempts.set(peer.host, (this.#returnAttempts.get(peer.host) ?? 0) + 1)
    if (this.#returnSurvey.holdsForMost(isBadShare, now)) return
    this.#startHandover(activeTerm, {
      successor: peer.host,
      term: null,
      since: now,
      forced: false,
      optional: true
    })
  }

  #advanceHandover(activeTerm: ActiveTerm): void {
    const { handover } = activeTerm
    const context = this.#context
    if (handover === null) return
    const dueAt = handover.since + this.#handoverTimeoutMs()
    const timedOut = context.now >= dueAt
    const offered = handover.term !== null && this.#follower.acceptOffer(handover.term)
    let missing = 0
    for (const peer of activeTerm.peers.values()) {
      const counts = activeTerm.isFollower(peer, context.now) && peer.host !== handover.successor
      if (counts && !peer.acceptsSuccessor) missing++
    }
    const followers = activeTerm.countFollowers(context.now - echoMaxAgeMs)
    const majority = !handover.optional && 2 * missing < followers
    if (offered && (missing === 0 || (timedOut && (handover.forced || majority)))) {
      this.#retire(activeTerm)
    } else if (timedOut) {
      activeTerm.handover = null
      if (handover.forced) this.#endTerm(activeTerm)
    } else context.requestTick(dueAt, 'handover times out')
  }

  /** Moves all followers to the successor and follows it too. */
  #retire(activeTerm: ActiveTerm): void {
    const context = this.#context
    const offer =
      activeTerm.handover === null ? null : this.#follower.latestOffer(activeTerm.handover.successor)
    if (activeTerm.handover === null || offer === null) return
    if (compareTerms(offer.term, context.minTerm) < 0) {
      // This host raised its own term in the meantime: the rivals are compared again.
      activeTerm.handover = null
      return
    }
    activeTerm.handover.term = offer.term
    activeTerm.state = 'retiring'
    activeTerm.retiringAt = context.now
    this.#follower.follow(offer.term, offer.tag, 0)
    this.beats.sendToAll()
  }

  #checkRetirement(activeTerm: ActiveTerm): void {
    const context = this.#context
    const allLeft = activeTerm.countFollowers(activeTerm.retiringAt - echoMaxAgeMs) === 0
    if (!allLeft) activeTerm.noFollowersSince = Infinity as Instant
    else if (activeTerm.noFollowersSince === Infinity) activeTerm.noFollowersSince = context.now
    const latestEnd = activeTerm.retiringAt + handoverTimeoutMs + context.farthestMs
    const end = Math.min(activeTerm.noFollowersSince + tagLingerMs, latestEnd)
    if (context.now >= end || context.followed === null) this.#endTerm(activeTerm)
    else context.requestTick(end, 'retirement ends')
  }

  #checkOffer(activeTerm: ActiveTerm): void {
    const context = this.#context
    const dueAt = activeTerm.since + handoverTimeoutMs + this.#handoverTimeoutMs()
    if (context.now >= dueAt) this.#endTerm(activeTerm)
    else context.requestTick(dueAt, 'offer times out')
  }

  #startTerm(state: ActiveState): ActiveTerm {
    const context = this.#context
    const fastBeatsUntil = (context.now + initialFastBeatsMs) as Instant
    const activeTerm = new ActiveTerm(context.nextTerm(), state, context.tags, context.now, fastBeatsUntil)
    context.activeTerm = activeTerm
    this.#trialRequests = new TrialRequests(context, activeTerm)
    this.#returnAttempts.clear()
    this.beats.startTerm()
    return activeTerm
  }

  /** Ends the term and retires all its tags. */
  #endTerm(activeTerm: ActiveTerm): void {
    const context = this.#context
    activeTerm.state = 'ended'
    this.beats.sendToAll()
    for (const peer of Array.from(activeTerm.peers.values())) this.#removePeer(activeTerm, peer)
    this.beats.endTerm()
    context.activeTerm = null
  }

  #removePeer(activeTerm: ActiveTerm, peer: VswitchPeer): void {
    activeTerm.removePeer(peer)
    this.#context.effects.push({ kind: 'retire', from: peer.host, tag: peer.tag })
  }
}

/** Returns whether a term belongs to the successor of the handover in progress. */
function isSuccessorTerm(term: Term | null, activeTerm: ActiveTerm): boolean {
  const successor = activeTerm.handover?.term ?? null
  return term !== null && term.host === successor?.host && compareTerms(term, successor) >= 0
}
