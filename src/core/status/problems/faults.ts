/** Lists the faults that a user has injected, so that nobody takes them for failures or forgets them. */
import type { Diagnosis } from '../../base/diagnosis.ts'
import { diagnoseFaults } from '../../faults/machine-faults.ts'
import { describePathRule } from '../../spec/path-rules.ts'
import type { Facts, ViolinFacts } from './facts.ts'
import { type Problem, problemOf } from './problem.ts'

/** Faults that one problem names. */
const maxNamed = 3

/** Returns each active fault of a VIOLIN, with the command that ends it. */
function faultsOf({ name, entities, faults = [] }: ViolinFacts): Diagnosis[] {
  return [
    ...faults.map((fault) => ({ detail: describePathRule(fault), remedy: `violin fault heal ${name}` })),
    ...entities.flatMap((entity) => diagnoseFaults(name, entity))
  ]
}

export function faultProblems({ violins }: Facts): Problem[] {
  return violins.flatMap((violin) => {
    const faults = faultsOf(violin)
    if (faults[0] === undefined) return []
    const details = faults.slice(0, maxNamed).map(({ detail }) => detail)
    if (faults.length > maxNamed) details.push(`and ${faults.length - maxNamed} more`)
    return problemOf('fault-active', violin.name, { detail: details.join('; '), remedy: faults[0].remedy })
  })
}
