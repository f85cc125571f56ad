/** What `violin status` reports about the folder of a lab. */
import { join } from 'node:path'
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { freezeProgram } from '#core/files/freeze-session.ts'
import { runSession } from '../streams/session.ts'
import { isFollowed } from './pass-requests.ts'
import { listRejectedEdits, rejectedFolder } from './rejected-edits.ts'
import { RunningLab } from './running-lab.ts'

interface Problem {
  readonly detail: string
  readonly remedy: string
}

const maxNamedEdits = 10
const answerWithinMs = 1_000
const notFoundStatus = 127

/** `dir`: the folder of the host. */
export async function labFolderProblems(service: Service, dir: string, show: Show): Promise<Problem[]> {
  const lab = await RunningLab.open(service, show.id)
  if (lab.folder === undefined || !lab.hasFolders) return []
  const problems = rejectionProblems(lab.folder)
  const machines = show.entities.filter(({ name, state }) => state === 'running' && lab.hasFolderIn(name))
  if (machines.length > 0 && !(await isFollowed(dir, show.name)))
    problems.push({ detail: `${lab.folder} is not being kept in sync`, remedy: `violin save ${show.name}` })
  const oneOfEachHost = new Map(machines.map(({ host, name }) => [host, name]))
  const checks = Array.from(oneOfEachHost, async ([host, entity]) => {
    if (show.late?.some((late) => late === host) === true) return []
    if (!(await cannotFreeze(service, show.id, entity))) return []
    const detail = `an earlier release has started it on ${host}, so its folders are copied while programs write`
    return { detail, remedy: 'end those programs, then use `violin down` and `violin up`' }
  })
  return [...problems, ...(await Promise.all(checks)).flat()]
}

function rejectionProblems(lab: string): Problem[] {
  const paths = listRejectedEdits(lab).map((path) => printable(path))
  if (paths.length === 0) return []
  const more = paths.length > maxNamedEdits ? ` and ${paths.length - maxNamedEdits} more` : ''
  const detail = `your edits of ${paths.slice(0, maxNamedEdits).join(', ')}${more} were rejected, because a machine was writing there`
  return [{ detail, remedy: `take them from ${join(lab, rejectedFolder)}, and delete that folder` }]
}

/** False for a slice that does not answer, which has a report of its own. */
function cannotFreeze(service: Service, violin: string, entity: string): Promise<boolean> {
  const signal = AbortSignal.timeout(answerWithinMs)
  const { promise, resolve } = Promise.withResolvers<boolean>()
  signal.addEventListener('abort', () => resolve(false))
  runSession(service, { violin, entity, argv: [freezeProgram, 'check'] }, { input: null, signal }).then(
    (status) => resolve(status === notFoundStatus),
    () => resolve(false)
  )
  return promise
}
