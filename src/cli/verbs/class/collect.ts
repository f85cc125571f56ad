import { lstatSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { join, posix } from 'node:path'
import type { Service } from '#api/contract.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import { chooseResult, overtimeWarning, type ResultChoice } from '#core/class/results.ts'
import { TreeFolder } from '#process/trees/tree.ts'
import { ResultFiles } from '#store/classes/result-files.ts'
import { makeFolder, placeFolder } from '#process/durable.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import { type Command, defineCommand } from '../../base/command.ts'
import { cannotWrite } from '#client/base/user-file.ts'
import { assertWorkReturned } from '#class/update/unfinished.ts'
import { ownMachines } from '#client/input/names.ts'
import { durationFlag, jsonFlag, parsedFlag, textFlag } from '../../base/flags.ts'
import { choiceFlags, choiceOf, chooseStudents, classArgument, studentFlag } from './arguments.ts'
import { getCopy, stateOf, type Warn } from '#class/copies.ts'
import { describeResult } from '#class/stored-grade.ts'
import { forEachCopy, reportOutcomes } from './outcomes.ts'
import { packWork } from '#class/pack-work.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { unpackWork, writeWorkFile } from '#class/unpack-work.ts'
import { configurationPaths } from '#class/work.ts'

export const collect: Command = defineCommand({
  docs: {
    brief: "Copy each student's configurations into a folder",
    fullDescription:
      'Writes FOLDER/STUDENT/MACHINE with the addresses, routes and running configurations of FRR and nftables. `files` in it has the configuration files of these services and of dnsmasq, and those of `files:` below /etc. Existing folders are never replaced. With --use or --before, it writes a stored hand-in instead.'
  },
  flags: {
    output: textFlag('FOLDER', "Gets the students' folders (default: CLASS.work)"),
    path: { ...parsedFlag('PATH', 'A further file or folder of each machine', absolutePath), variadic: true },
    ...choiceFlags,
    ...studentFlag,
    timeout: durationFlag('Longest time to wait for one machine', '60s'),
    ...jsonFlag
  },
  aliases: { o: 'output' },
  positional: [classArgument],
  async func({ output, path = [], student: ids, timeout, json, ...flags }, name) {
    const choice = choiceOf(flags)
    if (choice !== null && path.length > 0)
      throw new ViolinError('usage', 'a hand-in has no further paths', 'omit --path, or --use and --before')
    const students = chooseStudents(await readClass(this.dir, name), ids)
    const folder = output ?? `${name}.work`
    if (choice === null) await this.service.about({})
    await makeFolder(folder).catch((error: unknown) => {
      throw cannotWrite(folder, error)
    })
    const existing = students.find(({ id }) => lstatSync(join(folder, id), { throwIfNoEntry: false }))
    if (existing !== undefined)
      throw new ViolinError(
        'refused',
        `${join(folder, existing.id)} already exists`,
        'choose another --output'
      )
    const files = new ResultFiles(classFolder(this.dir, name))
    const outcomes = await forEachCopy(students, `collecting ${name}`, async (student, warn) => {
      const collecting = { folder, paths: path, timeoutMs: timeout, warn }
      if (choice !== null) return collectStored(files, student, choice, collecting)
      await assertWorkReturned(this.dir, name, student)
      return collectCopy(this.service, student, collecting)
    })
    reportOutcomes(folder, outcomes, 'collected', json)
  }
})

function absolutePath(text: string): string {
  const path = posix.normalize(text).replace(/\/$/, '')
  if (path.startsWith('/')) return path
  throw new Error('write an absolute path below /, such as /etc/bind')
}

interface Collecting {
  readonly folder: string
  readonly paths: readonly string[]
  readonly timeoutMs: number
  readonly warn: Warn
}

/** If some machines fail, the folder still gets the others. */
async function collectCopy(service: Service, student: Student, collecting: Collecting): Promise<void> {
  const { folder, paths, timeoutMs, warn } = collecting
  const copy = await getCopy(service, student)
  if (stateOf(copy).state === 'paused')
    throw new ViolinError('refused', 'the copy is paused', 'start it with `violin class resume`')
  const topology = await service.topology({ name: copy.id })
  const machines = ownMachines(copy).map(({ name }) => name)
  const problems: string[] = []
  await fillFolder(folder, student, async (staging) => {
    for (const entity of machines) {
      const request = {
        violin: copy.id,
        entity,
        paths: [...configurationPaths(topology, entity), ...paths],
        timeoutMs
      }
      const warnOf = (text: string): void => warn(`${entity}: ${text}`)
      const archive = await packWork(service, request, warnOf).catch(errorData)
      const problem =
        archive instanceof Uint8Array
          ? await unpackWork(archive, join(staging, entity), warnOf)
          : archive.message
      if (problem !== null) problems.push(`${entity}: ${problem}`)
    }
    return problems.length < machines.length
  })
  if (problems.length > 0)
    throw new ViolinError(
      'refused',
      problems.join('; '),
      `see \`violin show ${copy.name}\`, or use \`violin cp\``
    )
}

async function collectStored(
  files: ResultFiles,
  student: Student,
  choice: ResultChoice,
  { folder, warn }: Collecting
): Promise<void> {
  const results = await files.list(student.id)
  const result = chooseResult(
    results.filter((one) => files.hasWork(student.id, one)),
    choice
  )
  if (result === null)
    throw new ViolinError('refused', 'no hand-in', 'collect this copy without --use and --before')
  if (result.kind !== 'hand-in' || result !== chooseResult(results, choice))
    warn(`these files are of the ${describeResult(result)}`)
  const overtime = overtimeWarning(result, results, choice)
  if (overtime !== null) warn(overtime)
  if (result.note !== '') warn(result.note)
  await fillFolder(folder, student, async (staging) => {
    using root = TreeFolder.root(staging)
    for (const { path, data } of await files.workOf(student.id, result))
      if (!(await writeWorkFile(root, path, data))) warn(`skipped the unsafe name ${path}`)
    return true
  })
}

/** Fills a new folder beside the student's, and renames it if `fill` returns true. */
async function fillFolder(
  folder: string,
  { id }: Student,
  fill: (staging: string) => Promise<boolean>
): Promise<void> {
  const target = join(folder, id)
  const failed = (error: unknown): never => {
    throw error instanceof ViolinError ? error : cannotWrite(target, error)
  }
  const staging = await mkdtemp(join(folder, `.${id}-`)).catch(failed)
  try {
    if (await fill(staging).catch(failed)) await placeFolder(staging, target).catch(failed)
  } finally {
    await removeGuestFiles(staging)
  }
}
