import { buildCommand, type Command } from '@stricli/core'
import { ViolinError } from '#core/base/errors.ts'
import { printJson, reportLine } from '#terminal/print.ts'
import type { Context } from '../../base/context.ts'
import { chooseStudents, classArgument, type StudentFlag, studentFlag } from './arguments.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { type JsonFlag, jsonFlag } from '../../base/flags.ts'
import { LinkFiles } from '#class/link-files.ts'
import { withdrawHosts } from './own-hosts.ts'

interface Flags extends StudentFlag, JsonFlag {
  readonly all?: boolean
  readonly teacher?: boolean
}

const option = { kind: 'boolean', optional: true, withNegated: false } as const

export const withdraw: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: {
    brief: 'Withdraw links, and close their consoles',
    fullDescription:
      'Withdraws links, and closes their consoles. The own host of a student loses its role in the copy. `violin class links` admits the students again.'
  },
  parameters: {
    flags: {
      student: { ...studentFlag.student, brief: 'The link of this student' },
      all: { ...option, brief: 'The links of all students' },
      teacher: { ...option, brief: 'The teacher’s link' },
      ...jsonFlag
    },
    positional: { kind: 'tuple', parameters: [classArgument] }
  },
  async func({ student = [], all = false, teacher = false, json }, name) {
    if (student.length === 0 && !all && !teacher)
      throw new ViolinError('usage', 'no link was chosen', 'add --student ID, --all or --teacher')
    const content = await readClass(this.dir, name)
    const named = student.length === 0 ? [] : chooseStudents(content, student)
    const withdrawn = await new LinkFiles(classFolder(this.dir, name)).withdraw((holder) =>
      holder === null ? teacher : all || named.some(({ id }) => id === holder)
    )
    await withdrawHosts(this.service, all ? content.students : named)
    if (json === true)
      return printJson({
        students: withdrawn.flatMap(({ holder }) => holder ?? []),
        teacher: withdrawn.some(({ holder }) => holder === null)
      })
    reportLine(withdrawn.length === 1 ? '1 link is withdrawn' : `${withdrawn.length} links are withdrawn`)
  }
})
