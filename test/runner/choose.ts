/** Prints the names of the jobs that CI runs after `npm test`, and explains the choice on standard error. */
import { findChange } from './change.ts'
import { choose } from './choice.ts'
import { durationOf, readDurations } from './durations.ts'
import { type Job, listJobs } from './jobs.ts'

const jobs = listJobs()
const durations = readDurations()
const change = findChange('.', process.env['CI_BASE'])
const { touchedGroups, forChange, rotation, leftOut } = choose(jobs, durations, change)

function describe(title: string, some: readonly Job[]): string {
  const seconds = some.reduce((sum, { name }) => sum + durationOf(name, durations).costSeconds, 0)
  const lines = Array.from(
    Map.groupBy(some, ({ group }) => group),
    ([group, own]) => {
      const isWhole = own.length === jobs.filter((job) => job.group === group).length
      return `\n  ${group}: ${isWhole ? 'all' : own.map(({ name }) => name).join(' ')}`
    }
  )
  return `ci: ${title}: ${some.length} jobs, about ${Math.round(seconds / 60)} minutes${lines.join('')}`
}

console.error(`ci: ${change.files.length} files changed since ${change.since}`)
console.error(`ci: their groups: ${touchedGroups.join(', ') || 'none'}`)
console.error(describe('for the change', forChange))
console.error(describe(`share ${rotation.share} of ${rotation.shares} of the rotation`, rotation.jobs))
console.error(describe('left out', leftOut))
console.log([...forChange, ...rotation.jobs].map(({ name }) => name).join('\n'))
