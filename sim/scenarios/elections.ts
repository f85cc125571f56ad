/** Faults of one vLAN's vSwitch, repeated: measures the gaps in traffic between two other hosts. */
import type { Fault } from '../faults.ts'
import { lossyNetwork, twoSites } from '../network.ts'
import type { Random } from '../random.ts'
import { type Scenario, type Stalls, scenario } from '../scenario.ts'
import type { Family } from './family.ts'

const rounds = 20
/** A gap is measured between two hosts that the fault does not affect. */
const leastForFrames = 3

/**
 * Plain weather: random stalls of the worker, the main thread, the daemon or all three, so that each of these
 * threads stalls once a minute.
 */
const plainStalls: Stalls = { everyMs: 30_000, ms: 300, leastMs: 300 }
/** Factor by which stalls are more frequent in dense weather. */
export const denser = 10
/** An active, its standby and one witness: larger vLANs are less prone to false takeovers. */
export const lanHosts = 3
/**
 * Longer than an election remembers a stall: 300 ms, and 1,250 ms for which an echo counts. In calm, a false
 * takeover then requires the loss of ten consecutive beats, which has a probability of 10⁻¹³ at 5 % loss.
 */
const calmMs = 2_000
/** Stalls of workers per switch-hour of plain weather. */
export const stallsPerHour: number = 60 * lanHosts

/** Repeats a fault, with time for recovery in between. */
function again(
  name: string,
  why: string,
  hosts: number,
  everyMs: number,
  fault: (random: Random, hosts: number) => readonly Fault[],
  change: Partial<Scenario> = {},
  least = leastForFrames
): Family {
  return {
    name,
    why,
    hosts,
    least,
    make: (count, random) => {
      const steps = Array.from({ length: rounds }, (_, round) => {
        const atMs = round * everyMs + random.next() * 500
        return fault(random, count).map((one) => ({ atMs, fault: one }))
      }).flat()
      const ring = { kind: 'ring', everyMs: 10 } as const
      return scenario(name, why, count, { records: false, traffic: ring, steps, restMs: 4_000, ...change })
    }
  }
}

/** Simulates weather on many vLANs in one world, which yields the most switch-hours per CPU time. */
function weathers(name: string, why: string, stalls: Stalls): Family {
  return {
    name,
    why,
    hosts: 100 * lanHosts,
    least: lanHosts,
    make(count) {
      const lans = Array.from({ length: Math.floor(count / lanHosts) }, (_, lan) => {
        const hosts = Array.from({ length: lanHosts }, (_, turn) => lanHosts * lan + turn)
        return { hosts, candidates: hosts }
      })
      const change = { records: false, lans, network: lossyNetwork, stalls, traffic: null, restMs: 600_000 }
      return scenario(name, why, count, change)
    }
  }
}

export const elections: readonly Family[] = [
  again('kill-active', 'the process of the active dies, its kernel answers', 10, 8_000, () => [
    { kind: 'kill', host: 'active', forMs: 3_000 }
  ]),
  again('freeze-active', 'the active freezes for a while, then resumes', 10, 12_000, () => [
    { kind: 'stall', host: 'active', part: 'all', forMs: 5_000 }
  ]),
  again('power-active', 'the active loses power', 10, 10_000, () => [
    { kind: 'power', host: 'active', forMs: 4_000 }
  ]),
  again('cut-active', 'the active is cut off in both directions', 10, 12_000, () => [
    { kind: 'cut', from: ['active'], to: null, both: true, forMs: 5_000 }
  ]),
  again('mute-active', 'the active receives but its messages are lost', 10, 12_000, () => [
    { kind: 'cut', from: ['active'], to: null, both: false, forMs: 5_000 }
  ]),
  again('deaf-active', 'the active sends but receives nothing', 10, 14_000, (_random, hosts) => [
    {
      kind: 'cut',
      from: Array.from({ length: hosts }, (_, index) => index),
      to: ['active'],
      both: false,
      forMs: 7_000
    }
  ]),
  again('link-active', 'only the path between active and standby is cut', 8, 10_000, () => [
    { kind: 'cut', from: ['active'], to: ['standby'], both: true, forMs: 4_000 }
  ]),
  again('one-way-link', 'only the path from active to standby is cut', 8, 10_000, () => [
    { kind: 'cut', from: ['active'], to: ['standby'], both: false, forMs: 4_000 }
  ]),
  again(
    'link-edge',
    'the path between an edge and the active is cut: other hosts relay their traffic',
    8,
    16_000,
    (random, hosts) => [
      { kind: 'cut', from: ['active'], to: [random.below(hosts)], both: random.chance(0.5), forMs: 10_000 }
    ],
    { traffic: { kind: 'broadcast', everyMs: 50 } }
  ),
  again(
    'kill-both',
    'active and standby die at the same time',
    10,
    12_000,
    () => [
      { kind: 'kill', host: 'standby', forMs: 4_000 },
      { kind: 'kill', host: 'active', forMs: 4_000 }
    ],
    {},
    leastForFrames + 1
  ),
  again(
    'partition',
    'a partition begins and heals',
    8,
    16_000,
    (random, hosts) => {
      const all = Array.from({ length: hosts }, (_, index) => index)
      return [{ kind: 'partition', hosts: random.sample(all, 1 + random.below(hosts - 1)), forMs: 8_000 }]
    },
    { traffic: { kind: 'broadcast', everyMs: 50 } }
  ),
  again('return', 'a lost active returns to its former role', 8, 90_000, () => [
    { kind: 'kill', host: 'active', forMs: 3_000 }
  ]),
  again('handoff', 'planned handoffs of the vSwitch', 8, 3_000, () => [{ kind: 'handoff', to: null }]),
  again(
    'kill-neighbour',
    'hosts at two sites die in turn: others get their broadcast frames through them',
    8,
    8_000,
    (random, hosts) => [{ kind: 'kill', host: random.below(hosts), forMs: 3_000 }],
    { traffic: { kind: 'broadcast', everyMs: 20 }, network: twoSites }
  ),
  weathers(
    'weathers',
    'many vLANs of three hosts in plain weather: 5 % loss, each thread stalls for 300 ms once a minute',
    plainStalls
  ),
  weathers('weathers-dense', 'plain weather with ten times as many stalls', {
    ...plainStalls,
    everyMs: plainStalls.everyMs / denser
  }),
  {
    name: 'weathers-shortened',
    why: 'one vLAN in plain weather, without the long calm periods in which no takeover is possible',
    hosts: lanHosts,
    least: lanHosts,
    make: (count) =>
      scenario('weathers-shortened', 'stalls of 300 ms cause no takeover', count, {
        records: false,
        network: lossyNetwork,
        stalls: { ...plainStalls, calmMs },
        traffic: null,
        restMs: 3_600_000
      })
  },
  {
    name: 'weather',
    why: '5 % loss and stalls of 300 ms of any thread cause no takeover',
    hosts: 8,
    make: (count) =>
      scenario('weather', 'loss and short stalls cause no takeover', count, {
        records: false,
        network: lossyNetwork,
        stalls: { everyMs: 5_000, ms: 300 },
        traffic: { kind: 'ring', everyMs: 100 },
        restMs: 600_000
      })
  }
]
