/** Writes one run of a scenario as an ordinary scenario, with some of the faults that it has drawn. */
import { parseDocument, type YAMLSeq } from 'yaml'
import type { Round } from '#core/faults/random-schedule.ts'
import type { Run } from './matrix.ts'
import { type Drawn, stepsOf } from './random-steps.ts'

/** `text` is the scenario from which `drawn` comes. Its comments and variables stay. */
export function withDrawnSteps(
  text: string,
  drawn: readonly Drawn[],
  kept: readonly Round[],
  run: Run
): string {
  const document = parseDocument(text, { schema: 'failsafe' })
  const { items } = document.get('steps') as YAMLSeq
  for (const one of drawn.toReversed()) {
    const steps = stepsOf(
      one,
      one.rounds.filter((round) => kept.includes(round))
    )
    const nodes = steps.map((step) => document.createNode(step, { flow: true }))
    items.splice(one.index, 1, ...nodes)
  }
  document.delete('repeat')
  for (const [name, value] of run.variables)
    document.setIn(['matrix', name], document.createNode([value], { flow: true }))
  if (run.repetition > 1 && !document.hasIn(['env', 'REPETITION'])) {
    if (!document.has('env')) document.set('env', document.createNode({}))
    document.setIn(['env', 'REPETITION'], String(run.repetition))
  }
  return document.toString({ lineWidth: 0 })
}
