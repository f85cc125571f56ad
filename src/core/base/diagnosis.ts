/** What is wrong, and what to do about it. A diagnosis with a code is a `Problem` (src/core/status/problems). */
import { errorData } from './errors.ts'

export interface Diagnosis {
  /** One line: what is wrong. */
  readonly detail: string
  /** One line: what to do. Empty if there is nothing to do. */
  readonly remedy: string
}

/** Returns the form that events, warnings and the text fields of the API have. Both parts can contain the separator. */
export function sentenceOf({ detail, remedy }: Diagnosis): string {
  return remedy === '' ? detail : `${detail}; ${remedy}`
}

/** Returns the message and the remedy of anything thrown. */
export function diagnosisOf(error: unknown): Diagnosis {
  const { message, remedy } = errorData(error)
  return { detail: message, remedy }
}
