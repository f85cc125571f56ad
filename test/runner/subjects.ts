/** Finds the tests of a source in other groups than its own, by the words of both paths. */
import { basename } from 'node:path'
import type { Job } from './jobs.ts'

/** Returns the test files whose name begins with a word of a source's path: `exits/routes.ts` finds `networks/exits.test.ts`. */
export function testsOfSubject(source: string, jobs: readonly Job[]): Job[] {
  const subjects = new Set(wordsOf(source))
  return jobs.filter(({ name }) => name.startsWith('test/') && subjects.has(wordsOf(basename(name))[0] ?? ''))
}

/** Returns the words of a text, without the s of a plural. */
function wordsOf(text: string): string[] {
  return text.split(/\W+/).map((word) => word.replace(/s$/, ''))
}
