/** What `violin status` reports about the folder of a lab. */
import { join } from 'node:path'
import { type Problem, problemOf } from '#core/status/problems/problem.ts'
import type { Service } from '#api/contract.ts'
import type { Show, ShowEntity } from '#api/results.ts'
import { printable } from '#core/base/printable.ts'
import { findOtherMirrors } from './other-mirrors.ts'
import { readTroubles } from './pass-requests.ts'
import { listRejectedEdits, rejectedFolder } from './rejected-edits.ts'
import { RunningLab, waitsForHost } from './running-lab.ts'

const maxNamedEdits = 10
const maxNamedFolders = 3

/** `dir`: the folder of the host. */
export async function labFolderProblems(service: Service, dir: string, show: Show): Promise<Problem[]> {
  const lab = await RunningLab.open(service, show.id)
  if (lab.folder === undefined) return []
  const stranded = show.entities.filter(waitsForHost)
  const problems = [
    ...lab.homes.flatMap((home) => rejectionProblems(show.name, home)),
    ...stranded.map((machine) => waitProblem(show, machine))
  ]
  const needsSync = ({ name, state }: ShowEntity): boolean =>
    (state === 'running' || state === 'booting') && lab.hasFolderIn(name)
  if (!show.entities.some(needsSync)) return problems
  const troubles = await readTroubles(dir, show.name)
  const [other] = findOtherMirrors({ socket: join(dir, 'api.sock'), lab: lab.folder, violin: show.name })
  if (other !== undefined)
    return [
      ...problems,
      problemOf('lab-not-synced', show.name, {
        detail: `process ${other} of another release keeps ${lab.folder} in sync, and cannot serve all machines`,
        remedy: `as the user of that process: violin save ${show.name}`
      })
    ]
  if (troubles === null)
    return [
      ...problems,
      problemOf('lab-not-synced', show.name, {
        detail: `${lab.folder} is not being kept in sync`,
        remedy: `violin save ${show.name}`
      })
    ]
  const remedy = `see the details with \`violin save ${show.name}\`; \`violin cp\` still fetches the files`
  const stopped = troubles.slice(0, maxNamedFolders).map((text) =>
    problemOf('lab-mirror-behind', show.name, {
      detail: `the mirror is behind in ${printable(text, 1_000)}`,
      remedy
    })
  )
  return [...problems, ...stopped]
}

function waitProblem({ name: violin, hosts, stale }: Show, machine: ShowEntity): Problem {
  const candidates = [...machine.hosts, ...hosts]
  const target = candidates.find((host) => !stale.includes(host)) ?? 'HOST'
  const command = `violin migrate ${violin}/${machine.name} --to ${target}`
  return problemOf('lab-machine-waiting', violin, {
    detail: `${machine.name} waits for the host that has its bound folders`,
    remedy: `if that host will never return, start it from the lab's folder: ${command}`
  })
}

function rejectionProblems(violin: string, lab: string): Problem[] {
  const paths = listRejectedEdits(lab).map((path) => printable(path))
  if (paths.length === 0) return []
  const more = paths.length > maxNamedEdits ? ` and ${paths.length - maxNamedEdits} more` : ''
  const detail = `your edits of ${paths.slice(0, maxNamedEdits).join(', ')}${more} were rejected, because a machine was writing there`
  const remedy = `take them from ${join(lab, rejectedFolder)}, and delete that folder`
  return [problemOf('lab-edits-rejected', violin, { detail, remedy })]
}
