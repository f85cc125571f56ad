/** Derives the fields of results that have a problem and its remedy in one sentence. Released clients read those fields. */
import { type Diagnosis, sentenceOf } from '#core/base/diagnosis.ts'
import type { Problem } from '#core/status/problems/problem.ts'

/** The sentences of a result, each as its detail and its remedy, under the names of their fields. */
export interface Diagnoses {
  readonly trouble?: Diagnosis
  readonly failures?: readonly Problem[]
  readonly routeWarnings?: readonly Diagnosis[]
  readonly restrictions?: readonly Diagnosis[]
  readonly behind?: readonly Diagnosis[]
  readonly warnings?: readonly Diagnosis[]
  readonly warning?: Diagnosis
}

type Field = keyof Diagnoses

/** The fields that {@link withDiagnoses} adds to a result. */
export type Diagnosed = {
  readonly [F in Field]?: Required<Diagnoses>[F] extends Diagnosis ? string : readonly string[]
} & { readonly diagnoses?: Diagnoses }

/** Adds diagnoses and their sentences to a result. Null and an empty list add no field. */
export function withDiagnoses<R extends object>(
  result: R & Diagnosed,
  added: { readonly [F in Field]?: Required<Diagnoses>[F] | null }
): R & Diagnosed {
  const fields = Object.entries(added).flatMap(([field, value]) =>
    value === null || ('length' in value && value.length === 0) ? [] : { field, value }
  )
  if (fields.length === 0) return result
  const sentences = fields.map(({ field, value }) => [
    field,
    'length' in value ? value.map(sentenceOf) : sentenceOf(value)
  ])
  const diagnoses = Object.fromEntries(fields.map(({ field, value }) => [field, value]))
  return { ...result, ...Object.fromEntries(sentences), diagnoses: { ...result.diagnoses, ...diagnoses } }
}

/** Returns the rows by which a long operation warns. */
export function warningRows(diagnoses: readonly Diagnosis[]): { kind: 'warning'; text: string }[] {
  return diagnoses.map((diagnosis) => ({ kind: 'warning', text: sentenceOf(diagnosis) }))
}
