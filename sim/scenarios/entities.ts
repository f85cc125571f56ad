/** Faults of the host that runs an entity: measures the failover, and checks that the entity stays there. */
import type { Fault } from '../faults.ts'
import { scenario } from '../scenario.ts'
import type { Family } from './family.ts'

const rounds = 5
/** Interval between faults, in which every entity recovers. */
const everyMs = 60_000
const awayMs = 30_000
/** Hosts of the VIOLIN, which all have a port on its vLAN, and number of its entities. */
const most = 8
const count = 3
/** Boot time of a User-Mode Linux machine. */
const bootMs = [700, 2_500] as const

function again(name: string, why: string, faults: readonly Fault[]): Family {
  return {
    name,
    why,
    hosts: 10,
    make(hosts, random) {
      const all = [...Array(hosts).keys()]
      const members = random.sample(all, Math.min(most, hosts))
      const steps = Array.from({ length: rounds }, (_, round) => {
        const atMs = 10_000 + round * everyMs + Math.round(random.next() * 500)
        return faults.map((fault) => ({ atMs, fault }))
      }).flat()
      return scenario(name, why, hosts, {
        lans: [{ hosts: members, candidates: members }],
        violins: [
          { owner: random.below(hosts), hosts: members, entities: { lan: 0, count, bootMs, failures: 0 } }
        ],
        traffic: null,
        liveness: true,
        steps,
        restMs: 45_000
      })
    }
  }
}

const kill: Fault = { kind: 'kill', host: 'runner', forMs: awayMs }
const power: Fault = { kind: 'power', host: 'runner', forMs: awayMs }
const suspend: Fault = { kind: 'suspend', host: 'runner', forMs: awayMs }
const cut: Fault = { kind: 'cut', from: ['runner'], to: null, both: true, forMs: awayMs }
/** Outlasts the cut: frames pass again before any record does. */
const numb: Fault = { kind: 'stall', host: 'runner', part: 'daemon', forMs: awayMs + 5_000 }

export const entities: readonly Family[] = [
  again('kill-runner', 'the process of the host that runs an entity dies, its kernel answers', [kill]),
  again('power-runner', 'the host that runs an entity loses power', [power]),
  again('suspend-runner', 'the host that runs an entity is suspended for a while', [suspend]),
  again('cut-runner', 'the host that runs an entity is cut off for a while, and keeps running', [cut]),
  again('numb-runner', 'the same with a stalled daemon: the workers alone must close the superseded port', [
    cut,
    numb
  ])
]
