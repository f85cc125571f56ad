/** What a student does with a copy from its page. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { ownMachines } from '#client/input/names.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData } from '#core/base/errors.ts'
import { findByName } from '#core/base/find-by-name.ts'
import type { Student } from '#core/class/class.ts'
import type { Result } from '#core/class/results.ts'
import { type Baseline, unsavedChanges } from '#core/class/carry.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { readMachineRecords, readPendingWork } from '#store/classes/machine-records.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { getCopy, stateOf, StudentError } from './copies.ts'
import { measureCopy } from './measure.ts'
import { maxConfigurationBytes, settingsIn, startOf } from './starts.ts'
import { CopyVersions } from './versions.ts'
import { readMachine } from './work.ts'

/** Longest deadline of a check outside a hand-in, because a student waits for the results. */
const pageDeadlineMs = 5_000
const restartTimeoutMs = 120_000

/** Its methods throw Error. Students may read only the text of a {@link StudentError}. */
export interface Coursework {
  /** Runs the checks of the copy's version, and stores the result. `atMs`: when the student asked. */
  run(student: Student, kind: 'check' | 'hand-in', signal: AbortSignal, atMs: number): Promise<Result>
  /** Returns those that the student may see, oldest first. */
  results(student: Student): Promise<readonly Result[]>
  task(student: Student): Promise<{ readonly version: number; readonly text: string }>
  /** Returns the configurations of a hand-in. */
  work(student: Student, number: number): Promise<readonly { readonly path: string; readonly text: string }[]>
  /** Returns the settings that a restart of a machine would lose. */
  losses(student: Student, entity: string): Promise<readonly string[]>
  restart(student: Student, entity: string): Promise<void>
  /** Throws while an update has yet to return the work to this machine; without `entity`, to any. */
  assertHasWork(student: Student, entity?: string): Promise<void>
}

export function courseworkOf(service: Service, dir: string, name: string): Coursework {
  const folder = classFolder(dir, name)
  const files = new ResultFiles(folder)
  const results = async ({ id }: Student): Promise<Result[]> =>
    (await files.list(id)).filter(({ kind }) => kind !== 'grade')
  const reread = async (student: Student): Promise<Student> =>
    (await readClass(dir, name)).students.find(
      ({ violin }) => violin !== null && violin === student.violin
    ) ?? student
  const assertHasWork: Coursework['assertHasWork'] = async (student, entity) => {
    const pending = await readPendingWork(folder, await reread(student))
    if (entity === undefined ? pending.size > 0 : pending.has(entity))
      throw new StudentError(
        'an update has yet to return your work',
        'try again in a minute, then tell your teacher'
      )
  }
  return {
    results,
    assertHasWork,
    async run(waiting, kind, signal, atMs) {
      const student = await reread(waiting)
      await openCopy(service, student)
      await assertHasWork(student)
      const checks = await new CopyVersions(service, folder).checksOf(await readClass(dir, name), student)
      const extent =
        kind === 'check' ? { withWork: false, maxDeadlineMs: pageDeadlineMs } : { withWork: true }
      const measured = await measureCopy(service, student, { kind, atMs, checks, signal, ...extent })
      if (!measured.result.report.passed) {
        await assertHasWork(student)
        if ((await reread(student)).version !== student.version)
          throw new StudentError('the exercise changed during the checks', 'try again')
      }
      return {
        ...measured.result,
        ...(await service.addClassResult({ name, ...measured }).catch(discloseLimit))
      }
    },
    task: async (student) => ({
      version: student.version ?? 0,
      text: await new CopyVersions(service, folder).taskOf(student)
    }),
    async work(student, number) {
      const result = (await results(student)).find((one) => one.number === number)
      if (result === undefined) throw new StudentError('there is no such hand-in', 'load the page again')
      const work = await files.workOf(student.id, result)
      return work.map(({ path, data }) => ({ path, text: Buffer.from(data).toString() }))
    },
    async losses(student, entity) {
      const copy = await openCopy(service, student, entity)
      return lossesOf(
        service,
        copy,
        entity,
        (await readMachineRecords(folder, student.id)).get(entity)?.baseline
      )
    },
    async restart(student, entity) {
      const { id } = await openCopy(service, student, entity)
      await new Lifecycle({ service, isCopy: true })
        .restart({ violin: id, entity, timeoutMs: restartTimeoutMs })
        .catch(discloseFailedStart)
    }
  }
}

async function openCopy(service: Service, student: Student, entity?: string): Promise<Show> {
  const copy = await getCopy(service, student)
  if (stateOf(copy).state === 'paused')
    throw new StudentError('the copy is paused', 'ask your teacher to resume it')
  if (entity === undefined || ownMachines(copy).some(({ name }) => name === entity)) return copy
  throw new StudentError('the copy has no such machine', 'load the page again')
}

async function lossesOf(service: Service, copy: Show, name: string, baseline?: Baseline): Promise<string[]> {
  const entity = findByName((await service.topology({ name: copy.id })).entities, name)
  const machine = findByName(copy.entities, name)
  if (entity === undefined || machine?.state !== 'running') return []
  const paths = entity.files.flatMap(({ path, data }) =>
    machine.keep && data.length <= maxConfigurationBytes ? path : []
  )
  const state = await readMachine(service, copy.id, name, paths)
  const files = entity.files.map((file) => ({ ...file, data: state.get(`files${file.path}`) ?? file.data }))
  const start = await startOf(service, copy.id, { ...entity, files })
  const typed = unsavedChanges({ settings: settingsIn(state), start }, baseline)
  return machine.keep ? typed : ['all changed files', ...typed]
}

function discloseLimit(error: unknown): never {
  const { code, message, remedy } = errorData(error)
  if (code === 'disk-full')
    throw new StudentError('not stored: the disk of the class is full', 'tell your teacher')
  throw code === 'too-large' ? new StudentError(`not stored: ${message}`, remedy) : error
}

function discloseFailedStart(error: unknown): never {
  if (errorData(error).code !== 'boot-failed') throw error
  throw new StudentError('the machine did not start', 'mend it in its console, or tell your teacher')
}
