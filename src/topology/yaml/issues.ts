/** Error messages for values that a schema rejects. They use no text of the library. */
import type * as z from 'zod'
import type { ViolinError } from '#core/base/errors.ts'
import { withoutValue } from '#core/base/secrets.ts'
import { closestKeyword } from '#core/base/suggest.ts'
import type { Path, Source } from './source.ts'

type Issue = z.core.$ZodIssue

/** Largest number of allowed keys that a message lists. */
const maxListedKeys = 10

const typeNames: Readonly<Record<string, string>> = {
  string: 'a text',
  number: 'a number',
  int: 'a whole number',
  boolean: 'true or false',
  array: 'a list',
  object: 'keys with values',
  record: 'keys with values'
}

const typeRemedies: Readonly<Record<string, string>> = {
  array: 'write it as `[a, b]`',
  object: 'write it as `{ key: value }`, with a space after the colon',
  record: 'write it as `name: value` on indented lines, without `-`'
}

/** Returns the issue to report. An unknown key is often the cause of the others. */
export function mainIssue(issues: readonly Issue[]): Issue {
  const all = issues.flatMap(withinUnion)
  return all.find(({ code }) => code === 'unrecognized_keys') ?? (all[0] as Issue)
}

/** Returns the issues of the alternative that has the type of the value, if there is one. */
function withinUnion(issue: Issue): Issue[] {
  const inner =
    issue.code === 'invalid_union' ? issue.errors.find((one) => !one.some(isOtherType)) : undefined
  return inner?.flatMap((one) => withinUnion({ ...one, path: [...issue.path, ...one.path] })) ?? [issue]
}

function isOtherType({ code, path }: Issue): boolean {
  return path.length === 0 && (code === 'invalid_type' || code === 'invalid_value')
}

/** Returns the error for an issue in `value`, the content of a file. `manual` is the page that describes the file. */
export function issueError(source: Source, value: unknown, issue: Issue, manual: string): ViolinError {
  const path = issue.path as Path
  const parent = path.at(-2)
  const last = path.at(-1) ?? 'it'
  const word = (colon: string): string =>
    typeof last === 'number' ? `entry ${last + 1} of \`${parent}${colon}\`` : `\`${last}${colon}\``
  const found = valueAt(value, path)
  // A missing colon or a comma turns a value into a key, so the message quotes neither.
  if (
    (last === 'env' && typeof found === 'string') ||
    (parent === 'env' && (found === null || issue.code === 'invalid_key'))
  )
    return source.errorAt(
      path,
      '`env:` needs names with values',
      'write each as `NAME: value`, and put a value with a comma or a leading `&` in quotes',
      'key'
    )
  if (issue.code === 'invalid_key')
    return source.errorAt(
      path,
      `${word('')} is not a valid name`,
      'use letters, digits and underscores',
      'key'
    )
  if (found === undefined) return source.errorAt(path, `${word(':')} is missing`, 'add it')
  if (found === null) return source.errorAt(path, `${word(':')} has no value`, 'add one, or remove the line')
  const remedy = issue.code === 'invalid_type' ? typeRemedies[issue.expected] : undefined
  return source.errorAt(path, `${word('')}: ${describe(issue, found)}`, remedy ?? `see ${manual}`)
}

function describe(issue: Issue, found: unknown): string {
  if (issue.code === 'custom') return issue.message
  if (issue.code === 'too_big') {
    if (issue.origin === 'string') return `is longer than ${issue.maximum} characters`
    return `${issue.origin === 'array' ? 'more than' : 'above'} the limit of ${issue.maximum}`
  }
  if (issue.code === 'too_small')
    return `${issue.origin === 'array' ? 'fewer entries than' : 'below'} the minimum of ${issue.minimum}`
  if (issue.code === 'invalid_value') return `is not one of ${issue.values.map(String).join(', ')}`
  const expected = [...new Set(expectedBy(issue))].join(' or ')
  if (expected === '') return 'is not valid'
  if (typeof found === 'string') return `needs ${expected}, not ${JSON.stringify(found.slice(0, 40))}`
  return `needs ${expected}, not ${typeNames[Array.isArray(found) ? 'array' : 'object']}`
}

function expectedBy(issue: Issue): string[] {
  if (issue.code === 'invalid_union') {
    const all = issue.errors.flat().flatMap(expectedBy)
    // A text also stands for a number or a boolean.
    const { string: text = '', number, boolean } = typeNames
    return all.includes(text) ? all.filter((one) => one !== number && one !== boolean) : all
  }
  if (issue.code === 'invalid_value') return issue.values.map(String)
  return issue.code === 'invalid_type' ? [typeNames[issue.expected] ?? 'another value'] : []
}

/** Returns the error for a key that is none of `keys`. */
export function unknownKeyError(
  source: Source,
  path: Path,
  keys: readonly string[],
  manual: string
): ViolinError {
  const key = String(path.at(-1))
  const meant = closestKeyword(key, keys)
  const others =
    keys.length > maxListedKeys ? `see the keys in ${manual}` : `allowed keys: ${keys.join(', ')}`
  return source.errorAt(
    path,
    `unknown key \`${withoutValue(key)}\``,
    meant === null ? others : `did you mean \`${meant}\`?`,
    'key'
  )
}

export function valueAt(value: unknown, path: Path): unknown {
  let at: unknown = value
  for (const step of path) at = (at as Record<string | number, unknown> | null | undefined)?.[step]
  return at
}
