import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Frame } from '../../sim/events.ts'
import type { Fault } from '../../sim/faults.ts'
import { runScenario } from '../../sim/run.ts'
import { type Scenario, scenario } from '../../sim/scenario.ts'
import { settleMs } from '../../sim/world.ts'

const faultAt = settleMs + 2_000

interface Sent {
  readonly at: number
  readonly from: number
  readonly to: number
  way: 'direct' | 'vswitch' | 'lost'
}

/** Returns the frames between edges from after the start, in a vLAN whose vSwitch begins on host 0. */
function play(hosts: number, fault: Fault | null, change: Partial<Scenario> = {}): Sent[] {
  const steps = fault === null ? [] : [{ atMs: faultAt - settleMs, fault }]
  const plan = { records: false, traffic: null, flows: { everyMs: 20 }, steps, restMs: 6_000, ...change }
  const frames = new Map<Frame, Sent>()
  const hostOf = (mac = ''): number => Number.parseInt(mac.slice(-2), 16) - 1
  const { violation } = runScenario(scenario('test', 'flows', hosts, plan), {
    seed: 1,
    onWorld: (world) =>
      world.subscribe((event) => {
        if (event.kind === 'flow-sent') {
          const { source, flow, sentAt } = event.frame
          const from = hostOf(flow?.from)
          const to = hostOf(flow?.to)
          if (
            from === source &&
            from !== to &&
            from > 0 &&
            to > 0 &&
            sentAt > settleMs &&
            sentAt < world.endsAt - 500
          )
            frames.set(event.frame, { at: sentAt, from, to, way: 'lost' })
        }
        if (event.kind !== 'flow-delivered') return
        Object.assign(frames.get(event.frame) ?? {}, { way: event.isDirect ? 'direct' : 'vswitch' })
      })
  })
  assert.equal(violation, null)
  return [...frames.values()]
}

const count = (frames: Sent[], way: Sent['way']): number => frames.filter((one) => one.way === way).length

/** Returns the frames from the fault on, of the flows that were direct just before it. */
function established(frames: Sent[]): Sent[] {
  const flowOf = ({ from, to }: Sent): string => `${from} ${to}`
  const before = frames.filter(({ at, way }) => way === 'direct' && at < faultAt && at > faultAt - 100)
  const flows = new Set(before.map(flowOf))
  assert.ok(flows.size >= 3)
  return frames.filter((one) => one.at >= faultAt && one.at < faultAt + 3_000 && flows.has(flowOf(one)))
}

for (const hosts of [6, 20])
  test(`frames between ${hosts} edges soon go directly, and none is lost meanwhile`, () => {
    const frames = play(hosts, null)
    assert.equal(count(frames, 'lost'), 0)
    assert.ok(
      count(frames, 'direct') > 0.97 * frames.length,
      `${count(frames, 'direct')} of ${frames.length}`
    )
  })

test('established flows lose no frame when the host of the vSwitch loses power', () => {
  const frames = established(play(8, { kind: 'power', host: 'active', forMs: 5_000 }))
  assert.equal(count(frames, 'lost'), 0)
})

test('frames pass the vSwitch within 500 ms after their direct path has failed, and then a relay', () => {
  const edges = [1, 2, 3, 4, 5, 6, 7]
  const frames = established(play(8, { kind: 'cut', from: edges, to: edges, both: false, forMs: 5_000 }))
  const lastLossAt = Math.max(...frames.flatMap(({ at, way }) => (way === 'lost' ? [at] : [])))
  assert.ok(lastLossAt > faultAt && lastLossAt < faultAt + 500, `${lastLossAt - faultAt} ms`)
  assert.equal(frames.find(({ way }) => way !== 'lost')?.way, 'vswitch')
  assert.equal(frames.at(-1)?.way, 'direct')
})

test('frames take their own path although the round trip through the vSwitch is shorter', () => {
  const delayMs = [0, 1, 2, 3].map((from) => [0, 1, 2, 3].map((to) => (from === 0 || to === 0 ? 2 : 30)))
  const frames = play(4, null, { network: { delayMs, jitterMs: 0.2, loss: 0 } })
  assert.ok(count(frames, 'direct') > 0.9 * frames.length)
  assert.ok(frames.length > 100)
})

for (const [state, loss, delayMs] of [
  ['lossy', 0.3, 0],
  ['slow', 0, 500]
] as const)
  test(`direct and relayed flows keep their shortcuts while the only vSwitch is ${state}`, () => {
    const forMs = 30_000
    const frames = play(6, null, {
      lans: [{ hosts: [0, 1, 2, 3, 4, 5], candidates: [0] }],
      steps: [
        { atMs: 0, fault: { kind: 'nat', hosts: [2, 3, 4, 5], forMs } },
        { atMs: 4_000, fault: { kind: 'impair', host: 0, loss, delayMs, forMs } }
      ]
    })
    assert.ok(count(frames, 'direct') > 0.85 * frames.length)
  })
