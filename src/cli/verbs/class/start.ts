import { relative, resolve } from 'node:path'
import type { Service } from '#api/contract.ts'
import type { Show } from '#api/results.ts'
import { imageSources } from '#client/lifecycle/source.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { HostId } from '#core/base/ids.ts'
import { listFirst } from '#core/base/list-first.ts'
import { type Class, type Exercise, maxClassNameLength, type Student } from '#core/class/class.ts'
import { enrol } from '#core/class/enrol.ts'
import { hostWarning, withHostIds } from '#core/class/hosts.ts'
import { parseRoster } from '#class/roster-file.ts'
import type { Roster } from '#core/class/roster.ts'
import { findHost } from '#core/layout/placement/find-host.ts'
import { report, reportLine } from '#terminal/print.ts'
import { table } from '#terminal/table.ts'
import { type Command, defineCommand, type FlagsOf } from '../../base/command.ts'
import { assertMeshHasJails } from '#client/input/needs-jail.ts'
import { noticeOnInterrupt } from '../../base/interruption.ts'
import { readFileAt } from '#client/base/user-file.ts'
import { readViolinName } from '#client/input/topology-file.ts'
import {
  durationFlag,
  hostFlag,
  jsonFlag,
  labRootFlag,
  localFlag,
  pullFlag,
  textArgument,
  topologyFlags,
  violinNameFlag,
  yesFlag
} from '../../base/flags.ts'
import { outsideQuestion } from '../../host/confirm-access.ts'
import { assertExists, checksFlag } from './arguments.ts'
import { findCopy, stateOf, type Warn } from '#class/copies.ts'
import { startCopy } from '#class/start-copy.ts'
import { lockClasses } from '#class/lock.ts'
import { readCurrentVersion } from '#class/versions.ts'
import { taskFileOf } from '#class/task.ts'
import { forEachCopy, reportOutcomes } from './outcomes.ts'
import { giveRole, withdrawFormerHosts } from '#class/roles.ts'
import { listClasses, readClass } from '#store/classes/class-file.ts'

const startFlags = {
  name: { ...violinNameFlag.name, brief: 'Name of the class (default: that of the file or lab)' },
  on: { ...hostFlag("A host for the copies (default: all but the students' own)"), variadic: true },
  ...localFlag,
  ...checksFlag,
  ...topologyFlags,
  ...labRootFlag,
  ...pullFlag,
  timeout: durationFlag('Longest time to wait for one copy', '120s'),
  ...yesFlag,
  ...jsonFlag
} as const
type Flags = FlagsOf<typeof startFlags>

/** Students that a notice names. */
const maxNamed = 5

export const start: Command = defineCommand({
  docs: {
    brief: 'Start a copy for each student who has none',
    fullDescription:
      'Starts a copy of a topology or lab for each row of a roster. Machines keep their files. Existing copies stay as they are, so repeat the command when the roster grows. A host in the column `host` gets the role operator in its copy, and runs no copies.'
  },
  flags: startFlags,
  positional: [
    textArgument('FILE', 'The exercise: a topology file or a lab'),
    textArgument('ROSTER', 'CSV with the column name, and optionally id and host')
  ],
  async func(flags, file, rosterFile) {
    const { service, dir } = this
    const roster = parseRoster(readFileAt(rosterFile, 'choose a CSV file with the students'), rosterFile)
    const name = classNameOf(flags.name ?? readViolinName(file, new Map(flags.set)).name)
    // Fails without a daemon, before a folder is created.
    const own = (await service.list({})).flatMap((row) => (row.mine ? row.name : []))
    await assertMeshHasJails(service, 'a class')
    await using _lock = await lockClasses(dir)
    const classes = await Promise.all((await listClasses(dir)).map((one) => readClass(dir, one)))
    const former = classes.find((one) => one.name === name)
    const exercise = await exerciseOf(service, file, flags, former)
    const taken = new Set([...own, ...classes.flatMap(({ students }) => students.map(({ copy }) => copy))])
    const members = (await service.hosts({})).filter(
      ({ state, hasNotStarted }) => state !== 'left' && !hasNotStarted
    )
    const before = former?.students ?? []
    const enrolled = withRoster({ name, exercise, students: before }, roster, taken)
    const stored = { ...enrolled, students: withHostIds(enrolled.students, members) }
    reportRoster(roster, stored.students.slice(before.length))
    const current = await readCurrentVersion(
      this,
      stored,
      outsideQuestion({ dir, source: file, yes: flags.yes, json: flags.json }),
      imageSources(this, flags.pull, flags.json === true)
    )
    const task = taskFileOf(stored)
    if (task !== undefined) reportLine(`the students' task is ${relative('', task)}`)
    await withdrawFormerHosts(service, before, stored.students)
    await current.store()
    const outdated: string[] = []
    using _notice = noticeOnInterrupt(
      `stopped starting ${name}`,
      'repeat the command to start the other copies'
    )
    const outcomes = await forEachCopy(stored.students, `starting ${name}`, async (student, warn) => {
      const copy = await findCopy(service, student)
      if (copy !== null && student.version !== current.number) outdated.push(student.id)
      const violin = copy?.id ?? (await startCopy(service, current, student, flags.timeout, warn))
      if (copy?.state === 'starting')
        await service.wait({ name: violin, for: 'running', timeoutMs: flags.timeout })
      const host = members.find(({ id }) => id === student.hostId)
      if (host !== undefined) await giveRole(service, violin, host.id, warn)
      const warning = hostWarning(student, members)
      if (warning !== null) warn(warning)
      if (copy !== null) reportUnchanged(copy, `violin class reset ${name} --student ${student.id}`, warn)
    })
    if (outdated.length > 0) {
      reportLine(`with an earlier exercise: ${listFirst(outdated.toSorted(), maxNamed)}`)
      reportLine(`to give them version ${current.number} and keep their work: violin class update ${name}`)
    }
    reportOutcomes(name, outcomes, 'started', flags.json)
  }
})

/** Reports an existing copy that does not run. Throws ViolinError `boot-failed` unless it is paused. */
function reportUnchanged(copy: Show, reset: string, warn: Warn): void {
  const { state } = stateOf(copy)
  if (state === 'paused') warn('the copy is paused, and stays so')
  if (state === 'degraded')
    throw new ViolinError(
      'boot-failed',
      'some machines of the copy do not run',
      `see \`violin show ${copy.name}\`; \`${reset}\` starts it without its files`
    )
}

function classNameOf(name: string): string {
  if (name.length <= maxClassNameLength) return name
  throw new ViolinError(
    'usage',
    `the name of the class, ${name}, has more than ${maxClassNameLength} characters`,
    'choose a shorter one with --name'
  )
}

/** Flags that a repeated command omits keep their values, so that late students get the same exercise. */
async function exerciseOf(service: Service, path: string, flags: Flags, former?: Class): Promise<Exercise> {
  const { set = [], driver, labRoot, checks, on = [], local = false } = flags
  const file = resolve(path)
  assertExists(path)
  const members = (await service.hosts({})).map((host) => ({
    ...host,
    id: host.id as HostId,
    left: host.state === 'left'
  }))
  const hosts = [...on.map((one) => findHost(one, members)), ...members.filter(({ self }) => self && local)]
  if (former !== undefined && former.exercise.file !== file && flags.name === undefined)
    throw new ViolinError(
      'name-taken',
      `the class ${former.name} has the exercise ${former.exercise.file}`,
      `start another class with --name NAME, or confirm the new file with --name ${former.name}`
    )
  return {
    ...former?.exercise,
    file,
    variables: { ...former?.exercise.variables, ...Object.fromEntries(set) },
    ...(driver === undefined ? {} : { driver }),
    ...(labRoot === undefined ? {} : { labRoot: resolve(labRoot) }),
    ...(checks === undefined ? {} : { checks: resolve(checks) }),
    ...(hosts.length === 0 ? {} : { hosts: [...new Set(hosts.map(({ id }) => id))] })
  }
}

/** Returns the class with the students of a roster. */
function withRoster(
  former: Pick<Class, 'name' | 'exercise' | 'students'>,
  roster: Roster,
  taken: ReadonlySet<string>
): Class {
  const { students, rows } = enrol(former, roster, taken)
  const absent = students.flatMap(({ id }) => (rows.has(id) ? [] : id))
  if (absent.length > 0)
    reportLine(
      `not on the roster: ${listFirst(absent, maxNamed)}; their copies stay until \`violin class end ${former.name} --student ID\``
    )
  return {
    format: 1,
    ...former,
    delimiter: roster.delimiter,
    students: students.map((student) => {
      const row = rows.get(student.id)
      if (row === undefined) return student
      // A copy is graded with the values from which it was made.
      const used = student.violin === null ? {} : student.cells
      return { ...student, cells: { ...Object.fromEntries(row.cells), ...used } }
    })
  }
}

/** Lists the new students, so that a misread roster shows before its copies start. */
function reportRoster({ file, skipped }: Roster, added: readonly Student[]): void {
  if (skipped.length > 0)
    reportLine(`skipped ${skipped.map((line) => `${file}:${line}`).join(', ')}: no student`)
  if (added.length > 0)
    report(
      table(
        ['new student', 'id', 'copy'],
        added.map(({ name, id, copy }) => [name, id, copy]),
        process.stderr
      )
    )
}
