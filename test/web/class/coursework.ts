/** The coursework of a class in memory. */
import { StudentError } from '#class/copies.ts'
import type { Coursework } from '#class/coursework.ts'
import type { Management } from '#class/management.ts'
import { reportOf } from '#core/checks/report.ts'
import type { Student } from '#core/class/class.ts'
import type { Result } from '#core/class/results.ts'
import type { CheckResult } from '#core/spec/check.ts'

export interface Exercise {
  check: (student: Student) => Promise<readonly CheckResult[]>
  task: string
  /** A machine that waits for its work. */
  updating?: string
}

/** Adds each action in a copy to `calls`. */
export function memoryCoursework(exercise: () => Exercise, calls: string[]): Coursework {
  const stored = new Map<string, readonly Result[]>()
  return {
    async run(student, request, signal) {
      calls.push(`${request.kind} ${student.violin}`)
      const report = reportOf('secret', await exercise().check(student))
      signal.throwIfAborted()
      const earlier = stored.get(student.id) ?? []
      const result = {
        number: earlier.length + 1,
        ...request,
        version: student.version ?? 0,
        report,
        note: ''
      }
      stored.set(student.id, [...earlier, result])
      return result
    },
    awaitsResume: () => Promise.resolve(false),
    async assertHasWork(_, entity) {
      if (entity === exercise().updating)
        throw new StudentError('an update has yet to return your work', 'wait')
    },
    results: async ({ id }) => stored.get(id) ?? [],
    task: async ({ version = 0 }) => ({ version, text: exercise().task, files: [] }),
    work: async ({ id }) => [{ path: 'r1/frr.conf', text: `! <b>${id}</b>\nrouter ospf\n` }],
    async losses({ violin }) {
      calls.push(`losses ${violin}`)
      return ['the address 10.0.0.9/24 of eth0']
    },
    restart: async ({ violin }, _, change) => void calls.push(`${change} ${violin}`)
  }
}

/** Adds each action to `calls`. */
export function memoryManagement(calls: string[]): Management {
  return {
    async grades(use) {
      calls.push(`grades ${use}`)
      return 'id,name\n'
    },
    async change(change, students) {
      for (const { violin } of students) calls.push(`${change} ${violin}`)
      return students.map(({ id, copy }) => ({ id, copy, problem: null, warnings: [] }))
    },
    async trashWarnings({ violin }) {
      calls.push(`forecastTrash ${violin}`)
      return []
    }
  }
}
