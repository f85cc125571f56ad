/** One host is lossy, slow or hung, while half of the hosts are behind NATs and need a relay. */
import type { Fault } from '../faults.ts'
import { localNetwork, wideAreaNetwork } from '../network.ts'
import type { Random } from '../random.ts'
import { scenario } from '../scenario.ts'
import type { Family } from './family.ts'

const beginsAtMs = 5_000
/** The longer time includes the moment at which a vSwitch would return to its first candidate. */
const durationsMs = [40_000, 40_000, 40_000, 90_000]
/** Two hosts behind NATs, the unwell host and a healthy relay. */
const least = 4

type DrawFault = (random: Random, host: number, forMs: number) => Fault

function unwellHost(name: string, why: string, drawFault: DrawFault): Family {
  const make: Family['make'] = (count, random) => {
    const hosts = Array.from({ length: count }, (_, index) => index)
    const forMs = random.pick(durationsMs)
    // The vSwitch begins on host 0.
    const fault = drawFault(random, random.chance(0.6) ? 0 : random.pick(hosts), forMs)
    // The grants of a hung vSwitch expire unless another host can take over.
    const isOnlyCandidate = fault.kind === 'impair' && random.chance(0.3)
    const nat: Fault = { kind: 'nat', hosts: hosts.slice(Math.ceil(count / 2)), forMs: beginsAtMs + forMs }
    return scenario(name, why, count, {
      network: random.pick([localNetwork, { ...wideAreaNetwork, loss: 0 }]),
      records: false,
      traffic: null,
      flows: { everyMs: 40 },
      lans: [{ hosts, candidates: isOnlyCandidate ? [0] : hosts }],
      steps: [
        { atMs: 0, fault: nat },
        { atMs: beginsAtMs, fault }
      ],
      restMs: 4_000
    })
  }
  return { name, why, hosts: 6, least, make }
}

export const unwell: readonly Family[] = [
  unwellHost('lossy-host', 'a host loses 10 to 40 % of its datagrams', (random, host, forMs) => ({
    kind: 'impair',
    host,
    loss: random.between(0.1, 0.4),
    delayMs: 0,
    forMs
  })),
  unwellHost('slow-host', 'a host delays its datagrams by up to 0.5 s', (random, host, forMs) => ({
    kind: 'impair',
    host,
    loss: 0,
    delayMs: random.between(20, 500),
    forMs
  })),
  unwellHost('hung-host', 'the forwarder of a host hangs, and its daemon lives', (_random, host, forMs) => ({
    kind: 'stall',
    host,
    part: 'worker',
    forMs
  }))
]
