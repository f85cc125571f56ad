/** All requests that the server of a class answers. None passes a name or a request of a page on to the daemon. */
import type { CheckRun, ClassAnswers, ProgressRow } from '#api/pages/class-page.ts'
import type { Service } from '#api/contract.ts'
import type { Student } from '#core/class/class.ts'
import type { CheckRuns } from './check-runs.ts'
import type { Consoles } from './consoles.ts'
import type { Copies } from './copies.ts'
import { disclose, type Guard, type Visitor } from './guard.ts'

export interface RouteParts {
  /** Name of the class. */
  readonly name: string
  readonly service: Pick<Service, 'list'>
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
      readonly answer: (parts: RouteParts, visitor: Visitor, student: Student) => Answer | Promise<Answer>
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
    answer: async (parts, visitor, student) => ({
      name: student.name,
      ...(await parts.copies.stateOf(student)),
      run: runOf(parts, visitor, student)
    })
  },
  check: {
    needs: 'copy',
    answer: (parts, visitor, student) => {
      parts.runs.start(student, visitor)
      return runOf(parts, visitor, student)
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

function runOf({ runs }: RouteParts, visitor: Visitor, student: Student): CheckRun {
  return runs.runOf(student, (error) => {
    const { message, remedy } = disclose(visitor, error)
    return `${message}; ${remedy}`
  })
}

async function progress(parts: RouteParts, visitor: Visitor): Promise<ProgressRow[]> {
  const { service, guard, consoles } = parts
  const violins = new Map((await service.list({})).map((row) => [row.id, row]))
  const links = await guard.links.list()
  const holders = new Set(
    links.filter(({ expiresMs }) => guard.now() < expiresMs).map(({ holder }) => holder)
  )
  return visitor.students.map((student) => {
    const { state = 'missing', entities = 0, running = 0 } = violins.get(student.violin ?? '') ?? {}
    return {
      ...{ student: student.id, name: student.name, state, entities, running },
      hasLink: holders.has(student.id),
      consoles: consoles.countOf(student),
      run: runOf(parts, visitor, student)
    }
  })
}
