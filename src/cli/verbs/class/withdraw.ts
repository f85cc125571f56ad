import { ViolinError } from '#core/base/errors.ts'
import { printJson, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand } from '../../base/command.ts'
import { chooseStudents, classArgument, studentFlag } from './arguments.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { jsonFlag, switchFlag } from '../../base/flags.ts'
import { LinkFiles } from '#class/link-files.ts'
import { withdrawHosts } from './own-hosts.ts'

export const withdraw: Command = defineCommand({
  docs: {
    brief: 'Withdraw links, and close their consoles',
    fullDescription:
      'Withdraws links, and closes their consoles. The own host of a student loses its role in the copy. `violin class links` admits the students again.'
  },
  flags: {
    student: { ...studentFlag.student, brief: 'The link of this student' },
    all: switchFlag('The links of all students'),
    teacher: switchFlag('The teacher’s link'),
    ...jsonFlag
  },
  positional: [classArgument],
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
