/** All requests that the server of a class answers. Only the link decides which VIOLIN a request reaches. */
import type { ClassAnswers } from '#api/pages/class-page.ts'
import type { Service } from '#api/contract.ts'
import type { Outcome, Student } from '#core/class/class.ts'
import { canManage } from '#core/class/links.ts'
import { PausedError } from '#class/copies.ts'
import type { MachineChange } from '#class/coursework.ts'
import type { CopyChange, Management } from '#class/management.ts'
import type { RouteCall } from './calls.ts'
import { assertCanManage, Refusal, type Visitor } from './guard.ts'
import type { Quotas } from './quotas.ts'
import { progress, publicRun, recordOf, redactorFor, type ReportParts } from './reports.ts'
import { traceCopy } from './trace.ts'

export interface RouteParts extends ReportParts {
  /** Name of the class. */
  readonly name: string
  readonly service: Pick<Service, 'list' | 'trace'>
  readonly management: Management
  readonly quotas: Quotas
}

/**
 * `manager`: a teacher's link with `canManage`. With `ofCopy`, the request names a student, and the link must open that
 * student's copy.
 */
export type Route<Answer> = { readonly needs: 'link' | 'teacher' | 'manager' } & (
  | { readonly ofClass: (parts: RouteParts, visitor: Visitor, call: RouteCall) => Answer | Promise<Answer> }
  | {
      readonly ofCopy: (
        parts: RouteParts,
        visitor: Visitor,
        student: Student,
        call: RouteCall
      ) => Answer | Promise<Answer>
    }
)

export const routes: { readonly [Name in keyof ClassAnswers]: Route<ClassAnswers[Name]> } = {
  visit: {
    needs: 'link',
    ofClass: ({ name }, { link, isTeacher, students }) => ({
      class: name,
      student: isTeacher ? null : (students[0] as Student).id,
      canManage: canManage(link),
      expiresAt: new Date(link.expiresMs).toISOString()
    })
  },
  copy: {
    needs: 'link',
    ofCopy: async (parts, visitor, student) => {
      const { show, stats } = await parts.copies.stateOf(student)
      const { name, version = 0 } = student
      return { name, version, show, stats, ...(await recordOf(parts, visitor, student)) }
    }
  },
  check: {
    needs: 'link',
    ofCopy: async (parts, visitor, student) => {
      parts.runs.start(student, visitor)
      return (await recordOf(parts, visitor, student)).run
    }
  },
  handIn: {
    needs: 'link',
    ofCopy: async ({ guard, copies, runs }, { isTeacher }, student, { requestId = '' }) => {
      if (isTeacher) throw new Refusal('the teacher’s link cannot hand in', 'ask the student to hand in')
      const atMs = guard.now()
      // The first request may have reached an earlier server.
      const stored = (await copies.resultsOf(student)).find((one) => one.requestId === requestId)
      return { at: new Date(stored?.atMs ?? runs.handIn(student, atMs, requestId)).toISOString() }
    }
  },
  work: {
    needs: 'link',
    ofCopy: async (parts, visitor, student, { number }) => {
      using _ = parts.quotas.take(visitor, 'views of hand-ins')
      const result = (await parts.copies.resultsOf(student)).find((one) => one.number === number)
      if (result?.kind !== 'hand-in')
        throw new Refusal('this copy has no such hand-in', 'choose one in the history')
      const files = await parts.coursework.work(student, result.number)
      return { ...publicRun(result, await redactorFor(parts, visitor, student)), files }
    }
  },
  task: {
    needs: 'link',
    ofCopy: async ({ quotas, copies }, visitor, student) => {
      using _ = quotas.take(visitor, 'views of the task')
      return await copies.taskOf(student)
    }
  },
  losses: lossesRoute('restart'),
  restart: restartRoute('restart'),
  resetLosses: lossesRoute('reset'),
  resetMachine: restartRoute('reset'),
  trace: {
    needs: 'link',
    ofCopy: async (parts, visitor, student, call) => {
      using _ = parts.quotas.take(visitor, 'traces')
      return await traceCopy(parts, student, call)
    }
  },
  progress: { needs: 'teacher', ofClass: progress },
  checkAll: {
    needs: 'teacher',
    ofClass: (parts, visitor) => {
      for (const student of visitor.students) if (student.violin !== null) parts.runs.start(student, visitor)
      return progress(parts, visitor)
    }
  },
  grades: { needs: 'manager', ofClass: ({ management }, _, { use = 'last' }) => management.grades(use) },
  pause: copyRoute('pause'),
  resume: copyRoute('resume'),
  pauseAll: classRoute('pause'),
  resumeAll: classRoute('resume'),
  trashWarnings: {
    needs: 'manager',
    ofCopy: ({ management }, _, student) => management.trashWarnings(student)
  },
  resetCopy: copyRoute('reset')
}

function lossesRoute(change: MachineChange): Route<readonly string[]> {
  return {
    needs: 'link',
    ofCopy: async ({ quotas, copies, coursework }, visitor, student, { entity }) => {
      using _ = quotas.take(visitor, 'previews of restarts')
      return await coursework.losses(student, (await copies.machineOf(student, entity)).name, change)
    }
  }
}

function restartRoute(change: MachineChange): Route<null> {
  return {
    needs: 'link',
    ofCopy: async (parts, visitor, student, { entity }) => {
      const { quotas, copies, runs, consoles, coursework } = parts
      if (change === 'reset' && visitor.isTeacher) assertCanManage(visitor, parts.name)
      using _ = quotas.take(visitor, 'restarts')
      const { name } = await copies.machineOf(student, entity)
      if (runs.isHandingIn(student))
        throw new Refusal('a hand-in of this copy is in progress', `${change} when it is stored`)
      consoles.closeIn(student, name)
      await coursework.restart(student, name, change).catch((error: unknown) => {
        if (!(error instanceof PausedError)) runs.noteRestart(student)
        throw error
      })
      runs.noteRestart(student)
      return null
    }
  }
}

function copyRoute(change: CopyChange): Route<readonly Outcome[]> {
  return {
    needs: 'manager',
    ofCopy: (parts, visitor, student) => changeCopies(parts, visitor, change, [student])
  }
}

function classRoute(change: CopyChange): Route<readonly Outcome[]> {
  return {
    needs: 'manager',
    ofClass: (parts, visitor) => changeCopies(parts, visitor, change, visitor.students)
  }
}

async function changeCopies(
  { quotas, runs, consoles, management }: RouteParts,
  visitor: Visitor,
  change: CopyChange,
  students: readonly Student[]
): Promise<readonly Outcome[]> {
  using _ = quotas.take(visitor, 'changes of copies')
  // An accepted hand-in needs the running machines.
  await Promise.all(students.map((student) => runs.untilHandedIn(student)))
  if (change !== 'resume') for (const student of students) consoles.closeIn(student)
  return await management.change(change, students)
}
