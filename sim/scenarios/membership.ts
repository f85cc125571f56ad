/** Scenarios of the whole mesh: joins, gossip, churn, byzantine members, propagation of records. */
import type { Step } from '../faults.ts'
import { lossyNetwork } from '../network.ts'
import { type LanPlan, scenario } from '../scenario.ts'
import type { Family } from './family.ts'

const small = { lans: [], traffic: null } as const
/** Hosts of each VIOLIN whose propagation is measured. */
const violinHosts = 10

function eightOf(first: number, hosts: number): number[] {
  return Array.from({ length: Math.min(8, hosts) }, (_, i) => (first + i) % hosts)
}

function lanOf(hosts: readonly number[]): LanPlan {
  return { hosts, candidates: hosts.slice(0, 3) }
}

export const members: readonly Family[] = [
  {
    name: 'join-storm',
    why: 'more hosts than slots redeem one invite on both sides of a partition',
    hosts: 20,
    make(hosts, random) {
      const newcomers = 12
      const half = Array.from({ length: hosts + newcomers }, (_, index) => index).filter(
        (index) => index % 2 === 1
      )
      const steps: Step[] = [{ atMs: 0, fault: { kind: 'partition', hosts: half, forMs: 20_000 } }]
      for (let i = 0; i < newcomers; i++) {
        const host = hosts + i
        const via = (host % 2) + 2 * random.below(Math.floor(hosts / 2))
        steps.push({ atMs: 1_000 + random.next() * 200, fault: { kind: 'join', host, invite: 0, via } })
      }
      return scenario('join-storm', this.why, hosts, {
        ...small,
        newcomers,
        invites: [8],
        steps,
        restMs: 60_000
      })
    }
  },
  {
    name: 'silence',
    why: 'without gossip, repair alone distributes all records',
    hosts: 50,
    make(hosts, random) {
      const steps: Step[] = [{ atMs: 0, fault: { kind: 'no-gossip', forMs: 30_000 } }]
      for (let i = 0; i < 20; i++) {
        steps.push({ atMs: random.next() * 5_000, fault: { kind: 'publish', host: random.below(hosts) } })
      }
      return scenario('silence', this.why, hosts, { ...small, network: lossyNetwork, steps, restMs: 30_000 })
    }
  },
  {
    name: 'churn',
    why: 'hosts die and return while others publish: all records converge',
    hosts: 50,
    make(hosts, random) {
      const churn = { kind: 'churn', everyMs: 1_000, awayMs: 10_000, forMs: 60_000 } as const
      const steps: Step[] = [{ atMs: 0, fault: churn }]
      for (let i = 0; i < 60; i++)
        steps.push({ atMs: random.next() * 60_000, fault: { kind: 'publish', host: random.below(hosts) } })
      return scenario('churn', this.why, hosts, { ...small, network: lossyNetwork, steps, restMs: 40_000 })
    }
  },
  {
    name: 'liar',
    why: 'a member gossips forged members, and another one is revoked',
    hosts: 20,
    make: (hosts, random) =>
      scenario('liar', 'forged records are rejected', hosts, {
        ...small,
        steps: [
          ...Array.from({ length: 10 }, (_, i): Step => ({
            atMs: i * 100,
            fault: { kind: 'lie', host: random.below(hosts), lie: 'forged-member' }
          })),
          { atMs: 2_000, fault: { kind: 'revoke', host: 1 + random.below(hosts - 1) } }
        ],
        restMs: 20_000
      })
  },
  {
    name: 'calm',
    why: 'a mesh without faults, with one VIOLIN of eight hosts per hundred hosts',
    hosts: 100,
    make(hosts) {
      const lans = Array.from({ length: Math.max(1, Math.floor(hosts / 100)) }, (_, turn) =>
        lanOf(eightOf(100 * turn, hosts))
      )
      const violins = lans.map(({ hosts }) => ({ owner: hosts[0] as number, hosts }))
      return scenario('calm', this.why, hosts, {
        lans,
        violins,
        liveness: true,
        traffic: null,
        restMs: 60_000
      })
    }
  },
  {
    name: 'busy',
    why: 'every host is on a vLAN of eight: cost of elections',
    hosts: 100,
    make(hosts) {
      const lans = Array.from({ length: Math.max(1, Math.floor(hosts / 8)) }, (_, turn) =>
        lanOf(eightOf(8 * turn, hosts))
      )
      return scenario('busy', this.why, hosts, { lans, traffic: null, restMs: 20_000 })
    }
  },
  {
    name: 'violin-news',
    why: 'VIOLINs of ten hosts are created, changed and moved: time until all their hosts know',
    hosts: 100,
    make(hosts, random) {
      const all = Array.from({ length: hosts }, (_, index) => index)
      const violins = Array.from({ length: 10 }, () => ({ owner: random.below(hosts), hosts: [] }))
      const steps: Step[] = violins.flatMap((_, violin) => {
        const created = random.sample(all, violinHosts)
        const moved = [...created.slice(violinHosts / 2), ...random.sample(all, violinHosts / 2)]
        return [created, created, moved].map((named, turn): Step => ({
          atMs: violin * 4_000 + turn * 1_300,
          fault: { kind: 'change', violin, hosts: [...new Set(named)] }
        }))
      })
      return scenario('violin-news', this.why, hosts, { ...small, violins, steps, restMs: 10_000 })
    }
  },
  {
    name: 'owner-on-two',
    why: 'an owner signs conflicting versions on both sides of a partition',
    hosts: 10,
    least: 4,
    make(hosts, random) {
      const [owner, copy, ...others] = random.sample([...Array(hosts).keys()], hosts) as [number, number]
      const near = [owner, ...others.slice(0, others.length / 2)]
      const far = [copy, ...others.slice(others.length / 2)]
      const some = (of: readonly number[]): number[] => [of[0] as number, ...random.sample(of.slice(1), 2)]
      const steps = Array.from({ length: 3 }, (_, turn): Step[] => {
        const atMs = 5_000 + 40_000 * turn
        const change = { kind: 'change', violin: 0 } as const
        return [
          { atMs, fault: { ...change, hosts: [...new Set([owner, copy, ...some(others)])] } },
          { atMs: atMs + 3_000, fault: { kind: 'partition', hosts: near, forMs: 15_000 } },
          { atMs: atMs + 8_000, fault: { ...change, hosts: some(near) } },
          { atMs: atMs + 9_000, fault: { ...change, hosts: some(far), by: copy } }
        ]
      }).flat()
      const violins = [{ owner, copies: [copy], hosts: [owner] }]
      return scenario('owner-on-two', this.why, hosts, { ...small, violins, steps, restMs: 40_000 })
    }
  },
  {
    name: 'quiet',
    why: 'an idle mesh with records only: cost of repair',
    hosts: 1_000,
    make: (hosts) => scenario('quiet', 'cost of an idle mesh', hosts, { ...small, restMs: 60_000 })
  },
  {
    name: 'news',
    why: 'hosts publish records in turn: time until all members have them',
    hosts: 100,
    make: (hosts) =>
      scenario('news', 'propagation time of records', hosts, {
        ...small,
        steps: Array.from({ length: 10 }, (_, i): Step => ({
          atMs: i * 1_000,
          fault: { kind: 'publish', host: (i * 7) % hosts }
        })),
        restMs: 10_000
      })
  }
]
