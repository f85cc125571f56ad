/** Keeps a teacher from judging a copy that lacks work of its student. */
import { ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import { classFolder } from '#store/classes/class-file.ts'
import { readPendingWork } from '#store/classes/machine-records.ts'

/** Throws ViolinError `refused`. */
export async function assertUpdateFinished(dir: string, name: string, student: Student): Promise<void> {
  if ((await readPendingWork(classFolder(dir, name), student)).size > 0)
    throw new ViolinError('refused', 'its update is unfinished', `run \`violin class update ${name}\``)
}
