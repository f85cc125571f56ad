/** Reports the runs and hand-ins of one copy, and the progress of all. */
import type { Service } from '#api/contract.ts'
import type { CopyView, HandIn, ProgressRow, StoredRun } from '#api/pages/class-page.ts'
import type { Coursework } from '#class/coursework.ts'
import type { Student } from '#core/class/class.ts'
import { handInDoubt, outdatedBy } from '#core/class/outdated.ts'
import type { Result } from '#core/class/results.ts'
import type { CheckRuns } from './check-runs.ts'
import type { Consoles } from './consoles.ts'
import type { Copies, Redact } from './copies.ts'
import { disclose, type Guard, type Visitor } from './guard.ts'

export interface ReportParts {
  readonly service: Pick<Service, 'list'>
  readonly coursework: Coursework
  readonly guard: Guard
  readonly copies: Copies
  readonly runs: CheckRuns
  readonly consoles: Consoles
}

export async function recordOf(
  parts: ReportParts,
  visitor: Visitor,
  student: Student
): Promise<Pick<CopyView, 'run' | 'doubt' | 'handIns'>> {
  // The queue is read first, so a run that has left it is among the results.
  const run = parts.runs.runOf(student, (error) => {
    const { message, remedy } = disclose(visitor, error)
    return `${message}; ${remedy}`
  })
  const results = await parts.copies.resultsOf(student)
  const last = results.at(-1)
  const outdated = last === undefined ? null : outdatedBy(last, student, parts.runs.restartedMsOf(student))
  return {
    run: {
      ...run,
      outdated,
      last: last === undefined ? null : publicRun(last, await redactorFor(parts, visitor, student))
    },
    doubt: handInDoubt(results, outdated, { sinceMs: parts.runs.startedMs, nowMs: parts.guard.now() }),
    handIns: results.filter(({ kind }) => kind === 'hand-in').map(summaryOf)
  }
}

export async function redactorFor(
  { copies }: ReportParts,
  { isTeacher }: Visitor,
  student: Student
): Promise<Redact> {
  return isTeacher ? (text) => text : (await copies.stateOf(student)).redact
}

function summaryOf({ number, atMs, version, report, requestId }: Result): HandIn {
  const { passed, points, maxPoints } = report
  return {
    number,
    at: new Date(atMs).toISOString(),
    version,
    passed,
    points,
    maxPoints,
    ...(requestId && { requestId })
  }
}

export function publicRun(result: Result, redact: Redact): StoredRun {
  const results = result.report.results.map((one) => ({ ...one, detail: redact(one.detail) }))
  return { ...summaryOf(result), results, note: redact(result.note) }
}

export async function progress(parts: ReportParts, visitor: Visitor): Promise<ProgressRow[]> {
  const { service, coursework, guard, consoles } = parts
  const violins = new Map((await service.list({})).map((row) => [row.id, row]))
  const links = await guard.links.list()
  const holders = new Set(
    links.filter(({ expiresMs }) => guard.now() < expiresMs).map(({ holder }) => holder)
  )
  const rows: ProgressRow[] = []
  for (const student of visitor.students) {
    const { state = 'missing', entities = 0, running = 0 } = violins.get(student.violin ?? '') ?? {}
    const { run, handIns } = await recordOf(parts, visitor, student)
    const last = handIns.at(-1)
    // The list does not count stopped machines.
    const isPaused = entities === 0 || (await coursework.awaitsResume(student))
    rows.push({
      student: student.id,
      name: student.name,
      state: state !== 'missing' && isPaused ? 'paused' : state,
      entities,
      running,
      hasLink: holders.has(student.id),
      consoles: consoles.countOf(student),
      handIns: last === undefined ? null : { count: handIns.length, last },
      run
    })
  }
  return rows
}
