/** Chooses the jobs that CI runs after `npm test`, from the changed files and the committed durations alone. */
import { dirname } from 'node:path'
import { durationOf, type Durations } from './durations.ts'
import { groupOfSource, type Job, quickGroup } from './jobs.ts'

/** Most time for the jobs of a change. With the other steps, a change of everything then stays below 70 minutes. */
export const changeBudgetSeconds: number = 30 * 60
/** Usual time of a share of the rotation. */
export const shareSeconds: number = 7 * 60

export interface Change {
  /** Paths of the changed files. */
  readonly files: readonly string[]
  /** Number of the commit, which selects the share of the rotation. */
  readonly number: number
}

export interface Choice {
  readonly touchedGroups: readonly string[]
  readonly forChange: readonly Job[]
  readonly rotation: { readonly share: number; readonly shares: number; readonly jobs: readonly Job[] }
  readonly leftOut: readonly Job[]
}

export function choose(all: readonly Job[], durations: Durations, { files, number }: Change): Choice {
  const jobs = all.filter(({ group }) => group !== quickGroup)
  const cost = ({ name }: Job): number => durationOf(name, durations).costSeconds
  const touched = new Set(files.flatMap((file) => groupsOf(file, all)))
  touched.delete(quickGroup)
  // Changed tests come first, then the cheapest: those give the most checks within the budget.
  const wanted = jobs
    .filter(({ group }) => touched.has(group))
    .toSorted((a, b) => Number(files.includes(b.name)) - Number(files.includes(a.name)) || cost(a) - cost(b))
  let spentSeconds = 0
  const forChange = wanted.filter((job) => (spentSeconds += cost(job)) <= changeBudgetSeconds)
  const shares = divide(jobs, cost)
  const share = number % shares.length
  const rotating = (shares[share] ?? []).filter((job) => !forChange.includes(job))
  return {
    touchedGroups: [...touched].toSorted(),
    forChange,
    rotation: { share: share + 1, shares: shares.length, jobs: rotating },
    leftOut: jobs.filter((job) => !forChange.includes(job) && !rotating.includes(job))
  }
}

/** Returns the groups of a changed file. A shared part of tests belongs to those of the tests in and below its folder. */
function groupsOf(file: string, jobs: readonly Job[]): string[] {
  const ofSource = groupOfSource(file)
  if (ofSource !== null) return [ofSource]
  if (!file.startsWith('test/')) return []
  const isAffected = file.endsWith('.test.ts')
    ? ({ name }: Job) => name === file
    : ({ name }: Job) => name.startsWith(`${dirname(file)}/`)
  return jobs.filter(isAffected).map(({ group }) => group)
}

/** Divides jobs into shares of about the same cost. */
function divide(jobs: readonly Job[], cost: (job: Job) => number): Job[][] {
  const total = (some: readonly Job[]): number => some.reduce((sum, job) => sum + cost(job), 0)
  const shares = Array.from({ length: Math.max(1, Math.ceil(total(jobs) / shareSeconds)) }, (): Job[] => [])
  for (const job of jobs.toSorted((a, b) => cost(b) - cost(a)))
    shares.reduce((least, one) => (total(one) < total(least) ? one : least)).push(job)
  return shares
}
