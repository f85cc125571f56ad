/** Failure detection with a known member list: deaths of single hosts, and weather without deaths. */
import type { Step } from '../faults.ts'
import { lossyNetwork } from '../network.ts'
import { scenario } from '../scenario.ts'
import type { Family } from './family.ts'

const alone = { lans: [], traffic: null, records: false, liveness: true } as const
const awayMs = 10_000
/** Interval between deaths, in which the previous host returns and is detected as alive. */
const everyMs = 25_000
const hourMs = 3600_000

export const lives: readonly Family[] = [
  {
    name: 'death',
    why: 'one host is killed, one loses power, one is cut off: time until 99 % of the hosts detect it',
    hosts: 100,
    least: 4,
    make(hosts, random) {
      const [killed, dark, cut] = random.sample([...Array(hosts).keys()], 3) as [number, number, number]
      const steps: Step[] = [
        { atMs: 0, fault: { kind: 'kill', host: killed, forMs: awayMs } },
        { atMs: everyMs, fault: { kind: 'power', host: dark, forMs: awayMs } },
        { atMs: 2 * everyMs, fault: { kind: 'cut', from: [cut], to: null, both: true, forMs: awayMs } }
      ]
      return scenario('death', this.why, hosts, { ...alone, steps, restMs: 20_000 })
    }
  },
  {
    name: 'death-in-weather',
    why: 'the same with 5 % loss and stalls of 300 ms',
    hosts: 100,
    least: 4,
    make(hosts, random) {
      const death = lives[0] as Family
      return {
        ...death.make(hosts, random),
        name: 'death-in-weather',
        why: this.why,
        network: lossyNetwork,
        stalls: { everyMs: 5_000, ms: 300 }
      }
    }
  },
  {
    name: 'lives',
    why: 'an hour with 5 % loss and stalls of 300 ms of any thread causes no false death',
    hosts: 100,
    make: (hosts) =>
      scenario('lives', 'weather causes no false death', hosts, {
        ...alone,
        network: lossyNetwork,
        stalls: { everyMs: 5_000, ms: 300 },
        restMs: hourMs
      })
  }
]
