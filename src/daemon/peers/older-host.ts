/** Names a host whose release is too old for a request, with the remedy. */
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { olderHostRemedy, runsOlderRelease } from '#core/spec/releases.ts'
import type { Diagnosis } from '#core/base/diagnosis.ts'
import type { Records } from '../records/records.ts'

/** Returns null unless the host is an older member. */
export function olderHostProblem(records: Records, host: HostId): Diagnosis | null {
  const body = records.view.members.get(host)?.body
  if (body === undefined || body.left || !records.isOlderHost(host)) return null
  return { detail: `${body.name} ${runsOlderRelease}`, remedy: olderHostRemedy(body.name, body.software) }
}

/** Throws ViolinError `refused` for an older member. */
export function assertRecentHost(records: Records, host: HostId): void {
  const problem = olderHostProblem(records, host)
  if (problem !== null) throw new ViolinError('refused', problem.detail, problem.remedy)
}
