/**
 * Lets two edges of a vLAN exchange unicast frames on their own trunk, whichever path it takes. A frame never waits for
 * this: it passes the vSwitch until its shortcut works, and again as soon as that is in doubt. A shorter round trip
 * through the vSwitch does not count, because it shows neither the rate nor the loss of that way.
 *
 * 1. An edge tells the vSwitch to which MACs it sends (`want`).
 * 2. The vSwitch tells both edges which MACs the other one owns (`grant`, grants.ts). A grant has a lease.
 * 3. The edges exchange `hello`s. Each sends directly while its hellos are echoed and both agree on all MACs.
 */
import { fnv1a } from '../base/derive.ts'
import type { HostKey, Instant, Mac } from '../base/ids.ts'
import type { Tag } from '../election/types.ts'
import { Grants } from './grants.ts'
import { type Grant, type Hello, maxShortcutPorts, type ShortcutMessage } from './message.ts'
import {
  echoTimeoutMs,
  helloMs,
  idleMs,
  leaseMs,
  lingerMs,
  renewMs,
  retryMs,
  type ShortcutEnvironment
} from './types.ts'

/** Least interval between two requests for new MACs. */
const wantGapMs = 20

interface Peer {
  macs: readonly Mac[]
  /** Of the own ports and `macs`, as in a hello to the peer and in one from it. */
  ownDigest: number
  peerDigest: number
  grantedAt: number
  usedAt: number
  nextHelloAt: number
  /** The latest hello of the peer, and when this host sent the hello that it echoes. */
  hello: Hello | null
  echoedAt: number
  readonly receiveTag: Tag
  sendTag: Tag | null
}

export class Shortcuts {
  readonly #env: ShortcutEnvironment
  readonly #grants: Grants
  readonly #peers = new Map<HostKey, Peer>()
  #members: ReadonlySet<HostKey> = new Set()
  #ports: readonly Mac[] = []
  #active: HostKey | null = null
  /** Destinations for the next `want`. */
  readonly #wanted = new Set<Mac>()
  #wantedAt = -Infinity
  #wantAt = Infinity
  #renewAt = Infinity

  constructor(env: ShortcutEnvironment) {
    this.#env = env
    this.#grants = new Grants(env)
  }

  /** When {@link tick} is due. */
  get deadline(): number {
    let deadline = Math.min(this.#wantAt, this.#renewAt)
    for (const [host, peer] of this.#peers)
      deadline = Math.min(
        deadline,
        peer.nextHelloAt,
        peer.sendTag === null ? Infinity : this.#trustedUntil(host, peer)
      )
    return deadline
  }

  /** The hosts to which frames go directly now. */
  get directPeers(): HostKey[] {
    return [...this.#peers].flatMap(([host, { sendTag }]) => (sendTag === null ? [] : [host]))
  }

  /** Sets the hosts with which shortcuts are permitted. Those with other hosts end at once. */
  setMembers(members: ReadonlySet<HostKey>): void {
    this.#members = members
    for (const [host, peer] of this.#peers) if (!members.has(host)) this.#remove(host, peer)
  }

  /** Sets the MACs of the open ports of this host. */
  setPorts(macs: readonly Mac[], now: Instant): void {
    this.#ports = macs
    for (const [host, peer] of this.#peers) this.#setMacs(host, peer, peer.macs, now)
  }

  /**
   * Sets the vSwitch that this host follows, which can be itself. A lossy or slow vSwitch often counts as lost (null).
   * As with its tags, its grants are accepted until this host follows another one.
   */
  setActive(active: HostKey | null, now: Instant): void {
    if (active === null && this.#active !== this.#env.self) return
    if (active !== this.#active && this.#peers.size > 0) this.#renewAt = now
    this.#active = active
  }

  /** Sets the MACs that the election has assigned to another host. */
  setOwned(host: HostKey, macs: readonly Mac[], now: Instant): void {
    this.#grants.setMacs(host, macs, this.#active === this.#env.self, now)
  }

  /** Handles that a trunk has lost its path, or has a new session. */
  trunkChanged(host: HostKey, now: Instant): void {
    const peer = this.#peers.get(host)
    if (peer === undefined) return
    peer.hello = null
    this.#update(host, peer, now)
  }

  /** Handles that a port has sent a frame to the vSwitch, for a MAC that no grant contains. */
  noteDetour(mac: Mac, now: Instant): void {
    this.#wantAt = Math.min(this.#wantAt, Math.max(now, this.#wantedAt + wantGapMs))
    this.#wanted.add(mac)
  }

  receive(from: HostKey, message: ShortcutMessage, now: Instant): void {
    if (!this.#members.has(from)) return
    if (message.kind === 'hello') this.#receiveHello(from, message, now)
    else if (message.kind === 'grant' && from === this.#active) this.#receiveGrant(message, now)
    else if (message.kind === 'want' && this.#active === this.#env.self)
      this.#grants.receiveWant(from, message.macs, now)
  }

  tick(now: Instant): void {
    for (const [host, peer] of this.#peers) {
      if (now >= peer.grantedAt + leaseMs + lingerMs) this.#remove(host, peer)
      else this.#update(host, peer, now)
    }
    if (now >= this.#renewAt) this.#renew(now)
    if (now < this.#wantAt) return
    const macs = [...this.#wanted]
    this.#wanted.clear()
    this.#wantAt = Infinity
    this.#wantedAt = now
    if (this.#active === null || this.#active === this.#env.self) return
    while (macs.length > 0)
      this.#env.send(this.#active, { kind: 'want', macs: macs.splice(0, maxShortcutPorts) })
  }

  /** Asks again for each peer to which frames go, sooner while a grant is overdue. One MAC stands for a peer. */
  #renew(now: Instant): void {
    this.#renewAt = this.#peers.size === 0 ? Infinity : now + renewMs
    for (const [host, peer] of this.#peers) {
      if (this.#env.takeUse(host)) peer.usedAt = now
      const [mac] = peer.macs
      if (mac === undefined || now - peer.usedAt >= idleMs) continue
      this.#wanted.add(mac)
      this.#wantAt = now
      if (now - peer.grantedAt > renewMs + retryMs) this.#renewAt = now + retryMs
    }
  }

  #receiveGrant({ host, macs }: Grant, now: Instant): void {
    const env = this.#env
    if (host === env.self || !this.#members.has(host)) return
    // A machine has moved, and the grant without it is late.
    for (const [other, former] of this.#peers) {
      const left = other === host ? former.macs : former.macs.filter((mac) => !macs.includes(mac))
      if (left.length < former.macs.length) this.#setMacs(other, former, left, now)
    }
    let peer = this.#peers.get(host)
    const isNew = peer === undefined
    peer ??= {
      macs: [],
      ownDigest: 0,
      peerDigest: 0,
      grantedAt: now,
      usedAt: now,
      nextHelloAt: now,
      hello: null,
      echoedAt: -Infinity,
      receiveTag: env.tags.allocate(host),
      sendTag: null
    }
    this.#peers.set(host, peer)
    if (isNew) this.#renewAt = now
    peer.grantedAt = now
    env.needTrunk(host)
    if (isNew || digestOf(this.#ports, macs) !== peer.ownDigest) this.#setMacs(host, peer, macs, now)
    else this.#update(host, peer, now)
  }

  #receiveHello(from: HostKey, hello: Hello, now: Instant): void {
    const peer = this.#peers.get(from)
    if (peer === undefined) return
    // A late hello of the same shortcut would undo a withdrawal.
    if (peer.hello?.tag === hello.tag && ((hello.stamp - peer.hello.stamp) | 0) < 0) return
    // The peer waits for this echo before it sends directly.
    if (peer.hello?.tag !== hello.tag || peer.hello.echo === 0) peer.nextHelloAt = now
    peer.hello = hello
    peer.echoedAt = hello.echo === 0 ? -Infinity : now - ((stampOf(now) - hello.echo) >>> 0)
    this.#update(from, peer, now)
  }

  /** A peer learns of each change at once, so that it sends no frame to a port that has left. */
  #setMacs(host: HostKey, peer: Peer, macs: readonly Mac[], now: Instant): void {
    Object.assign(peer, {
      macs,
      ownDigest: digestOf(this.#ports, macs),
      peerDigest: digestOf(macs, this.#ports)
    })
    peer.nextHelloAt = now
    this.#update(host, peer, now, true)
  }

  /** Sends a hello if one is due, and decides the way of frames to the peer. */
  #update(host: HostKey, peer: Peer, now: Instant, hasNewMacs: boolean = false): void {
    const env = this.#env
    const { macs, receiveTag, hello } = peer
    const isGranted = now < peer.grantedAt + leaseMs
    if (now >= peer.nextHelloAt) {
      peer.nextHelloAt = now + helloMs
      const digest = peer.ownDigest
      if (isGranted)
        env.send(host, {
          kind: 'hello',
          tag: receiveTag,
          stamp: stampOf(now),
          echo: hello?.stamp ?? 0,
          digest
        })
    }
    const works = hello?.digest === peer.peerDigest && now < this.#trustedUntil(host, peer)
    const sendTag = works ? hello.tag : null
    if (sendTag === peer.sendTag && !hasNewMacs) return
    peer.sendTag = sendTag
    env.setShortcut(host, { macs, receiveTag, sendTag })
  }

  #trustedUntil(host: HostKey, { grantedAt, echoedAt }: Peer): number {
    return Math.min(grantedAt + leaseMs, echoedAt + echoTimeoutMs + (this.#env.roundTripMs(host) ?? 0))
  }

  #remove(host: HostKey, { receiveTag }: Peer): void {
    this.#peers.delete(host)
    this.#env.setShortcut(host, null)
    this.#env.tags.release(host, receiveTag)
  }
}

function stampOf(now: Instant): number {
  return Math.floor(now) >>> 0 || 1
}

/** FNV-1a of two sets of MACs. It only detects that two hosts differ: each host checks the frames itself. */
export function digestOf(first: readonly Mac[], second: readonly Mac[]): number {
  return fnv1a(`${first.toSorted().join('')} ${second.toSorted().join('')}`)
}
