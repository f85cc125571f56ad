/** Regular expressions over the output of guests. RE2 does not backtrack, so no output can make a match run long. */
import { RE2JS } from 're2js'
import { printable } from '../base/printable.ts'

/** Most instructions of a compiled expression. The time of a match is at most this times the length of the output. */
const maxPatternSize = 150

/** Returns why an expression cannot be used; null: it can. */
export function patternProblem(pattern: string): string | null {
  try {
    if (compile(pattern).programSize() <= maxPatternSize) return null
    return `the regular expression has over ${maxPatternSize} steps when its repetitions are written out`
  } catch (error: unknown) {
    return printable((error as Error).message)
  }
}

/** Returns whether an expression matches anywhere. `^` and `$` match at each line. */
export function hasMatch(pattern: string, text: string): boolean {
  return compile(pattern).matcher(text).find()
}

function compile(pattern: string): RE2JS {
  return RE2JS.compile(pattern, RE2JS.MULTILINE)
}
