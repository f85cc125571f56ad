/** Keeps a teacher from judging or updating a copy that lacks work of its student. */
import { ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import { classFolder } from '#store/classes/class-file.ts'
import { readPausedMachines, readPendingWork } from '#store/classes/machine-records.ts'

/** Throws ViolinError `refused`. */
export async function assertWorkReturned(dir: string, name: string, student: Student): Promise<void> {
  await assertResumed(classFolder(dir, name), student)
  if ((await readPendingWork(classFolder(dir, name), student)).size > 0)
    throw new ViolinError('refused', 'its update is unfinished', `run \`violin class update ${name}\``)
}

/** Throws ViolinError `refused`, also if another command has started the machines of a paused copy. */
export async function assertResumed(folder: string, student: Student): Promise<void> {
  if ((await readPausedMachines(folder, student)).length > 0)
    throw new ViolinError('refused', 'the copy is paused', 'start it with `violin class resume`')
}
