import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { longestGap, macOf, Network, type VirtualHost } from '../../core/election/virtual-network.ts'
import { nonEmpty } from '../../support/non-empty.ts'

/** Time within which the election settles after the last disturbance. */
const settleMs = 5_000
const seeds = fc.integer({ min: 0, max: 0xffffffff })

/** Returns a network whose first candidate has been the active for a while. */
function settledNetwork(hosts: number, seed: number, delayMs = 0.3, loss = 0): Network {
  const network = new Network({ hosts, seed, delayMs, jitterMs: delayMs / 2, loss })
  network.until('one active', 3_000, () => network.settled)
  network.run(2_000 + network.random() * 500)
  return network
}

function onlyActive(network: Network): VirtualHost {
  const [active, ...more] = network.actives
  assert.ok(active !== undefined && more.length === 0, network.describe())
  return active
}

/** Asserts that all hosts agree on one active and reach each other. */
function assertConnected(network: Network): void {
  assert.ok(network.settled, network.describe())
  for (const host of network.living) {
    const frame = network.broadcast(host)
    network.run(500)
    const missed = network.living.filter((other) => other !== host && !frame.reached.has(other))
    assert.deepEqual(
      missed.map((other) => other.index),
      [],
      network.describe()
    )
  }
}

test('a host alone in its vLAN becomes the active at once', () => {
  const network = new Network({ hosts: 1, seed: 1 })
  assert.equal(network.actives.length, 1)
})

test('a single candidate becomes the active at once, and members follow when they start', () => {
  const network = new Network({ hosts: 4, seed: 1, candidates: [2] })
  assert.deepEqual(network.actives, [network.host(2)])
  network.until('all', 1_000, () => network.settled)
  assertConnected(network)
})

test('becomes the active within 1.5 s when the other candidates never start', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 2, max: 12 }), fc.nat(), (seed, hosts, only) => {
      const candidates = hosts <= 8 ? hosts : 3
      const network = new Network({ hosts, seed, started: [only % candidates] })
      network.until('an active', 1_500, () => network.settled)
      assertConnected(network)
    }),
    { numRuns: 40 }
  )
})

test('any one of 60 hosts becomes the active within 14 s when no other starts', () => {
  for (const only of [3, 4, 20, 59]) {
    const network = new Network({ hosts: 60, seed: only, started: [only] })
    network.until('an active', 14_000, () => network.settled)
  }
})

test('hosts that start together agree on the first candidate, with never more than one active', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 2, max: 9 }), (seed, hosts) => {
      const network = new Network({ hosts, seed })
      network.until('one active', 1_500, () => network.settled)
      assert.equal(onlyActive(network).index, 0)
      assert.equal(network.hosts.flatMap((host) => host.terms).length, 1)
      assertConnected(network)
    }),
    { numRuns: 40 }
  )
})

test('a host that joins late follows the active and changes nothing', async () => {
  await fc.assert(
    fc.property(seeds, (seed) => {
      const network = new Network({ hosts: 4, seed, started: [1, 2, 3] })
      network.until('one active', 1_500, () => network.settled)
      const before = onlyActive(network)
      network.run(3_000)
      network.broadcastAll(5, 4_000)
      const from = network.now
      network.start(0)
      network.run(4_500)
      assert.equal(onlyActive(network), before)
      assert.ok(longestGap(network, network.hosts.slice(1), from) <= 5)
      assertConnected(network)
    }),
    { numRuns: 20 }
  )
})

test("fails over within 300 ms, in the median within 125 ms, when the active's process dies", async () => {
  const gaps: number[] = []
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 2, max: 20 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      network.broadcastAll(5, 2_000)
      network.run(200)
      const from = network.now
      network.kill(onlyActive(network).index)
      network.run(2_500)
      gaps.push(longestGap(network, network.living, from))
      assert.ok((gaps.at(-1) as number) <= 300, `${gaps.at(-1)} ms`)
      assertConnected(network)
    }),
    { numRuns: 30 }
  )
  gaps.sort((left, right) => left - right)
  assert.ok((gaps[gaps.length >> 1] as number) <= 125, gaps.join())
})

test('a silent edge of a large vLAN follows a new active with at most eight messages', () => {
  const hosts = 30
  const firstSlow = 10
  const network = new Network({ hosts, seed: 1, candidates: [0, 1, 2] })
  network.until('one active', 3_000, () => network.settled)
  network.run(2_000)
  network.sent.clear()
  network.kill(onlyActive(network).index)
  network.until('the next active', 200, () => network.settled)
  network.run(100)
  const bySender = new Map<string, number>()
  for (const [way, count] of network.sent) {
    const sender = way.split(' ')[1] as string
    bySender.set(sender, (bySender.get(sender) ?? 0) + count)
  }
  // Standby and witnesses, which get every beat, send more.
  const counts = [...bySender.values()].toSorted((a, b) => b - a)
  assert.ok((counts[firstSlow] as number) <= 8, counts.join())
  assertConnected(network)
})

test("a standby that lost the active together with one witness waits for the majority's votes", async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 6, max: 12 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      const active = onlyActive(network)
      const standby = network.hosts.find((host) => host.key === active.view.standby)
      const lost = [standby, network.living.findLast((host) => host !== active && host !== standby)]
      const all = network.hosts.map((host) => host.index)
      network.partition([
        all.filter((index) => lost.every((host) => host?.index !== index)),
        all.filter((index) => index !== active.index)
      ])
      network.run(4_000)
      assert.deepEqual(network.actives, [active], network.describe())
    }),
    { numRuns: 40 }
  )
})

test('fails over within 700 ms when the active is cut off, or within a second without a witness', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 3, max: 12 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      network.broadcastAll(5, 3_000)
      network.run(200)
      const from = network.now
      const cut = onlyActive(network)
      network.partition([network.living.filter((host) => host !== cut).map((host) => host.index)])
      network.run(3_500)
      const rest = network.living.filter((host) => host !== cut)
      const gap = longestGap(network, rest, from)
      assert.ok(gap <= 700, `${gap} ms`)
      assert.equal(rest.filter((host) => host.role.kind === 'active').length, 1)
    }),
    { numRuns: 40 }
  )
  await fc.assert(
    fc.property(seeds, (seed) => {
      const network = settledNetwork(2, seed)
      network.partition([[1]])
      network.until('a takeover', 1_000, () => network.host(1).role.kind === 'active')
    })
  )
})

test('another candidate takes over within a second when active and standby die together', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 3, max: 12 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      const standby = network.hosts.find((host) => host.view.role === 'standby') as VirtualHost
      network.kill(onlyActive(network).index)
      network.kill(standby.index)
      network.until('one active', 1_000, () => network.settled)
      assertConnected(network)
    }),
    { numRuns: 30 }
  )
})

test('a stall of 300 ms or 5 % packet loss causes no failover', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 2, max: 6 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed, 1, 0.05)
      const before = onlyActive(network)
      const { term } = before.view
      for (let round = 0; round < 5; round++) {
        network.stall(Math.floor(network.random() * hosts), 300)
        network.run(1_500)
      }
      assert.equal(onlyActive(network), before)
      assert.equal(before.view.term, term)
    }),
    { numRuns: 30 }
  )
})

test('a stalled active whose successor took over is fenced off and follows it', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 3, max: 6 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      const old = onlyActive(network)
      network.stall(old.index, 2_500)
      network.run(2_400)
      const successor = network.actives.find((host) => host !== old)
      assert.ok(successor !== undefined, network.describe())
      // It sends under tags of the ended term.
      const frames: ReturnType<Network['broadcast']>[] = []
      network.at(network.now + 101, () => frames.push(network.broadcast(old)))
      const roleBefore = old.role
      assert.equal(roleBefore.kind, 'active')
      network.run(settleMs)
      assert.equal(onlyActive(network), successor)
      assertConnected(network)
    }),
    { numRuns: 30 }
  )
})

test('frames under tags of an ended term are rejected', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 3, max: 6 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      const old = onlyActive(network)
      assert.ok(old.role.kind === 'active')
      const given = old.role.downlinks
      network.partition([network.hosts.filter((host) => host !== old).map((host) => host.index)])
      network.run(2_000)
      for (const host of network.hosts) {
        const tag = given.get(host.key)
        if (tag !== undefined) assert.equal(host.acceptedTags.get(old.key)?.has(tag) ?? false, false)
      }
    }),
    { numRuns: 30 }
  )
})

test('each side of a partition elects an active, and one is left within a second of healing', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 4, max: 9 }), fc.nat(), (seed, hosts, cut) => {
      const network = settledNetwork(hosts, seed)
      const indices = network.hosts.map((host) => host.index)
      const at = 1 + (cut % (hosts - 1))
      const sides = [indices.slice(0, at), indices.slice(at)]
      network.partition(sides)
      network.run(4_000)
      for (const side of sides) {
        const actives = side.filter((index) => network.host(index).role.kind === 'active')
        assert.equal(actives.length, 1, network.describe())
      }
      network.heal()
      network.until('one active', 1_000, () => network.settled)
      const [larger] = sides.toSorted((left, right) => right.length - left.length)
      if (sides[0]?.length !== sides[1]?.length) assert.ok(larger?.includes(onlyActive(network).index))
      network.run(2_000)
      assertConnected(network)
    }),
    { numRuns: 40 }
  )
})

test('ignores votes from hosts that have become unreachable', async () => {
  await fc.assert(
    fc.property(seeds, (seed) => {
      const network = new Network({ hosts: 5, seed, candidates: [0, 1, 2] })
      network.until('one active', 3_000, () => network.settled)
      network.run(2_000)
      // The third candidate alone loses the active; all others report that it works.
      network.partition([
        [0, 1, 3, 4],
        [1, 2, 3, 4]
      ])
      network.run(1_000)
      assert.equal(network.host(2).role.kind, 'edge')
      // Most of those others are now unreachable.
      network.partition([
        [0, 1, 3],
        [2, 4]
      ])
      network.run(3_000)
      assert.equal(network.host(2).role.kind, 'active', network.describe())
    }),
    { numRuns: 20 }
  )
})

test('a planned handoff loses and duplicates no frame', async () => {
  await fc.assert(
    fc.property(
      seeds,
      fc.integer({ min: 2, max: 9 }),
      fc.option(fc.nat()),
      fc.constantFrom(0.2, 5, 40),
      (seed, hosts, to, delayMs) => {
        const network = settledNetwork(hosts, seed, delayMs)
        const before = onlyActive(network)
        network.broadcastAll(2, 3_000)
        network.run(100)
        const from = network.now
        const others = network.hosts.filter((host) => host !== before)
        const target = to === null ? null : (others[to % (hosts - 1)] as VirtualHost).index
        network.handoff(target)
        network.until('the new active', 1_500, () => network.actives.some((host) => host !== before))
        network.run(4_000)
        if (target !== null) assert.equal(onlyActive(network).index, target)
        assert.notEqual(onlyActive(network), before)
        const sent = network.frames.filter((frame) => frame.sentAt >= from)
        assert.ok(nonEmpty(sent).every((frame) => frame.reached.size === hosts - 1))
        assertConnected(network)
      }
    ),
    { numRuns: 40 }
  )
})

test('an active that leaves is replaced within a few round trips', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 2, max: 9 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      network.leave(onlyActive(network).index)
      network.until('one active', 100, () => network.settled)
      assertConnected(network)
    }),
    { numRuns: 30 }
  )
})

test('returns the switch to the first candidate about a minute after a failover, without losing a frame', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 3, max: 6 }), (seed, hosts) => {
      const network = settledNetwork(hosts, seed)
      network.kill(0)
      network.run(2_000)
      network.start(0)
      network.run(58_000)
      assert.notEqual(onlyActive(network).index, 0)
      network.broadcastAll(5, 16_000)
      const from = network.now
      network.run(16_000)
      assert.equal(onlyActive(network).index, 0)
      assert.ok(longestGap(network, network.hosts, from) <= 5)
      assertConnected(network)
    }),
    { numRuns: 8 }
  )
})

test('an active that is no longer a candidate loses its followers within a second, also against its will', async () => {
  await fc.assert(
    fc.property(seeds, fc.integer({ min: 2, max: 6 }), fc.boolean(), (seed, hosts, ignores) => {
      const network = settledNetwork(hosts, seed)
      const next = network.host(hosts - 1)
      network.setCandidates([next.index], ignores ? [0] : [])
      network.run(1_000)
      for (const { election } of network.hosts.slice(1)) assert.equal(election?.view.active, next.key)
      if (ignores) return
      network.run(settleMs)
      assert.equal(onlyActive(network), next)
      assertConnected(network)
    }),
    { numRuns: 40 }
  )
})

test('a switch that was moved on request stays there', () => {
  const network = settledNetwork(4, 7)
  network.handoff(2)
  network.run(120_000)
  assert.equal(onlyActive(network).index, 2)
})

test('an unstable first candidate does not get the switch back', () => {
  const network = settledNetwork(4, 8)
  network.kill(0)
  for (let round = 0; round < 6; round++) {
    network.run(2_000)
    network.start(0)
    network.run(40_000)
    assert.notEqual(onlyActive(network).index, 0)
    network.kill(0)
  }
})

test('a handoff to a host that dies keeps the switch in place or moves it on', async () => {
  await fc.assert(
    fc.property(seeds, fc.nat({ max: 400 }), (seed, afterMs) => {
      const network = settledNetwork(5, seed, 10)
      network.handoff(3)
      network.run(afterMs)
      network.kill(3)
      network.run(settleMs)
      assertConnected(network)
    }),
    { numRuns: 40 }
  )
})

test('a restarted host never reuses one of its earlier terms', async () => {
  await fc.assert(
    fc.property(seeds, fc.nat({ max: 1_500 }), fc.integer({ min: 3, max: 5 }), (seed, downMs, hosts) => {
      const network = settledNetwork(hosts, seed)
      for (let round = 0; round < 3; round++) {
        const { index } = onlyActive(network)
        network.kill(index)
        network.run(downMs)
        network.start(index)
        network.run(settleMs)
      }
      const terms = network.hosts.flatMap((host) => host.terms.map((term) => `${term.counter} ${host.index}`))
      assert.equal(new Set(terms).size, terms.length, terms.join())
      assertConnected(network)
    }),
    { numRuns: 30 }
  )
})

test('the active knows the MACs behind every host, including ports added later', () => {
  const network = settledNetwork(4, 3)
  const active = onlyActive(network)
  for (const host of network.hosts) {
    if (host !== active) assert.deepEqual(active.fdb.get(host.key), [macOf(host.index)])
  }
})

test('an active that stalls twice keeps its role although its first beats in between are lost', () => {
  for (const ranMs of [5, 20, 45]) {
    const network = settledNetwork(3, ranMs)
    const { index } = onlyActive(network)
    network.stall(index, 300)
    network.run(299)
    network.partition([[index], network.hosts.map((host) => host.index).filter((other) => other !== index)])
    network.run(2)
    network.heal()
    network.run(ranMs - 1)
    network.stall(index, 300)
    network.run(2_000)
    assert.equal(network.hosts.flatMap((host) => host.terms).length, 1, `${ranMs} ms: ${network.describe()}`)
  }
})

test('standby and witnesses get twenty beats a second, others two, and nobody sends probes', () => {
  const network = settledNetwork(14, 9)
  const active = onlyActive(network)
  network.sent.clear()
  network.run(10_000)
  const beats = network.hosts
    .filter((host) => host !== active)
    .map((host) => network.sent.get(`beat ${active.index} ${host.index}`) ?? 0)
  const fast = beats.filter((count) => count >= 195 && count <= 205)
  const slow = beats.filter((count) => count >= 19 && count <= 21)
  assert.deepEqual([fast.length, slow.length], [9, 4], beats.join())
  assert.ok(Array.from(network.sent.keys()).every((way) => !way.startsWith('probe')))
})

test('an active that yields to a dead rival claims again', () => {
  const network = new Network({ hosts: 2, seed: 0, delayMs: 50, jitterMs: 50 })
  network.broadcastAll(20, 400)
  network.run(275)
  network.stall(0, 10_000)
  network.run(200)
  assert.equal(network.actives.length, 2)
  network.run(1_300)
  network.kill(0)
  network.until('one active', settleMs, () => network.settled)
})

test('equal seeds give equal runs', () => {
  const run = (): string => {
    const network = settledNetwork(5, 77, 3, 0.05)
    network.kill(0)
    network.run(3_000)
    network.start(0)
    network.run(3_000)
    return `${network.random()} ${network.describe()}`
  }
  assert.equal(run(), run())
})

test('after any disturbances one active connects the whole vLAN, and no frame arrives twice', async () => {
  const disturbance = fc.record({
    afterMs: fc.nat({ max: 1_500 }),
    index: fc.nat({ max: 5 }),
    kind: fc.constantFrom('kill', 'start', 'stall', 'partition', 'heal', 'handoff'),
    size: fc.nat({ max: 3_000 })
  })
  await fc.assert(
    fc.property(
      seeds,
      fc.integer({ min: 2, max: 6 }),
      fc.constantFrom(0.2, 5, 50),
      fc.constantFrom(0, 0.05),
      fc.array(disturbance, { maxLength: 12 }),
      (seed, hosts, delayMs, loss, disturbances) => {
        const network = new Network({ hosts, seed, delayMs, jitterMs: delayMs, loss })
        network.broadcastAll(20, 12_000)
        for (const { afterMs, index, kind, size } of disturbances) {
          network.run(afterMs)
          const at = index % hosts
          if (kind === 'kill' && network.living.length > 1) network.kill(at)
          if (kind === 'start' && !network.host(at).alive) network.start(at)
          if (kind === 'stall') network.stall(at, size)
          if (kind === 'handoff') network.handoff(at)
          if (kind === 'heal') network.heal()
          if (kind === 'partition') {
            const indices = network.hosts.map((host) => host.index)
            network.partition([
              indices.filter((other) => (size >> other) % 2 === 0),
              indices.filter((other) => (size >> other) % 2 === 1)
            ])
          }
        }
        network.heal()
        network.run(3_000)
        network.until('one active', settleMs + 4_000, () => network.settled)
        network.run(2_000)
        assert.ok(network.settled, network.describe())
      }
    ),
    {
      numRuns: 150,
      examples: [
        // The network's clock rounds this deadline down to now, although the host's clock has not
        // reached it.
        [
          0,
          3,
          50,
          0,
          [
            { afterMs: 400, index: 2, kind: 'kill', size: 0 },
            { afterMs: 589, index: 4, kind: 'stall', size: 2776 },
            { afterMs: 169, index: 5, kind: 'kill', size: 0 },
            { afterMs: 1059, index: 0, kind: 'heal', size: 0 },
            { afterMs: 1343, index: 0, kind: 'kill', size: 0 }
          ]
        ]
      ]
    }
  )
})
