/** Writes checks as `checks:` of a file. */
import { formatDuration } from '#core/base/duration.ts'
import type { Check } from '#core/spec/check.ts'
import { kinds } from './kinds.ts'
import type { FileCheck } from './schema.ts'

export function writeChecks(checks: readonly Check[]): Record<string, FileCheck> {
  const entries = checks.map(({ name, from, kind, deadlineMs, ...fields }) => {
    const { [kinds[kind].subject]: subject, ...rest }: Readonly<Record<string, unknown>> = fields
    const deadline = deadlineMs === undefined ? {} : { deadline: formatDuration(Math.round(deadlineMs)) }
    return [name, { from, [kind]: subject, ...rest, ...deadline }] as const
  })
  return Object.fromEntries(entries)
}
