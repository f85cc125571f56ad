/** `violin-sim idle`: measures the traffic of the members of an idle private network. */
import { maxStatedMembers } from '#core/networks/stated-entries.ts'
import { switchCandidates } from '#core/run/reconcile.ts'
import { type IdleTraffic, playIdleNetwork } from '../idle-network.ts'
import { type Options, UsageError } from './options.ts'
import { type Row, summarize } from './rows.ts'
import { printRows, randomSeed } from './run.ts'

const usualHosts = 500
const goal = { atMost: 50 }

export function idleCommand(options: Options): number {
  const hosts = options.hosts ?? usualHosts
  if (hosts > maxStatedMembers)
    throw new UsageError(
      `idle cannot run with ${hosts} hosts`,
      `write --hosts with at most ${maxStatedMembers}`
    )
  const seed = options.seed ?? randomSeed()
  const about = { runs: 1, seed, command: `violin-sim idle --hosts ${hosts} --seed ${seed}` }
  const { violation, traffic, connections } = playIdleNetwork(hosts, seed)
  if (violation !== null) process.stderr.write(`VIOLATED ${violation}; repeat with: ${about.command}\n`)
  // In a small vLAN all hosts are candidates.
  const candidates = switchCandidates(traffic, traffic).length
  const firstMember = candidates < hosts ? candidates : 1
  const members = traffic.slice(firstMember)
  const row = (name: string, of: readonly IdleTraffic[], bytes: (one: IdleTraffic) => number): Row => ({
    name,
    unit: 'MB a day',
    values: of.map((one) => bytes(one) / 1e6),
    ...about
  })
  const rows: Row[] = [
    { ...row('traffic of a member', members, total), goal },
    row('of it pings', members, ({ pings }) => pings),
    row('repair of records', members, ({ repair }) => repair),
    row('trunks', members, ({ trunks }) => trunks),
    row('renewals of records', members, ({ renewals }) => renewals),
    row('rates of paths', members, ({ rates }) => rates),
    row('traffic of the vSwitch’s host', traffic.slice(0, 1), total),
    { name: 'connections of a member', unit: '', values: connections.slice(firstMember), ...about },
    {
      name: 'invariants violated',
      unit: '',
      values: [Number(violation !== null)],
      goal: { atMost: 0 },
      ...about
    }
  ]
  printRows(options, rows, null)
  return rows.every((one) => summarize(one).ok) ? 0 : 1
}

function total({ pings, repair, trunks, renewals, rates }: IdleTraffic): number {
  return pings + repair + trunks + renewals + rates
}
