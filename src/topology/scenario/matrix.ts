/** Reads `matrix:` and `repeat:` of a scenario, which define the runs of an experiment. */
import * as z from 'zod'
import { integerBetween } from '../scalars.ts'
import { Source } from '../yaml/source.ts'

/** Maximum number of runs of an experiment. */
const maxRuns = 1_000

const value = z.union([z.string().max(256), z.number(), z.boolean()]).transform(String)

/** Schemas of the words in a scenario. */
export const matrixWords: {
  readonly matrix: z.ZodOptional<z.ZodType<Readonly<Record<string, readonly string[]>>>>
  readonly repeat: z.ZodOptional<z.ZodType<number>>
} = {
  matrix: z.record(z.string().regex(/^\w{1,64}$/), z.array(value).min(1).max(maxRuns)).optional(),
  repeat: integerBetween(1, maxRuns).optional()
}

/** One run of an experiment. */
export interface Run {
  /** Its values of the variables in `matrix:`. */
  readonly variables: ReadonlyMap<string, string>
  /** Counts from 1. */
  readonly repetition: number
}

/**
 * Returns the runs of a scenario: all combinations of the values in `matrix:`, then all of them again for each
 * repetition, so that slow changes of the hosts affect all combinations alike. A `given` value replaces those of its
 * variable. Throws ViolinError `topology-invalid`.
 */
export function readRuns(yaml: string, file: string, given: ReadonlyMap<string, string> = new Map()): Run[] {
  const source = new Source(yaml, file)
  const content = z.looseObject(matrixWords).safeParse(source.value())
  // parseScenario rejects invalid words with their place.
  const { matrix: values = {}, repeat = 1 } = content.data ?? {}
  const matrix = Object.entries(values).map(([name, all]) => {
    const only = given.get(name)
    return [name, only === undefined ? all : [only]] as const
  })
  const combinations = matrix.reduce((count, [, all]) => count * all.length, 1)
  if (combinations * repeat > maxRuns)
    throw source.errorAt(
      [matrix.length === 0 ? 'repeat' : 'matrix'],
      `${combinations * repeat} runs exceed the limit of ${maxRuns}`,
      'use fewer values or repetitions'
    )
  const variables = matrix.reduce<ReadonlyMap<string, string>[]>(
    (all, [name, texts]) => all.flatMap((one) => texts.map((text) => new Map([...one, [name, text]]))),
    [new Map()]
  )
  return Array.from({ length: repeat }, (_, index) =>
    variables.map((one): Run => ({ variables: one, repetition: index + 1 }))
  ).flat()
}
