/** Something that needs the attention of a host's operator. */
import type { Diagnosis } from '../../base/diagnosis.ts'
import { type ProblemCode, problemCodes, type Severity } from './codes.ts'

export interface Problem extends Diagnosis {
  readonly code: ProblemCode
  readonly severity: Severity
  /** The subject: the part that has the problem, such as `settings` or the name of a VIOLIN. */
  readonly name: string
}

export function problemOf(code: ProblemCode, name: string, { detail, remedy }: Diagnosis): Problem {
  return { name, detail, remedy, code, severity: problemCodes[code].severity }
}
