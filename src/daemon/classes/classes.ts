/** Writes the classes of this host, one change at a time, and within their limits. */
import { existsSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { dirname, join, relative } from 'node:path'
import type { ClassService } from '#api/classes/service.ts'
import type { Request } from '#api/methods.ts'
import { SerialQueue } from '#core/async/serial-queue.ts'
import { ViolinError } from '#core/base/errors.ts'
import { handInReserveBytes, maxClassesBytes, maxStudentBytes } from '#core/class/results.ts'
import { makeFolder, replaceFile } from '#process/durable.ts'
import { classesFolder, classFolder, listClasses, readClass, writeClass } from '#store/classes/class-file.ts'
import { machineRecordsFile } from '#store/classes/machine-records.ts'
import { numberedFiles, numberOf } from '#store/classes/packed.ts'
import { filesOfResult, resultsFolder } from '#store/classes/result-files.ts'
import { versionFile } from '#store/classes/version-files.ts'
import { gatherEnded, withEnded } from './ended.ts'
import { countedBytes, filesBelow, restoreClasses, type SavedClasses, storedBytes } from './saved.ts'

/** Moves a folder with the results of a class to the trash. */
export type Discard = (folder: string, name: string) => Promise<void>

/** Its methods throw ViolinError, and the errors of the disk. */
export class Classes {
  readonly #dir: string
  readonly #discard: Discard
  readonly #changed: () => Promise<void>
  readonly #queue = new SerialQueue()
  /** Null: they must be measured. */
  #usedBytes: number | null = null

  readonly service: ClassService = {
    putClass: (request) => this.#queue.run(() => this.#put(request)).then(() => ({})),
    addClassResult: (request) => {
      const endedMs = Date.now()
      return this.#queue.run(() => this.#addResult(request, endedMs))
    },
    removeStudents: (request) =>
      this.#queue
        .run(() => this.#remove(request))
        .finally(this.#changed)
        .then(() => ({}))
  }

  /** `changed` is called after classes may have been removed or taken over. */
  constructor(dir: string, discard: Discard, changed: () => Promise<void> = async () => undefined) {
    this.#dir = dir
    this.#discard = discard
    this.#changed = changed
  }

  /** Adds the classes of a recovery file. Returns the names that this host had already. */
  takeOver(saved: SavedClasses): Promise<string[]> {
    return this.#queue
      .run(() => {
        this.#usedBytes = null
        return restoreClasses(this.#dir, saved)
      })
      .finally(this.#changed)
  }

  /** Adds the students and results of a discarded folder to a class, which can be new. */
  restore(folder: string, name: string): Promise<void> {
    return this.#queue.run(async () => {
      const { content, files } = await withEnded(this.#dir, name, folder)
      await this.#removeRemains(name)
      await this.#write(files, 0)
      await writeClass(this.#dir, content)
    })
  }

  /** A new class must not inherit what an interrupted change has left. */
  async #removeRemains(name: string): Promise<void> {
    if (!(await listClasses(this.#dir)).includes(name))
      await rm(classFolder(this.#dir, name), { recursive: true, force: true })
  }

  async #put({ content, version, machines }: Request<'putClass'>): Promise<void> {
    const folder = classFolder(this.#dir, content.name)
    await this.#removeRemains(content.name)
    if (version !== undefined)
      await this.#write([[versionFile(folder, version.number), version.data]], handInReserveBytes)
    if (machines !== undefined)
      await this.#write([[machineRecordsFile(folder, machines.student), machines.data]], handInReserveBytes)
    await writeClass(this.#dir, content)
  }

  async #addResult(
    { name, student, result, work }: Request<'addClassResult'>,
    endedMs: number
  ): Promise<{ number: number }> {
    if (!(await readClass(this.#dir, name)).students.some(({ id }) => id === student))
      throw new ViolinError('usage', `${name} has no student ${student}`, `see \`violin class list ${name}\``)
    const folder = resultsFolder(classFolder(this.#dir, name), student)
    const names = await numberedFiles(folder)
    const ofKind = names.filter((one) => one.includes(`-${result.kind}.`))
    if (result.kind !== 'grade' && (await storedBytes(folder, ofKind)) >= maxStudentBytes)
      throw new ViolinError(
        'too-large',
        `the ${result.kind}s of ${student} fill their ${maxStudentBytes / 2 ** 20} MiB`,
        result.kind === 'check' ? 'hand in instead' : 'the teacher can still grade and collect the copy'
      )
    const number = numberOf(names.at(-1)) + 1
    const files = await filesOfResult({ ...result, number, endedMs }, work)
    await this.#write(
      Array.from(files, ([file, data]) => [join(folder, file), data]),
      result.kind === 'hand-in' ? 0 : handInReserveBytes
    )
    return { number }
  }

  async #remove({ name, students }: Request<'removeStudents'>): Promise<void> {
    const content = await readClass(this.#dir, name)
    const left = content.students.filter(({ id }) => !students.includes(id))
    this.#usedBytes = null
    if (left.length === 0) return this.#discard(classFolder(this.#dir, name), name)
    const ended = content.students.filter(({ id }) => students.includes(id))
    if (ended.length > 0)
      await this.#discard(await gatherEnded(this.#dir, { ...content, students: ended }), name)
    // First, because a later student can get the same id.
    for (const id of students)
      for (const pathOf of [resultsFolder, machineRecordsFile])
        await rm(pathOf(classFolder(this.#dir, name), id), { recursive: true, force: true })
    await writeClass(this.#dir, { ...content, students: left })
  }

  async #write(files: readonly (readonly [string, Uint8Array])[], reservedBytes: number): Promise<void> {
    const root = classesFolder(this.#dir)
    this.#usedBytes ??= await storedBytes(root, await filesBelow(root))
    const replaced = files.flatMap(([path]) => (existsSync(path) ? relative(root, path) : []))
    const bytes =
      files.reduce((sum, [, data]) => sum + countedBytes(data.length), 0) -
      (await storedBytes(root, replaced))
    if (this.#usedBytes + bytes > maxClassesBytes - reservedBytes)
      throw new ViolinError(
        'too-large',
        `the classes of this host fill their ${maxClassesBytes / 2 ** 20} MiB`,
        'the teacher makes room with `violin class end` for a graded class'
      )
    for (const [path, data] of files) {
      await makeFolder(dirname(path), 0o700)
      await replaceFile(path, data, 0o600)
    }
    this.#usedBytes += bytes
  }
}
