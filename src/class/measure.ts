/** Runs the checks on a student's copy. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { ownMachines } from '#client/input/names.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import type { NewResult, WorkFile } from '#core/class/results.ts'
import { reportOf } from '#core/checks/report.ts'
import type { Check } from '#core/spec/check.ts'
import { describeState } from '#core/status/state-words.ts'
import { getCopy, stateOf } from './copies.ts'
import { readWork } from './work.ts'

export interface Measuring extends Pick<NewResult, 'kind' | 'atMs'> {
  readonly checks: readonly Check[]
  readonly withWork: boolean
  /** A faulty exercise can restart a machine again and again, which must not prevent its correction. */
  readonly mayBoot?: boolean
  readonly maxDeadlineMs?: number | undefined
  readonly signal?: AbortSignal
}

export interface Measured {
  readonly student: string
  readonly result: NewResult
  readonly work: readonly WorkFile[]
}

/** Throws ViolinError if the copy cannot be graded. */
export async function measureCopy(
  service: Service,
  student: Student,
  measuring: Measuring
): Promise<Measured> {
  const { kind, atMs, checks, withWork, mayBoot, maxDeadlineMs, signal } = measuring
  const copy = gradable(await getCopy(service, student), mayBoot)
  const { work, notes } = withWork ? await readWork(service, copy) : { work: [], notes: [] }
  const request = { violin: copy.id, checks, ...(maxDeadlineMs === undefined ? {} : { maxDeadlineMs }) }
  const report = checks.length === 0 ? reportOf(copy.name, []) : await service.check(request, signal)
  signal?.throwIfAborted()
  // The checks also fail if a host is lost meanwhile.
  const after = report.passed ? copy : gradable(await getCopy(service, student), mayBoot)
  const faults = ownMachines(after).flatMap(({ name, state }) =>
    state === 'running' ? [] : `${name} ${describeState(state)}`
  )
  const note = [...faults, ...notes].join(', ')
  return { student: student.id, result: { kind, atMs, version: student.version ?? 0, report, note }, work }
}

/** Throws ViolinError `refused` if checks would fail for a reason that is not the student's work. */
export function gradable(copy: Show, mayBoot: boolean = false): Show {
  if (stateOf(copy).state === 'paused')
    throw new ViolinError('refused', 'the copy is paused', 'start it with `violin class resume`')
  const states = ['running', 'stopped', 'failed', ...(mayBoot ? ['pending', 'booting'] : [])]
  const absent = ownMachines(copy).find(({ state }) => !states.includes(state))
  if (absent === undefined) return copy
  throw new ViolinError(
    'refused',
    `${absent.name} ${describeState(absent.state)}`,
    `see \`violin show ${copy.name}\``
  )
}
