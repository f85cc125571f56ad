/** All requests that the server of a class answers. Only the link decides which VIOLIN a request reaches. */
import type { CheckRun, ClassAnswers, HandIn, ProgressRow, StoredRun } from '#api/pages/class-page.ts'
import type { Service } from '#api/contract.ts'
import type { Student } from '#core/class/class.ts'
import type { Result } from '#core/class/results.ts'
import type { Coursework } from '#class/coursework.ts'
import type { RouteCall } from './calls.ts'
import type { CheckRuns } from './check-runs.ts'
import type { Consoles } from './consoles.ts'
import type { Copies, Redact } from './copies.ts'
import { disclose, type Guard, Refusal, type Visitor } from './guard.ts'
import type { Quotas } from './quotas.ts'
import { traceCopy } from './trace.ts'

export interface RouteParts {
  /** Name of the class. */
  readonly name: string
  readonly service: Pick<Service, 'list' | 'trace'>
  readonly coursework: Coursework
  readonly quotas: Quotas
  readonly guard: Guard
  readonly copies: Copies
  readonly runs: CheckRuns
  readonly consoles: Consoles
}

/** `copy`: the request names a student, and the link must open that student's copy. */
export type Route<Answer> =
  | {
      readonly needs: 'link' | 'teacher'
      readonly answer: (parts: RouteParts, visitor: Visitor) => Answer | Promise<Answer>
    }
  | {
      readonly needs: 'copy'
      readonly answer: (
        parts: RouteParts,
        visitor: Visitor,
        student: Student,
        call: RouteCall
      ) => Answer | Promise<Answer>
    }

export const routes: { readonly [Name in keyof ClassAnswers]: Route<ClassAnswers[Name]> } = {
  visit: {
    needs: 'link',
    answer: ({ name }, { link, isTeacher, students }) => ({
      class: name,
      student: isTeacher ? null : (students[0] as Student).id,
      expiresAt: new Date(link.expiresMs).toISOString()
    })
  },
  copy: {
    needs: 'copy',
    answer: async (parts, visitor, student) => {
      const { show, stats } = await parts.copies.stateOf(student)
      return { name: student.name, show, stats, ...(await recordOf(parts, visitor, student)) }
    }
  },
  check: {
    needs: 'copy',
    answer: async (parts, visitor, student) => {
      parts.runs.start(student, visitor)
      return (await recordOf(parts, visitor, student)).run
    }
  },
  handIn: {
    needs: 'copy',
    answer: ({ runs }, { isTeacher }, student) => {
      if (isTeacher) throw new Refusal('the teacher’s link cannot hand in', 'ask the student to hand in')
      return { at: new Date(runs.handIn(student)).toISOString() }
    }
  },
  work: {
    needs: 'copy',
    answer: async (parts, visitor, student, { number }) => {
      using _ = parts.quotas.take(visitor, 'views of hand-ins')
      const result = (await parts.copies.resultsOf(student)).find((one) => one.number === number)
      if (result?.kind !== 'hand-in')
        throw new Refusal('this copy has no such hand-in', 'choose one in the history')
      const files = await parts.coursework.work(student, result.number)
      return { ...publicRun(result, await redactorFor(parts, visitor, student)), files }
    }
  },
  task: { needs: 'copy', answer: ({ copies }, _, student) => copies.taskOf(student) },
  losses: {
    needs: 'copy',
    answer: async ({ quotas, copies, coursework }, visitor, student, { entity }) => {
      using _ = quotas.take(visitor, 'previews of restarts')
      return await coursework.losses(student, (await copies.machineOf(student, entity)).name)
    }
  },
  restart: {
    needs: 'copy',
    answer: async ({ quotas, copies, runs, coursework }, visitor, student, { entity }) => {
      using _ = quotas.take(visitor, 'restarts')
      const { name } = await copies.machineOf(student, entity)
      if (runs.isHandingIn(student))
        throw new Refusal('a hand-in of this copy is in progress', 'restart when it is stored')
      await coursework.restart(student, name)
      return null
    }
  },
  trace: {
    needs: 'copy',
    answer: async (parts, visitor, student, call) => {
      using _ = parts.quotas.take(visitor, 'traces')
      return await traceCopy(parts, student, call)
    }
  },
  progress: { needs: 'teacher', answer: progress },
  checkAll: {
    needs: 'teacher',
    answer: (parts, visitor) => {
      for (const student of visitor.students) if (student.violin !== null) parts.runs.start(student, visitor)
      return progress(parts, visitor)
    }
  }
}

async function recordOf(
  parts: RouteParts,
  visitor: Visitor,
  student: Student
): Promise<{ readonly run: CheckRun; readonly handIns: readonly HandIn[] }> {
  // The queue is read first, so a run that has left it is among the results.
  const run = parts.runs.runOf(student, (error) => {
    const { message, remedy } = disclose(visitor, error)
    return `${message}; ${remedy}`
  })
  const results = await parts.copies.resultsOf(student)
  const last = results.at(-1)
  return {
    run: {
      ...run,
      last: last === undefined ? null : publicRun(last, await redactorFor(parts, visitor, student))
    },
    handIns: results.filter(({ kind }) => kind === 'hand-in').map(summaryOf)
  }
}

async function redactorFor(
  { copies }: RouteParts,
  { isTeacher }: Visitor,
  student: Student
): Promise<Redact> {
  return isTeacher ? (text) => text : (await copies.stateOf(student)).redact
}

function summaryOf({ number, atMs, version, report: { passed, points, maxPoints } }: Result): HandIn {
  return { number, at: new Date(atMs).toISOString(), version, passed, points, maxPoints }
}

function publicRun(result: Result, redact: Redact): StoredRun {
  const results = result.report.results.map((one) => ({ ...one, detail: redact(one.detail) }))
  return { ...summaryOf(result), results, note: redact(result.note) }
}

async function progress(parts: RouteParts, visitor: Visitor): Promise<ProgressRow[]> {
  const { service, guard, consoles } = parts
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
    rows.push({
      student: student.id,
      name: student.name,
      state,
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
