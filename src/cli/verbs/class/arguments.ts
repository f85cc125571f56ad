/** Arguments that the commands of `violin class` share. */
import { existsSync } from 'node:fs'
import { momentOf } from '#client/base/moment.ts'
import type { ResultChoice } from '#core/class/results.ts'
import { ViolinError } from '#core/base/errors.ts'
import { closestMatch } from '#core/base/suggest.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { FlagsOf } from '../../base/command.ts'
import type { Context } from '../../base/context.ts'
import { listClasses } from '#store/classes/class-file.ts'
import {
  enumFlag,
  type EnumFlag,
  listFlag,
  type ListFlag,
  parsedFlag,
  type ParsedFlag,
  textFlag,
  type TextFlag
} from '../../base/flags.ts'

export const classArgument = {
  parse: (text: string): string => text,
  placeholder: 'CLASS',
  brief: 'Name of a class',
  proposeCompletions(this: Context): Promise<readonly string[]> {
    return listClasses(this.dir).catch(() => [])
  }
} as const

export const studentFlag: { student: ListFlag } = {
  student: listFlag('ID', 'Only this student (default: all)')
}

export const checksFlag: { checks: TextFlag } = {
  checks: textFlag('FILE', 'A file with `checks:`, instead of those of the exercise')
}

export const choiceFlags: { use: EnumFlag<ResultChoice['use']>; before: ParsedFlag<number> } = {
  use: enumFlag(['best', 'last'], 'The best stored result, or the last hand-in'),
  before: parsedFlag('DATE', 'A deadline for --use, such as 2027-03-14T18:00', momentOf)
}

/** Returns null if the flags ask for the present state of the copies. */
export function choiceOf({ use, before }: FlagsOf<typeof choiceFlags>): ResultChoice | null {
  return use === undefined && before === undefined ? null : { use: use ?? 'last', beforeMs: before }
}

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

/** Throws ViolinError `usage`. Otherwise the stored version would stand in for a mistyped path. */
export function assertExists(exercise: string): void {
  if (!existsSync(exercise))
    throw new ViolinError(
      'usage',
      `${exercise} does not exist`,
      'name the file or the folder of the exercise'
    )
}
