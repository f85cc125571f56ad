/** What a student does with a copy from its page. */
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { ownMachines } from '#client/input/names.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { errorData } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import type { NewResult, Result } from '#core/class/results.ts'
import type { Task } from '#core/class/task-files.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { readMachineRecords, readPausedMachines, readPendingWork } from '#store/classes/machine-records.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { getCopy, PausedError, stateOf, StudentError } from './copies.ts'
import { resetLosses, restartLosses } from './losses.ts'
import { measureCopy } from './measure.ts'
import { CopyVersions } from './versions.ts'

/** Longest deadline of a check outside a hand-in, because a student waits for the results. */
const pageDeadlineMs = 5_000
const restartTimeoutMs = 120_000

export interface RunRequest extends Pick<NewResult, 'atMs' | 'requestId'> {
  readonly kind: 'check' | 'hand-in'
}

/** A reset also gives the machine the files of the exercise. Shared folders stay. */
export type MachineChange = 'restart' | 'reset'

/** Its methods throw Error. Students may read only the text of a {@link StudentError}. */
export interface Coursework {
  /** Runs the checks of the copy's version, and stores the result. */
  run(student: Student, request: RunRequest, signal: AbortSignal): Promise<Result>
  /** Returns those that the student may see, oldest first. */
  results(student: Student): Promise<readonly Result[]>
  task(student: Student): Promise<Task & { readonly version: number }>
  /** Returns the configurations of a hand-in. */
  work(student: Student, number: number): Promise<readonly { readonly path: string; readonly text: string }[]>
  /** Returns the settings and files that a machine would lose. */
  losses(student: Student, entity: string, change: MachineChange): Promise<readonly string[]>
  restart(student: Student, entity: string, change: MachineChange): Promise<void>
  /** Returns whether a resume has yet to return typed settings, also to machines that run. */
  awaitsResume(student: Student): Promise<boolean>
  /** Throws while an update or a resume has yet to return the work to this machine; without `entity`, to any. */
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
  const assertHasWork: Coursework['assertHasWork'] = async (student, entity) =>
    assertReturned(folder, await reread(student), entity)
  return {
    results,
    assertHasWork,
    awaitsResume: async (student) => (await readPausedMachines(folder, student)).length > 0,
    async run(waiting, { kind, atMs, ...origin }, signal) {
      const student = await reread(waiting)
      await openCopy(service, student)
      await assertHasWork(student)
      const checks = await new CopyVersions(service, folder).checksOf(await readClass(dir, name), student)
      const extent =
        kind === 'check' ? { withWork: false, maxDeadlineMs: pageDeadlineMs } : { withWork: true }
      const measured = await measureCopy(service, student, { kind, atMs, checks, signal, ...extent }).catch(
        async (error: unknown) => {
          // Names a pause that has begun meanwhile as the cause.
          await openCopy(service, student)
          throw error
        }
      )
      if (!measured.result.report.passed) {
        await assertHasWork(student)
        if ((await reread(student)).version !== student.version)
          throw new StudentError('the exercise changed during the checks', 'try again')
      }
      const result = { ...measured.result, ...origin }
      return {
        ...result,
        ...(await service.addClassResult({ name, ...measured, result }).catch(discloseLimit))
      }
    },
    task: async (student) => ({
      version: student.version ?? 0,
      ...(await new CopyVersions(service, folder).taskOf(student))
    }),
    async work(student, number) {
      const result = (await results(student)).find((one) => one.number === number)
      if (result === undefined) throw new StudentError('there is no such hand-in', 'load the page again')
      const work = await files.workOf(student.id, result)
      return work.map(({ path, data }) => ({ path, text: Buffer.from(data).toString() }))
    },
    async losses(student, entity, change) {
      const copy = await openCopy(service, student, entity)
      const { baseline } = (await readMachineRecords(folder, student.id)).get(entity) ?? {}
      return (change === 'reset' ? resetLosses : restartLosses)({ service, copy, name: entity, baseline })
    },
    async restart(student, entity, change) {
      const { id } = await openCopy(service, student, entity)
      if (change === 'reset') await assertHasWork(student, entity)
      const reset = change === 'reset' && { reset: true, trash: await fitsInTrash(service, id, entity) }
      await new Lifecycle({ service, isCopy: true })
        .restart({ violin: id, entity, timeoutMs: restartTimeoutMs, ...reset })
        .catch(discloseFailedStart)
    }
  }
}

async function assertReturned(folder: string, student: Student, entity?: string): Promise<void> {
  const isMeant = (name: string): boolean => entity === undefined || name === entity
  if ((await readPendingWork(folder, student)).keys().some(isMeant))
    throw new StudentError(
      'an update has yet to return your work',
      'try again in a minute, then tell your teacher'
    )
  if ((await readPausedMachines(folder, student)).some(isMeant))
    throw new StudentError(
      'a resume has yet to return your typed settings',
      'try again in a minute, then ask your teacher to resume the copy'
    )
}

/** A student must not be able to push the teacher's items out of the trash. */
async function fitsInTrash(service: Service, violin: string, name: string): Promise<boolean> {
  return (await service.forecastTrash({ violin, only: { kind: 'kept', name } })).warnings.length === 0
}

async function openCopy(service: Service, student: Student, entity?: string): Promise<Show> {
  const copy = await getCopy(service, student)
  if (stateOf(copy).state === 'paused') throw new PausedError()
  if (entity === undefined || ownMachines(copy).some(({ name }) => name === entity)) return copy
  throw new StudentError('the copy has no such machine', 'load the page again')
}

function discloseLimit(error: unknown): never {
  const { code, message, remedy } = errorData(error)
  if (code === 'disk-full')
    throw new StudentError('not stored: the disk of the class is full', 'tell your teacher')
  throw code === 'too-large' ? new StudentError(`not stored: ${message}`, remedy) : error
}

function discloseFailedStart(error: unknown): never {
  if (errorData(error).code !== 'boot-failed') throw error
  throw new StudentError('the machine did not start', 'mend it in its console, or reset it')
}
