/** Turns the exercise of a class into the copy of one student. */
import { existsSync } from 'node:fs'
import type { Service } from '#api/contract.ts'
import { Lifecycle } from '#client/lifecycle/lifecycle.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Class, Student } from '#core/class/class.ts'
import type { Check } from '#core/spec/check.ts'
import type { Topology } from '#core/spec/spec.ts'
import { asWord } from '#core/class/roster.ts'
import { readChecksFile } from '#client/input/checks-file.ts'
import { readTopology, type ReadOptions, readVariableNames } from '#client/input/topology-file.ts'
import type { UsedFiles } from '#client/input/used-files.ts'
import { namesFullHost } from '#core/status/reasons.ts'
import type { Warn } from './copies.ts'
import { copyImagesReader, toolChooser } from './tools.ts'

/** Returns a student's values of the variables `names`: `student` is the id, and others are columns of the roster. */
function variablesOf(
  { exercise }: Class,
  { id, cells }: Student,
  names: readonly string[]
): Map<string, string> {
  const row = new Map(Object.entries(cells ?? {}))
  const own = names.map((name) => [name, name === 'student' ? id : (row.get(asWord(name)) ?? '')] as const)
  return new Map([...Object.entries(exercise.variables), ...own.filter(([, value]) => value !== '')])
}

/** Reads the checks for a student's copy from `file`, or else from the exercise. Throws ViolinError. */
export function readCopyChecks(stored: Class, student: Student, file?: string, used?: UsedFiles): Check[] {
  const { exercise } = stored
  const path = file ?? exercise.checks ?? exercise.file
  if (!existsSync(path))
    throw new ViolinError('usage', `${path} does not exist`, 'name the file with the checks: --checks FILE')
  const declared = readVariableNames(path, exercise.labRoot)
  if (declared === null)
    throw new ViolinError('usage', `the lab ${path} has no checks`, 'name a file with checks: --checks FILE')
  const variables = new Map(
    [...variablesOf(stored, student, declared)].filter(([name]) => declared.includes(name))
  )
  return readChecksFile(path, { variables }, used)
}

/** Returns the checks that the exercise has now; null: it has none, is invalid or is gone. */
export function checksOfFile(stored: Class, student: Student): Check[] | null {
  try {
    return readCopyChecks(stored, student)
  } catch (error: unknown) {
    if (error instanceof ViolinError) return null
    throw error
  }
}

export type ReadCopy = (student: Student) => Promise<Topology>

/**
 * Returns a function that reads the topology of a copy, once for all students with the same variables and images. Both throw
 * ViolinError.
 */
export async function copyReader(
  service: Service,
  stored: Class,
  images: ReadOptions,
  used: UsedFiles
): Promise<ReadCopy> {
  const { file, driver, labRoot, checks } = stored.exercise
  const among = await hostsOf(service, stored)
  const names = readVariableNames(file, labRoot)
  const readImages = names === null ? await copyImagesReader(service, stored) : undefined
  const topologies = new Map<string, Promise<Topology>>()
  return async (student) => {
    const variables = variablesOf(stored, student, names ?? [])
    const present = await readImages?.(student)
    const tools = present && { chooseTools: toolChooser(service, among, present) }
    const key = JSON.stringify([[...variables], present])
    const options = {
      ...images,
      ...tools,
      // The user answers once for all students.
      confirmOutside: (_: string, paths: readonly string[]) => {
        for (const path of paths) used.addReal(path)
        return Promise.resolve()
      },
      variables,
      labRoot,
      keep: true,
      listsFolders: true,
      ...(driver && { driver })
    } as const
    const topology = topologies.getOrInsertComputed(key, () => readTopology(file, service, options))
    // The shared folders of a student must not reach the exercise.
    const { labFolder: _, ...lab } = await topology
    const copy = { ...lab, name: student.copy, among, ...chosenHostsOf(stored) }
    return checks === undefined ? copy : { ...copy, checks: readCopyChecks(stored, student, checks, used) }
  }
}

/** The operator of a host can enter all its machines, so students' hosts run no copies. */
export async function hostsOf(service: Service, { exercise, students }: Class): Promise<readonly string[]> {
  if (exercise.hosts !== undefined) return exercise.hosts
  const ofStudents = new Set(students.flatMap(({ host, hostId }) => [host, hostId]))
  const hosts = (await service.hosts({})).filter(({ hasNotStarted }) => !hasNotStarted)
  return hosts.flatMap(({ id, name, self }) =>
    self || !(ofStudents.has(id) || ofStudents.has(name)) ? id : []
  )
}

export function chosenHostsOf({ exercise: { hosts } }: Class): Pick<Topology, 'chosenHosts'> {
  return hosts === undefined ? {} : { chosenHosts: hosts }
}

/** Applies a copy and waits until it runs. Calls `onSigned` when the VIOLIN exists. Throws ViolinError. */
export async function applyCopy(
  service: Service,
  topology: Topology,
  timeoutMs: number,
  warn: Warn,
  onSigned?: () => Promise<void>
): Promise<void> {
  const lifecycle = new Lifecycle({ service, isCopy: true })
  try {
    for await (const row of await lifecycle.apply({ topology, wait: true, timeoutMs })) {
      if (row.kind === 'plan') await onSigned?.()
      if (row.kind === 'warning') warn(row.text)
    }
  } catch (error: unknown) {
    throw withClassRemedy(error)
  }
}

/** Adapts the remedy of a failed plan or `apply` to a class. `violin up` would start the exercise as another VIOLIN. */
export function withClassRemedy(error: unknown): unknown {
  if (!(error instanceof ViolinError)) return error
  const remedy =
    error.code === 'no-placement' && namesFullHost(error.message)
      ? 'add a host, or raise `ownerMemoryMiB` and `vms` with `violin settings set` on the hosts'
      : error.remedy.replace('`violin up FILE`', 'this command')
  return remedy === error.remedy ? error : new ViolinError(error.code, error.message, remedy)
}
