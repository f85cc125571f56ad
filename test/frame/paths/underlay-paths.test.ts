import assert from 'node:assert/strict'
import { test } from 'node:test'
import { maxCandidates } from '#frame/paths/candidate-list.ts'
import {
  type PathCandidate,
  maxMissed,
  pathKind,
  probeTimeoutMs,
  relayIp
} from '#frame/paths/path-candidate.ts'
import { backupDelayMs, keepAliveMs, UnderlayPaths, searchMs } from '#frame/paths/underlay-paths.ts'
import { maxAnswerAgeMs } from '#frame/paths/pending-probes.ts'
import { randomNonce } from '#slice/forwarder/crypto/nonce.ts'

const near = { ip: 0x0a000001, port: 1000 }
const far = { ip: 0x0a000002, port: 2000 }
const tunnel = { kind: pathKind.tunnelled, ip: 0x7f000001, port: 4780 }

/** Simulates addresses that answer after a round trip, on a virtual clock. */
class Network {
  readonly paths = new UnderlayPaths(
    () => 0.5,
    randomNonce,
    (after) => this.relays.find((one) => one > after) ?? this.relays[0] ?? null
  )
  /** The other trunks that have a direct path. */
  relays: number[] = []
  readonly rtt = new Map<number, number>()
  /** Ports that do not answer. */
  readonly silent = new Set<number>()
  readonly deadUplinks = new Set<number>()
  readonly #answers: { sentAt: number; at: number; body: Uint8Array }[] = []
  /** End of a stall of all peers: they answer queued probes then. */
  frozenUntil = 0
  /** Whether the first uplink passes more than the tunnel. */
  udpPasses = true
  now = 0
  probes = 0
  backupProbes = 0

  run(untilMs: number): void {
    for (;;) {
      const next = Math.min(this.paths.deadlineMs, ...this.#answers.map((answer) => answer.at))
      if (next > untilMs) break
      this.now = Math.max(this.now, next)
      for (const answer of this.#answers.filter((other) => other.at <= this.now)) {
        this.#answers.splice(this.#answers.indexOf(answer), 1)
        const isLate = answer.at > answer.sentAt + maxAnswerAgeMs
        assert.equal(this.paths.handleAnswer(answer.body, this.now), !isLate)
      }
      this.paths.sendProbes(this.now, (candidate, body) => this.#send(candidate, body))
    }
    this.now = untilMs
  }

  #send(candidate: PathCandidate, body: Uint8Array): void {
    this.probes++
    if (candidate.uplink !== 0) this.backupProbes++
    if (!this.udpPasses && candidate.uplink === 0 && candidate.ip !== tunnel.ip) return
    const rtt = this.rtt.get(candidate.ip as number)
    if (rtt !== undefined && !this.silent.has(candidate.port) && !this.deadUplinks.has(candidate.uplink)) {
      const at = Math.max(this.now, this.frozenUntil) + rtt
      this.#answers.push({ sentAt: this.now, at, body })
    }
  }
}

test('uses the nearest address that answers', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(far.ip, 40)
  network.paths.setAnnounced([far, near], 0)
  network.run(100)
  assert.equal(network.paths.current?.ip, near.ip)
  assert.ok(Math.abs((network.paths.current?.rttMs ?? 0) - 3) < 0.02)
})

test('forgets a silent address that is no longer announced, and keeps one that answers', () => {
  const network = new Network()
  const silent = { ip: 0x0a000003, port: 3000 }
  network.rtt.set(near.ip, 3).set(far.ip, 40)
  network.paths.setAnnounced([near, far, silent], 0)
  network.paths.addPath({ kind: pathKind.relayed, ip: 0x0a000004, port: 4000 }, 0)
  network.run(1_000)
  const ports = (): number[] => network.paths.candidates.map(({ port }) => port)
  network.paths.setAnnounced([near], network.now)
  assert.deepEqual(ports(), [near.port, far.port, 4000])

  network.rtt.delete(far.ip)
  network.run(60_000)
  network.paths.setAnnounced([near], network.now)
  assert.deepEqual(ports(), [near.port, 4000])
})

test('measures round trips longer than the probe interval', () => {
  const network = new Network()
  network.rtt.set(far.ip, 350)
  network.paths.setAnnounced([far], 0)
  network.run(5000)
  assert.ok(Math.abs((network.paths.current?.rttMs ?? 0) - 350) < 1)
})

test('leaves a path that does not answer, and returns to it later', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(far.ip, 40)
  network.paths.setAnnounced([near, far], 0)
  network.run(1000)
  network.rtt.delete(near.ip)
  network.run(1000 + 2 * keepAliveMs + 2 * probeTimeoutMs)
  assert.equal(network.paths.current?.ip, far.ip)
  network.rtt.set(near.ip, 3)
  network.run(60_000)
  assert.equal(network.paths.current?.ip, near.ip)
})

test('probes a spare path at once when it replaces the one in use', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(far.ip, 40)
  network.paths.setAnnounced([near, far], 0)
  network.run(100)
  network.rtt.clear()
  network.run(100 + keepAliveMs + (1 + maxMissed) * probeTimeoutMs)
  assert.equal(network.paths.current, null)
})

test('without answers, probes without end at a limited rate', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3)
  network.paths.setAnnounced([near], 0)
  network.run(1000)
  network.rtt.clear()
  network.run(1000 + keepAliveMs + maxMissed * 2 * probeTimeoutMs + 100)
  assert.ok(network.paths.current === null)
  const before = network.probes
  network.run(network.now + 3_600_000)
  const count = network.probes - before
  assert.ok(count > 6000 && count < 8000, `${count} probes an hour`)
  network.rtt.set(near.ip, 3)
  network.run(network.now + 600)
  const found: PathCandidate | null = network.paths.current
  assert.equal((found as PathCandidate | null)?.ip, near.ip)
})

test('uses a learned address only after it answered a challenge', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3)
  network.paths.setAnnounced([near], 0)
  network.run(2000)
  network.rtt.delete(near.ip)
  network.paths.noteSource(far.ip, far.port, network.now)
  network.run(network.now + 10)
  assert.equal(network.paths.current?.ip, near.ip)
  network.rtt.set(far.ip, 5)
  network.run(network.now + 2 * probeTimeoutMs + 600)
  assert.equal(network.paths.current?.ip, far.ip)
})

test('ignores unexpected and late answers', () => {
  const network = new Network()
  const bodies: Uint8Array[] = []
  network.paths.setAnnounced([near], 0)
  network.paths.sendProbes(0, (_, body) => bodies.push(body))
  assert.equal(network.paths.handleAnswer(new Uint8Array(8), 1), false)
  assert.equal(network.paths.handleAnswer(new Uint8Array(7), 1), false)
  assert.equal(network.paths.handleAnswer(bodies[0] as Uint8Array, 20_000), false)
  assert.equal(network.paths.current, null)
})

test('an answer counts once, and tells nothing about later probes', () => {
  const network = new Network()
  const bodies: Uint8Array[] = []
  const sendProbes = (nowMs: number): void =>
    network.paths.sendProbes(nowMs, (_, body) => void bodies.push(body))
  network.paths.setAnnounced([near, far], 0)
  for (let nowMs = 0; nowMs < 60_000; nowMs += 100) sendProbes(nowMs)
  const words = bodies.flatMap((body) => [body.subarray(0, 4), body.subarray(4)])
  assert.equal(new Set(words.map((word) => Buffer.from(word).toString('hex'))).size, words.length)
  const last = bodies.at(-1) as Uint8Array
  assert.equal(network.paths.handleAnswer(last, 60_000), true)
  assert.equal(network.paths.handleAnswer(last, 60_000), false)
})

test('datagrams from new addresses neither grow the list nor evict working paths', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3)
  network.paths.setAnnounced([near], 0)
  network.run(1000)
  for (let i = 0; i < 1000; i++) network.paths.noteSource(0x0b000000 + i, 9, network.now)
  assert.ok(network.paths.candidates.length <= maxCandidates)
  network.run(network.now + 5000)
  assert.equal(network.paths.current?.ip, near.ip)
})

test('probes relays only while the direct path is not confirmed', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(relayIp, 2)
  network.paths.addRelay(7, 0)
  network.paths.setAnnounced([near], 0)
  network.run(60_000)
  assert.equal(network.paths.current?.ip, near.ip)
  const before = network.probes
  network.run(120_000)
  assert.ok(network.probes - before < 70, 'only the direct way is kept alive')
  network.rtt.delete(near.ip)
  network.run(120_000 + keepAliveMs + 2 * probeTimeoutMs + 10)
  assert.deepEqual([network.paths.current?.ip, network.paths.current?.port], [relayIp, 7])
  network.run(180_000)
  assert.equal(network.paths.current?.ip, relayIp)
  network.rtt.set(near.ip, 300)
  network.run(180_000 + searchMs + 400)
  assert.equal(network.paths.current?.ip, near.ip, 'however much longer it takes')
})

test('prefers direct paths, then relays, then the tunnel, whatever their round trips', () => {
  const network = new Network()
  const relay = far
  network.rtt.set(tunnel.ip, 1).set(relayIp, 10).set(relay.ip, 100)
  network.paths.addPath(tunnel, 0)
  network.run(1_000)
  assert.equal(network.paths.current?.ip, tunnel.ip)
  network.paths.addRelay(7, network.now)
  network.run(network.now + 5_000)
  assert.equal(network.paths.current?.ip, relayIp)
  // A datagram may arrive by the relay before the daemon names it.
  network.paths.noteSource(relay.ip, relay.port, network.now)
  network.paths.addPath({ kind: pathKind.relayed, ...relay }, network.now)
  network.run(network.now + 5_000)
  assert.equal(network.paths.current?.ip, relay.ip)
  network.rtt.set(near.ip, 300)
  network.paths.addPath({ kind: pathKind.direct, ...near }, network.now)
  network.run(network.now + 500)
  assert.equal(network.paths.current?.ip, near.ip)
  const before = network.probes
  network.run(network.now + 30_000)
  assert.ok(network.probes - before < 40, 'only the direct path is kept alive')
})

test('one lost probe does not switch to a relay', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(relayIp, 2)
  network.paths.addRelay(7, 0)
  network.paths.setAnnounced([near], 0)
  network.run(500)
  network.rtt.delete(near.ip)
  const before = network.probes
  while (network.probes === before) network.run(network.now + 1)
  network.rtt.set(near.ip, 3)
  for (let round = 0; round < 2_000; round++) {
    network.run(network.now + 1)
    assert.equal(network.paths.current?.ip, near.ip)
  }
})

/** Returns a peer whose direct path has just failed, with the relays 7 and 8. */
function cutOff(): Network {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(relayIp, 2)
  network.paths.setAnnounced([near], 0)
  network.paths.addRelay(7, 0)
  network.paths.addRelay(8, 0)
  network.run(500)
  network.rtt.delete(near.ip)
  return network
}

test('leaves the relay right after an outage of the direct path, however short that was', () => {
  for (let outageMs = 2_000; outageMs <= 12_000; outageMs += 250) {
    const network = cutOff()
    network.run(network.now + outageMs)
    assert.equal(network.paths.current?.ip, relayIp)
    network.rtt.set(near.ip, 3)
    network.run(network.now + searchMs + 10)
    assert.equal(network.paths.current?.ip, near.ip, `after an outage of ${outageMs} ms`)
  }
})

test('replaces a relay that stops forwarding', () => {
  const network = cutOff()
  network.run(10_000)
  const first = network.paths.current?.port as number
  network.silent.add(first)
  network.run(25_000)
  assert.equal(network.paths.current?.ip, relayIp)
  assert.notEqual(network.paths.current?.port, first)
})

test('finds the only host that relays among forty, without more probes than for eight', () => {
  const probes = [8, 40].map((count) => {
    const network = new Network()
    network.rtt.set(relayIp, 2)
    network.relays = Array.from({ length: count }, (_, index) => index)
    for (const relay of network.relays) network.paths.addRelay(relay, 0)
    for (const relay of network.relays) network.silent.add(relay)
    network.run(60_000)
    const sent = network.probes
    network.silent.delete(count - 1)
    network.run(72_000)
    assert.equal(network.paths.current?.port, count - 1)
    return sent
  })
  assert.equal(probes[1], probes[0])
})

test('probes other relays at once when the one in use is lost', () => {
  for (let lostMs = 12_000; lostMs <= 24_000; lostMs += 2_000) {
    const network = cutOff()
    network.run(5_000)
    const first = network.paths.current?.port as number
    const second = first === 7 ? 8 : 7
    network.silent.add(second)
    network.run(lostMs)
    network.silent.delete(second)
    network.silent.add(first)
    network.run(lostMs + keepAliveMs + (maxMissed + 1) * probeTimeoutMs)
    assert.equal(network.paths.current?.port, second, `lost after ${lostMs} ms`)
  }
})

test('gives up the path to a stalled peer as soon as any other', () => {
  for (const frozenMs of [1_500, 3_000, 6_000, 9_000]) {
    const network = new Network()
    network.rtt.set(near.ip, 3).set(relayIp, 2)
    network.paths.setAnnounced([near], 0)
    network.paths.addRelay(7, 0)
    network.run(5_000)
    network.frozenUntil = 5_000 + frozenMs
    network.run(network.frozenUntil + 200)
    assert.equal(network.paths.current?.ip, near.ip)
    network.rtt.delete(near.ip)
    network.run(network.now + 4_000)
    assert.equal(network.paths.current?.ip, relayIp, `${frozenMs} ms`)
  }
})

test('uses a backup uplink only while the default route fails', () => {
  const network = new Network()
  const { paths } = network
  network.rtt.set(far.ip, 40)
  paths.setBackupUplinks([7], 0)
  paths.setAnnounced([far], 0)
  network.run(5_000)
  assert.deepEqual(paths.uplinksForAnswer(far.ip, network.now), [0])
  network.deadUplinks.add(0)
  network.run(7_000 + backupDelayMs)
  assert.deepEqual(paths.uplinksForAnswer(far.ip, network.now), [7])
  network.deadUplinks.add(7)
  network.run(14_000)
  assert.deepEqual(paths.uplinksForAnswer(far.ip, network.now), [0, 7])
  network.deadUplinks.clear()
  network.run(25_000)
  assert.equal(paths.current?.uplink, 0)
})

/** Returns a host whose first uplink drops UDP, and whose second uplink reaches the peer directly. */
function withoutUdp(): Network {
  const network = new Network()
  network.rtt.set(far.ip, 40)
  network.udpPasses = false
  network.paths.setBackupUplinks([7], 0)
  network.paths.setAnnounced([far], 0)
  network.run(1_000)
  network.rtt.set(tunnel.ip, 60)
  network.paths.addPath(tunnel, network.now)
  network.run(60_000)
  return network
}

test('a tunnel on the first uplink wins against a direct path on a backup, which is not even probed', () => {
  const network = withoutUdp()
  assert.deepEqual([network.paths.current?.ip, network.backupProbes], [tunnel.ip, 0])
  network.rtt.delete(tunnel.ip)
  network.run(70_000)
  assert.equal(network.paths.current?.uplink, 7)
  network.rtt.set(tunnel.ip, 60)
  network.run(85_000)
  assert.equal(network.paths.current?.ip, tunnel.ip)
})

test('a tunnel whose connection takes a backup does not count as the first uplink', () => {
  const network = withoutUdp()
  network.paths.addPath({ ...tunnel, isOnBackup: true }, network.now)
  network.run(70_000)
  assert.deepEqual([network.paths.current?.ip, network.paths.current?.uplink], [far.ip, 7])
})

test('leaves an address on a backup uplink of the peer for a relay', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(far.ip, 40)
  network.paths.setAnnounced([near], 0)
  network.paths.addPath({ kind: pathKind.relayed, ...far }, 0)
  network.run(5_000)
  network.paths.notePeerUplink(near, true)
  network.run(7_000)
  assert.equal(network.paths.current?.ip, far.ip)
})

test('finds and keeps a path with a round trip of 1.5 s, and probes no backup', () => {
  for (const kind of [pathKind.direct, pathKind.relayed]) {
    const network = new Network()
    network.rtt.set(far.ip, 1_500)
    network.paths.setBackupUplinks([7], 0)
    network.paths.addPath({ kind, ...far }, 0)
    for (let ms = 1_500; ms < 60_000; ms += 50) {
      network.run(ms)
      assert.equal(network.paths.current?.missed, 0)
    }
    assert.deepEqual([network.paths.current?.history.summary.lost, network.backupProbes], [0, 0])
  }
})

/** Returns a network whose trunk uses the nearer of two relays. */
function withTwoRelays(farMs = 40): Network {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(far.ip, farMs)
  for (const { ip, port } of [near, far]) network.paths.addPath({ kind: pathKind.relayed, ip, port }, 0)
  network.run(500)
  assert.equal(network.paths.current?.ip, near.ip)
  return network
}

test('leaves a relay that has become slow', () => {
  const network = withTwoRelays()
  network.rtt.set(near.ip, 300)
  network.run(10_000)
  assert.equal(network.paths.current?.ip, far.ip)
})

test('the history of a path shows loss and queues, but neither distance nor an outage', () => {
  const network = new Network()
  const summary = () => network.paths.current?.history.summary
  const interrupt = (ms: number) => {
    network.silent.add(far.port)
    network.run(network.now + ms)
    network.silent.clear()
    network.run(network.now + 5_000)
  }
  network.rtt.set(far.ip, 600)
  network.paths.setAnnounced([far], 0)
  network.run(60_000)
  interrupt(20_000)
  assert.deepEqual(summary(), { sent: 30, lost: 0, queueMs: 0 })
  interrupt(3_000)
  assert.notEqual(summary()?.lost, 0)
  network.rtt.set(far.ip, 900)
  network.run(network.now + 12_000)
  assert.equal(summary()?.queueMs, 300)
})

test('a full uplink, which delays all relays, changes no relay', () => {
  const network = withTwoRelays()
  network.rtt.set(near.ip, 203).set(far.ip, 240)
  while (network.now < 60_000) {
    network.run(network.now + 100)
    assert.equal(network.paths.current?.ip, near.ip)
  }
})

test('leaves a slow relay for one that had an outage and has recovered', () => {
  const network = withTwoRelays(5)
  network.silent.add(near.port)
  network.run(3_000)
  network.silent.clear()
  network.run(15_000)
  assert.equal(network.paths.current?.ip, far.ip)
  network.rtt.set(far.ip, 350)
  network.run(25_000)
  assert.equal(network.paths.current?.ip, near.ip)
})

test('a peer that uses another relay does not cause a probe with each datagram', () => {
  const network = withTwoRelays()
  network.probes = 0
  while (network.now < 10_000) {
    network.paths.noteSource(far.ip, far.port, network.now)
    network.run(network.now + 10)
  }
  assert.ok(network.probes < 100, `${network.probes} probes`)
})

test('datagrams from a lost address cause few probes, however many they are', () => {
  const network = new Network()
  network.rtt.set(near.ip, 3).set(far.ip, 300)
  network.paths.setAnnounced([near, far], 0)
  network.run(1_000)
  network.rtt.delete(far.ip)
  network.run(60_000)
  network.rtt.set(near.ip, 200)
  const before = network.probes
  while (network.now < 65_000) {
    network.paths.noteSource(far.ip, far.port, network.now)
    network.run(network.now + 1)
  }
  assert.ok(network.probes - before < 50, `${network.probes - before} probes`)
})

test('a round trip that a stall has shortened does not make later ones look queued', () => {
  const network = new Network()
  const { paths } = network
  paths.setAnnounced([far], 0)
  const bodies: Uint8Array[] = []
  paths.sendProbes(0, (_, body) => void bodies.push(body))
  paths.handleAnswer(bodies[0] as Uint8Array, 5, 3)
  network.rtt.set(far.ip, 45)
  network.run(10_000)
  assert.equal(paths.current?.history.summary.queueMs, 0)
})

test('a resting end leaves most probes to its peer, and a busy one leaves none', () => {
  const probesOf = (isResting: boolean, peerProbes: boolean): number => {
    const network = new Network()
    network.rtt.set(near.ip, 1)
    network.paths.setAnnounced([near], 0)
    network.paths.setResting(isResting, 0)
    for (let now = 10_500; now < 1_000_000; now += 20_000) {
      network.run(now)
      if (peerProbes) network.paths.notePeerProbe(near.ip, near.port, now)
    }
    return network.probes
  }
  assert.equal(probesOf(false, true), probesOf(false, false))
  const probes = probesOf(true, true)
  assert.ok(probes > 3 && probes < probesOf(true, false) / 2, `${probes} probes`)
})
