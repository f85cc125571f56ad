/** `violin-sim joins`: lets hosts join one private network at once, and measures how long that takes. */
import { maxStatedMembers } from '#core/networks/stated-entries.ts'
import { joinsWithinMs, playJoins } from '../joins.ts'
import { type Options, UsageError } from './options.ts'
import type { Row } from './rows.ts'
import { printRows, randomSeed } from './run.ts'

export function joinsCommand(options: Options): number {
  const hosts = options.hosts ?? 1_000
  if (hosts >= maxStatedMembers)
    throw new UsageError(
      `joins cannot run with ${hosts} hosts`,
      `write --hosts with a number below ${maxStatedMembers}`
    )
  const seed = options.seed ?? randomSeed()
  const about = { runs: 1, seed, command: `violin-sim joins --hosts ${hosts} --seed ${seed}` }
  const { violation, joinedMs, versions } = playJoins(hosts, seed)
  if (violation !== null) process.stderr.write(`VIOLATED ${violation}; repeat with: ${about.command}\n`)
  const rows: Row[] = [
    {
      name: 'all have joined',
      unit: 'ms',
      values: joinedMs === null ? [] : [joinedMs],
      goal: { atMost: joinsWithinMs },
      ...about
    },
    { name: 'versions', unit: '', values: [versions], ...about },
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
