/** Shortens what `up` prints for a large VIOLIN. */
import type { Plan, Progress } from '#api/results.ts'
import { isNew } from '#client/base/plan-text.ts'
import { counted, listFirst } from '#core/base/list-first.ts'

/** More entities would scroll the rest of the output away. */
export const maxListed = 40
const maxNamedHosts = 5

/**
 * Leaves out the line for each entity that runs, and replaces the plan of a new VIOLIN by one line. The plan of a change
 * stays whole, because it can remove or restart machines.
 */
export async function* briefProgress(rows: AsyncIterable<Progress>): AsyncGenerator<Progress> {
  let isBrief = false
  for await (const row of rows) {
    if (row.kind === 'plan' && entitiesOf(row.plan).length > maxListed) {
      isBrief = true
      yield* isNew(row.plan) ? summarise(row.plan) : [row]
    } else if (!isBrief || row.kind !== 'step' || row.running === undefined) yield row
  }
}

function summarise(plan: Plan): Progress[] {
  const entities = entitiesOf(plan)
  const lans = plan.steps.filter(({ what }) => what === 'lan')
  const hosts = listFirst([...new Set(entities.flatMap(({ hosts }) => hosts.slice(0, 1)))], maxNamedHosts)
  const remarks = plan.notes ?? []
  return [
    {
      kind: 'step',
      text: `planned ${entities.length} machines and ${counted(lans.length, 'vLAN')} on ${hosts}`
    },
    ...remarks.map((text) => ({ kind: 'warning', text }) as const)
  ]
}

function entitiesOf({ steps }: Plan): Plan['steps'] {
  return steps.filter(({ what }) => what === 'entity')
}
