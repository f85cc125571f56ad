/**
 * Chooses the path of a trunk. Every candidate is probed, and the preferred one that answers is used, unless a trial
 * shows that another one delivers more (path-trials.ts). An address that is known only as the source of datagrams is
 * challenged first, because sources can be forged.
 *
 * A probe has a fresh nonce that the peer returns sealed (pending-probes.ts). So an answer proves the address and
 * measures the round trip. Times are those of the stall-compensated clock.
 *
 * Indirect paths are probed only while no direct path works well. Further uplinks are probed only while no path works
 * on the first one.
 */
import type { TrafficCounters } from '../trunk/control.ts'
import { CandidateList, canUseBackup } from './candidate-list.ts'
import {
  type Address,
  backupEnds,
  type Ip,
  isAnswering,
  isEnclosed,
  isIndirect,
  isOwnBackup,
  isPreferred,
  isSameAddress,
  maxMissed,
  type PathCandidate,
  type PathKind,
  pause,
  probeTimeoutMs,
  rankOf,
  recordAnswer,
  timeoutOf
} from './path-candidate.ts'
import { PathTrials, trialPauseMs } from './path-trials.ts'
import { type Nonces, PendingProbes } from './pending-probes.ts'

/** Probe intervals while there is no path: short for the first probes, then longer, without a limit on their number. */
export const searchFastMs = 100
export const searchFastProbes = 10
export const searchMs = 500
/** The longer interval for indirect paths, because other hosts must forward each probe. */
export const relaySearchMs = 2_000
/** Probe intervals of the path in use and of the other paths. */
export const keepAliveMs = 1_000
export const spareMs = 10_000
/** The same while the vLANs rest. A NAT can forget a mapping after 30 s, and a relay its entry after 5 minutes. */
export const restingKeepAliveMs = 20_000
export const restingSpareMs = 240_000
/** Probes of the peer in a row that replace those of a resting end. Only its own probes show that the peer hears it. */
const maxDeferredProbes = 8
/** Least interval between the probes of a check. An answer is overdue when two of them have had none. */
const checkRepeatMs = 100
/** Missed probes in a row before a worse path replaces the current one. A single probe may get lost on a bad network. */
const missedForFallback = 2
/** Time in which the daemons can find a relay or a tunnel on the first uplink, before further uplinks are probed. */
export const backupDelayMs = 2_000

/** A path that the daemon found. */
export interface FoundPath extends Address {
  readonly kind: PathKind
  /** Whether the TCP connection of a tunnel leaves through a further uplink. */
  readonly isOnBackup?: boolean
}

export class UnderlayPaths {
  current: PathCandidate | null = null
  /** Whether this host has had further uplinks, so that the peer must learn which uplink a path takes. */
  namesUplinks = false
  readonly #list: CandidateList
  readonly #trials = new PathTrials()
  readonly #probes: PendingProbes<{ readonly path: PathCandidate; readonly number: number }>
  readonly #random: () => number
  readonly #isRelayOnBackup: (trunk: number) => boolean
  /** Cached, because the worker reads it in every turn; null after a change. */
  #deadlineMs: number | null = null
  #isResting = false
  #deferredProbes = 0
  /** When frames or an answer last arrived on the path in use. */
  #heardMs = -Infinity
  #isChecking = false
  #isTimed = false
  #isInDoubt = false
  /** Time from which further uplinks are probed; Infinity: the first uplink works. */
  #backupsFromMs = Infinity

  /** `relayAfter` returns the next trunk that could relay now, in a cycle over all of them; null: there is none. */
  constructor(
    random: () => number,
    nonces: Nonces,
    relayAfter: (trunk: number) => number | null = () => null,
    isRelayOnBackup: (trunk: number) => boolean = () => false
  ) {
    this.#list = new CandidateList(relayAfter)
    this.#isRelayOnBackup = isRelayOnBackup
    this.#random = random
    this.#probes = new PendingProbes(nonces)
  }

  get candidates(): readonly PathCandidate[] {
    return this.#list.all
  }

  get isResting(): boolean {
    return this.#isResting
  }

  /** The path that is on trial against the one in use. */
  get rival(): PathCandidate | null {
    return this.#trials.rival
  }

  /** Whether a {@link check} waits for its answer. */
  get isChecking(): boolean {
    return this.#isChecking
  }

  /** Whether that answer is late. This is known before a probe counts as missed. */
  get isCheckOverdue(): boolean {
    return (
      this.#isChecking && this.current !== null && (this.current.probesSent > 2 || this.current.missed > 0)
    )
  }

  /** Whether the daemon should look for further paths. */
  get needsSearch(): boolean {
    return this.current === null || rankOf(this.current) > 0 || this.#isInDoubt
  }

  /** Probes rarely while no frames flow. At the end of such a rest, probes that were left out are sent at once. */
  setResting(isResting: boolean, nowMs: number): void {
    this.#isResting = isResting
    if (isResting) return
    this.#deadlineMs = null
    for (const candidate of this.candidates)
      if (candidate.nextMs < Infinity && candidate.nextMs > nowMs + this.#interval(candidate))
        candidate.nextMs = nowMs
  }

  /** Call it for a frame: probes the path in use unless it has delivered something within `silenceMs`. Returns whether it does. */
  check(silenceMs: number, nowMs: number): boolean {
    if (this.current === null || this.#isChecking || nowMs - this.#heardMs < silenceMs) return false
    this.#isChecking = true
    this.current.nextMs = nowMs
    this.#deadlineMs = null
    return true
  }

  /** Handles a probe of the peer. With its answer it keeps the mappings of both NATs, so a resting end defers its own. */
  notePeerProbe(ip: Ip, port: number, nowMs: number): void {
    const { current } = this
    if (!this.#isResting || current?.ip !== ip || current.port !== port || current.probesSent > 0) return
    if (current.nextMs <= nowMs || ++this.#deferredProbes > maxDeferredProbes) return
    current.nextMs = nowMs + 1.1 * restingKeepAliveMs
    this.#deadlineMs = null
  }

  /** From now on, probes each new path rapidly until its delay is known. */
  measureDelay(nowMs: number): void {
    if (this.#isTimed) return
    this.#isTimed = true
    this.#deadlineMs = null
    if (this.current !== null) this.#probeSoon(this.current, nowMs)
  }

  /** Sets the further uplinks of this host, by the indexes of their interfaces. */
  setBackupUplinks(uplinks: readonly number[], nowMs: number): void {
    this.#deadlineMs = null
    this.namesUplinks ||= uplinks.length > 0
    this.#list.setBackupUplinks(uplinks, nowMs)
    if (this.current !== null && !this.candidates.includes(this.current)) this.current = null
  }

  /**
   * Returns the uplinks for the answer to a probe from an address. Without a working path these are all: two hosts may
   * both have lost their first uplink.
   */
  uplinksForAnswer(ip: Ip, nowMs: number): readonly number[] {
    const { current } = this
    if (!canUseBackup(ip) || nowMs < this.#backupsFromMs) return [0]
    return current !== null && isAnswering(current) ? [current.uplink] : [0, ...this.#list.backupUplinks]
  }

  /** Sets the addresses that the peer announces, and probes all candidates at once. */
  setAnnounced(addresses: readonly Address[], nowMs: number): void {
    this.#deadlineMs = null
    this.#list.setAnnounced(addresses, nowMs)
    if (this.current === null) this.#backupsFromMs = nowMs + backupDelayMs
    for (const candidate of this.candidates) {
      // The peer may have restarted with other uplinks.
      candidate.isPeerOnBackup = false
      candidate.probesSent = 0
      candidate.nextMs = nowMs
    }
  }

  /** Adds a path that the daemon found. Probes it at once if the trunk needs another path. */
  addPath({ kind, ip, port, isOnBackup = false }: FoundPath, nowMs: number): void {
    this.#deadlineMs = null
    const candidate = this.#list.add(ip, port, false, nowMs)
    if (candidate === null) return
    // The candidate may exist already as the source of datagrams, but with the wrong kind.
    for (const one of this.candidates) if (isSameAddress(one, candidate)) one.kind = kind
    candidate.isCarriedOnBackup = isOnBackup
    if (!this.needsSearch) return
    candidate.probesSent = 0
    candidate.nextMs = nowMs
  }

  /** Adds the peer of another trunk as a relay. */
  addRelay(trunk: number, nowMs: number): void {
    this.#deadlineMs = null
    this.#list.addRelay(trunk, nowMs)
  }

  /** Records the source of an authentic datagram. `isData`: it carries frames. */
  noteSource(ip: Ip, port: number, nowMs: number, isData: boolean = false): void {
    const current = this.current
    if (isData) this.#trials.notePeerPath(ip, port)
    if (current !== null && current.ip === ip && current.port === port) {
      if (isData) this.#heardMs = nowMs
      return
    }
    this.#deadlineMs = null
    const known = this.#list.add(ip, port, true, nowMs)
    if (known !== null && !known.isReachable) this.#probeSoon(known, nowMs)
    // The peer uses another path: check whether the current one still works. Two ends can differ for a long time.
    const pauseMs = known?.isReachable === true ? searchMs : searchFastMs
    if (current !== null) this.#probeSoon(current, Math.max(nowMs, current.lastProbeMs + pauseMs))
  }

  /** Records whether the peer's datagrams from an address have left through a further uplink. */
  notePeerUplink(source: Address, isBackup: boolean): void {
    for (const one of this.candidates) if (isSameAddress(one, source)) one.isPeerOnBackup = isBackup
  }

  /** Records the counters of the data from the peer. */
  noteIncoming(counters: TrafficCounters, nowMs: number): void {
    this.#trials.incoming.add({ ...counters, atMs: nowMs })
  }

  /** Records the peer's counters of the data from this host. */
  noteOutgoing(counters: TrafficCounters, nowMs: number): void {
    this.#trials.outgoing.add({ ...counters, atMs: nowMs })
  }

  /** Time of the next {@link sendProbes}, ms. */
  get deadlineMs(): number {
    return (this.#deadlineMs ??= this.#earliest())
  }

  #earliest(): number {
    let deadline = Infinity
    for (const candidate of this.candidates) {
      const time = Number.isNaN(candidate.sentMs)
        ? candidate.nextMs
        : Math.min(candidate.sentMs + timeoutOf(candidate), Math.max(candidate.nextMs, candidate.sentMs))
      if (time < deadline) deadline = time
      if (candidate.nextMs === Infinity && isOwnBackup(candidate) && !isAnswering(this.current))
        deadline = Math.min(deadline, this.#backupsFromMs)
    }
    return deadline
  }

  /** Counts missed probes, chooses the path again, and passes each due probe to `send`. */
  sendProbes(nowMs: number, send: (candidate: PathCandidate, body: Uint8Array) => void): void {
    for (const candidate of this.candidates) {
      if (isEnclosed(candidate)) candidate.isCarriedOnBackup = this.#isRelayOnBackup(candidate.port)
      if (nowMs >= candidate.sentMs + timeoutOf(candidate)) this.#miss(candidate, nowMs)
    }
    this.#choose(nowMs)
    if (this.current === null)
      this.#list.rotateRelays(({ nextMs, probesSent }) => nowMs >= nextMs && probesSent > searchFastProbes)
    for (const path of this.candidates) {
      if (nowMs < path.nextMs) continue
      if (Number.isNaN(path.sentMs)) path.sentMs = nowMs
      path.probesSent++
      path.lastProbeMs = nowMs
      path.nextMs = nowMs + this.#interval(path)
      send(path, this.#probes.add({ path, number: path.history.addProbe() }, nowMs))
    }
    this.#deadlineMs = null
  }

  /**
   * Handles the body of an answer; returns false if it answers no pending probe. `stalledAtMs`: when the clock last left
   * out a stall, which can make a round trip look shorter than the path.
   */
  handleAnswer(body: Uint8Array, nowMs: number, stalledAtMs: number = -Infinity): boolean {
    const probe = this.#probes.take(body, nowMs)
    if (probe === null || !this.candidates.includes(probe.target.path)) return false
    const { path, number } = probe.target
    const sample = nowMs - probe.sentMs
    this.#deadlineMs = null
    recordAnswer(path, number, sample, nowMs)
    const isTimed = probe.sentMs > stalledAtMs
    if (isTimed) path.history.addTimed(sample, nowMs)
    // The rapid probes of a trial would soon replace all samples from before a queue.
    if (isTimed && (this.rival === null || !path.delay.isTrusted)) path.delay.add(sample)
    if (path === this.current) {
      this.#deferredProbes = 0
      this.#heardMs = nowMs
      this.#isChecking = false
    }
    this.#choose(nowMs)
    if (path.nextMs < Infinity && !this.#isOnTrial(path)) path.nextMs = nowMs + this.#interval(path)
    return true
  }

  #miss(candidate: PathCandidate, nowMs: number): void {
    candidate.sentMs = Number.NaN
    candidate.missed++
    if (candidate.missed >= maxMissed) candidate.isReachable = false
    // Probe the path in use again at once, because frames may be lost until another path is chosen.
    if (candidate === this.current) candidate.nextMs = nowMs
  }

  #choose(nowMs: number): void {
    const former = this.current
    // A resting trunk has no trials, so that it stays quiet.
    if (this.#isResting) this.#trials.stop()
    const current = (this.current = this.#nextPath(nowMs))
    if (current !== former || current === null) {
      this.#trials.reset(nowMs)
      this.#isChecking = false
      // A spare path is probed rarely, so its last answer may be old, and its next probe far away.
      if (current !== null) current.nextMs = nowMs
    }
    this.#isInDoubt = this.#trials.isInDoubt(nowMs)
    const isFirstWorking = current !== null && isAnswering(current) && !isOwnBackup(current)
    this.#backupsFromMs = isFirstWorking ? Infinity : Math.min(this.#backupsFromMs, nowMs + backupDelayMs)
    for (const candidate of this.candidates) this.#schedule(candidate, nowMs)
  }

  /** Keeps the path in use unless it misses probes while another one answers, or another one is preferred or wins a trial. */
  #nextPath(nowMs: number): PathCandidate | null {
    const { current } = this
    const answering = this.candidates
      .filter(isAnswering)
      .toSorted((a, b) => rankOf(a) - rankOf(b) || (a.rttMs ?? 0) - (b.rttMs ?? 0))
    const [best = null] = answering
    if (current === null || !current.isReachable) return best
    if (best === null) return current
    if (backupEnds(best) < backupEnds(current)) return best
    const sound = answering.find((one) => !this.#trials.isSuspect(one, nowMs))
    if (sound !== undefined && current.missed >= (rankOf(sound) > 0 ? missedForFallback : 1)) return sound
    if (current.missed >= missedForFallback) return best
    if (sound !== undefined && isPreferred(sound, current)) return sound
    return this.#isResting ? current : this.#trials.choose(current, this.candidates, nowMs)
  }

  /** Pauses the probes of a path that is not needed, and resumes or hastens those of the others. */
  #schedule(path: PathCandidate, nowMs: number): void {
    const { current } = this
    // If the indirect path in use does not answer, probe the other indirect paths sooner.
    const isLost = current !== null && isIndirect(current) && current.missed > 0
    if (!this.#isNeeded(path, nowMs)) pause(path)
    else if (path.nextMs === Infinity) path.nextMs = nowMs
    else if (this.#isOnTrial(path)) path.nextMs = Math.min(path.nextMs, nowMs + trialPauseMs)
    else if (isLost && path !== current && rankOf(path) > 0)
      path.nextMs = Math.min(path.nextMs, nowMs + searchFastMs)
  }

  #isNeeded(path: PathCandidate, nowMs: number): boolean {
    const { current } = this
    if (path === current) return true
    if (isOwnBackup(path) && nowMs < this.#backupsFromMs) return false
    if (current === null || !isAnswering(current) || rankOf(path) <= rankOf(current)) return true
    return backupEnds(path) === backupEnds(current) && (isIndirect(current) || this.#isInDoubt)
  }

  #isOnTrial(path: PathCandidate): boolean {
    return this.rival !== null && (path === this.rival || path === this.current)
  }

  #probeSoon(candidate: PathCandidate, atMs: number): void {
    // On a slow path, the probes of both ends would multiply if they did not wait for the former answer.
    if (Number.isNaN(candidate.sentMs) && candidate.nextMs > atMs) candidate.nextMs = atMs
  }

  #interval(candidate: PathCandidate): number {
    // Vary the interval by 5 % in both directions, so that trunks do not all probe at the same time.
    const jitter = 0.95 + this.#random() * 0.1
    const needsSamples = this.#isTimed && candidate === this.current && !candidate.delay.isTrusted
    if (candidate === this.rival) return this.#trials.rivalPauseMs * jitter
    if (this.#isOnTrial(candidate) || (needsSamples && candidate.probesSent === 0))
      return trialPauseMs * jitter
    if (this.#isChecking && candidate === this.current && candidate.missed === 0)
      return Math.max(checkRepeatMs, 2 * (candidate.rttMs ?? 0))
    const laterMs = isIndirect(candidate) ? relaySearchMs : searchMs
    // A new address gets all its first probes, which can open a NAT.
    const isKnown = candidate.isReachable || candidate.probesSent > searchFastProbes
    if (this.#isResting && isKnown && (this.current?.missed ?? 0) === 0)
      return (
        (this.current === null || candidate === this.current ? restingKeepAliveMs : restingSpareMs) * jitter
      )
    if (this.current === null)
      return (candidate.probesSent <= searchFastProbes ? searchFastMs : laterMs) * jitter
    if (candidate === this.current) return (candidate.missed > 0 ? probeTimeoutMs : keepAliveMs) * jitter
    if (isIndirect(this.current) && !isIndirect(candidate) && !isAnswering(candidate))
      return searchMs * jitter
    return (candidate.isReachable || candidate.probesSent > 3 ? spareMs : searchMs) * jitter
  }
}
