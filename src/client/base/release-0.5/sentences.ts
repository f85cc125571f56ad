/** A daemon of release 0.5.0 sends a problem and its remedy only as one sentence. */
import type { Diagnosed, Diagnoses } from '#api/diagnoses.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import { networkSubject } from '#core/status/problems/networks.ts'
import { problemOf } from '#core/status/problems/problem.ts'

const separator = '; '

export function readSentence(sentence: string): Diagnosis {
  const [detail = '', ...remedy] = sentence.split(separator)
  return { detail, remedy: remedy.join(separator) }
}

/** Returns the diagnoses of a result. Without them, it reads the sentences of the result. */
export function diagnosesOf(result: Diagnosed & { readonly name?: string }): Diagnoses {
  if (result.diagnoses !== undefined) return result.diagnoses
  const {
    name = '',
    trouble,
    warning,
    failures = [],
    routeWarnings = [],
    restrictions = [],
    behind = [],
    warnings = []
  } = result
  return {
    ...(trouble !== undefined && { trouble: readSentence(trouble) }),
    ...(warning !== undefined && { warning: readSentence(warning) }),
    // A sentence has no code, so it gets the most general one.
    failures: failures.map((text) => problemOf('network-degraded', networkSubject(name), readSentence(text))),
    routeWarnings: routeWarnings.map(readSentence),
    restrictions: restrictions.map(readSentence),
    behind: behind.map(readSentence),
    warnings: warnings.map(readSentence)
  }
}
