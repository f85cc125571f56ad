/** Hosts with real trunks over sockets on loopback, on a virtual clock. */
import { createHash } from 'node:crypto'
import { hostKeyOf } from '#core/base/derive.ts'
import type { HostId, HostKey, ViolinId } from '#core/base/ids.ts'
import type { TrunkSessionParams } from '#slice/forwarder/base/contract.ts'
import { deriveTrunkSession, createKeyShare } from '#slice/trunks/keys.ts'
import { allocateBuffers, type Buffers } from '#slice/forwarder/base/buffers.ts'
import { Trunks } from '#slice/forwarder/trunks/trunks.ts'
import { TrunkSocket } from '#slice/forwarder/trunks/trunk-socket.ts'
import { close } from '#syscalls/libc.ts'
import { openUdp, type UdpSocket } from '#syscalls/sockets/udp.ts'

const violin = 'ab'.repeat(32) as ViolinId
export const sha256 = (bytes: Uint8Array): Uint8Array => createHash('sha256').update(bytes).digest()
export const loopback = 0x7f00_0001

/** One host's trunks over a socket on loopback. */
export class Node {
  readonly id: HostId
  readonly key: HostKey
  readonly buffers: Buffers = allocateBuffers()
  readonly socket: UdpSocket
  readonly trunks: Trunks
  /** Received frames with their senders. */
  readonly frames: { readonly from: HostKey; readonly bytes: Buffer }[] = []

  constructor(name: string) {
    this.id = `12D3KooW${name}` as HostId
    this.key = hostKeyOf({ sha256 }, this.id)
    this.socket = openUdp(0, 0, loopback)
    this.trunks = new Trunks(
      this.key,
      this.buffers,
      new TrunkSocket(this.socket.fd, this.buffers),
      Math.random,
      {
        frame: (trunk, _tag, at, length) =>
          this.frames.push({
            from: trunk.peer,
            bytes: Buffer.from(this.buffers.memory.bytes.slice(at, at + length))
          }),
        message: () => undefined,
        alive: () => undefined,
        refused: () => undefined,
        changed: () => undefined,
        searchChanged: () => undefined,
        trunkUsed: () => undefined,
        sessionNeeded: (peer) => this.wanted.push(peer),
        answersChanged: () => undefined,
        delayChanged: () => undefined,
        neighboursChanged: () => undefined
      }
    )
  }

  /** Peers with which a new session was requested. */
  readonly wanted: HostKey[] = []

  /** Received datagrams without a session on this host. */
  get unopened(): number {
    const { drops } = this.buffers
    return drops.of('no-session') + drops.of('bad-datagram')
  }

  send(to: Node, frame: Uint8Array): void {
    const { arenaAt, memory } = this.buffers
    memory.bytes.set(frame, arenaAt)
    this.trunks.toPeer(to.key).send(7, arenaAt, frame.length, 0)
  }
}

export class Nodes implements Disposable {
  readonly all: Node[] = []
  #now = 0

  add(name: string): Node {
    const node = new Node(name)
    this.all.push(node)
    return node
  }

  /** Creates two hosts, the first and the last, that use the one between as relay. */
  apart(): [Node, Node, Node] {
    const left = this.add('Left')
    const relay = this.add('Relay')
    const right = this.add('Right')
    this.connect(left, relay, true)
    this.connect(right, relay, true)
    this.connect(left, right, false)
    this.run(1_000)
    return [left, relay, right]
  }

  /** Creates a session; without `reachable` neither host knows the other's address. */
  connect(left: Node, right: Node, reachable: boolean): void {
    const sessions = agreed(left, right, reachable)
    for (const [turn, { trunks }] of [left, right].entries()) {
      trunks.begin(this.#now, 0)
      trunks.addSession(sessions[turn] as TrunkSessionParams)
    }
  }

  /** Advances the time of all hosts. */
  run(ms: number): void {
    for (const until = this.#now + ms; this.#now < until; this.#now += 10) {
      for (const { trunks } of this.all) {
        trunks.begin(this.#now, 0)
        trunks.receive()
        trunks.tick()
        trunks.send()
      }
    }
  }

  relayOf(left: Node, right: Node): HostKey | null | undefined {
    const report = left.trunks.reports().find(({ peer }) => peer === right.key)
    return report?.up === true ? report.relay : undefined
  }

  [Symbol.dispose](): void {
    for (const { trunks, socket } of this.all) {
      trunks.closeAll()
      close(socket.fd)
    }
  }
}

/** Both ends of a session. */
export function agreed(left: Node, right: Node, reachable: boolean): TrunkSessionParams[] {
  const at = (node: Node): { ip: string; port: number }[] =>
    reachable ? [{ ip: '127.0.0.1', port: node.socket.port }] : []
  const ours = createKeyShare(at(left))
  const theirs = createKeyShare(at(right))
  const ends = [
    { self: left, peer: right, own: ours, other: theirs },
    { self: right, peer: left, own: theirs, other: ours }
  ]
  return ends.map(({ self, peer, own, other }) => {
    const parties = { violin, self: self.id, peer: peer.id, peerKey: peer.key, authForMs: 3_600_000 }
    return deriveTrunkSession({ ...parties, own, peerHalf: other.half })
  })
}
