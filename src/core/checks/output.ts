/** Judges the exit status and the output of a command. */
import { isObject, parseJson } from '../base/json.ts'
import type { Runs } from '../spec/check.ts'
import { hasMatch } from './pattern.ts'
import { fail, pass, type Verdict } from './report.ts'

/** Longest quotation of output, characters. */
const maxExcerpt = 100

export interface Output {
  readonly status: number
  readonly stdout: string
  readonly stderr: string
}

export function judgeOutput(check: Runs, output: Output): Verdict {
  const { status = 0, contains, matches, json } = check
  const { stdout } = output
  if (status !== 'any' && output.status !== status) return fail(describeStatus(output))
  // Details name no expected value, because students read them.
  if (contains !== undefined && !stdout.includes(contains))
    return fail(`the output lacks the expected text: ${excerpt(stdout)}`)
  if (matches !== undefined && !hasMatch(matches, stdout))
    return fail(`the output does not match: ${excerpt(stdout)}`)
  if (json !== undefined) {
    const value = parseJson(stdout)
    if (value === null && stdout.trim() !== 'null') return fail(`the output is not JSON: ${excerpt(stdout)}`)
    const difference = findDifference(json, value, '')
    if (difference !== null) return fail(difference)
  }
  return pass(`exit status ${output.status}`)
}

export function describeStatus({ status, stdout, stderr }: Output): string {
  const text = stderr.trim() === '' ? stdout : stderr
  return `exit status ${status}${text.trim() === '' ? '' : `: ${excerpt(text)}`}`
}

export function excerpt(text: string): string {
  const line = text.trim().replaceAll(/\s+/g, ' ')
  return `"${line.slice(0, maxExcerpt)}${line.length > maxExcerpt ? '…' : ''}"`
}

/**
 * Describes the first part of `expected` that `actual` lacks; null: it has all. Objects can have further keys, and lists
 * further entries in any order. The recursion is only as deep as `expected`.
 */
function findDifference(expected: unknown, actual: unknown, path: string): string | null {
  const place = path === '' ? 'the JSON' : path
  if (Array.isArray(expected)) {
    if (!Array.isArray(actual)) return `${place} is not a list`
    if (expected.length === 0 && actual.length > 0) return `${place} is not empty`
    const hasAll = expected.every((one) => actual.some((entry) => findDifference(one, entry, path) === null))
    return hasAll ? null : `${place} lacks an expected entry`
  }
  if (isObject(expected)) {
    if (!isObject(actual)) return `${place} is not an object`
    if (Object.keys(expected).length === 0 && Object.keys(actual).length > 0) return `${place} is not empty`
    for (const [key, value] of Object.entries(expected)) {
      if (!Object.hasOwn(actual, key)) return `${path}.${key} is missing`
      const difference = findDifference(value, actual[key], `${path}.${key}`)
      if (difference !== null) return difference
    }
    return null
  }
  if (typeof actual === 'object' && actual !== null) return `${place} is not a single value`
  // YAML gives all values as text.
  const isEqual =
    String(expected) === String(actual) ||
    (typeof actual === 'number' && parseJson(String(expected)) === actual)
  return isEqual ? null : `${place} is ${excerpt(String(actual))}`
}
