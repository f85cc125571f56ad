/** Arguments that the commands of `violin class` share. */
import { ViolinError } from '#core/base/errors.ts'
import { closestMatch } from '#core/base/suggest.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { Context } from '../../base/context.ts'
import { listClasses } from '#class/store.ts'

export const classArgument = {
  parse: (text: string): string => text,
  placeholder: 'CLASS',
  brief: 'Name of a class',
  proposeCompletions(this: Context): Promise<readonly string[]> {
    return listClasses(this.dir).catch(() => [])
  }
} as const

export interface StudentFlag {
  readonly student?: readonly string[]
}

export const studentFlag = {
  student: {
    kind: 'parsed',
    parse: (text: string): string => text,
    optional: true,
    variadic: true,
    placeholder: 'ID',
    brief: 'Only this student (default: all)'
  }
} as const

export const checksFlag = {
  checks: {
    kind: 'parsed',
    parse: (text: string): string => text,
    optional: true,
    placeholder: 'FILE',
    brief: 'A file with `checks:`, instead of those of the exercise'
  }
} as const

/** Returns the students with these ids; without ids, all. Throws ViolinError `usage`. */
export function chooseStudents({ name, students }: Class, ids: readonly string[] = []): readonly Student[] {
  const known = students.map(({ id }) => id)
  const unknown = ids.find((id) => !known.includes(id))
  if (unknown === undefined) return students.filter(({ id }) => ids.length === 0 || ids.includes(id))
  const meant = students.find((one) => one.name === unknown)?.id ?? closestMatch(unknown, known)
  throw new ViolinError(
    'usage',
    `${name} has no student with the id ${unknown}`,
    meant === null ? `see \`violin class list ${name}\`` : `did you mean ${meant}?`
  )
}
