/** `violin-sim years`: plays five years of a mesh without its founder, once for each preparation. */
import { minHosts, playYears, preparations } from '../years/story.ts'
import { type Options, UsageError } from './options.ts'
import type { Row } from './rows.ts'
import { printRows, randomSeed } from './run.ts'

const usualHosts = 1_000

export function yearsCommand(options: Options): number {
  const hosts = options.hosts ?? usualHosts
  if (hosts < minHosts)
    throw new UsageError(
      `years needs at least ${minHosts} hosts, not ${hosts}`,
      `write --hosts ${minHosts} or more`
    )
  const seed = options.seed ?? randomSeed()
  const about = { unit: '', runs: 1, seed, command: `violin-sim years --hosts ${hosts} --seed ${seed}` }
  const outcomes = preparations.map((preparation) => ({
    preparation,
    ...playYears(preparation, hosts, seed)
  }))
  const rows = outcomes.flatMap(({ preparation, members, revoked, invented, joinedLater }): Row[] => [
    { name: `${preparation}: members at the end`, values: [members], ...about },
    { name: `${preparation}: joined later`, values: [joinedLater], ...about },
    { name: `${preparation}: revoked or invented`, values: [revoked + invented], ...about }
  ])
  const violated = outcomes.filter(({ violation }) => violation !== null)
  for (const { preparation, violation } of violated)
    process.stderr.write(`VIOLATED with ${preparation}, ${violation}; repeat with: ${about.command}\n`)
  printRows(
    options,
    [...rows, { name: 'invariants violated', values: [violated.length], goal: { atMost: 0 }, ...about }],
    null
  )
  return violated.length === 0 ? 0 : 1
}
