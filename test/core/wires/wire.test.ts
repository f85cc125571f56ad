/** The hosts of a wire on a network that loses, repeats and reorders their messages. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostKey, Instant, Mac } from '#core/base/ids.ts'
import type { Port } from '#core/election/ports.ts'
import type { Tag } from '#core/election/types.ts'
import { decodeWireMessage, encodeWireMessage } from '#core/wires/message.ts'
import { listenMs, Wire } from '#core/wires/wire.ts'

const hosts = [1, 2, 3].map((number) => `${number}`.padStart(16, '0')) as [HostKey, HostKey, HostKey]
const [one, two, three] = hosts
const left = '02:00:00:00:00:01' as Mac
const right = '02:00:00:00:00:02' as Mac

class Network {
  now = 0 as Instant
  readonly wires = new Map<HostKey, Wire>()
  readonly ports = new Map<HostKey, readonly Port[]>()
  readonly inFlight: { from: HostKey; to: HostKey; bytes: Uint8Array }[] = []
  readonly cut = new Set<string>()
  readonly #closed: (readonly [HostKey, Mac])[] = []
  readonly #owners
  #starts = 0

  constructor(rightHosts: readonly HostKey[] = hosts) {
    this.#owners = new Map([
      [left, { hosts, maxClaim: 99 }],
      [right, { hosts: rightHosts, maxClaim: 99 }]
    ])
    for (const host of hosts) this.start(host)
  }

  /** Starts the slice of a host anew. Messages of its former sessions are lost. */
  start(self: HostKey): void {
    const start = ++this.#starts
    const wire = new Wire(
      {
        self,
        random: () => (start * 0.618) % 1,
        tags: { allocate: () => start as Tag, release: () => undefined },
        send: (to, message) => this.inFlight.push({ from: self, to, bytes: encodeWireMessage(message) }),
        closePort: ({ mac }) => this.#closed.push([self, mac])
      },
      this.now
    )
    this.inFlight.push(...this.inFlight.splice(0).filter(({ from, to }) => from !== self && to !== self))
    this.wires.set(self, wire)
    this.ports.set(self, [])
    wire.configure(hosts, this.#owners, this.now)
    for (const [host, other] of this.wires) {
      other.trunkChanged(self, true, this.now)
      wire.trunkChanged(host, true, this.now)
    }
  }

  /** Opens a port, or closes it with null. */
  set(host: HostKey, mac: Mac, claim: number | null): void {
    const others = this.ports.get(host)!.filter((port) => port.mac !== mac)
    this.ports.set(host, claim === null ? others : [...others, { mac, claim }])
    this.wires.get(host)!.setPorts(this.ports.get(host)!, this.now)
    this.#closePorts()
  }

  deliver({ from, to, bytes }: Network['inFlight'][number]): void {
    if (this.cut.has([from, to].toSorted().join())) return
    this.wires.get(to)!.receive(from, decodeWireMessage(bytes)!, this.now)
    this.#closePorts()
  }

  /** Runs for some seconds without faults. */
  settle(): void {
    for (let step = 0; step < 120; step++) {
      this.now = (this.now + 100) as Instant
      for (const wire of this.wires.values()) if (wire.deadline <= this.now) wire.tick(this.now)
      for (const message of this.inFlight.splice(0)) this.deliver(message)
    }
  }

  farEndOf(host: HostKey): HostKey | null {
    return this.wires.get(host)!.farEnd?.host ?? null
  }

  #closePorts(): void {
    for (const [host, mac] of this.#closed.splice(0)) this.set(host, mac, null)
  }
}

test('after any faults, the highest claims find each other, all others are closed, and the wire is silent', async () => {
  const host = fc.constantFrom(...hosts)
  const steps = fc.array(
    fc.oneof(
      fc.record({ kind: fc.constant('open'), host, mac: fc.constantFrom(left, right) }),
      fc.record({ kind: fc.constant('restart'), host }),
      fc.record({ kind: fc.constantFrom('lose', 'deliver', 'repeat'), index: fc.nat() })
    ),
    { maxLength: 60, size: 'max' }
  )
  await fc.assert(
    fc.property(steps, host, host, (all, leftHost, rightHost) => {
      const network = new Network()
      let claim = 0
      for (const step of all) {
        if (step.kind === 'open') network.set(step.host, step.mac, ++claim)
        else if (step.kind === 'restart') network.start(step.host)
        else if (network.inFlight.length > 0) {
          const index = step.index % network.inFlight.length
          const message = network.inFlight[index]!
          if (step.kind !== 'repeat') network.inFlight.splice(index, 1)
          if (step.kind !== 'lose') network.deliver(message)
        }
      }
      network.set(leftHost, left, 99)
      network.set(rightHost, right, 99)
      network.settle()
      const farEnds = leftHost === rightHost ? {} : { [leftHost]: rightHost, [rightHost]: leftHost }
      for (const each of hosts) assert.equal(network.farEndOf(each), farEnds[each] ?? null)
      assert.equal([...network.ports.values()].flat().length, 2)
      assert.deepEqual(network.inFlight, [])
      assert.ok([...network.wires.values()].every(({ deadline }) => deadline === Infinity))
    })
  )
})

test('the other end fences a replaced machine whose host does not reach its successor', () => {
  const network = new Network()
  network.set(one, left, 1)
  network.set(three, right, 1)
  network.settle()
  network.cut.add([one, two].join())
  network.set(two, left, 2)
  network.settle()
  assert.equal(network.farEndOf(three), two)
  assert.deepEqual(network.ports.get(one), [])
})

test('a host that the record does not list for an end, or whose claim is too high, does not get it', () => {
  const network = new Network([two])
  network.set(one, left, 1)
  network.set(three, right, 5)
  network.settle()
  assert.equal(network.farEndOf(one), null)
  network.set(two, right, 100)
  network.settle()
  assert.equal(network.farEndOf(one), null)
})

test('a wire is ready when its ends have met, and waits only briefly for a silent host', () => {
  const network = new Network()
  network.set(one, left, 1)
  const wire = network.wires.get(one)!
  wire.tick((listenMs - 1) as Instant)
  assert.equal(wire.isReady, false)
  wire.tick(listenMs as Instant)
  assert.equal(wire.isReady, true)
  network.set(two, right, 1)
  for (const message of network.inFlight.splice(0)) if (message.from !== three) network.deliver(message)
  assert.equal(network.wires.get(two)!.isReady, true)
})

test('only the host of the other end can close a port', () => {
  const network = new Network()
  network.set(one, left, 1)
  network.set(three, right, 1)
  network.settle()
  const reportReplaced = (from: HostKey, ports: readonly Port[]): void => {
    const superseded = [{ mac: left, claim: 2, by: two }]
    const message = { version: 0, acknowledged: null, wantsAnswer: false, tag: 9 as Tag, ports, superseded }
    network.deliver({ from, to: one, bytes: encodeWireMessage(message) })
  }
  reportReplaced(two, [])
  assert.equal(network.ports.get(one)!.length, 1)
  reportReplaced(three, network.ports.get(three)!)
  assert.deepEqual(network.ports.get(one), [])
})
