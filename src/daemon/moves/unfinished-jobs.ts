/** Delays a move until the jobs of its machines have ended, because the new host would start them from their beginning. */
import type { Progress } from '#api/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import type { ViolinView } from '#core/records/view.ts'
import { jobsAmong } from '#core/status/service-life.ts'
import type { Statuses } from '../status/statuses.ts'

const unfinishedStates: ReadonlySet<unknown> = new Set(['running', 'paused'])

/** The machines of one VIOLIN that are about to move. */
export interface Movers {
  readonly violin: ViolinView
  readonly machines: readonly string[]
  /** The host that they leave; absent: any host that may run them. */
  readonly from?: HostId
}

/** Throws ViolinError `timeout`, whose message begins with `outcome`. */
export async function* untilJobsEnd(
  statuses: Statuses,
  { violin, machines, from }: Movers,
  outcome: string,
  deadline: AbortSignal
): AsyncGenerator<Progress, void, void> {
  const entities = violin.spec?.entities ?? []
  const names = jobsAmong(entities).filter((name) => machines.includes(name))
  const jobs = entities.filter(({ name }) => names.includes(name))
  const hosts = [...new Set(jobs.flatMap((job) => from ?? job.hosts))]
  if (hosts.length === 0) return
  let awaited: string | undefined
  for await (const latest of statuses.follow(hosts, violin.id, deadline)) {
    if (latest.size < hosts.length) continue
    const reports = [...latest.values()].flatMap((status) => status?.entities ?? [])
    const running = reports.find(
      ({ name, program }) => names.includes(name) && unfinishedStates.has(program?.state)
    )
    if (running === undefined) return
    if (running.name !== awaited)
      yield { kind: 'step', text: `waits until the job ${running.name} has ended` }
    awaited = running.name
  }
  if (awaited === undefined) return
  throw new ViolinError(
    'timeout',
    `${outcome}, because the job ${awaited} still runs`,
    `try again after \`violin wait ${violin.name}/${awaited} --for exit\``
  )
}
