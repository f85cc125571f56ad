/** Reads `checks:`. Every error has one line with its place in the file. */
import * as z from 'zod'
import { parseDurationMs } from '#core/base/duration.ts'
import { fromFields } from '#core/base/fields.ts'
import { findMistake } from '#core/checks/mistakes.ts'
import { type Check, type Condition, maxChecks } from '#core/spec/check.ts'
import { openSource } from '../include.ts'
import { issueError, mainIssue, unknownKeyError } from '../yaml/issues.ts'
import type { ReadFile } from '../local-files.ts'
import type { Path, Source } from '../yaml/source.ts'
import { replaceVariables } from '../variables.ts'
import { kinds } from './kinds.ts'
import { checkKeys, type FileCheck, fileChecks } from './schema.ts'

const manual = 'docs/guides/checks.md'

export interface ChecksOptions {
  /** File name for error messages. */
  readonly file: string
  /** Reads the files of `include:`. */
  readonly readFile: ReadFile
  /** Values of variables that the file declares; absent: their defaults. */
  readonly variables?: ReadonlyMap<string, string>
  /** The entities of the VIOLIN; absent: names are not checked. */
  readonly entities?: readonly string[]
}

/** Reads the checks of a topology file, or of a file with only `checks:`. Throws ViolinError `topology-invalid`. */
export function parseChecks(text: string, options: ChecksOptions): Check[] {
  const source = openSource(text, options.file, options.readFile)
  replaceVariables(source, options.file, options.variables ?? new Map())
  const value = source.value()
  const parsed = z.looseObject({ checks: fileChecks }).safeParse(value)
  if (parsed.success && Object.keys(parsed.data.checks).length > 0)
    return readChecks(source, parsed.data.checks, options.entities)
  if (parsed.success || Reflect.get(Object(value), 'checks') == null)
    throw source.errorAt([], 'has no checks', `add some under \`checks:\`, see ${manual}`)
  const issue = mainIssue(parsed.error.issues)
  if (issue.code !== 'unrecognized_keys') throw issueError(source, value, issue, manual)
  throw unknownKeyError(source, [...(issue.path as Path), issue.keys[0] as string], checkKeys, manual)
}

/** Returns the checks of a file that has passed its schema. Throws ViolinError `topology-invalid`. */
export function readChecks(
  source: Source,
  written: Readonly<Record<string, FileCheck>>,
  entities: readonly string[] | undefined
): Check[] {
  const entries = Object.entries(written)
  if (entries.length > maxChecks)
    throw source.errorAt(['checks'], `more than ${maxChecks} checks`, 'split them into several files', 'key')
  return entries.map(([name, fileCheck]) => {
    const check = readCheck(source, name, fileCheck)
    const mistake = findMistake(check, entities)
    if (mistake === null) return check
    const { field, problem, remedy } = mistake
    if (field === 'name') throw source.errorAt(['checks', name], problem, remedy, 'key')
    throw source.errorAt(
      ['checks', name, field === kinds[check.kind].subject ? check.kind : field],
      problem,
      remedy
    )
  })
}

function readCheck(source: Source, name: string, written: FileCheck): Check {
  const { from, points, hint, deadline, ...condition } = written
  const path = ['checks', name]
  const allKinds = Object.keys(kinds) as Condition['kind'][]
  const kind = allKinds.find((one) => one in condition)
  if (kind === undefined)
    throw source.errorAt(path, 'the check has no condition', `add one of ${allKinds.join(', ')}`, 'key')
  const { [kind]: subject, ...options } = condition
  const allowed: readonly string[] = kinds[kind].options
  const other = Object.keys(options).find((key) => !allowed.includes(key))
  if (other !== undefined)
    throw source.errorAt(
      [...path, other],
      `\`${other}:\` does not go with \`${kind}:\``,
      other in kinds ? 'write two checks' : `remove it; \`${kind}:\` takes ${allowed.join(', ')}`,
      'key'
    )
  const deadlineMs = deadline === undefined ? undefined : (parseDurationMs(deadline) as number)
  const value = kind === 'route' && subject === 'default' ? '0.0.0.0/0' : subject
  const common = fromFields<Omit<Check, 'kind'>>({ name, from, points, hint, deadlineMs })
  return { ...common, kind, [kinds[kind].subject]: value, ...options } as Check
}
