/** Frames that a host sends on to its neighbours, over real trunks: who gets them, and which ones are rejected. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DropCounters } from '#frame/drops.ts'
import { Fabric } from '#frame/fabric.ts'
import type { HostKey } from '#core/base/ids.ts'
import type { Lan } from '#slice/forwarder/lans/lans.ts'
import { replicatedTag, writeTrailer } from '#slice/forwarder/base/replicated-frame.ts'
import { Replication } from '#slice/forwarder/lans/replication.ts'
import { type Node, Nodes } from '../loopback.ts'

const frameBytes = 60

/** A vSwitch and three hosts of a distant site. Only the first of them can switch the vLAN. */
class Site implements Disposable {
  readonly nodes = new Nodes()
  readonly vswitch: Node = this.nodes.add('Vswitch')
  readonly near: readonly [Node, Node, Node] = [
    this.nodes.add('One'),
    this.nodes.add('Two'),
    this.nodes.add('Three')
  ]
  /** Hosts that delivered a frame, and that sent it to them. */
  readonly delivered: string[] = []
  readonly #replication = new Map<Node, Replication>()
  readonly #tags = new Map<Node, number>()
  readonly #lan: Lan

  constructor() {
    const { all } = this.nodes
    for (const [i, left] of all.entries())
      for (const right of all.slice(i + 1)) this.nodes.connect(left, right, true)
    this.nodes.run(1_000)
    for (const node of this.near) this.#tags.set(node, this.vswitch.trunks.toPeer(node.key).tags.allocate())
    const links = this.near.map((node, i) => ({
      trunk: this.vswitch.trunks.toPeer(node.key),
      tag: this.#tags.get(node) as number,
      isReplicator: i === 0
    }))
    const eligible = new Set<HostKey>([this.vswitch.key, this.near[0].key])
    this.#lan = {
      hosts: new Set(all.map(({ key }) => key)),
      eligible,
      role: { sites: [links] },
      fabric: new Fabric(new DropCounters())
    } as unknown as Lan
    for (const node of all) this.#receive(node)
  }

  /** Sends a frame of the vSwitch to the site. `answers`: the first host has answered just before. */
  send(answers: boolean): void {
    const { arenaAt, memory } = this.vswitch.buffers
    memory.bytes.fill(0xff, arenaAt, arenaAt + frameBytes)
    this.vswitch.trunks.toPeer(this.near[0].key).lastContactMs = answers ? Infinity : -Infinity
    this.#replication.get(this.vswitch)?.send(this.#lan, arenaAt, frameBytes, 0)
    this.nodes.run(100)
  }

  /** Sends a frame that claims to come from the vSwitch. `first`: the first byte of its destination. */
  forge(from: Node, to: Node, first: number, others: readonly Node[] = []): void {
    const { arenaAt, memory } = from.buffers
    memory.bytes.fill(first, arenaAt, arenaAt + frameBytes)
    const receivers = others.map((node) => ({ host: node.key, tag: this.#tags.get(node) as number }))
    const tag = this.#tags.get(to) as number
    const trailer = writeTrailer(memory.view, arenaAt + frameBytes, this.vswitch.key, tag, receivers)
    from.trunks.toPeer(to.key).send(replicatedTag, arenaAt, frameBytes + trailer, 0)
    this.nodes.run(100)
  }

  #receive(node: Node): void {
    const replication = new Replication(node.key, node.trunks)
    this.#replication.set(node, replication)
    const nameOf = (key: HostKey): string => this.nodes.all.find((one) => one.key === key)?.id.slice(8) ?? ''
    node.trunks.frame = (from, frameTag, at, length) => {
      if (frameTag === replicatedTag) {
        const frame = replication.receive(from, at, length, (_vswitch, tag) =>
          tag === this.#tags.get(node) ? this.#lan : undefined
        )
        if (frame === null) return
        assert.equal(frame.length, frameBytes)
      }
      this.delivered.push(`${nameOf(from.peer)} to ${nameOf(node.key)}`)
    }
  }

  [Symbol.dispose](): void {
    this.nodes[Symbol.dispose]()
  }
}

test('a vSwitch sends one copy to a site, and a host there sends it on', () => {
  using site = new Site()
  site.send(true)
  assert.deepEqual(site.delivered.toSorted(), ['One to Three', 'One to Two', 'Vswitch to One'])
})

test('each host gets its own copy while the only host that may send frames on is silent', () => {
  using site = new Site()
  site.send(false)
  assert.deepEqual(site.delivered.toSorted(), ['Vswitch to One', 'Vswitch to Three', 'Vswitch to Two'])
})

test('only hosts that can switch the vLAN may send on its frames, and only group frames', () => {
  using site = new Site()
  const [one, two, three] = site.near
  site.forge(two, three, 0xff)
  site.forge(one, three, 0x02)
  assert.deepEqual(site.delivered, [])
  assert.equal(three.buffers.drops.of('forged-source'), 1)
  assert.equal(three.buffers.drops.of('bad-datagram'), 1)
  site.forge(one, three, 0xff)
  assert.deepEqual(site.delivered, ['One to Three'])
})

test('a frame is sent on once', () => {
  using site = new Site()
  const [one, two, three] = site.near
  site.forge(one, two, 0xff, [three])
  assert.deepEqual(site.delivered, ['One to Two'])
})
