/** Finds the tests of a source in other groups than its own, by the words of both paths. */
import { basename } from 'node:path'
import type { Job } from './jobs.ts'

/** Further names under which a subject is tested, by the words that its sources have. */
const testedAs: readonly (readonly [sources: string, tests: string])[] = [
  ['consent share sharing roles rights', 'sharing roles rights trust owner'],
  ['revocation revoke revoked', 'revocation rights trust admins keys years'],
  ['checkpoint', 'copies trash'],
  ['filter access', 'access devices site member flow']
]

/** Returns the test files whose name begins with a word of a source's path: `exits/routes.ts` finds `net/exits.test.ts`. */
export function testsOfSubject(source: string, jobs: readonly Job[]): Job[] {
  const own = wordsOf(source)
  const further = testedAs.filter(([sources]) => wordsOf(sources).some((word) => own.includes(word)))
  const subjects = new Set([...own, ...further.flatMap(([, tests]) => wordsOf(tests))])
  return jobs.filter(({ name }) => name.startsWith('test/') && subjects.has(wordsOf(basename(name))[0] ?? ''))
}

/** Returns the words of a text, without the s of a plural. */
function wordsOf(text: string): string[] {
  return text.split(/\W+/).map((word) => word.replace(/s$/, ''))
}
