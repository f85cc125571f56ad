import { ResultFiles } from '#store/classes/result-files.ts'
import { inParallel } from '#core/async/in-parallel.ts'
import { listFirst } from '#core/base/list-first.ts'
import { print, printJson, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand } from '../../base/command.ts'
import type { Context } from '../../base/context.ts'
import { jsonFlag } from '../../base/flags.ts'
import { classArgument } from './arguments.ts'
import { findCopy, parallelCopies, stateOf } from '#class/copies.ts'
import { classFolder, listClasses, readClass } from '#store/classes/class-file.ts'

export const list: Command = defineCommand({
  docs: { brief: 'List the classes, or the copies of one' },
  flags: jsonFlag,
  positional: [{ ...classArgument, optional: true }],
  async func({ json }, name) {
    if (name === undefined) return listAll(this, json === true)
    const { students } = await readClass(this.dir, name)
    const files = new ResultFiles(classFolder(this.dir, name))
    const rows = await inParallel(students, parallelCopies, async (student) => {
      const { id, name: fullName, host, copy, violin, version = 0 } = student
      const state = stateOf(await findCopy(this.service, student))
      return {
        id,
        name: fullName,
        host,
        copy,
        violin,
        ...state,
        version,
        handIns: await files.countHandIns(id)
      }
    })
    if (json === true) return printJson(rows)
    const cells = rows.map((row) => [
      row.name,
      row.id,
      row.copy,
      row.state,
      row.runsOn.join(', ') || null,
      row.version,
      row.handIns
    ])
    print(table(['name', 'id', 'copy', 'state', 'runs on', 'version', 'hand-ins'], cells))
    const waiting = students.flatMap(({ id, unfinished }) => (unfinished === undefined ? [] : id))
    if (waiting.length > 0)
      reportLine(`the update of ${listFirst(waiting, 3)} is unfinished; run \`violin class update ${name}\``)
  }
})

async function listAll({ dir }: Context, json: boolean): Promise<void> {
  const classes = await Promise.all((await listClasses(dir)).map((name) => readClass(dir, name)))
  const rows = classes.map(({ name, students, exercise }) => ({
    name,
    students: students.length,
    file: exercise.file
  }))
  if (json) return printJson(rows)
  const cells = rows.map(({ name, students, file }) => [name, students, file])
  print(table(['class', 'students', 'file'], cells))
}
