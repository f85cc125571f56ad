/** The host of the vSwitch is lossy, slow or hung, while half of the hosts are behind NATs and need a relay. */
import type { Fault } from '../faults.ts'
import type { Random } from '../random.ts'
import { scenario } from '../scenario.ts'
import type { Family } from './family.ts'

const beginsAtMs = 5_000
const forMs = 40_000
/** Two hosts behind NATs, the unwell host and a healthy relay. */
const least = 4

function unwellHost(name: string, why: string, drawFault: (random: Random) => Fault): Family {
  const make: Family['make'] = (count, random) => {
    const hosts = Array.from({ length: count }, (_, index) => index)
    const fault = drawFault(random)
    // The grants of a hung vSwitch expire unless another host can take over.
    const isOnlyCandidate = fault.kind === 'impair' && random.chance(0.5)
    const nat: Fault = { kind: 'nat', hosts: hosts.slice(Math.ceil(count / 2)), forMs: beginsAtMs + forMs }
    return scenario(name, why, count, {
      records: false,
      traffic: null,
      flows: { everyMs: 20 },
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
  unwellHost('lossy-host', 'the host of the vSwitch loses 10 to 40 % of its datagrams', (random) => ({
    kind: 'impair',
    host: 0,
    loss: random.between(0.1, 0.4),
    delayMs: 0,
    forMs
  })),
  unwellHost('slow-host', 'the host of the vSwitch delays its datagrams by up to 0.5 s', (random) => ({
    kind: 'impair',
    host: 0,
    loss: 0,
    delayMs: random.between(20, 500),
    forMs
  })),
  unwellHost('hung-host', 'the forwarder of the vSwitch hangs, and its daemon lives', () => ({
    kind: 'stall',
    host: 0,
    part: 'worker',
    forMs
  }))
]
