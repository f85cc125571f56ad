/** Random worlds with one large vLAN, in which any subset of the hosts is off, cut away or restarted. */
import { edgeTrunks, fullMeshHosts } from '#core/base/trunk-limits.ts'
import type { Fault, Step } from './faults.ts'
import { localNetwork, wideAreaNetwork } from './network.ts'
import { Random } from './random.ts'
import { type Scenario, scenario } from './scenario.ts'

/** Each absence lasts long enough for `flowing` to judge the hosts that remain. */
const absenceMs: readonly [number, number] = [7_000, 24_000]

/** Creates a world of at most `maxHosts` hosts. */
export function absenceScenario(seed: number, maxHosts: number): Scenario {
  const random = new Random(seed, 'absences')
  const smallest = Math.min(maxHosts, fullMeshHosts + 1)
  // Small worlds come more often, because they take less time.
  const hosts = smallest + Math.floor(random.next() ** 2 * (maxHosts - smallest + 1))
  const all = Array.from({ length: hosts }, (_, index) => index)
  const candidates = random.chance(0.8) ? all : random.sample(all, 1 + random.below(hosts))
  const steps: Step[] = []
  let atMs = 0
  for (let left = 1 + random.below(3); left > 0; left--) {
    const forMs = Math.round(random.between(...absenceMs))
    steps.push(...randomAbsence(random, all, candidates, forMs).map((fault) => ({ atMs, fault })))
    atMs += Math.round(random.pick([500, 3_000, forMs, forMs + 8_000]) * random.between(0.5, 1.2))
  }
  return scenario('absences', 'any hosts are off', hosts, {
    network: random.pick([localNetwork, wideAreaNetwork]),
    lans: [{ hosts: all, candidates }],
    traffic: { kind: 'broadcast', everyMs: 250 },
    records: false,
    ...(random.chance(0.3) ? { pauses: { afterMs: 6_000, forMs: 6_000 + random.below(30_000) } } : {}),
    steps,
    restMs: 20_000
  })
}

function randomAbsence(
  random: Random,
  all: readonly number[],
  candidates: readonly number[],
  forMs: number
): Fault[] {
  const first = candidates.slice(0, random.pick([0, edgeTrunks, edgeTrunks, random.below(all.length)]))
  const others = random.sample(all, random.below(random.pick([2, all.length - 1])))
  const hosts = [...new Set([...first, ...others])].slice(0, all.length - 2)
  if (hosts.length === 0) return []
  if (random.chance(0.3)) return [{ kind: 'partition', hosts, forMs }]
  // Some hosts come back at once, as after a power cut from which the others do not recover.
  const restarted = random.chance(0.3)
    ? all.filter((host) => !hosts.includes(host) && random.chance(0.8))
    : []
  return [
    ...hosts.map((host): Fault => ({ kind: random.pick(['power', 'power', 'kill'] as const), host, forMs })),
    ...restarted.map((host): Fault => ({ kind: 'power', host, forMs: 200 + random.below(2_000) }))
  ]
}
