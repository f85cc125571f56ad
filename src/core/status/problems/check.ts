/** The results of `violin doctor`. A check with a code is also a problem. */
import type { Diagnosis } from '../../base/diagnosis.ts'
import type { ProblemCode } from './codes.ts'
import { type Problem, problemOf } from './problem.ts'

export interface Check extends Diagnosis {
  readonly name: string
  /** False: the host does not work as it should, and `doctor` exits with 1. */
  readonly ok: boolean
  /** The host works, but without this feature, or the feature was not tried. */
  readonly limited?: true
  /** Its remedy matters only once the mesh has a second host. */
  readonly forMeshes?: true
  /** The problem that it has found; absent: `violin status` does not list it. */
  readonly code?: ProblemCode
}

export function passed(name: string, detail: string): Check {
  return { name, ok: true, detail, remedy: '' }
}

/** Returns a failed check for an error, and a limitation for a warning. */
export function checkOf({ code, severity, name, detail, remedy }: Problem): Check {
  return severity === 'error'
    ? { name, ok: false, detail, remedy, code }
    : { name, ok: true, limited: true, detail, remedy, code }
}

/** Returns the check that has found a problem. */
export function found(code: ProblemCode, name: string, diagnosis: Diagnosis): Check {
  return checkOf(problemOf(code, name, diagnosis))
}

export function problemsIn(checks: readonly Check[]): Problem[] {
  return checks.flatMap((check) => (check.code === undefined ? [] : problemOf(check.code, check.name, check)))
}
