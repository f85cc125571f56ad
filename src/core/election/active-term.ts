/**
 * State of one term as the active: the tags given to peers, the followers, standby and witnesses, a handover,
 * and rival actives.
 */
import type { HostKey, Instant } from '../base/ids.ts'
import type { ActiveState } from './message.ts'
import { echoMaxAgeMs, maxWitnesses, rivalExpiryMs } from './settings.ts'
import { sameTerm } from './term.ts'
import type { Tag, Tags, Term } from './types.ts'

/** Another host of the vLAN, as the active sees it. */
export interface VswitchPeer {
  readonly host: HostKey
  readonly tag: Tag
  /** The host accepts frames under the tag. Set by {@link ActiveTerm.setAcceptsTag}. */
  acceptsTag: boolean
  /** The host sends its frames to this vSwitch. */
  isFollowing: boolean
  /** When the host last sent its status. */
  answeredAt: Instant
  /** Start of the current period of following without a gap. */
  followingSince: Instant
  /** During a handover: the host accepts the successor's tag too. */
  acceptsSuccessor: boolean
  /** Version of the host's last complete port announcement. */
  portsVersion: number
}

/** Another host that claims to be the active. */
export interface Rival {
  term: Term
  readonly since: Instant
  /** When a message of the rival, or of one of its followers, last arrived. */
  lastSeenAt: Instant
  /** When its own last beat arrived; -Infinity: known only from its followers. */
  lastBeatAt: Instant
  /** Number of followers according to the rival. */
  reportedFollowers: number
  /** Hosts that report following the rival, with the time of the report. */
  readonly followers: Map<HostKey, Instant>
}

/** A handover in progress. */
export interface Handover {
  readonly successor: HostKey
  /** The successor's term, once it has offered one. */
  term: Term | null
  readonly since: Instant
  /** The successor is a rival that won: this host cannot remain the active. */
  readonly forced: boolean
  /** The handover is only an optimisation: it must not cut off any follower. */
  readonly optional: boolean
}

export class ActiveTerm {
  term: Term
  state: ActiveState
  readonly since: Instant
  readonly peers: Map<HostKey, VswitchPeer> = new Map()
  readonly rivals: Map<HostKey, Rival> = new Map()
  standby: HostKey | null = null
  witnesses: readonly HostKey[] = []
  handover: Handover | null = null
  /**
   * Delay before the switch returns to the first candidate. Infinity: this host got the switch by a handover
   * and keeps it.
   */
  returnDelayMs: number = Infinity
  /** The owner has placed the switch here, so it stays however badly its edges hear it. */
  isPinned = false
  /** When this host began to move its followers to the successor. */
  retiringAt: Instant = Infinity as Instant
  /** When the vSwitch lost its last follower; Infinity: it has followers. */
  noFollowersSince: Instant = Infinity as Instant
  /** Until this time, hosts that do not follow yet receive every beat. */
  fastBeatsUntil: Instant
  /** Increases with every change of the downlinks. */
  revision = 0
  readonly #tags: Tags

  constructor(term: Term, state: ActiveState, tags: Tags, now: Instant, fastBeatsUntil: Instant) {
    this.term = term
    this.state = state
    this.#tags = tags
    this.since = now
    this.fastBeatsUntil = fastBeatsUntil
  }

  /** Returns the state of a host. For a new host it allocates a tag and calls `onAdded`. */
  getOrAddPeer(host: HostKey, onAdded: (peer: VswitchPeer) => void): VswitchPeer {
    let peer = this.peers.get(host)
    if (peer === undefined) {
      peer = {
        host,
        tag: this.#tags.allocate(host),
        acceptsTag: false,
        isFollowing: false,
        answeredAt: -Infinity as Instant,
        followingSince: Infinity as Instant,
        acceptsSuccessor: false,
        portsVersion: 0
      }
      this.peers.set(host, peer)
      onAdded(peer)
    }
    return peer
  }

  /** Records that a host reported to follow this vSwitch. */
  recordFollower(peer: VswitchPeer, now: Instant): void {
    if (!peer.isFollowing || now - peer.answeredAt >= echoMaxAgeMs) peer.followingSince = now
    peer.isFollowing = true
    peer.answeredAt = now
    this.setAcceptsTag(peer, true)
  }

  /** Records whether a host accepts frames under its tag. */
  setAcceptsTag(peer: VswitchPeer, accepts: boolean): void {
    if (peer.acceptsTag !== accepts) this.revision++
    peer.acceptsTag = accepts
  }

  /** Removes a host and releases its tag. The caller emits the `retire` effect. */
  removePeer(peer: VswitchPeer): void {
    this.setAcceptsTag(peer, false)
    this.peers.delete(peer.host)
    this.#tags.release(peer.host, peer.tag)
  }

  downlinks(): Map<HostKey, Tag> {
    const downlinks = new Map<HostKey, Tag>()
    for (const peer of this.peers.values()) if (peer.acceptsTag) downlinks.set(peer.host, peer.tag)
    return downlinks
  }

  /** Counts the followers that have answered at or after `since`. */
  countFollowers(since: number): number {
    let count = 0
    for (const peer of this.peers.values()) if (peer.isFollowing && peer.answeredAt >= since) count++
    return count
  }

  getsEveryBeat(host: HostKey): boolean {
    return host === this.standby || this.witnesses.includes(host)
  }

  /**
   * Keeps standby and witnesses while they answer. Fills gaps from the candidates in order, then from other
   * hosts.
   */
  chooseStandby(candidates: readonly HostKey[], now: Instant): void {
    const answers = (host: HostKey): boolean => {
      const peer = this.peers.get(host)
      return peer !== undefined && peer.isFollowing && now - peer.answeredAt < echoMaxAgeMs
    }
    const keep = this.standby !== null && answers(this.standby) && candidates.includes(this.standby)
    // In a new term the candidates' order decides, not who answered first.
    if (!keep || now < this.fastBeatsUntil) {
      this.standby = candidates.find(answers) ?? null
    }
    const remaining = this.witnesses.filter((host) => host !== this.standby && answers(host))
    for (const host of this.peers.keys()) {
      if (remaining.length >= maxWitnesses) break
      if (host !== this.standby && !remaining.includes(host) && answers(host)) remaining.push(host)
    }
    this.witnesses = remaining
  }

  /** Records a sign of another active. */
  recordRival(term: Term, now: Instant): Rival {
    let rival = this.rivals.get(term.host)
    if (rival === undefined) {
      rival = {
        term,
        since: now,
        lastSeenAt: now,
        lastBeatAt: -Infinity as Instant,
        reportedFollowers: 0,
        followers: new Map()
      }
      this.rivals.set(term.host, rival)
    }
    if (!sameTerm(rival.term, term) && term.counter > rival.term.counter) rival.term = term
    rival.lastSeenAt = now
    return rival
  }

  /** Removes rivals without a recent sign. */
  expireRivals(now: Instant): void {
    for (const [host, rival] of this.rivals)
      if (now - rival.lastSeenAt >= rivalExpiryMs) this.rivals.delete(host)
  }
}
