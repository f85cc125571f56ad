/** Limits of the work and the datagrams that a peer can cause with a datagram. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type ControlItem, controlType, encodeRekey, writeControlItem } from '#frame/trunk/control.ts'
import { datagramType, maxDatagramBytes } from '#frame/trunk/datagram.ts'
import type { TrunkSessionParams } from '#slice/forwarder/base/contract.ts'
import { sealing } from '#slice/forwarder/crypto/datagram-cipher.ts'
import { maxPhaseMs, minPhaseMs, TrunkSession } from '#slice/forwarder/crypto/trunk-session.ts'
import { plaintextAt } from '#slice/forwarder/trunks/trunk-socket.ts'
import { ReceiveBatch, SendBatch } from '#syscalls/sockets/mmsg.ts'
import { agreed, loopback, Nodes } from '../loopback.ts'

const receiveSlots = 32
const slotBytes = 65_536

/** A peer that seals control datagrams of any length, and the datagrams that it gets back. */
class Peer implements Disposable {
  readonly #nodes = new Nodes()
  // The lower id, which may offer keys.
  readonly #self = this.#nodes.add('Attacker')
  readonly #host = this.#nodes.add('Host')
  readonly #session: TrunkSession
  readonly #batch = new SendBatch(this.#self.buffers.memory, this.#self.buffers.arenaAt, 1, 65_507)

  constructor() {
    const [ours, theirs] = agreed(this.#self, this.#host, false) as [TrunkSessionParams, TrunkSessionParams]
    this.#host.trunks.begin(0, 0)
    this.#host.trunks.addSession(theirs)
    this.#host.trunks.begin(minPhaseMs, 0)
    this.#session = new TrunkSession(this.#self.buffers.memory, ours, 0)
    // The first datagram opens the path, after which the host sends probes of its own.
    this.send([{ type: controlType.padding, lan: 0, body: new Uint8Array(0) }])
  }

  /** Sends items in one datagram; returns its length, and the lengths of the datagrams that come back at once. */
  send(items: readonly ControlItem[]): { readonly length: number; readonly replies: readonly number[] } {
    const { memory } = this.#self.buffers
    const datagram = this.#batch.at(this.#batch.acquire())
    let at = plaintextAt(datagram)
    for (const item of items) at = writeControlItem(memory.bytes, memory.view, at, item)
    const length = this.#session.seal(datagramType.control, datagram, at - plaintextAt(datagram))
    sealing.run()
    this.#batch.commit(0, length, loopback, this.#host.socket.port)
    this.#batch.flush(this.#self.socket.fd)
    this.#host.trunks.receive()
    this.#host.trunks.send()
    return { length, replies: this.#receive() }
  }

  #receive(): readonly number[] {
    const { memory, receiveAt } = this.#self.buffers
    const received = new ReceiveBatch(memory, receiveAt, receiveSlots, slotBytes)
    const lengths: number[] = []
    for (let count = received.receive(this.#self.socket.fd); count > 0; count = 0)
      for (let slot = 0; slot < count; slot++)
        for (let left = received.length(slot); left > 0; left -= received.segment(slot))
          lengths.push(Math.min(left, received.segment(slot)))
    return lengths
  }

  [Symbol.dispose](): void {
    this.#session.close()
    this.#nodes[Symbol.dispose]()
  }
}

const probe = { type: controlType.probe, lan: 0, body: new Uint8Array(8).fill(1) }
const offer = (key: number): ControlItem => ({
  type: controlType.rekey,
  lan: 0,
  body: encodeRekey({ phase: 1, answer: false, publicKey: new Uint8Array(32).fill(key) })
})

test('a datagram has at most one reply, which is no longer than the datagram', () => {
  using peer = new Peer()
  for (const items of [
    [probe],
    Array.from({ length: 90 }, () => probe),
    [probe, offer(9), probe, offer(8)]
  ]) {
    const { length, replies } = peer.send(items)
    assert.equal(replies.length, 1)
    assert.ok((replies[0] as number) <= length)
  }
})

test('datagrams above the size of every path are dropped unopened', () => {
  using peer = new Peer()
  const padding = (length: number): ControlItem => ({
    type: controlType.padding,
    lan: 0,
    body: new Uint8Array(length)
  })
  const room = maxDatagramBytes - peer.send([probe, padding(0)]).length
  assert.equal(peer.send([probe, padding(room)]).replies.length, 1)
  for (const length of [room + 1, 9_000, 60_000])
    assert.deepEqual(peer.send([probe, padding(length)]).replies, [])
})

test('a session whose keys are not replaced ends, and a new one is requested', () => {
  using nodes = new Nodes()
  const host = nodes.add('Host')
  const silent = nodes.add('Silent')
  nodes.connect(host, silent, true)
  nodes.run(100)
  for (const [nowMs, sessions] of [
    [maxPhaseMs - 1, 1],
    [maxPhaseMs + 100, 0]
  ] as const) {
    host.wanted.length = 0
    host.trunks.begin(nowMs, 0)
    host.trunks.tick()
    assert.equal(host.trunks.reports().length, sessions)
  }
  assert.deepEqual(host.wanted, [silent.key])
})

test('a session that its daemon ends sends no further datagram', () => {
  using nodes = new Nodes()
  const host = nodes.add('Host')
  const peer = nodes.add('Peer')
  nodes.connect(host, peer, true)
  nodes.run(100)
  host.trunks.renew(peer.key, 0)
  assert.deepEqual([host.trunks.reports(), host.wanted], [[], [peer.key]])
  const received = (): number | undefined => peer.trunks.reports()[0]?.rejected
  const before = received()
  host.send(peer, new Uint8Array(60))
  host.trunks.send()
  peer.trunks.receive()
  assert.deepEqual([peer.frames, peer.unopened, received()], [[], 0, before])
})
