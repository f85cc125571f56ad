/**
 * The shortcuts between the members of a private network. The signed records tie each of their MACs to one host, so these
 * shortcuts need no grant of a vSwitch. Two members exchange tags when their trunk comes up. Each then sends directly while
 * both have the same MACs in their records, and the trunk answers. Only frames cause further messages.
 */
import type { HostKey, Instant, Mac } from '../base/ids.ts'
import type { Tag } from '../election/types.ts'
import { digestOf } from '../shortcuts/shortcuts.ts'
import type { MessageOf } from './message.ts'
import { RequestTimer } from './request-timer.ts'
import { type MembersEnvironment, unreachableMs } from './types.ts'

interface Peer {
  readonly host: HostKey
  macs: readonly Mac[]
  readonly receiveTag: Tag
  sendTag: Tag | null
  /** The latest offer of the peer. */
  offer: MessageOf<'offer'> | null
  readonly request: RequestTimer
  /** When the first frame found the shortcut missing. */
  missedAt: number
}

export class MemberShortcuts {
  readonly #env: MembersEnvironment
  readonly #peers = new Map<HostKey, Peer>()
  #ownMacs: readonly Mac[] = []

  constructor(env: MembersEnvironment) {
    this.#env = env
  }

  /** The hosts to which frames go directly now. */
  get directPeers(): HostKey[] {
    return [...this.#peers.values()].flatMap(({ host, sendTag }) => (sendTag === null ? [] : [host]))
  }

  /** Sets the MACs of each admitted host, this one included. Frames of all other hosts are refused at once. */
  configure(macsByHost: ReadonlyMap<HostKey, readonly Mac[]>, now: Instant): void {
    const env = this.#env
    const ownMacs = macsByHost.get(env.self) ?? []
    const hasNewOwnMacs = ownMacs.join() !== this.#ownMacs.join()
    this.#ownMacs = ownMacs
    for (const { host, receiveTag } of this.#peers.values()) {
      if (macsByHost.has(host)) continue
      this.#peers.delete(host)
      env.setShortcut(host, null)
      env.tags.release(host, receiveTag)
    }
    for (const [host, macs] of macsByHost) {
      if (host === env.self) continue
      const peer = this.#peers.getOrInsertComputed(host, () => this.#newPeer(host))
      if (!hasNewOwnMacs && macs.join() === peer.macs.join()) continue
      peer.macs = macs
      this.#update(peer, true)
      this.#introduce(peer, now)
    }
  }

  /** Handles a frame for a member, whichever way the frame takes. */
  noteFrame(host: HostKey, now: Instant): void {
    const peer = this.#peers.get(host)
    if (peer === undefined) return
    if (peer.sendTag === null) peer.missedAt = Math.min(peer.missedAt, now)
    if (!peer.request.take(now)) return
    if (peer.request.isOverdue(now)) {
      peer.offer = null
      this.#update(peer)
    }
    this.#env.needTrunk(host)
    this.#sendOffer(peer, true)
  }

  /** Returns how a member can be reached: on its shortcut, probably soon, or probably not at all. */
  reachOf(host: HostKey, now: Instant): 'direct' | 'pending' | 'missing' {
    const peer = this.#peers.get(host)
    if (peer === undefined || now - peer.missedAt >= unreachableMs) return 'missing'
    return peer.sendTag === null ? 'pending' : 'direct'
  }

  /** Returns whether frames for a host need the grant of a vSwitch. A host of release 0.6.0 answers probes, but no offer. */
  needsGrant(host: HostKey, now: Instant): boolean {
    const peer = this.#peers.get(host)
    if (peer === undefined) return true
    return peer.offer === null && peer.request.isOverdue(now) && this.#env.isAnswering(host)
  }

  /** Handles that a trunk has gained or lost its path, or its answers. `isFresh`: the peer may have restarted. */
  trunkChanged(host: HostKey, isFresh: boolean, now: Instant): void {
    const peer = this.#peers.get(host)
    if (peer === undefined) return
    if (isFresh) peer.offer = null
    this.#update(peer)
    if (isFresh) this.#introduce(peer, now)
  }

  receiveOffer(from: HostKey, offer: MessageOf<'offer'>, now: Instant): void {
    const peer = this.#peers.get(from)
    if (peer === undefined) return
    peer.offer = offer
    peer.request.noteAnswer(now)
    this.#update(peer)
    if (!offer.isRequest) return
    // The receiver of a one-way flow must keep the trunk, too.
    this.#env.needTrunk(from)
    this.#sendOffer(peer, false)
  }

  #newPeer(host: HostKey): Peer {
    const receiveTag = this.#env.tags.allocate(host)
    const request = new RequestTimer()
    return { host, macs: [], receiveTag, sendTag: null, offer: null, request, missedAt: Infinity }
  }

  /** Exchanges tags before a frame needs them, but opens no trunk for that. */
  #introduce(peer: Peer, now: Instant): void {
    peer.request.reset()
    if (this.#env.isUp(peer.host) && peer.request.take(now)) this.#sendOffer(peer, true)
  }

  #sendOffer({ host, receiveTag, macs }: Peer, isRequest: boolean): void {
    this.#env.send(host, { kind: 'offer', tag: receiveTag, digest: digestOf(this.#ownMacs, macs), isRequest })
  }

  /** Decides the way of frames to the peer. */
  #update(peer: Peer, hasNewMacs: boolean = false): void {
    const { host, macs, offer, receiveTag } = peer
    const works = offer?.digest === digestOf(macs, this.#ownMacs) && this.#env.isAnswering(host)
    const sendTag = works ? offer.tag : null
    if (works) peer.missedAt = Infinity
    if (sendTag === peer.sendTag && !hasNewMacs) return
    peer.sendTag = sendTag
    this.#env.setShortcut(host, { macs, receiveTag, sendTag })
  }
}
