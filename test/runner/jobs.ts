/** Lists all checks of the project as jobs, each with its group. */
import { globSync } from 'node:fs'
import { relative } from 'node:path'
import { groups } from './groups.ts'

/** The jobs of `npm test`. */
export const quickGroup = 'quick'

export type Job = {
  readonly name: string
  readonly group: string
  /** It runs after all other jobs, because it measures paths, counts lost datagrams, or loads all processors. */
  readonly isAlone: boolean
} & (
  | { readonly kind: 'file'; readonly path: string; readonly env?: Readonly<Record<string, string>> }
  | { readonly kind: 'program'; readonly command: string }
)

/** Returns all jobs of the checkout in the current folder. */
export function listJobs(): Job[] {
  const files = globSync('test/**/*.test.ts').toSorted()
  const repeated = files.filter((path) => path.endsWith('.drivers.test.ts'))
  return [
    ...files.map(fileJob),
    ...repeated.map((path) => emulatedJob(`qemu:${path}`, path)),
    ...Object.entries(groups).flatMap(([group, { programs = {}, lonePrograms = {} }]) =>
      Object.entries({ ...programs, ...lonePrograms }).map(([name, command]): Job => ({
        kind: 'program',
        name,
        group,
        command,
        isAlone: name in lonePrograms
      }))
    )
  ]
}

function fileJob(path: string): Job {
  const group = groupOfTest(path)
  if (group === 'qemu') return emulatedJob(path, path)
  return { kind: 'file', name: path, path, group, isAlone: path.endsWith('.alone.test.ts') }
}

/** Emulated machines take minutes of a whole processor. */
function emulatedJob(name: string, path: string): Job {
  return { kind: 'file', name, path, group: 'qemu', isAlone: true, env: { VIOLIN_TEST_DRIVER: 'qemu' } }
}

/** Returns the jobs that a word names: a group, a job, or a folder or file of tests. Empty: it names nothing. */
export function jobsNamed(word: string, jobs: readonly Job[]): Job[] {
  const path = relative('.', word)
  return jobs.filter(({ name, group }) => group === word || name === path || name.startsWith(`${path}/`))
}

/** Returns the groups that a change of a source selects. */
export function groupsOfSource(path: string): string[] {
  const matches = Object.entries(groups).flatMap(([group, { sources }]) =>
    sources.filter((start) => path.startsWith(start)).map(({ length }) => ({ group, length }))
  )
  const longest = Math.max(...matches.map(({ length }) => length))
  return matches.filter(({ length }) => length === longest).map(({ group }) => group)
}

export function groupOfTest(path: string): string {
  return /^test\/slow\/([^/]+)\//.exec(path)?.[1] ?? quickGroup
}

/** Returns whether a job boots emulated machines. */
export function isEmulated({ group }: Job): boolean {
  return group === 'qemu'
}
