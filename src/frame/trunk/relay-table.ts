/**
 * Routes sealed datagrams that a daemon forwards between two slices. The receiver index in the datagram's header
 * selects the route, so no further header is needed. A trunk has two ends, one per slice. Datagrams are forwarded once
 * both ends were added and each names the other as its peer.
 */

/** Maximum number of ends of one member. A host of a VIOLIN with 50 hosts needs 49. */
export const maxRelayedTrunksPerMember = 256
/** Maximum number of ends of all members together. Each end takes some 200 bytes. */
export const maxRelayedTrunks = 4096
/**
 * Rate limit for the relayed datagrams of one member. The limit protects the processor: most networks carry less than
 * 2 Gb/s.
 */
export const relayedBytesPerSecond: number = 256 * 1024 * 1024
const burstBytes = relayedBytesPerSecond / 8
/** An end expires after this time without a datagram, unless it is added again. */
export const relayedTrunkIdleMs: number = 5 * 60_000
/** An end expires after this time even if datagrams arrive, unless it is added again. */
export const relayedTrunkMs: number = 24 * 3600_000
/** The address of an end changes only after this silence, so that forged datagrams cannot divert a trunk in use. */
const moveAfterMs = 2_000

/** A slice at one end of a relayed trunk. Hosts are numbered; the stream to a host has the host's number. */
export interface RelayEnd {
  /** Receiver index of datagrams to this slice. */
  readonly index: number
  /** Receiver index of datagrams to the slice at the other end. */
  readonly peer: number
  /**
   * Number of the member that added this end. 0: this host added it, and only this host can change its address or
   * stream.
   */
  readonly owner: number
  /** Number of the stream over which datagrams are sent to this slice; 0: they are sent by UDP to its address. */
  stream: number
  /** UDP address of this slice, as a value that `===` compares; port 0: unknown. */
  ip: number | string
  port: number
  /** Time when the last datagram from this slice arrived. */
  heardMs: number
  addedMs: number
  /** Its share of the member's rate. */
  readonly share: Bucket
}

/** Bytes that may be sent now (a token bucket). */
interface Bucket {
  bytes: number
  filledMs: number
}

interface Member {
  ends: number
  readonly bucket: Bucket
}

export class RelayTable {
  readonly #ends = new Map<number, RelayEnd>()
  readonly #members = new Map<number, Member>()
  /** Whether datagrams of other members are forwarded. The addresses of their slices are learned even if not. */
  relays = true

  /** Adds an end, or renews a known one. Returns null if a limit is reached or another member has the index. */
  add(
    end: Pick<RelayEnd, 'index' | 'peer' | 'owner'> & Partial<Pick<RelayEnd, 'stream' | 'ip' | 'port'>>,
    nowMs: number
  ): RelayEnd | null {
    const { index, peer, owner, stream = 0, ip = 0, port = 0 } = end
    const existing = this.#ends.get(index)
    if (existing !== undefined && (existing.owner !== owner || existing.peer !== peer)) return null
    if (existing !== undefined) {
      existing.addedMs = nowMs
      if (owner === 0) Object.assign(existing, { stream, ip, port })
      return existing
    }
    const member = this.#members.get(owner) ?? { ends: 0, bucket: { bytes: burstBytes, filledMs: nowMs } }
    const isFull = member.ends >= maxRelayedTrunksPerMember || this.#ends.size >= maxRelayedTrunks
    if (isFull && owner !== 0) return null
    member.ends++
    this.#members.set(owner, member)
    const share = { bytes: 0, filledMs: nowMs }
    const added = { index, peer, owner, stream, ip, port, heardMs: -Infinity, addedMs: nowMs, share }
    this.#ends.set(index, added)
    return added
  }

  /** Returns the other end of a trunk; null if that end was not added or names a different peer. */
  partnerOf(end: RelayEnd): RelayEnd | null {
    const partner = this.#ends.get(end.peer)
    return partner !== undefined && partner.peer === end.index ? partner : null
  }

  /**
   * Returns the end to which a datagram must be forwarded; null: drop the datagram. `stream` is the stream on which it
   * arrived; 0: it arrived by UDP from `ip` and `port`. Also learns the sender's address from the datagram, for
   * datagrams in the other direction.
   */
  route(
    receiver: number,
    ip: number | string,
    port: number,
    stream: number,
    bytes: number,
    nowMs: number
  ): RelayEnd | null {
    const to = this.#ends.get(receiver)
    const from = to === undefined ? null : this.partnerOf(to)
    if (to === undefined || from === null || !isFrom(from, ip, port, stream, nowMs)) return null
    const isOwn = from.owner === 0
    if (!isOwn && !(this.relays && this.#take(from, bytes, nowMs))) return null
    return to.stream === 0 && to.port === 0 ? null : to
  }

  /** Removes ends that are idle or old. */
  sweep(nowMs: number): void {
    for (const end of this.#ends.values()) {
      const usedMs = Math.max(end.heardMs, end.addedMs)
      if (nowMs - usedMs > relayedTrunkIdleMs || nowMs - end.addedMs > relayedTrunkMs) this.#remove(end)
    }
  }

  #remove(end: RelayEnd): void {
    this.#ends.delete(end.index)
    const member = this.#members.get(end.owner)
    if (member !== undefined && --member.ends === 0) this.#members.delete(end.owner)
  }

  /**
   * Returns whether a datagram is within the rate of its member. While less than half of the burst is left, each trunk
   * gets only an equal share, so that a flood in one VIOLIN leaves the shares of the others.
   */
  #take({ owner, share }: RelayEnd, bytes: number, nowMs: number): boolean {
    const { ends, bucket } = this.#members.get(owner) as Member
    fill(bucket, 1, nowMs)
    fill(share, ends, nowMs)
    if (bucket.bytes < bytes || (share.bytes < bytes && bucket.bytes < burstBytes / 2)) return false
    bucket.bytes -= bytes
    share.bytes = Math.max(0, share.bytes - bytes)
    return true
  }
}

/** Fills the bucket of one of several trunks that share the rate of a member. */
function fill(bucket: Bucket, trunks: number, nowMs: number): void {
  const filled = bucket.bytes + ((nowMs - bucket.filledMs) / 1000) * (relayedBytesPerSecond / trunks)
  bucket.bytes = Math.min(burstBytes / trunks, filled)
  bucket.filledMs = nowMs
}

/** Returns whether an end can be the sender of a datagram, and records the datagram's source as the end's address. */
function isFrom(end: RelayEnd, ip: number | string, port: number, stream: number, nowMs: number): boolean {
  const isKnownSource = end.stream === stream && (stream !== 0 || (end.ip === ip && end.port === port))
  if (!isKnownSource) {
    if (end.owner === 0 || (stream !== 0 && stream !== end.owner)) return false
    const isSilent = (end.stream === 0 && end.port === 0) || nowMs - end.heardMs >= moveAfterMs
    // A datagram on the owner's own stream is authentic. While a slice changes to UDP, its datagrams may arrive on both
    // paths. Accept those on the stream, but keep the new UDP address for replies.
    if (stream !== 0 && !isSilent) return true
    if (end.stream === 0 && !isSilent) return false
    Object.assign(end, { ip, port, stream })
  }
  end.heardMs = nowMs
  return true
}
