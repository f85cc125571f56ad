/** `violin-sim members`: lets all hosts join one private network, and measures what a change costs. */
import { maxStatedMembers } from '#core/networks/stated-entries.ts'
import { minMembers, playPrivateNetwork } from '../private-network.ts'
import { type Options, UsageError } from './options.ts'
import type { Row } from './rows.ts'
import { printRows, randomSeed } from './run.ts'

export function membersCommand(options: Options): number {
  const hosts = options.hosts ?? maxStatedMembers
  if (hosts < minMembers || hosts > maxStatedMembers)
    throw new UsageError(
      `members cannot run with ${hosts} hosts`,
      `write --hosts with a number from ${minMembers} to ${maxStatedMembers}`
    )
  const seed = options.seed ?? randomSeed()
  const about = { runs: 1, seed, command: `violin-sim members --hosts ${hosts} --seed ${seed}` }
  const { violation, costs, recordBytes } = playPrivateNetwork(hosts, seed)
  if (violation !== null) process.stderr.write(`VIOLATED ${violation}; repeat with: ${about.command}\n`)
  const rows: Row[] = [
    { name: 'record', unit: 'bytes', values: [recordBytes], ...about },
    ...costs.flatMap(({ step, bytesPerHost, spreadMs }) => [
      { name: `${step}: sent by each host`, unit: 'bytes', values: [bytesPerHost], ...about },
      ...(spreadMs === null
        ? []
        : [{ name: `${step}: known to all`, unit: 'ms', values: [spreadMs], ...about }])
    ]),
    {
      name: 'invariants violated',
      unit: '',
      values: [Number(violation !== null)],
      goal: { atMost: 0 },
      ...about
    }
  ]
  printRows(options, rows, null)
  return violation === null ? 0 : 1
}
