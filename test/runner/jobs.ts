/** Lists all checks of the project as jobs, each with its group. */
import { globSync, readFileSync } from 'node:fs'
import { relative } from 'node:path'
import { groups, runAlone } from './groups.ts'

/** The jobs of `npm test`. */
export const quickGroup = 'quick'

export type Job = { readonly name: string; readonly group: string } & (
  | { readonly kind: 'file'; readonly path: string; readonly env?: Readonly<Record<string, string>> }
  | { readonly kind: 'program'; readonly command: string }
)

/** Returns all jobs of the checkout in the current folder. */
export function listJobs(): Job[] {
  const files = globSync('test/**/*.test.ts').toSorted()
  const withQemu = files.filter(
    (path) => path.startsWith('test/e2e/') && readFileSync(path, 'utf8').includes("'./drivers.ts'")
  )
  const env = { VIOLIN_TEST_DRIVER: 'qemu' }
  return [
    ...files.map((path): Job => {
      const group = groupOfTest(path)
      return { kind: 'file', name: path, path, group, ...(group === 'qemu' ? { env } : {}) }
    }),
    ...withQemu.map((path): Job => ({ kind: 'file', name: `qemu:${path}`, path, group: 'qemu', env })),
    ...Object.entries(groups).flatMap(([group, { programs = {} }]) =>
      Object.entries(programs).map(([name, command]): Job => ({ kind: 'program', name, group, command }))
    )
  ]
}

/** Returns the jobs that a word names: a group, a job, or a folder or file of tests. Empty: it names nothing. */
export function jobsNamed(word: string, jobs: readonly Job[]): Job[] {
  const path = relative('.', word)
  return jobs.filter(({ name, group }) => group === word || name === path || name.startsWith(`${path}/`))
}

/** Returns whether a job boots emulated machines, which takes minutes of a whole processor. */
export function isEmulated({ group }: Job): boolean {
  return group === 'qemu'
}

export function runsAlone(job: Job): boolean {
  return isEmulated(job) || runAlone.includes(job.name)
}

/** Returns the group that a change of a source selects; null: none. */
export function groupOfSource(path: string): string | null {
  return longestMatch(path, 'sources')
}

function groupOfTest(path: string): string {
  return longestMatch(path.slice('test/'.length), 'tests') ?? quickGroup
}

function longestMatch(path: string, list: 'sources' | 'tests'): string | null {
  const matches = Object.entries(groups).flatMap(([group, lists]) =>
    lists[list].filter((start) => path.startsWith(start)).map(({ length }) => ({ group, length }))
  )
  return matches.toSorted((a, b) => b.length - a.length)[0]?.group ?? null
}
