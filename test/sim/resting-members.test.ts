/** Members without traffic rest beside members that talk, and far members have a vSwitch. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { World } from '../../sim/contract.ts'
import type { Fault } from '../../sim/faults.ts'
import { frameBytes } from '../../sim/frame-bytes.ts'
import { localNetwork, type NetworkPlan } from '../../sim/network.ts'
import { runScenario } from '../../sim/run.ts'
import { scenario } from '../../sim/scenario.ts'
import { settleMs } from '../../sim/world.ts'

/** Times from the start of the scenario. By `restedMs`, idle hosts rest. */
const restedMs = 30_000
const faultMs = 60_000

interface Flow {
  readonly from: number
  /** Null: broadcast. */
  readonly to: number | null
  readonly everyMs: number
  readonly sinceMs?: number
}

interface Plan {
  readonly hosts: number
  readonly flows: readonly Flow[]
  readonly fault?: Fault
  readonly network?: NetworkPlan
  readonly mayRest?: boolean
  /** Whether unicast frames go from member to member. Hosts 4, 9 and so on then stand for release 0.6.0. */
  readonly hasShortcuts?: boolean
}

/** Two hosts exchange frames, and one of them floods as ARP does. */
const talk = (one: number, other: number): Flow[] => [
  { from: one, to: other, everyMs: 10 },
  { from: other, to: one, everyMs: 1_000 },
  { from: one, to: null, everyMs: 1_000 }
]
const powerLoss: Fault = { kind: 'power', host: 0, forMs: 20_000 }

function withFarHost(hosts: number, far: number, rttMs: number): NetworkPlan {
  const all = Array.from({ length: hosts }, (_, index) => index)
  const delayMs = all.map((from) => all.map((to) => (from === far || to === far ? rttMs / 2 : 5)))
  return { delayMs, jitterMs: 1, loss: 0 }
}

function startFlow(world: World, id: number, { from, to, everyMs, sinceMs = 0 }: Flow): void {
  let frames = 0
  const send = (): void => {
    world.clock.after(everyMs, send)
    const frame = { id: id + 100 * frames++, lan: 0, source: from, target: to, sentAt: world.clock.now }
    const { running, slice } = world.host(from)
    if (running) slice.lans.get(0)?.sendFromPort({ ...frame, reached: [], bytes: frameBytes(from, to) })
  }
  world.clock.at(settleMs + sinceMs, send)
}

function play({ hosts, flows, fault, network = localNetwork, mayRest = true, hasShortcuts }: Plan) {
  const result = {
    /** Of each host, between `restedMs` and `faultMs`. */
    messages: [] as number[],
    /** The host that each host follows before the fault. */
    actives: [] as (number | null)[],
    /** The hosts that became the vSwitch after `restedMs`. */
    successors: [] as number[],
    /** From the fault until a frame of the first flow arrives that was sent after it. */
    outageMs: Infinity
  }
  const steps = fault === undefined ? [] : [{ atMs: faultMs, fault }]
  const pauses = mayRest ? { pauses: { afterMs: 1, forMs: 1e7 } } : {}
  const restMs = fault === undefined ? faultMs + 1 : 10_000
  const shortcuts = hasShortcuts === true ? { flows: { everyMs: 1e7 } } : {}
  const plan = { records: false, traffic: null, network, steps, restMs, ...pauses, ...shortcuts }
  const onWorld = (world: World): void => {
    for (const [id, flow] of flows.entries()) startFlow(world, id, flow)
    world.clock.at(
      settleMs + restedMs,
      () => (result.messages = world.hosts.map(({ sent }) => sent.messages))
    )
    world.clock.at(settleMs + faultMs - 1, () => {
      result.messages = world.hosts.map(({ sent, index }) => sent.messages - result.messages[index]!)
      const actives = world.hosts.map(({ slice }) => slice.lans.get(0)?.view.active ?? null)
      result.actives = actives.map((key) => (key === null ? null : world.hostByKey(key).index))
    })
    world.subscribe((event) => {
      const atMs = world.clock.now - settleMs
      const isSuccessor =
        event.kind === 'view' && event.view.role === 'active' && event.before.role !== 'active'
      if (isSuccessor && atMs > restedMs) result.successors.push(event.host)
      if (
        event.kind === 'frame-delivered' &&
        event.frame.id % 100 === 0 &&
        event.frame.sentAt > settleMs + faultMs
      )
        result.outageMs = Math.min(result.outageMs, atMs - faultMs)
    })
  }
  assert.equal(
    runScenario(scenario('test', 'resting members', hosts, plan), { seed: 1, onWorld }).violation,
    null
  )
  return result
}

/** Returns the vSwitch of four hosts two minutes after an outage of host 0, which is the first of two candidates. */
function activeAfterOutage(rttMs: number): number | undefined {
  const plan = {
    records: false,
    network: withFarHost(4, 0, rttMs),
    lans: [{ hosts: [0, 1, 2, 3], candidates: [0, 1] }],
    steps: [{ atMs: 10_000, fault: powerLoss }],
    restMs: 120_000
  }
  let active: number | undefined
  const onWorld = (world: World): void =>
    world.subscribe((event) => {
      if (event.kind === 'view' && event.view.role === 'active') active = event.host
    })
  runScenario(scenario('test', 'a far first candidate', 4, plan), { seed: 1, onWorld })
  return active
}

const awakeOnes = (messages: readonly number[]): number[] =>
  messages.flatMap((count, host) => (count > 0 ? host : []))

for (const hosts of [6, 20]) {
  const one = hosts - 2
  const other = hosts - 1

  test(`of ${hosts} hosts, only a talking pair, the vSwitch and its standby send messages`, () => {
    const { messages, successors } = play({ hosts, flows: talk(one, other) })
    assert.deepEqual(
      { awake: awakeOnes(messages), successors },
      { awake: [0, 1, one, other], successors: [] }
    )
  })

  test(`a loss of 1 % between ${hosts} hosts moves no vSwitch, and hardly wakes the idle ones`, () => {
    const { messages, successors } = play({
      hosts,
      flows: talk(one, other),
      network: { ...localNetwork, loss: 0.01 }
    })
    assert.deepEqual(successors, [])
    assert.ok(Math.max(...messages.slice(2, one)) < 30, messages.join())
  })

  for (const kind of ['kill', 'power'] as const) {
    const fault: Fault = { kind, host: 0, forMs: 20_000 }

    test(`a pair of ${hosts} hosts fails over as fast as without rest: ${kind}`, () => {
      const plan = { hosts, flows: talk(one, other), fault }
      const resting = play(plan).outageMs
      const awake = play({ ...plan, mayRest: false }).outageMs
      assert.ok(resting <= awake + 20, `${resting} ms, without rest ${awake} ms`)
    })

    for (const [direction, from, to] of [
      ['from', 3, one],
      ['to', one, 3]
    ] as const)
      for (const afterMs of [1, 5_000])
        test(`a frame ${direction} a resting one of ${hosts} hosts passes within a second, ${afterMs} ms after ${kind}`, () => {
          const flows = [{ from, to, everyMs: 10, sinceMs: faultMs + afterMs }, ...talk(one, other)]
          const { outageMs } = play({ hosts, flows, fault })
          assert.ok(outageMs - afterMs < 1_000, `${outageMs} ms`)
        })
  }

  test(`the resting ones of ${hosts} hosts outvote a standby that alone has lost the vSwitch`, () => {
    const fault: Fault = { kind: 'cut', from: [0], to: [1], both: true, forMs: 20_000 }
    assert.deepEqual(play({ hosts, flows: talk(0, 1), fault }).successors, [])
  })

  test(`a stall of 300 ms moves no vSwitch of ${hosts} hosts`, () => {
    const fault: Fault = { kind: 'stall', host: 0, part: 'all', forMs: 300 }
    assert.deepEqual(play({ hosts, flows: talk(one, other), fault }).successors, [])
  })
}

for (const hosts of [8, 20]) {
  const pair = (everyMs: number, sinceMs = 0): Flow[] => [
    { from: 6, to: 7, everyMs, sinceMs },
    { from: 7, to: 6, everyMs, sinceMs: sinceMs + 1 }
  ]
  const broadcasts = (sinceMs = 0): Flow[] => [{ from: 6, to: null, everyMs: 1_000, sinceMs }]
  const cut: Fault = { kind: 'cut', from: [6], to: [7], both: true, forMs: 20_000 }

  test(`neither busy members nor a broadcast a second wake the election of ${hosts} hosts`, () => {
    for (const flows of [pair(1_000), pair(10), broadcasts()])
      assert.deepEqual(awakeOnes(play({ hosts, flows, hasShortcuts: true }).messages), [])
  })

  test(`a loss of 1 % hardly wakes the election of ${hosts} hosts beside a broadcast a second`, () => {
    const network = { ...localNetwork, loss: 0.01 }
    assert.deepEqual(
      awakeOnes(play({ hosts, flows: broadcasts(), network, hasShortcuts: true }).messages),
      []
    )
  })

  test(`a frame a second between ${hosts} hosts recovers within 3 s, whenever the fault comes`, () => {
    const faults: Fault[] = [cut, powerLoss]
    for (const sinceMs of [10, 500, 990])
      for (const fault of faults) {
        const flows = fault.kind === 'cut' ? pair(1_000, sinceMs) : broadcasts(sinceMs)
        const { outageMs } = play({ hosts, flows, fault, hasShortcuts: true })
        assert.ok(outageMs < 2_100, `${fault.kind}, ${sinceMs} ms after a frame: ${outageMs} ms`)
      }
  })

  test(`a busy pair of ${hosts} hosts leaves a broken path within 600 ms`, () => {
    const { outageMs } = play({ hosts, flows: pair(10), fault: cut, hasShortcuts: true })
    assert.ok(outageMs < 600, `${outageMs} ms`)
  })

  test(`the loss of the vSwitch does not interrupt a pair of ${hosts} hosts`, () => {
    const { outageMs } = play({ hosts, flows: pair(10), fault: powerLoss, hasShortcuts: true })
    assert.ok(outageMs < 20, `${outageMs} ms`)
  })
}

test('the trunk of a new conversation wakes no election', () => {
  const flows = [{ from: 6, to: 7, everyMs: 1_000, sinceMs: restedMs + 1_000 }]
  assert.deepEqual(awakeOnes(play({ hosts: 20, flows, hasShortcuts: true }).messages), [])
})

test('a lossy talker moves no vSwitch, and a lossy vSwitch hands over although most hosts rest', () => {
  const successorsOf = (host: number): number[] => {
    const fault: Fault = { kind: 'impair', host, loss: 0.15, delayMs: 0, forMs: 30_000 }
    return play({ hosts: 8, flows: talk(6, 7), fault }).successors
  }
  assert.deepEqual([successorsOf(6), successorsOf(0)], [[], [1]])
})

test('a stream of broadcast frames keeps its receivers awake', () => {
  const { messages } = play({ hosts: 4, flows: [{ from: 3, to: null, everyMs: 10 }] })
  assert.deepEqual(awakeOnes(messages), [0, 1, 2, 3])
})

test('a frame to a resting host finds a relay within 3 s if the direct path has failed', () => {
  const fault: Fault = { kind: 'cut', from: [0], to: [3], both: true, forMs: 20_000 }
  const flows = [{ from: 4, to: 3, everyMs: 10, sinceMs: faultMs + 1 }, ...talk(4, 5)]
  const { outageMs } = play({ hosts: 6, flows, fault })
  assert.ok(outageMs < 3_000, `${outageMs} ms`)
})

for (const rttMs of [620, 1_500]) {
  for (const far of [0, 1, 3]) {
    const network = withFarHost(4, far, rttMs)

    test(`host ${far} with a round trip of ${rttMs} ms keeps its vSwitch, busy or at rest`, () => {
      for (const flows of [talk(far, 2), []]) {
        const { actives, successors, messages } = play({ hosts: 4, flows, network })
        assert.equal(typeof actives[0], 'number')
        assert.deepEqual({ actives, successors }, { actives: Array(4).fill(actives[0]), successors: [] })
        if (flows.length === 0) assert.deepEqual(awakeOnes(messages), [])
      }
    })
  }

  test(`a candidate with a round trip of ${rttMs} ms does not delay the failover of near hosts`, () => {
    const plan = { hosts: 4, flows: talk(2, 3), fault: powerLoss }
    const near = play({ ...plan, network: withFarHost(4, 1, 10) }).outageMs
    const far = play({ ...plan, network: withFarHost(4, 1, rttMs) }).outageMs
    assert.ok(far <= near + 20, `${far} ms, without the far host ${near} ms`)
  })

  test(`the vSwitch does not return to a host with a round trip of ${rttMs} ms, if no other is a candidate`, () => {
    assert.deepEqual([activeAfterOutage(10), activeAfterOutage(rttMs)], [0, 1])
  })

  test(`a handover succeeds with a follower whose round trip is ${rttMs} ms`, () => {
    const plan = { hosts: 4, flows: talk(2, 3), network: withFarHost(4, 3, rttMs) }
    assert.deepEqual(play({ ...plan, fault: { kind: 'handoff', to: 1 } }).successors, [1])
  })
}
