import { closestMatch } from '#core/base/suggest.ts'
import { type ExperimentStep, findCycle } from '#core/run/experiment.ts'
import type { Source } from '../yaml/source.ts'

/** Checks the names of steps, their `after:` and their `heal:`. `index` is the place of each in the file. Throws ViolinError `topology-invalid`. */
export function checkOrder(
  source: Source,
  placed: readonly { readonly step: ExperimentStep; readonly index: number }[]
): void {
  const places = new Map<string, number>()
  for (const { step, index } of placed) {
    if (places.has(step.name))
      throw source.errorAt(['steps', index], `duplicate step ${step.name}`, 'rename one of them')
    places.set(step.name, index)
  }
  for (const {
    step: { when },
    index
  } of placed) {
    const unknown = when.kind === 'at' ? undefined : when.steps.find((name) => !places.has(name))
    if (unknown === undefined) continue
    const suggestion = closestMatch(unknown, [...places.keys()])
    throw source.errorAt(
      ['steps', index, 'after'],
      `no step ${unknown}`,
      suggestion === null ? 'use an existing step' : `did you mean ${suggestion}?`
    )
  }
  const faults = placed.flatMap(({ step }) => (step.action.kind === 'fault' ? step.name : []))
  for (const { step, index } of placed) {
    const other =
      step.action.kind === 'heal' ? step.action.steps?.find((name) => !faults.includes(name)) : undefined
    if (other !== undefined)
      throw source.errorAt(
        ['steps', index, 'heal'],
        `${other} is no step with a fault`,
        'name one, or write `heal: true`'
      )
  }
  const cycle = findCycle(placed.map(({ step }) => step))
  if (cycle !== null)
    throw source.errorAt(
      ['steps', places.get(cycle) ?? 0],
      `${cycle} waits for itself`,
      'start one of them with `at:`'
    )
}
