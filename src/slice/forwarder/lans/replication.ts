/**
 * Sends broadcast and multicast frames once to each distant site, and sends received ones on to the neighbours
 * (core/layout/replication.ts). Other frames and hosts are not affected.
 */
import type { HostKey } from '#core/base/ids.ts'
import { silenceTimeoutMs } from '#core/election/settings.ts'
import { dropReason } from '#frame/drops.ts'
import { isGroup, macHigh, maxFrameBytes } from '#frame/ethernet.ts'
import { hasOffload, offloadHeaderBytes } from '#frame/offload.ts'
import type { SiteLink } from './lan-role.ts'
import type { Lan } from './lans.ts'
import {
  type ReplicatedFrame,
  readReplicatedFrame,
  replicatedTag,
  trailerBytes,
  writeTrailer
} from '../base/replicated-frame.ts'
import type { Trunk } from '../trunks/trunk.ts'
import type { Trunks } from '../trunks/trunks.ts'

export class Replication {
  readonly #self: HostKey
  readonly #trunks: Trunks

  constructor(self: HostKey, trunks: Trunks) {
    this.#self = self
    this.#trunks = trunks
  }

  /** Sends the frame at `at` to the distant sites of a vLAN. `source` is numbered as in the fabric. */
  send(lan: Lan, at: number, length: number, source: number): void {
    for (const site of lan.role.sites) {
      const links = site.filter(({ trunk }) => ~trunk.index !== source && lan.fabric.floodsTo(trunk.index))
      const replicator = links.find(({ trunk, isReplicator }) => isReplicator && this.#answers(trunk))
      const others = links.filter((link) => link !== replicator)
      const isLong = length + trailerBytes(others.length) > maxFrameBytes
      if (replicator === undefined || others.length === 0 || isLong)
        for (const { trunk, tag } of links) trunk.send(tag, at, length, source)
      else this.#sendOnce(replicator, others, at, length, source)
    }
  }

  /**
   * Handles a frame that a vSwitch or a replicator sent. Returns its vLAN, the trunk to its vSwitch and its length without
   * the trailer, for the ports of this host; null: the frame is invalid.
   */
  receive(
    from: Trunk,
    at: number,
    length: number,
    lanOf: (vswitch: Trunk, tag: number) => Lan | undefined
  ): { readonly lan: Lan; readonly vswitch: Trunk; readonly length: number } | null {
    const { memory, drops } = this.#trunks.buffers
    const frame = readReplicatedFrame(memory.view, at, length)
    const vswitch = frame === null ? undefined : this.#trunks.find(frame.vswitch)
    if (frame === null || vswitch === undefined || !isGroup(macHigh(memory.bytes, at))) {
      drops.add(dropReason['bad-datagram'])
      return null
    }
    const lan = vswitch.tags.isOwn(frame.tag) ? undefined : lanOf(vswitch, frame.tag)
    if (lan === undefined) {
      drops.add(dropReason['old-term'])
      return null
    }
    // Only hosts that can switch the vLAN may send on the frames of its vSwitch.
    if (from !== vswitch && !lan.eligible.has(from.peer)) {
      drops.add(dropReason['forged-source'])
      return null
    }
    // These frames have no offload, whatever their sender claims.
    memory.bytes.fill(0, at - offloadHeaderBytes, at)
    // Only the vSwitch's own copy is sent on, so no frame can loop.
    if (from === vswitch) this.#sendOn(lan, frame, at, ~from.index)
    return { lan, vswitch, length: frame.length }
  }

  /** A host that is silent for as long as a lost vSwitch gets no frames for others. */
  #answers({ up, lastContactMs }: Trunk): boolean {
    return up && this.#trunks.unstalledMs - lastContactMs < silenceTimeoutMs
  }

  #sendOnce(
    replicator: SiteLink,
    others: readonly SiteLink[],
    at: number,
    length: number,
    source: number
  ): void {
    const { memory, splitter, replicationAt } = this.#trunks.buffers
    const receivers = others.map(({ trunk, tag }) => ({ host: trunk.peer, tag }))
    const start = replicationAt + offloadHeaderBytes
    const send = (from: number, bytes: number): void => {
      memory.bytes.copyWithin(start, from, from + bytes)
      const trailer = writeTrailer(memory.view, start + bytes, this.#self, replicator.tag, receivers)
      replicator.trunk.send(replicatedTag, start, bytes + trailer, source)
    }
    // Other hosts may not take frames with offload.
    if (!hasOffload(memory.bytes, at - offloadHeaderBytes)) return send(at, length)
    splitter.start(at - offloadHeaderBytes, length + offloadHeaderBytes)
    while (splitter.next()) send(splitter.at + offloadHeaderBytes, splitter.length - offloadHeaderBytes)
  }

  /** Sends the frame at `at` to the neighbours in its list. Overwrites the trailer. */
  #sendOn(lan: Lan, frame: ReplicatedFrame, at: number, source: number): void {
    const { view } = this.#trunks.buffers.memory
    for (const { host, tag } of frame.receivers) {
      const trunk = lan.hosts.has(host) ? this.#trunks.find(host) : undefined
      if (trunk === undefined) continue
      const trailer = writeTrailer(view, at + frame.length, frame.vswitch, tag, [])
      trunk.send(replicatedTag, at, frame.length + trailer, source)
    }
  }
}
