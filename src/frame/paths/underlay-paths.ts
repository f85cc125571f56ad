/**
 * Chooses the peer's address for a trunk. Every candidate is probed, and the best one that answers is used. An address
 * that is known only as the source of datagrams is challenged first, because sources can be forged.
 *
 * A probe has a fresh nonce that the peer returns sealed (pending-probes.ts). So an answer proves the address and
 * measures the round trip. Times are those of the stall-compensated clock.
 *
 * Indirect paths ({@link pathKind}) are probed only while no direct path is confirmed. When a direct path answers, it
 * replaces an indirect one. The same holds for backups: the copies of a candidate that leave through further uplinks.
 */
import { PathDelay } from './path-delay.ts'
import { type Nonces, PendingProbes } from './pending-probes.ts'
import { ProbeHistory } from './probe-history.ts'

/** An IPv4 address as a number, or an IPv6 address as a text. */
type Ip = number | string

interface Address {
  readonly ip: Ip
  readonly port: number
}

/** Kinds of paths to a peer, in order of preference: a path is used only if no path of a preferred kind answers. */
export const pathKind = {
  direct: 0,
  /** A member's daemon forwards the datagrams as they are. */
  relayed: 1,
  /** A third host with trunks to both hosts forwards them inside its own datagrams. */
  enclosed: 2,
  /** The daemons of both hosts forward the datagrams over their own connection. */
  tunnelled: 3
} as const
export type PathKind = (typeof pathKind)[keyof typeof pathKind]

/** Maximum number of candidates of one trunk, without backups: announced addresses, sources of datagrams, and relays. */
export const maxCandidates = 24
/** Maximum number of relays ({@link pathKind.enclosed}) among the candidates of one trunk. Others take turns. */
export const maxRelays = 8
/** Pseudo-address of candidates that are relays; no host has it. Their port is the index of the trunk to the relay. */
export const relayIp = 0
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
/** A probe without an answer counts as missed after this time, or after 3 RTT if that is longer. */
export const probeTimeoutMs = 400
/** After this many missed probes in a row, a path is lost. */
export const maxMissed = 3
/** Upper limit of the time after which a probe is missed. */
const maxTimeoutMs = 2_000
/**
 * Missed probes in a row before an indirect path or a backup replaces the current one. A single probe may get lost on a bad
 * network.
 */
const missedForFallback = 2
/** Cost added per step in {@link rankOf}, so that any path of a preferred rank is cheaper. */
const rankCostMs = 1e6
/** Cost of a lossy indirect path, so that a distant relay replaces it. Its share of lost probes adds up to as much again. */
const lossCostMs = 1_000
/**
 * A path counts as lossy above the first smoothed loss, which two missed probes of seven reach. It stays so until it has
 * answered about twenty in a row.
 */
const lossyAbove = 0.18
const soundBelow = 0.01
/** An indirect path is also probed after this many datagrams, with this least pause. So loss shows soon while frames flow. */
const datagramsPerProbe = 4
const busyProbeMs = 100
/** Higher shares of lost traffic count as this one, so that bursts of loss do not decide between two bad relays. */
const maxTrafficLoss = 0.1
/** Time for which a path that is no longer used keeps its share of lost traffic. */
const trafficLossLifeMs = 600_000
/** Another path replaces the one in use only if its cost is lower by this factor and this time. */
const betterFactor = 0.8
const betterMs = 0.5
/** The same time for an indirect path, whose round trip varies with the load of other hosts. */
const betterRelayMs = 20
/**
 * Time for which another relay must stay better, and the pause between its probes meanwhile. The rare probes of a spare
 * relay show neither its own faults nor those of the trunk's ends.
 */
const trialMs = 2_000
const trialPauseMs = 40
/** Delay above its shortest round trip from which the relay in use is slow. */
const queuedMs = 50

export interface PathCandidate extends Address {
  /** Index of the interface through which a backup leaves; 0: the routing table decides. */
  readonly uplink: number
  readonly learned: boolean
  kind: PathKind
  /** Smoothed round trip (RFC 6298's 1/8); null before the first answer. */
  rttMs: number | null
  /** Smoothed deviation from {@link rttMs}. */
  jitterMs: number
  /** Smoothed share of the probes that were missed while the path was reachable. */
  loss: number
  /** Share of the traffic that the peer missed while this path was in use; null: unknown. */
  trafficLoss: { readonly share: number; readonly atMs: number } | null
  readonly history: ProbeHistory
  readonly delay: PathDelay
  /** Whether the peer has answered here and has not missed {@link maxMissed} probes in a row since then. */
  isReachable: boolean
  missed: number
  isLossy: boolean
  /** Probes since the last answer. */
  probesSent: number
  /** Time of the first unanswered probe; NaN: none is pending. */
  sentMs: number
  nextMs: number
}

/** A relay that looks better than the one in use, and since when. */
interface Trial {
  readonly rival: PathCandidate
  readonly sinceMs: number
}

export class UnderlayPaths {
  current: PathCandidate | null = null
  #candidates: PathCandidate[] = []
  /** Includes withdrawn addresses that still answered, so that a later session can remove them. */
  #announced: readonly Address[] = []
  #backupUplinks: readonly number[] = []
  readonly #probes: PendingProbes<PathCandidate>
  readonly #random: () => number
  readonly #relayAfter: (trunk: number) => number | null
  /** Cached, because the worker reads it in every turn; null after a change. */
  #deadlineMs: number | null = null
  #isResting = false
  #isTimed = false
  /** The relay that had the latest turn. */
  #lastRelay = -1
  /** Datagrams that came on the path in use since its last answer. */
  #arrivals = 0
  #trial: Trial | null = null
  /** The latest estimate of {@link notePeerLoss}, and the path that was in use then. */
  #peerLoss: { share: number; path: PathCandidate | null } = { share: Number.NaN, path: null }

  /** `relayAfter` returns the next trunk that could relay now, in a cycle over all of them; null: there is none. */
  constructor(
    random: () => number,
    nonces: Nonces,
    relayAfter: (trunk: number) => number | null = () => null
  ) {
    this.#relayAfter = relayAfter
    this.#random = random
    this.#probes = new PendingProbes(nonces)
  }

  get candidates(): readonly PathCandidate[] {
    return this.#candidates
  }

  get isResting(): boolean {
    return this.#isResting
  }

  /** Probes rarely while no frames flow. At the end of such a rest, probes that were left out are sent at once. */
  setResting(isResting: boolean, nowMs: number): void {
    this.#isResting = isResting
    if (isResting) return
    this.#deadlineMs = null
    for (const candidate of this.#candidates)
      if (candidate.nextMs < Infinity && candidate.nextMs > nowMs + this.#interval(candidate))
        candidate.nextMs = nowMs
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
    this.#backupUplinks = uplinks
    this.#updateBackups(nowMs)
  }

  /**
   * Returns the uplinks for the answer to a probe from an address. Without a confirmed path these are all: two hosts may
   * both have lost their first uplink.
   */
  uplinksForAnswer(ip: Ip): readonly number[] {
    if (!canUseBackup(ip)) return [0]
    return isConfirmed(this.current) ? [this.current.uplink] : [0, ...this.#backupUplinks]
  }

  /**
   * Sets the addresses that the peer announces, and probes all candidates at once. An address that is no longer announced
   * stays a candidate only if it answers.
   */
  setAnnounced(addresses: readonly Address[], nowMs: number): void {
    this.#deadlineMs = null
    const withdrawn = this.#announced.filter((former) => !addresses.some((one) => isSameAddress(one, former)))
    for (const address of withdrawn) if (!this.#answersAt(address)) this.#remove(address)
    this.#announced = [...addresses, ...withdrawn.filter((address) => this.#answersAt(address))]
    for (const address of addresses) this.#add(address.ip, address.port, false, nowMs)
    for (const candidate of this.#candidates) {
      candidate.probesSent = 0
      candidate.nextMs = nowMs
    }
  }

  /** Adds a path that the daemon found. Probes it at once if there is no direct path. */
  addPath(kind: PathKind, ip: Ip, port: number, nowMs: number): void {
    this.#deadlineMs = null
    const candidate = this.#add(ip, port, false, nowMs)
    if (candidate === null) return
    // The candidate may exist already as the source of datagrams, but with the wrong kind.
    for (const one of this.#candidates) if (one.ip === ip && one.port === port) one.kind = kind
    if (this.current !== null && !isIndirect(this.current)) return
    candidate.probesSent = 0
    candidate.nextMs = nowMs
  }

  /** Adds the peer of another trunk as a relay. */
  addRelay(trunk: number, nowMs: number): void {
    this.#deadlineMs = null
    const relays = this.#candidates.filter((candidate) => isEnclosed(candidate) && !candidate.learned)
    if (relays.length < maxRelays) this.#add(relayIp, trunk, false, nowMs)
  }

  /** Records the source of an authentic datagram. */
  noteSource(ip: Ip, port: number, nowMs: number): void {
    const current = this.current
    if (current !== null && current.ip === ip && current.port === port) {
      if (isIndirect(current)) this.#countArrival(current, nowMs)
      return
    }
    this.#deadlineMs = null
    const known = this.#find(ip, port) ?? this.#add(ip, port, true, nowMs)
    if (known !== null && !known.isReachable) this.#probeSoon(known, nowMs)
    // The peer uses another path: check whether the current one still works.
    // Two ends can prefer different relays for good, and each probe would then cause one of the other end.
    const isOtherRelay =
      known !== null && known.isReachable && isIndirect(known) && known.kind === current?.kind
    if (isOtherRelay) this.#countArrival(current, nowMs)
    else if (current !== null) this.#probeSoon(current, nowMs)
  }

  /** Records the peer's estimate of lost traffic (loss-rate.ts). A slow relay with a short queue drops traffic, but few probes. */
  notePeerLoss(share: number, nowMs: number): void {
    const former = this.#peerLoss
    const path = this.current
    if (path === null || share === former.share) return
    this.#peerLoss = { share, path }
    // The estimate falls slowly, so only a rise is evidence against this path and not against the former one.
    const hasRisen = former.path === null || (former.path === path && share > former.share)
    const limit = hasRisen ? maxTrafficLoss : (path.trafficLoss?.share ?? 0)
    path.trafficLoss = { share: Math.min(share, limit), atMs: nowMs }
  }

  /** Time of the next {@link sendProbes}, ms. */
  get deadlineMs(): number {
    return (this.#deadlineMs ??= this.#earliest())
  }

  #earliest(): number {
    let deadline = Infinity
    for (const candidate of this.#candidates) {
      const time = Number.isNaN(candidate.sentMs)
        ? candidate.nextMs
        : Math.min(candidate.sentMs + timeoutOf(candidate), Math.max(candidate.nextMs, candidate.sentMs))
      if (time < deadline) deadline = time
    }
    return deadline
  }

  /** Counts missed probes, chooses the path again, and passes each due probe to `send`. */
  sendProbes(nowMs: number, send: (candidate: PathCandidate, body: Uint8Array) => void): void {
    for (const candidate of this.#candidates) {
      if (nowMs >= candidate.sentMs + timeoutOf(candidate)) this.#miss(candidate, nowMs)
    }
    this.#choose(nowMs)
    if (this.current === null) this.#rotateRelays(nowMs)
    for (const candidate of this.#candidates) {
      if (nowMs < candidate.nextMs) continue
      if (Number.isNaN(candidate.sentMs)) candidate.sentMs = nowMs
      candidate.probesSent++
      candidate.nextMs = nowMs + this.#interval(candidate)
      send(candidate, this.#probes.add(candidate, nowMs))
    }
    this.#deadlineMs = null
  }

  /**
   * Handles the body of an answer; returns false if it answers no pending probe. `stalledAtMs`: when the clock last left
   * out a stall, which can make a round trip look shorter than the path.
   */
  handleAnswer(body: Uint8Array, nowMs: number, stalledAtMs: number = -Infinity): boolean {
    const probe = this.#probes.take(body, nowMs)
    if (probe === null || !this.#candidates.includes(probe.target)) return false
    const { target: candidate, sentMs } = probe
    const sample = nowMs - sentMs
    this.#deadlineMs = null
    // Neither an outage nor a late answer counts as loss.
    const lost = candidate.isReachable && sample < timeoutOf(candidate) ? candidate.missed : 0
    candidate.history.add(sample, lost, nowMs)
    if (sentMs > stalledAtMs) candidate.delay.add(sample)
    // If this round trip is much shorter than the average, the earlier samples were delayed: start a new average.
    const restarts = candidate.rttMs === null || !candidate.isReachable || 2 * sample < candidate.rttMs
    candidate.jitterMs = restarts
      ? 0
      : candidate.jitterMs * 0.75 + Math.abs(sample - (candidate.rttMs as number)) * 0.25
    candidate.rttMs = restarts ? sample : (candidate.rttMs as number) * 0.875 + sample * 0.125
    candidate.loss *= 0.875
    if (candidate.loss < soundBelow) candidate.isLossy = false
    if (candidate === this.current) this.#arrivals = 0
    if (nowMs > (candidate.trafficLoss?.atMs ?? Infinity) + trafficLossLifeMs) candidate.trafficLoss = null
    candidate.isReachable = true
    candidate.missed = 0
    candidate.probesSent = 0
    candidate.sentMs = Number.NaN
    this.#choose(nowMs)
    if (candidate.nextMs < Infinity) candidate.nextMs = nowMs + this.#interval(candidate)
    return true
  }

  /** Gives the next probe of each silent relay to a host that is no candidate. So the rate of probes stays the same. */
  #rotateRelays(nowMs: number): void {
    for (const [index, silent] of this.#candidates.entries()) {
      if (!isEnclosed(silent) || nowMs < silent.nextMs || silent.probesSent <= searchFastProbes) continue
      const port = this.#nextRelay()
      if (port === null) return
      this.#candidates[index] = {
        ...newCandidate({ ...silent, port, learned: false }, 0, silent.nextMs),
        probesSent: silent.probesSent
      }
    }
  }

  #nextRelay(): number | null {
    for (let tries = 0; tries <= maxCandidates; tries++) {
      const relay = this.#relayAfter(this.#lastRelay)
      if (relay === null) return null
      this.#lastRelay = relay
      if (this.#find(relayIp, relay) === null) return relay
    }
    return null
  }

  #countArrival(current: PathCandidate, nowMs: number): void {
    if (++this.#arrivals !== datagramsPerProbe || this.#isResting || !Number.isNaN(current.sentMs)) return
    current.nextMs = Math.min(current.nextMs, nowMs + busyProbeMs)
    this.#deadlineMs = null
  }

  #miss(candidate: PathCandidate, nowMs: number): void {
    candidate.sentMs = Number.NaN
    candidate.missed++
    if (candidate.isReachable) candidate.loss = candidate.loss * 0.875 + 0.125
    if (candidate.loss > lossyAbove) candidate.isLossy = true
    if (candidate.missed >= maxMissed) candidate.isReachable = false
    // Probe the path in use again at once, because frames may be lost until another path is chosen.
    if (candidate === this.current) candidate.nextMs = nowMs
  }

  /**
   * Chooses the best path. The path in use is kept unless another one is clearly cheaper, or unless it misses probes
   * while another one answers.
   */
  #choose(nowMs: number): void {
    let best: PathCandidate | null = null
    for (const candidate of this.#candidates) {
      if (candidate.isReachable && candidate.missed === 0 && cost(candidate) < cost(best)) best = candidate
    }
    const current = this.current
    const trial = this.#trial
    this.#trial = null
    if (current === null || !current.isReachable) {
      this.current = best
    } else if (best !== null && best !== current) {
      if (current.missed >= (rankOf(best) > 0 ? missedForFallback : 1)) this.current = best
      else if (trial !== null && needsTrial(trial.rival, current) && rankOf(best) === rankOf(current))
        this.#continueTrial(trial, nowMs)
      else if (needsTrial(best, current)) this.#continueTrial({ rival: best, sinceMs: nowMs }, nowMs)
      else if (isClearlyCheaper(best, current)) this.current = best
    }
    // A spare path is probed rarely, so its last answer may be old, and its next probe far away.
    if (this.current !== null && this.current !== current) this.current.nextMs = nowMs
    this.#probeFallbacks(nowMs)
  }

  /** Changes to the rival at the end of its trial. A resting trunk tries no relay, so that it stays quiet. */
  #continueTrial(trial: Trial, nowMs: number): void {
    if (this.#isResting) return
    if (nowMs >= trial.sinceMs + trialMs) this.current = trial.rival
    else this.#trial = trial
  }

  /** Returns whether a spare relay gets rapid probes: in its trial, or to clear its former loss while the one in use is slow. */
  #isExamined(spare: PathCandidate): boolean {
    const { current } = this
    // Each probe waits for the former answer. Otherwise a later answer would hide a loss.
    if (current === null || spare === current || spare.probesSent > 0 || this.#isResting) return false
    const isSlow = (current.rttMs ?? 0) > current.history.baseMs + queuedMs
    return spare === this.#trial?.rival || (isSlow && spare.isLossy && isIndirect(spare))
  }

  /** Probes indirect paths and backups, unless a direct path of a preferred rank is confirmed. */
  #probeFallbacks(nowMs: number): void {
    const { current } = this
    const maxRank = isConfirmed(current) ? rankOf(current) : Infinity
    // If the indirect path in use does not answer, probe the other indirect paths sooner.
    const isLost = current !== null && isIndirect(current) && current.missed > 0
    for (const candidate of this.#candidates) {
      if (rankOf(candidate) === 0) continue
      if (rankOf(candidate) > maxRank) pause(candidate)
      else if (candidate.nextMs === Infinity) candidate.nextMs = nowMs
      else if (isLost && candidate !== current)
        candidate.nextMs = Math.min(candidate.nextMs, nowMs + searchFastMs)
      else if (this.#isExamined(candidate))
        candidate.nextMs = Math.min(candidate.nextMs, nowMs + trialPauseMs)
    }
  }

  #probeSoon(candidate: PathCandidate, nowMs: number): void {
    // A second probe would hide the loss of the first. On a slow path, the probes of both ends would also multiply.
    if (Number.isNaN(candidate.sentMs) && candidate.nextMs > nowMs) candidate.nextMs = nowMs
  }

  #interval(candidate: PathCandidate): number {
    // Vary the interval by 5 % in both directions, so that trunks do not all probe at the same time.
    const jitter = 0.95 + this.#random() * 0.1
    const needsSamples = this.#isTimed && candidate === this.current && !candidate.delay.isTrusted
    if (this.#isExamined(candidate) || (needsSamples && candidate.probesSent === 0))
      return trialPauseMs * jitter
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
    if (isIndirect(this.current) && !isIndirect(candidate)) return searchMs * jitter
    return (candidate.isReachable || candidate.probesSent > 3 ? spareMs : searchMs) * jitter
  }

  #find(ip: Ip, port: number): PathCandidate | null {
    return (
      this.#candidates.find(
        (candidate) => candidate.ip === ip && candidate.port === port && candidate.uplink === 0
      ) ?? null
    )
  }

  #add(ip: Ip, port: number, learned: boolean, nowMs: number): PathCandidate | null {
    const known = this.#find(ip, port)
    if (known !== null) return known
    const count = this.#candidates.filter(({ uplink }) => uplink === 0).length
    if (count === maxCandidates && !this.#makeRoom()) return null
    const kind = isEnclosed({ ip }) ? pathKind.enclosed : pathKind.direct
    const candidate = newCandidate({ ip, port, learned, kind }, 0, nowMs)
    this.#candidates.push(candidate)
    this.#updateBackups(nowMs)
    return candidate
  }

  /** Gives each address a backup for each further uplink, and removes other backups. */
  #updateBackups(nowMs: number): void {
    const former = this.#candidates
    this.#deadlineMs = null
    this.#candidates = former.flatMap((one) => {
      if (one.uplink !== 0) return []
      const backups = (canUseBackup(one.ip) ? this.#backupUplinks : []).map(
        (uplink) =>
          former.find((other) => other.uplink === uplink && isSameAddress(one, other)) ??
          newCandidate(one, uplink, nowMs)
      )
      return [one, ...backups]
    })
    if (this.current !== null && !this.#candidates.includes(this.current)) this.current = null
  }

  /** Removes the oldest address that answers through no uplink; learned addresses are removed first. */
  #makeRoom(): boolean {
    const idle = this.#candidates.filter((one) => !this.#answersAt(one))
    const removed = idle.find(({ learned }) => learned) ?? idle[0]
    if (removed === undefined) return false
    this.#remove(removed)
    return true
  }

  /** Returns whether an address is in use, or answers through any uplink. */
  #answersAt(address: Address): boolean {
    return this.#candidates.some(
      (one) => isSameAddress(one, address) && (one.isReachable || one === this.current)
    )
  }

  #remove(address: Address): void {
    this.#candidates = this.#candidates.filter((one) => !isSameAddress(one, address))
  }
}

function newCandidate(
  { ip, port, learned, kind }: Pick<PathCandidate, 'ip' | 'port' | 'learned' | 'kind'>,
  uplink: number,
  nowMs: number
): PathCandidate {
  return {
    ip,
    port,
    uplink,
    learned,
    kind,
    rttMs: null,
    jitterMs: 0,
    loss: 0,
    trafficLoss: null,
    history: new ProbeHistory(),
    delay: new PathDelay(),
    isReachable: false,
    missed: 0,
    isLossy: false,
    probesSent: 0,
    sentMs: Number.NaN,
    nextMs: nowMs
  }
}

function isSameAddress(one: Address, other: Address): boolean {
  return one.ip === other.ip && one.port === other.port
}

/** Returns whether an address is an IPv4 address outside this host. */
function canUseBackup(ip: Ip): boolean {
  return typeof ip === 'number' && ip !== relayIp && ip >>> 24 !== 127
}

/** Returns whether a path is direct and answered its last probe. */
function isConfirmed(path: PathCandidate | null): path is PathCandidate {
  return path !== null && !isIndirect(path) && path.missed === 0
}

/** Returns the position of a path in the order of preference: by its kind, then a backup after the default route. */
function rankOf({ kind, uplink }: PathCandidate): number {
  return 2 * kind + (uplink === 0 ? 0 : 1)
}

function cost(candidate: PathCandidate | null): number {
  if (candidate === null || candidate.rttMs === null) return Infinity
  const loss = (candidate.isLossy ? 1 + candidate.loss : 0) + (candidate.trafficLoss?.share ?? 0)
  const lossMs = isIndirect(candidate) ? loss * lossCostMs : 0
  return candidate.rttMs + lossMs + rankOf(candidate) * rankCostMs
}

/** Leaves the cost of the ranks out of the margin, which no difference between two relays would exceed. */
function isClearlyCheaper(path: PathCandidate, current: PathCandidate): boolean {
  const rankMs = rankOf(current) * rankCostMs
  const marginMs = isIndirect(current) ? betterRelayMs : betterMs
  return cost(path) - rankMs < (cost(current) - rankMs) * betterFactor - marginMs
}

/** Returns whether a relay looks better than the one in use. A lossy one is left without a trial. */
function needsTrial(path: PathCandidate, current: PathCandidate): boolean {
  const isComparable = isIndirect(path) && rankOf(path) === rankOf(current) && !current.isLossy
  return isComparable && path.isReachable && path.missed === 0 && isClearlyCheaper(path, current)
}

/** Returns whether a third host or the daemons forward the datagrams of a path. */
export function isIndirect({ kind }: Pick<PathCandidate, 'kind'>): boolean {
  return kind !== pathKind.direct
}

/** Returns whether an address is the pseudo-address of a relay ({@link relayIp}). */
export function isEnclosed(address: { readonly ip: Ip }): boolean {
  return address.ip === relayIp
}

/**
 * Stops probing an indirect path or a backup, and resets its state, so that earlier answers do not count when it is probed again.
 */
function pause(path: PathCandidate): void {
  path.isReachable = false
  path.missed = path.probesSent = 0
  path.sentMs = Number.NaN
  path.nextMs = Infinity
}

function timeoutOf(candidate: PathCandidate): number {
  return Math.min(maxTimeoutMs, Math.max(probeTimeoutMs, 3 * (candidate.rttMs ?? 0)))
}
