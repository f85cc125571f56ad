/**
 * Decides whether another path would deliver more than the one in use (tcp-rate.ts).
 *
 * The rare probes of a spare path show no loss. So a promising path gets a trial: it is probed rapidly together with the
 * path in use, and faults of the trunk's own ends show on both. Probes cannot show the capacity of a path. So the
 * traffic must confirm each change.
 *
 *     state        event                                               next state   path in use
 *     steady       a path promises more                                trial        stays
 *     trial        the rival loses                                     steady       stays
 *     trial        a preferred rival wins                              steady       the rival
 *     trial        another rival wins                                  confirming   the rival
 *     trial        the caller changes the path                         steady
 *     confirming   the traffic has gained, or the former path is back  steady       stays
 *     confirming   the traffic has not gained                          steady       the former path
 *     confirming   the caller changes the path                         confirming, from the start
 *     any          this end receives a transfer                        steady       that of the sender
 *     any          the trunk rests                                     steady       stays
 */
import {
  type Address,
  type Ip,
  isSameAddress,
  backupEnds,
  isAnswering,
  isIndirect,
  isPreferred,
  type PathCandidate,
  pathKind
} from './path-candidate.ts'
import type { ProbeTotals } from './probe-history.ts'
import { RecentTraffic, type TrafficSummary } from './recent-traffic.ts'
import { type LossEstimate, lossFloor, probeLoss, tcpRate } from './tcp-rate.ts'

/** A rival must promise this many times the rate of the path in use; the second factor if it is of a worse kind. */
const betterFactor = 1.5
const worseKindFactor = 2
const minTrialMs = 2_000
const maxTrialMs = 8_000
/** Pause between the probes of a trial. The rival gets one for every two data datagrams, down to the second pause. */
export const trialPauseMs = 40
const minTrialPauseMs = 10
/** Traffic of this time before a trial counts for the path in use. */
const evidenceMs = 4_000
/** Time for which indirect paths are probed after a direct path has lost packets. */
const doubtMs = 30_000
/** From this delay on, a queue explains the drops of a path. */
const queuedMs = 10
/** Time after which the traffic judges a change, and the gain in its rate that confirms the change. */
const confirmMs = 5_000
const confirmingGain = 1.2
/** An end that receives this many times what it sends is the receiver of a transfer. */
const receiverFactor = 4
/** Life of a {@link Ceiling}: at first, after a change that the traffic did not confirm, and at most. It doubles. */
const firstLifeMs = 30_000
const unconfirmedLifeMs = 300_000
const maxLifeMs = 600_000

/** The highest rate that is expected of a path that was left or has lost a trial, whatever its probes promise. */
interface Ceiling {
  readonly rate: number
  readonly sinceMs: number
  readonly lifeMs: number
}

type State = Steady | Trial | Confirming

/** No path competes with the one in use. */
interface Steady {
  readonly kind: 'steady'
}

/** A rival is probed rapidly, together with the path in use. */
interface Trial {
  readonly kind: 'trial'
  readonly rival: PathCandidate
  readonly sinceMs: number
  readonly neededRate: number
  /** The totals at the start. */
  readonly ofRival: ProbeTotals
  readonly ofCurrent: ProbeTotals
}

/** The winner of a trial is in use, and the traffic has yet to confirm the change. */
interface Confirming {
  readonly kind: 'confirming'
  readonly former: PathCandidate
  readonly sinceMs: number
  /** The estimated rate of the former path, and the rate that it delivered. */
  readonly rate: number
  readonly delivered: number
}

const steady: Steady = { kind: 'steady' }

/** The inputs of one decision. */
interface Situation {
  readonly current: PathCandidate
  /** The paths that may replace it. */
  readonly others: readonly PathCandidate[]
  /** The recent traffic and the estimated rate of the path in use. */
  readonly traffic: TrafficSummary
  readonly rate: number
  /** Whether loss keeps that rate far below what the round trip permits. */
  readonly isLimited: boolean
  readonly nowMs: number
}

interface ProbeResults {
  readonly roundTripMs: number
  readonly loss: LossEstimate
}

export class PathTrials {
  /** The traffic from the peer, and to the peer by its reports. */
  readonly incoming: RecentTraffic = new RecentTraffic()
  readonly outgoing: RecentTraffic = new RecentTraffic()
  /** Pause between the probes of {@link rival}. */
  rivalPauseMs: number = trialPauseMs
  readonly #ceilings = new WeakMap<PathCandidate, Ceiling>()
  #state: State = steady
  #doubtedUntilMs = -Infinity
  #peerPath: Address | null = null

  get rival(): PathCandidate | null {
    return this.#state.kind === 'trial' ? this.#state.rival : null
  }

  /** Returns whether the path in use has lately lost so much that an indirect path could be better. */
  isInDoubt(nowMs: number): boolean {
    return nowMs < this.#doubtedUntilMs
  }

  /** Returns whether a path needs a trial before it replaces a working one. */
  isSuspect(path: PathCandidate, nowMs: number): boolean {
    return nowMs < (this.#ceilings.get(path)?.sinceMs ?? -Infinity) + 2 * maxLifeMs
  }

  /** Forgets what belongs to the former path in use. */
  reset(nowMs: number): void {
    this.incoming.clear()
    this.outgoing.clear()
    this.#state = this.#state.kind === 'confirming' ? { ...this.#state, sinceMs: nowMs } : steady
  }

  stop(): void {
    this.#state = steady
    this.#doubtedUntilMs = -Infinity
  }

  /** Records the source of the peer's data. */
  notePeerPath(ip: Ip, port: number): void {
    if (this.#peerPath?.ip === ip && this.#peerPath.port === port) return
    this.#peerPath = { ip, port }
    this.incoming.clear()
  }

  /** Makes one step of the state machine. Returns the path to use; if that is another one, the caller must {@link reset}. */
  choose(current: PathCandidate, candidates: readonly PathCandidate[], nowMs: number): PathCandidate {
    const traffic = this.#trafficSince(nowMs - evidenceMs, current)
    const { lost, sent } = current.history.summary
    const loss = Math.max(traffic.loss, probeLoss(lost, sent).least)
    const rate = Math.max(traffic.bitsPerSecond, tcpRate(current.rttMs ?? 0, loss))
    const isLimited = loss > lossFloor && worseKindFactor * rate < tcpRate(current.history.baseMs, 0)
    if (isLimited && traffic.datagramsPerSecond > 0) this.#doubtedUntilMs = nowMs + doubtMs
    const others = candidates.filter((one) => one !== current && backupEnds(one) === backupEnds(current))
    const situation = { current, others, traffic, rate, isLimited, nowMs }
    const received = this.incoming.since(nowMs - evidenceMs).bitsPerSecond
    const delivered = this.outgoing.since(nowMs - evidenceMs).bitsPerSecond
    if (delivered > 0 && received > receiverFactor * delivered) return this.#followSender(situation, received)
    const state = this.#state
    switch (state.kind) {
      case 'steady':
        return this.#seekRival(situation)
      case 'trial':
        return this.#judgeTrial(state, situation)
      case 'confirming':
        return this.#judgeChange(state, situation)
    }
  }

  /** Starts a trial if a path promises enough. */
  #seekRival({ current, others, traffic, rate, isLimited, nowMs }: Situation): PathCandidate {
    const promising = others.filter((one) => {
      // A worse kind competes only with a path that loses packets, and with a direct one only while frames flow.
      const mayCompete = isIndirect(current) ? one.kind <= current.kind || isLimited : this.isInDoubt(nowMs)
      const isPreferredRival = isPreferred(one, current)
      if (!isAnswering(one) || !(mayCompete || isPreferredRival)) return false
      const promise = isPreferredRival ? Infinity : tcpRate(one.rttMs ?? Infinity, 0)
      return Math.min(promise, this.#ceilingOf(one, traffic, nowMs)) >= rate * factorFor(one, current)
    })
    const [rival] = promising.toSorted((a, b) => a.kind - b.kind || (a.rttMs ?? 0) - (b.rttMs ?? 0))
    if (rival === undefined) return current
    const neededRate = rate * factorFor(rival, current)
    const ofRival = rival.history.totals
    const ofCurrent = current.history.totals
    this.#state = { kind: 'trial', rival, sinceMs: nowMs, neededRate, ofRival, ofCurrent }
    this.rivalPauseMs = Math.min(trialPauseMs, Math.max(minTrialPauseMs, 2_000 / traffic.datagramsPerSecond))
    return current
  }

  /** Takes the path of a transfer's sender, whose traffic is the better evidence. Direct addresses may differ. */
  #followSender({ current, others, nowMs }: Situation, rate: number): PathCandidate {
    const peerPath = this.#peerPath
    this.#state = steady
    const path = others.find((one) => peerPath !== null && isSameAddress(one, peerPath) && isAnswering(one))
    if (path === undefined || !(isIndirect(path) || isIndirect(current))) return current
    for (const one of [current, ...others])
      if (isPreferred(one, path) && isAnswering(one))
        this.#setCeiling(one, rate / receiverFactor, firstLifeMs, nowMs)
    return path
  }

  /** Ends a trial when its rival has won or lost. */
  #judgeTrial(trial: Trial, { current, nowMs }: Situation): PathCandidate {
    const { rival, sinceMs } = trial
    const ageMs = nowMs - sinceMs - (rival.rttMs ?? 0)
    if (ageMs < minTrialMs && rival.isReachable) return current
    // The rate from before a fault must not count, while the share of loss needs many datagrams.
    const traffic = {
      ...this.#trafficSince(nowMs - evidenceMs, current),
      loss: this.#trafficSince(sinceMs - evidenceMs, current).loss
    }
    const own = resultsSince(current, trial.ofCurrent)
    const other = resultsSince(rival, trial.ofRival)
    // If the rival's probes wait in the same queue, the traffic would be dropped there as well.
    const queueMs = own.roundTripMs - current.history.baseMs
    const sharesQueue = queueMs >= queuedMs && other.roundTripMs > own.roundTripMs - queueMs / 2
    // A tunnel hides its loss, but its TCP slows down as on the other path.
    const ownLoss = Math.max(sharesQueue ? 0 : traffic.loss, (isTunnel(current) ? other : own).loss.least)
    const loss = (isTunnel(rival) ? own : other).loss
    const rate = Math.max(traffic.bitsPerSecond, tcpRate(own.roundTripMs, ownLoss))
    const neededRate = rate * factorFor(rival, current)
    const suffices = (share: number): boolean => tcpRate(other.roundTripMs, share) >= neededRate
    const isOver = ageMs >= maxTrialMs
    const isPreferredRival = isPreferred(rival, current)
    const isFaultless = isPreferredRival && loss.likely === 0
    // A fault that ended before the trial may have hit the rival, too.
    const hasRecovered =
      traffic.loss > lossFloor && own.loss.likely === 0 && this.#trafficSince(sinceMs, current).loss === 0
    const hasWon = isPreferredRival
      ? isOver && (isFaultless || suffices(loss.likely))
      : !hasRecovered && suffices(Math.min(loss.most, Math.max(loss.likely, ownLoss)))
    if (hasWon && isAnswering(rival)) {
      this.#setCeiling(current, rate, firstLifeMs, nowMs)
      this.#state = isPreferredRival
        ? steady
        : { kind: 'confirming', former: current, sinceMs: nowMs, rate, delivered: traffic.bitsPerSecond }
      return rival
    }
    if (isOver || !rival.isReachable || !(isFaultless || suffices(loss.least))) {
      // The rival gets its next trial earlier only if the path in use becomes clearly worse.
      this.#setCeiling(rival, Math.min(neededRate, trial.neededRate) / betterFactor, firstLifeMs, nowMs)
      this.#state = steady
    }
    return current
  }

  /** Confirms or reverts a change, when the traffic has had time to show its effect. */
  #judgeChange(change: Confirming, situation: Situation): PathCandidate {
    const { current, traffic, rate, nowMs } = situation
    const isUndone = change.former === current
    if (!isUndone && nowMs < change.sinceMs + confirmMs) return current
    const isConfirmed =
      traffic.bitsPerSecond >= confirmingGain * change.delivered ||
      (!isTunnel(current) && rate >= betterFactor * change.rate)
    this.#state = steady
    return isUndone || isConfirmed ? this.#seekRival(situation) : this.#revert(change, situation)
  }

  /** Returns to the former path. The limit is probably the line of an end, so similar paths would do no better. */
  #revert({ former, rate }: Confirming, { current, others, nowMs }: Situation): PathCandidate {
    for (const one of [current, ...others])
      if (isTunnel(one) === isTunnel(current))
        this.#setCeiling(one, rate / betterFactor, unconfirmedLifeMs, nowMs)
    this.#ceilings.delete(former)
    return isAnswering(former) ? former : current
  }

  #ceilingOf(path: PathCandidate, traffic: TrafficSummary, nowMs: number): number {
    const ceiling = this.#ceilings.get(path)
    if (ceiling === undefined) return Infinity
    // A return to a policed path would slow a running transfer down.
    const lifeMs = traffic.bitsPerSecond > worseKindFactor * ceiling.rate ? maxLifeMs : ceiling.lifeMs
    return nowMs < ceiling.sinceMs + lifeMs ? ceiling.rate : Infinity
  }

  #setCeiling(path: PathCandidate, rate: number, leastLifeMs: number, nowMs: number): void {
    const formerMs = this.isSuspect(path, nowMs) ? (this.#ceilings.get(path)?.lifeMs ?? 0) : 0
    const lifeMs = Math.min(maxLifeMs, Math.max(leastLifeMs, 2 * formerMs))
    this.#ceilings.set(path, { rate, sinceMs: nowMs, lifeMs })
  }

  /** Returns the higher loss and the higher rate of the directions that take a path. */
  #trafficSince(fromMs: number, path: PathCandidate): TrafficSummary {
    const isShared = this.#peerPath !== null && isSameAddress(this.#peerPath, path)
    const incoming = this.incoming.since(isShared ? fromMs : Infinity)
    const outgoing = this.outgoing.since(fromMs)
    return {
      loss: Math.max(incoming.loss, outgoing.loss),
      bitsPerSecond: Math.max(incoming.bitsPerSecond, outgoing.bitsPerSecond),
      datagramsPerSecond: incoming.datagramsPerSecond + outgoing.datagramsPerSecond
    }
  }
}

function factorFor(rival: PathCandidate, current: PathCandidate): number {
  if (isPreferred(rival, current)) return 1 / betterFactor
  return rival.kind > current.kind ? worseKindFactor : betterFactor
}

function resultsSince({ history: { totals }, rttMs }: PathCandidate, start: ProbeTotals): ProbeResults {
  const answered = totals.answered - start.answered
  const lost = Math.max(0, totals.lost - start.lost)
  return {
    roundTripMs: answered === 0 ? (rttMs ?? Infinity) : (totals.sumMs - start.sumMs) / answered,
    loss: probeLoss(lost, answered + lost)
  }
}

function isTunnel({ kind }: PathCandidate): boolean {
  return kind === pathKind.tunnelled
}
