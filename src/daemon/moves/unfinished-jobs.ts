/** Delays a move until the jobs of its machines have ended, because the new host would start them from their beginning. */
import type { Progress } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { movingWith } from '#core/layout/edits.ts'
import type { ViolinView } from '#core/records/view.ts'
import { jobsAmong } from '#core/status/service-life.ts'
import type { Statuses } from '../status/statuses.ts'

/** Throws ViolinError `timeout`. */
export async function* untilJobsEnd(
  statuses: Statuses,
  { id, name, spec }: ViolinView,
  moved: string,
  deadline: AbortSignal
): AsyncGenerator<Progress, void, void> {
  if (spec === null) return
  const names = jobsAmong(spec.entities)
  const jobs = movingWith(spec, moved).filter((machine) => names.includes(machine.name))
  const hosts = [...new Set(jobs.flatMap((job) => job.hosts))]
  if (hosts.length === 0) return
  let awaited: string | undefined
  for await (const latest of statuses.follow(hosts, id, deadline)) {
    if (latest.size < hosts.length) continue
    const reports = [...latest.values()].flatMap((status) => status?.entities ?? [])
    const running = reports.find(
      (report) => report.program?.state === 'running' && findByName(jobs, report.name) !== undefined
    )
    if (running === undefined) return
    if (running.name !== awaited)
      yield { kind: 'step', text: `waits until the job ${running.name} has ended` }
    awaited = running.name
  }
  if (awaited === undefined) return
  throw new ViolinError(
    'timeout',
    `${moved} has not moved, because the job ${awaited} still runs`,
    `try again after \`violin wait ${name}/${awaited} --for exit\``
  )
}
