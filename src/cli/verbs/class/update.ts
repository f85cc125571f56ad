import { resolve } from 'node:path'
import { lockClasses } from '#class/lock.ts'
import { endingSettings } from '#class/update/ending-settings.ts'
import { changesNetwork, type CopyPlan, planUpdate } from '#class/update/plan.ts'
import { updateCopy } from '#class/update/update.ts'
import { CopyVersions, readCurrentVersion } from '#class/versions.ts'
import { formatPlan } from '#client/base/plan-text.ts'
import { imageSources } from '#client/lifecycle/source.ts'
import { ViolinError } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import { listFirst } from '#core/base/list-first.ts'
import type { Class, Student } from '#core/class/class.ts'
import { evictionNotice } from '#core/files/trash.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { report, reportLine, reportParagraph } from '#terminal/print.ts'
import { type Command, defineCommand } from '../../base/command.ts'
import { confirm } from '../../base/context.ts'
import { durationFlag, jsonFlag, optionalArgument, pullFlag, yesFlag } from '../../base/flags.ts'
import { noticeOnInterrupt } from '../../base/interruption.ts'
import { outsideQuestion } from '../../host/confirm-access.ts'
import { assertExists, checksFlag, chooseStudents, classArgument, studentFlag } from './arguments.ts'
import { forEachCopy, reportOutcomes } from './outcomes.ts'

/** Students or checks that a line of the plan names. */
const maxNamed = 5

export const update: Command = defineCommand({
  docs: {
    brief: 'Give the copies a corrected exercise, and keep the work',
    fullDescription:
      'Shows the plan, and asks. It stores the points and configurations of each copy before it changes that copy. Edited files stay, and typed addresses, routes and rules of FRR and firewalls are set again.'
  },
  flags: {
    ...checksFlag,
    ...studentFlag,
    ...pullFlag,
    ...yesFlag,
    timeout: durationFlag('Longest time to wait for one copy', '120s'),
    ...jsonFlag
  },
  positional: [classArgument, optionalArgument('FILE', 'The exercise, if it has moved')],
  async func({ checks, student: ids, pull, timeout, yes = false, json }, name, file) {
    await this.service.about({})
    await using _lock = await lockClasses(this.dir)
    const stored = withFiles(await readClass(this.dir, name), file, checks)
    const confirmOutside = outsideQuestion({ dir: this.dir, source: stored.exercise.file, yes, json })
    const current = await readCurrentVersion(
      this,
      stored,
      confirmOutside,
      imageSources(this, pull, json === true)
    )
    const versions = new CopyVersions(this.service, classFolder(this.dir, name))
    const outdated = chooseStudents(stored, ids).filter(
      ({ version, unfinished }) => version !== current.number || unfinished !== undefined
    )
    const parts = {
      ...this,
      stored,
      current,
      versions,
      folder: classFolder(this.dir, name),
      timeoutMs: timeout
    }
    const updates = new Map<Student, CopyPlan>()
    const planned = await forEachCopy(outdated, `planning ${name}`, async (student) => {
      const one = await planUpdate(parts, student)
      const notes = [...one.notes, ...(await endingSettings(parts, student, one))]
      updates.set(student, { versions: one.versions, plan: one.plan, notes })
    })
    const students = outdated.filter((student) => updates.has(student))
    if (outdated.length === 0)
      reportLine(`the copies have version ${current.number}, which is the current one`)
    if (students.length > 0) {
      reportPlans(students, updates, current.number)
      if (!yes && !process.stdin.isTTY)
        throw new ViolinError('refused', 'nothing was changed', 'to follow this plan, add --yes')
      await confirm('Continue?', yes)
    }
    await current.store()
    using _notice = noticeOnInterrupt(
      `stopped updating ${name}`,
      'repeat the command, so that the students get their work back and can hand in'
    )
    const done = await forEachCopy(students, `updating ${name}`, (student, warn) =>
      updateCopy(parts, student, warn)
    )
    reportOutcomes(name, [...done, ...planned.filter(({ problem }) => problem !== null)], 'updated', json)
  }
})

function withFiles(stored: Class, file: string | undefined, checks: string | undefined): Class {
  if ((file ?? checks) !== undefined) assertExists(file ?? stored.exercise.file)
  const named = { ...(file && { file: resolve(file) }), ...(checks && { checks: resolve(checks) }) }
  return { ...stored, exercise: { ...stored.exercise, ...named } }
}

/** Prints one plan for all students whose copies take the same steps. */
function reportPlans(
  students: readonly Student[],
  updates: ReadonlyMap<Student, CopyPlan>,
  number: number
): void {
  const groups = Map.groupBy(students, (student) => {
    const { plan: one, notes } = updates.get(student) as CopyPlan
    const steps = one.steps.map(({ kind, name }) => [kind, name])
    const evictions = (one.notes ?? []).filter((note) => note.includes(evictionNotice))
    return JSON.stringify([student.version, steps, notes, evictions])
  })
  for (const group of groups.values()) {
    const [first] = group as [Student]
    const { plan: one, notes, versions } = updates.get(first) as CopyPlan
    reportParagraph(
      `version ${first.version ?? 0} → ${number} for ${listFirst(
        group.map(({ id }) => id),
        maxNamed
      )}:`
    )
    if (changesNetwork(one)) report(formatPlan(one, process.stderr))
    else if (first.unfinished === undefined) reportParagraph('no machine changes')
    const [former = [], next = []] = versions.map(({ checks }) => checks)
    const changed = [...new Set([...former, ...next].map(({ name }) => name))].filter(
      (name) => !isDeepEqual(findByName(former, name), findByName(next, name))
    )
    if (changed.length > 0) reportParagraph(`changed checks: ${listFirst(changed, maxNamed)}`)
    for (const note of notes) reportParagraph(note)
    reportLine('')
  }
  if ([...updates.values()].some(({ plan: one }) => one.steps.some(({ kind }) => kind === 'restart')))
    reportParagraph(
      'A restart keeps typed interfaces, addresses, routes, queues, forwarding and rules of FRR and firewalls. Programs and other typed settings end.'
    )
}
