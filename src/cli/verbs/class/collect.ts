import { lstatSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { join, posix } from 'node:path'
import { buildCommand, type Command } from '@stricli/core'
import type { Service } from '#api/contract.ts'
import { errorData, ViolinError } from '#core/base/errors.ts'
import type { Student } from '#core/class/class.ts'
import { dnsmasqPath, firewallPath } from '#core/routing/config-paths.ts'
import { makeFolder, placeFolder } from '#process/durable.ts'
import { removeGuestFiles } from '#process/trees/guest-files.ts'
import type { Context } from '../../base/context.ts'
import { cannotWrite } from '#client/base/user-file.ts'
import { ownMachines } from '#client/input/names.ts'
import { durationFlag, type JsonFlag, jsonFlag, textFlag } from '../../base/flags.ts'
import { chooseStudents, classArgument, type StudentFlag, studentFlag } from './arguments.ts'
import { getCopy, stateOf, type Warn } from '#class/copies.ts'
import { forEachCopy, reportOutcomes } from './outcomes.ts'
import { packWork } from '#class/pack-work.ts'
import { readClass } from '#class/store.ts'
import { unpackWork } from '#class/unpack-work.ts'

interface Flags extends JsonFlag, StudentFlag {
  readonly output?: string
  readonly path?: readonly string[]
  readonly timeout: number
}

const usualPaths = ['/etc/frr', '/etc/network/interfaces', firewallPath, dnsmasqPath]

export const collect: Command<Context> = buildCommand<Flags, [name: string], Context>({
  docs: {
    brief: "Copy each student's configurations into a folder",
    fullDescription:
      'Writes FOLDER/STUDENT/MACHINE with the addresses, routes and running configurations of FRR and nftables. `files` in it has the configuration files of these services and of dnsmasq, and those of `files:` below /etc. Existing folders are never replaced.'
  },
  parameters: {
    flags: {
      output: textFlag('FOLDER', "Gets the students' folders (default: CLASS.work)"),
      path: {
        kind: 'parsed',
        parse: absolutePath,
        optional: true,
        variadic: true,
        placeholder: 'PATH',
        brief: 'A further file or folder of each machine'
      },
      ...studentFlag,
      timeout: durationFlag('Longest time to wait for one machine', '60s'),
      ...jsonFlag
    },
    aliases: { o: 'output' },
    positional: { kind: 'tuple', parameters: [classArgument] }
  },
  async func({ output, path = [], student: ids, timeout, json }, name) {
    const students = chooseStudents(await readClass(this.dir, name), ids)
    const folder = output ?? `${name}.work`
    await this.service.about({})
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
    const outcomes = await forEachCopy(students, `collecting ${name}`, (student, warn) =>
      collectCopy(this.service, student, { folder, paths: path, timeoutMs: timeout, warn })
    )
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

/** Fills a new folder beside the student's, and renames it. If some machines fail, it still gets the others. */
async function collectCopy(service: Service, student: Student, collecting: Collecting): Promise<void> {
  const { folder, paths, timeoutMs, warn } = collecting
  const copy = await getCopy(service, student)
  if (stateOf(copy).state === 'paused')
    throw new ViolinError('refused', 'the copy is paused', 'start it with `violin class resume`')
  const { entities } = await service.topology({ name: copy.id })
  const target = join(folder, student.id)
  const failed = (error: unknown): never => {
    throw error instanceof ViolinError ? error : cannotWrite(target, error)
  }
  const staging = await mkdtemp(join(folder, `.${student.id}-`)).catch(failed)
  try {
    const machines = ownMachines(copy).map(({ name }) => name)
    const problems: string[] = []
    for (const entity of machines) {
      const own = entities.find(({ name }) => name === entity)?.files.map(({ path }) => path) ?? []
      const wanted = [...usualPaths, ...own.filter((path) => /^\/etc\/(?!violin\/)/.test(path)), ...paths]
      const warnOf = (text: string): void => warn(`${entity}: ${text}`)
      const archive = await packWork(
        service,
        { violin: copy.id, entity, paths: wanted, timeoutMs },
        warnOf
      ).catch(errorData)
      const problem =
        archive instanceof Uint8Array
          ? await unpackWork(archive, join(staging, entity), warnOf).catch(failed)
          : archive.message
      if (problem !== null) problems.push(`${entity}: ${problem}`)
    }
    if (problems.length < machines.length) await placeFolder(staging, target).catch(failed)
    if (problems.length > 0)
      throw new ViolinError(
        'refused',
        problems.join('; '),
        `see \`violin show ${copy.name}\`, or use \`violin cp\``
      )
  } finally {
    await removeGuestFiles(staging)
  }
}
