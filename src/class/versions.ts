/** The versions of the exercise of a class. A copy keeps its version until an update or a reset. */
import { existsSync } from 'node:fs'
import type { Service } from '#api/contract.ts'
import { reportFileNote } from '#client/input/file-notes.ts'
import type { ReadOptions } from '#client/input/topology-file.ts'
import { labFolderOf } from '#client/input/import-source.ts'
import { type ConfirmOutside, UsedFiles } from '#client/input/used-files.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { Task } from '#core/class/task-files.ts'
import type { Check } from '#core/spec/check.ts'
import { isDeepEqual } from '#core/spec/equality.ts'
import type { Topology } from '#core/spec/spec.ts'
import { classFolder } from '#store/classes/class-file.ts'
import type { MachineRecords } from '#store/classes/machine-records.ts'
import { pack } from '#store/classes/packed.ts'
import {
  checksIn,
  latestVersion,
  readVersion,
  taskIn,
  topologyIn,
  topologyText,
  type Version,
  versionOf
} from '#store/classes/version-files.ts'
import { getCopy } from './copies.ts'
import { checksOfFile, copyReader, chosenHostsOf, hostsOf } from './exercise.ts'
import { type PutStudent, studentWriter } from './put-student.ts'
import { readTask } from './task.ts'

/** The exercise as it is now. The caller has the lock of the classes. Methods throw ViolinError. */
export interface CurrentVersion {
  readonly number: number
  copyOf(student: Student): Topology
  /** Stores the class with this version. */
  store(): Promise<void>
  readonly put: PutStudent
  /** Stores that a student's copy has all of this version. */
  assign(student: Student, violin: string, records: MachineRecords): Promise<void>
}

/** Reads the exercise for all students, so a mistake shows before anything changes. Throws ViolinError. */
export async function readCurrentVersion(
  { service, dir }: { readonly service: Service; readonly dir: string },
  stored: Class,
  confirmOutside: ConfirmOutside,
  images: ReadOptions = {}
): Promise<CurrentVersion> {
  const folder = classFolder(dir, stored.name)
  const last = await latestVersion(folder)
  const former = await readVersion(folder, last)
  // A restored host has the class, but perhaps not the teacher's files.
  const isLost = former !== null && !existsSync(stored.exercise.file)
  if (isLost)
    reportFileNote(
      `${stored.exercise.file} is gone, so version ${last} applies; if it has moved: violin class update ${stored.name} FILE`
    )
  const copies = new Map<string, Topology>()
  const readCopies = async (read: (student: Student) => Topology | Promise<Topology>): Promise<void> => {
    for (const student of stored.students) copies.set(student.id, await read(student))
  }
  const readExercise = async (): Promise<Version> => {
    const used = new UsedFiles(labFolderOf(stored.exercise.file))
    await readCopies(await copyReader(service, stored, images, used))
    const task = readTask(stored, used)
    await used.permit(stored.name, confirmOutside)
    return versionOf(task, copies)
  }
  if (isLost) await readCopies(await storedReader(service, stored, former, lostExercise(stored)))
  const version = isLost ? former : await readExercise()
  const number = former !== null && isSame(former, version, stored.students) ? last : last + 1
  return currentVersion(service, stored, { number, version }, ({ id }) => copies.get(id) as Topology)
}

/** Returns the last stored version, and reads no file of the teacher. Throws ViolinError. */
export async function readStoredVersion(
  { service, dir }: { readonly service: Service; readonly dir: string },
  stored: Class
): Promise<CurrentVersion> {
  const folder = classFolder(dir, stored.name)
  const number = await latestVersion(folder)
  const version = await readVersion(folder, number)
  const lack = (what: string): ViolinError =>
    new ViolinError(
      'refused',
      `the class lacks ${what}`,
      `run \`violin class reset ${stored.name} --student ID\``
    )
  if (version === null) throw lack('a stored exercise')
  const copyOf = await storedReader(service, stored, version, lack('the large files of its exercise'))
  return currentVersion(service, stored, { number, version }, copyOf)
}

function currentVersion(
  service: Service,
  stored: Class,
  { number, version }: { readonly number: number; readonly version: Version },
  copyOf: CurrentVersion['copyOf']
): CurrentVersion {
  const put = studentWriter(service, stored)
  return {
    number,
    copyOf,
    async store() {
      await service.putClass({ content: stored, version: { number, data: await pack(version) } })
    },
    put,
    assign(student, violin, records) {
      const { unfinished: _, ...finished } = student
      return put({ ...finished, violin, version: number }, records)
    }
  }
}

/** Late students join a version, as long as it stays the same for those who have a copy. */
function isSame(former: Version, next: Version, students: readonly Student[]): boolean {
  return (
    isDeepEqual(taskIn(former), taskIn(next)) &&
    students.every(({ id, violin }) => violin === null || topologyText(former, id) === topologyText(next, id))
  )
}

async function storedReader(
  service: Service,
  stored: Class,
  version: Version,
  incomplete: ViolinError
): Promise<(student: Student) => Topology> {
  const among = await hostsOf(service, stored)
  return (student) => {
    const topology = topologyIn(version, student.id)
    const files = topology?.entities
      .flatMap((one) => [one, ...(one.shared ?? [])])
      .flatMap((one) => one.files)
    if (topology !== null && files?.every((file) => file.stored === undefined) === true)
      return { ...topology, name: student.copy, among, ...chosenHostsOf(stored) }
    throw incomplete
  }
}

function lostExercise({ name, exercise }: Class): ViolinError {
  return new ViolinError(
    'usage',
    `${exercise.file} does not exist, and the class lacks its large files`,
    `name its new place: violin class update ${name} FILE`
  )
}

/** Reads the versions of copies, each once for the students that it had then. Its methods throw ViolinError. */
export class CopyVersions {
  readonly #service: Service
  readonly #folder: string
  readonly #known = new Map<number | undefined, Version | null>()

  constructor(service: Service, folder: string) {
    this.#service = service
    this.#folder = folder
  }

  async taskOf(student: Student): Promise<Task> {
    return taskIn(await this.#versionOf(student))
  }

  /** If a version has no checks, those count that the teacher has added to the file since. */
  async checksOf(stored: Class, student: Student): Promise<readonly Check[]> {
    const version = await this.#versionOf(student)
    const own =
      version === null ? ((await this.topologyOf(student)).checks ?? []) : checksIn(version, student.id)
    return own.length > 0 ? own : (checksOfFile(stored, student) ?? [])
  }

  /** For a copy without a version, the daemon has the topology and the checks with which it started. */
  async topologyOf(student: Student): Promise<Topology> {
    const version = await this.#versionOf(student)
    const topology = version && topologyIn(version, student.id)
    return topology ?? this.#service.topology({ name: (await getCopy(this.#service, student)).id })
  }

  async #versionOf({ version }: Student): Promise<Version | null> {
    if (!this.#known.has(version)) this.#known.set(version, await readVersion(this.#folder, version))
    return this.#known.get(version) ?? null
  }
}
