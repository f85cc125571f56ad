/** The members of a private network with their fabrics, on a network whose messages a test can lose or delay. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostKey, Instant, Mac } from '#core/base/ids.ts'
import type { Tag } from '#core/election/types.ts'
import { Members } from '#core/members/members.ts'
import { decodeMemberMessage, encodeMemberMessage, maxListeners } from '#core/members/message.ts'
import { listenersLeaseMs, renewMs } from '#core/members/types.ts'
import { DropCounters } from '#frame/drops.ts'
import { macNumber } from '#frame/ethernet.ts'
import { Fabric } from '#frame/fabric.ts'
import { MemberTable } from '#frame/member-table.ts'

const keyOf = (host: number): HostKey => host.toString(16).padStart(16, '0') as HostKey
const indexOf = (key: HostKey): number => Number.parseInt(key, 16)
const macOf = (host: number): Mac => `02:00:00:00:00:${host.toString(16).padStart(2, '0')}` as Mac
const group = { mac: '01:00:5e:07:07:07', ip: [239, 7, 7, 7] }
const switchTag = 60_000

function frame(from: string, to: string, ip: readonly number[] = []): Uint8Array {
  const bytes = new Uint8Array(60)
  bytes.set(Uint8Array.fromHex(`${to}${from}0800`.replaceAll(':', '')))
  bytes.set(ip, 30)
  return bytes
}

/** Host 0 is the vSwitch. A trunk has the number of its peer. */
class Network {
  readonly hosts: { members: Members; fabric: Fabric; drops: DropCounters }[] = []
  readonly suspicious: number[] = []
  now = 0 as Instant
  loses: (from: number, to: number, kind: string) => boolean = () => false
  readonly #messages: (() => void)[] = []
  #tags = 0

  constructor(count: number) {
    for (let host = 0; host < count; host++) this.hosts.push(this.start(host))
    for (const host of this.hosts.keys()) this.configure(host)
    this.elect(0, 1)
    for (const { members } of this.hosts) members.ownGroups.set([], this.now)
    this.pass(0)
  }

  start(self: number): Network['hosts'][number] {
    const drops = new DropCounters()
    const fabric = new Fabric(drops)
    const table = new MemberTable({
      frameTo: (trunk) => members.shortcuts.noteFrame(keyOf(trunk), this.now),
      frameToGroup: (one) => members.streams.noteFrame(one, this.now)
    })
    const members: Members = new Members({
      self: keyOf(self),
      tags: { allocate: () => ++this.#tags as Tag, release: () => undefined },
      send: (to, message) => {
        const decoded = decodeMemberMessage(encodeMemberMessage(message)) ?? assert.fail(message.kind)
        if (this.loses(self, indexOf(to), message.kind)) return
        this.#messages.push(() => this.hosts[indexOf(to)]!.members.receive(keyOf(self), decoded, this.now))
      },
      isUp: () => true,
      isAnswering: () => true,
      needTrunk: () => undefined,
      setShortcut: (peer, shortcut) => table.shortcuts.set(indexOf(peer), shortcut),
      setGroups: (host, groups) =>
        groups === null
          ? table.groups.delete(indexOf(host))
          : table.groups.set(indexOf(host), new Set(groups)),
      setListeners: (one, hosts) =>
        hosts === null ? table.listeners.delete(one) : table.listeners.set(one, hosts.map(indexOf)),
      suspectActive: () => this.suspicious.push(self)
    })
    table.ownMacs = new Set([macNumber(macOf(self))])
    fabric.members = table
    fabric.addPort(0, 0x0200, self)
    return { members, fabric, drops }
  }

  /** Gives one host its records. */
  configure(host: number, { revoked = -1, macs = macOf } = {}): void {
    const all = [...this.hosts.keys()]
    const admitted = new Set(all.filter((one) => one !== revoked).map(keyOf))
    const ports = all.map((one) => ({ mac: macs(one), host: keyOf(one) }))
    this.hosts[host]!.members.configure(admitted, ports, this.now)
  }

  elect(active: number, term: number): void {
    const downlinks = [...this.hosts.keys()].flatMap((trunk) =>
      trunk === active ? [] : { trunk, tag: switchTag }
    )
    for (const [host, { members, fabric }] of this.hosts.entries()) {
      if (host === active) fabric.setActive(downlinks)
      else fabric.setEdge({ trunk: active, tag: switchTag })
      members.setView({ active: keyOf(active), term }, this.now)
    }
  }

  listen(host: number, groups: readonly string[] | null): void {
    this.hosts[host]!.members.ownGroups.set(groups?.map(macNumber) ?? null, this.now)
  }

  pass(ms: number): void {
    this.now = (this.now + ms) as Instant
    for (const { members } of this.hosts) members.ownGroups.tick(this.now)
    while (this.#messages.length > 0) this.#messages.shift()?.()
  }

  /** Sends a frame, and lets its messages arrive. Returns the hosts whose lines it reaches, and those whose ports get it. */
  send(from: number, bytes: Uint8Array): { lines: number[]; ports: number[] } {
    const reached = { lines: [] as number[], ports: [] as number[] }
    const follow = (host: number, count: number, isSwitched: boolean): void => {
      const { targets, targetTags } = this.hosts[host]!.fabric
      for (const [index, target] of targets.slice(0, count).entries()) {
        if (target >= 0) reached.ports.push(host)
        else arrive(host, ~target, targetTags[index]!, isSwitched)
      }
    }
    const arrive = (sender: number, host: number, tag: number, isSwitched: boolean): void => {
      const { fabric } = this.hosts[host]!
      reached.lines.push(host)
      if (tag === switchTag) follow(host, fabric.fromTrunk(bytes, 0, sender, this.now, !isSwitched), true)
      else if (fabric.isShortcut(sender, tag))
        follow(host, fabric.fromShortcut(bytes, 0, sender, this.now), true)
    }
    follow(from, this.hosts[from]!.fabric.fromPort(bytes, 0, 0, this.now), from === 0)
    this.pass(0)
    return reached
  }

  unicast(from: number, to: number): { lines: number[]; ports: number[] } {
    return this.send(from, frame(macOf(from), macOf(to)))
  }

  multicast(from: number): number[] {
    return this.send(from, frame(macOf(from), group.mac, group.ip)).lines
  }
}

test('the first frame between two members passes no vSwitch', () => {
  assert.deepEqual(new Network(4).unicast(2, 3), { lines: [3], ports: [3] })
})

test('a shortcut accepts only the MAC that the records give to its peer', () => {
  const { fabric, drops } = new Network(4).hosts[3]!
  for (const source of [macOf(1), macOf(3), '02:00:00:00:99:99']) {
    assert.equal(fabric.fromShortcut(frame(source, macOf(3)), 0, 2, 0), 0)
    assert.equal(fabric.fromShortcut(frame(source, group.mac, group.ip), 0, 2, 0), 0)
  }
  assert.equal(drops.of('forged-source'), 6)
})

test('a revoked member gets nothing through, although it still has its tag', () => {
  const network = new Network(4)
  network.configure(3, { revoked: 2 })
  assert.deepEqual(network.unicast(2, 3), { lines: [3], ports: [] })
})

test('frames pass the vSwitch while two members have different records', () => {
  const network = new Network(4)
  network.configure(3, { macs: (host) => macOf(host === 2 ? 99 : host) })
  network.pass(0)
  assert.ok(network.unicast(2, 3).lines.includes(0))
  network.configure(3)
  network.pass(0)
  assert.deepEqual(network.unicast(2, 3).lines, [3])
})

test('a renewal replaces a tag that the peer has forgotten', () => {
  const network = new Network(4)
  network.loses = () => true
  network.hosts[3] = network.start(3)
  network.configure(3)
  network.loses = () => false
  assert.deepEqual(network.unicast(2, 3).ports, [])
  network.pass(renewMs)
  network.unicast(2, 3)
  assert.deepEqual(network.unicast(2, 3), { lines: [3], ports: [3] })
})

test('the frames of a guest behind a member pass the vSwitch', () => {
  assert.equal(new Network(4).send(2, frame('02:00:00:00:99:99', macOf(3))).lines[0], 0)
})

test('a stream reaches only its listeners, and a new one with its next frame', () => {
  const network = new Network(5)
  assert.deepEqual([network.multicast(4), network.multicast(4)], [[0], []])
  network.listen(2, [group.mac])
  network.listen(3, null)
  network.pass(0)
  assert.deepEqual(network.multicast(4), [2, 3])
  network.listen(2, [])
  network.pass(0)
  assert.deepEqual(network.multicast(4), [3])
})

test('the vSwitch sends the first frame only to listeners, and link-local groups to all', () => {
  const network = new Network(5)
  network.listen(2, [group.mac])
  network.pass(0)
  assert.deepEqual(network.multicast(4), [0, 2])
  const mdns = frame(macOf(4), '01:00:5e:00:00:fb', [224, 0, 0, 251])
  assert.deepEqual(network.send(4, mdns).lines, [0, 1, 2, 3])
})

test('the vSwitch copies a stream that has many listeners', () => {
  const network = new Network(maxListeners + 4)
  for (let host = 3; host < maxListeners + 4; host++) network.listen(host, [group.mac])
  network.pass(0)
  network.multicast(2)
  assert.deepEqual(network.multicast(2).slice(0, 2), [0, 3])
})

test('lost announcements and notifications are repeated', () => {
  const network = new Network(4)
  network.multicast(3)
  network.loses = () => true
  network.listen(2, [group.mac])
  network.loses = (_from, _to, kind) => kind === 'listeners'
  network.pass(1_000)
  assert.deepEqual(network.multicast(3), [])
  network.loses = () => false
  network.pass(renewMs)
  network.multicast(3)
  assert.deepEqual(network.multicast(3), [2])
})

test('after a new session, a member gets all groups until it announces its own again', () => {
  const network = new Network(4)
  network.loses = (from) => from === 2
  network.hosts[0]!.members.trunkChanged(keyOf(2), true, network.now)
  assert.deepEqual(network.multicast(3), [0, 2])
  network.loses = () => false
  network.pass(1_000)
  assert.deepEqual(network.multicast(3), [])
})

test('a sender suspects a silent vSwitch before its listeners expire, and the next vSwitch learns the groups', () => {
  const network = new Network(5)
  network.listen(2, [group.mac])
  network.pass(0)
  network.multicast(4)
  network.loses = (from, to) => from === 0 || to === 0
  while (network.suspicious.length === 0) {
    network.pass(100)
    assert.deepEqual(network.multicast(4), [2])
  }
  assert.ok(network.now < listenersLeaseMs)
  network.loses = () => false
  network.elect(1, 2)
  network.pass(0)
  network.multicast(4)
  network.pass(listenersLeaseMs - 1_000)
  assert.deepEqual(network.multicast(4), [2])
})
