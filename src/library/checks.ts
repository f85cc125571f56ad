/** Reads the checks that a program passes. */
import type { Check } from '#core/spec/check.ts'
import { parseChecks } from '#topology/checks/read.ts'
import type { FileCheck } from '#topology/checks/schema.ts'
import { readChecksFile } from '#client/input/checks-file.ts'
import { readBeside } from '#client/input/topology-file.ts'
import { readObject, type Variables, variablesOf } from './objects.ts'

/** Checks by name, as under `checks:` of a file, or the path of such a file. */
export type ChecksSource = Readonly<Record<string, FileCheck>> | string

export interface CheckOptions {
  /** Shortens longer deadlines. Each check gets at least one attempt. */
  readonly maxDeadlineMs?: number
  /** Values of the variables of a file. */
  readonly variables?: Variables
  readonly signal?: AbortSignal
}

/** Throws ViolinError. */
export async function checksOf(source: ChecksSource, variables: Variables | undefined): Promise<Check[]> {
  if (typeof source === 'string') return readChecksFile(source, { variables: variablesOf(variables) })
  const file = 'topology'
  return readObject({ checks: source }, file, (text) => parseChecks(text, { file, ...readBeside('.') }))
}
