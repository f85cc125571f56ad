/** The commands that pause, resume, reset and end the copies of a class. */
import type { Service } from '#api/contract.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Class, Outcome, Student } from '#core/class/class.ts'
import { type Command, defineCommand, type FlagsOf } from '../../base/command.ts'
import { confirm, type Context } from '../../base/context.ts'
import { warnOfFullTrash, withTrashNotice } from '#client/base/trash-notice.ts'
import { LinkFiles } from '#class/link-files.ts'
import { durationFlag, jsonFlag, yesFlag } from '../../base/flags.ts'
import { chooseStudents, classArgument, studentFlag } from './arguments.ts'
import { findCopy } from '#class/copies.ts'
import { pauseCopy, pausingOf, resumeCopy } from '#class/pause.ts'
import { resetCopy } from '#class/start-copy.ts'
import { lockClasses } from '#class/lock.ts'
import { outsideQuestion } from '../../host/confirm-access.ts'
import { readCurrentVersion } from '#class/versions.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { forEachCopy, reportOutcomes } from './outcomes.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'

const classFlags = {
  ...studentFlag,
  ...yesFlag,
  timeout: durationFlag('Longest time to wait for one copy', '120s'),
  ...jsonFlag
}
type Flags = FlagsOf<typeof classFlags>

interface Chosen {
  readonly stored: Class
  readonly students: readonly Student[]
}

type Work = (context: Context, chosen: Chosen, flags: Flags) => Promise<readonly Outcome[]>

export const pause: Command = classCommand(
  'Stop the copies; files and typed settings stay, and programs end',
  'paused',
  async (context, { stored, students }, flags) => {
    await confirm(`stop ${copiesText(stored, students)}? Running programs end.`, flags.yes ?? false)
    return switchCopies(context, stored, flags, 'pausing', pauseCopy)
  }
)

export const resume: Command = classCommand(
  'Start paused copies with their files and typed settings',
  'running',
  (context, { stored }, flags) => switchCopies(context, stored, flags, 'resuming', resumeCopy)
)

export const reset: Command = classCommand(
  'Delete the work in the copies, and start the exercise again',
  'reset',
  async (context, { stored: { name } }, { timeout, yes = false, json, student: ids }) => {
    const { service, dir } = context
    await using _lock = await lockClasses(dir)
    const stored = await readClass(dir, name)
    const students = chooseStudents(stored, ids)
    const confirmOutside = outsideQuestion({ dir, source: stored.exercise.file, yes, json })
    // A mistake in the file must not cost the students their work.
    const current = await readCurrentVersion(context, stored, confirmOutside)
    for (const { violin } of students)
      if (violin !== null) await warnOfFullTrash(service, { violin, only: { kind: 'kept' } })
    await confirmLoss(stored, students, yes)
    await current.store()
    return await forEachCopy(students, `resetting ${name}`, (student, warn) =>
      resetCopy(service, current, student, timeout, warn)
    )
  }
)

export const end: Command = classCommand(
  'Delete the copies, and move their files and results to the trash',
  'deleted',
  async ({ service, dir }, { stored: { name } }, { timeout, yes = false, student: ids }) => {
    await using _lock = await lockClasses(dir)
    const stored = await readClass(dir, name)
    const students = chooseStudents(stored, ids)
    const files = new ResultFiles(classFolder(dir, name))
    const handIns = await Promise.all(students.map(({ id }) => files.countHandIns(id)))
    for (const { violin } of students) if (violin !== null) await warnOfFullTrash(service, { violin })
    await confirmLoss(
      stored,
      students,
      yes,
      handIns.some((count) => count > 0)
    )
    // A later student can get the same id.
    await new LinkFiles(classFolder(dir, name)).withdraw((holder) => students.some(({ id }) => id === holder))
    const lifecycle = new Lifecycle({ service, isCopy: true })
    const outcomes = await forEachCopy(students, `ending ${name}`, async (student, warn) => {
      const violin = (await findCopy(service, student))?.id ?? (await findUnstored(service, student))
      if (violin === undefined) return
      for await (const row of await lifecycle.delete({ name: violin, timeoutMs: timeout }))
        if (row.kind === 'warning') warn(row.text)
    })
    await service.removeStudents({
      name,
      students: outcomes.flatMap(({ id, problem }) => (problem === null ? id : []))
    })
    return outcomes
  }
)

function classCommand(brief: string, result: string, work: Work): Command {
  return defineCommand({
    docs: { brief },
    flags: classFlags,
    positional: [classArgument],
    async func(flags, name) {
      const stored = await readClass(this.dir, name)
      const students = chooseStudents(stored, flags.student)
      // Without a daemon, this fails once instead of once for each copy.
      await this.service.about({})
      const outcomes = await withTrashNotice(this.service, () => work(this, { stored, students }, flags))
      reportOutcomes(name, outcomes, result, flags.json)
    }
  })
}

async function switchCopies(
  context: Context,
  { name }: Class,
  { timeout, student: ids }: Flags,
  activity: string,
  switchCopy: typeof pauseCopy
): Promise<Outcome[]> {
  await using _lock = await lockClasses(context.dir)
  const stored = await readClass(context.dir, name)
  const pausing = pausingOf(context, stored, timeout)
  return await forEachCopy(chooseStudents(stored, ids), `${activity} ${name}`, (student, warn) =>
    switchCopy(pausing, student, warn)
  )
}

/** Returns the id of a copy whose start was interrupted before its id was stored. */
async function findUnstored(service: Service, { violin, copy }: Student): Promise<string | undefined> {
  if (violin !== null) return undefined
  return (await service.list({})).find(({ name, mine }) => mine && name === copy)?.id
}

function copiesText({ name }: Class, students: readonly Student[]): string {
  return students.length === 1 ? `the copy ${students[0]?.copy}` : `${students.length} copies of ${name}`
}

/** Without a terminal, only `--yes` confirms the loss of the students' work. */
async function confirmLoss(
  stored: Class,
  students: readonly Student[],
  yes: boolean,
  hasHandIns = false
): Promise<void> {
  const fact = `this deletes all ${hasHandIns ? 'hand-ins, points and ' : ''}work in ${copiesText(stored, students)}`
  if (!yes && !process.stdin.isTTY)
    throw new ViolinError(
      'refused',
      fact,
      `save it with \`violin class collect ${stored.name}${hasHandIns ? ' --use last' : ''}\`, then add --yes`
    )
  await confirm(`${fact}. Continue?`, yes)
}
