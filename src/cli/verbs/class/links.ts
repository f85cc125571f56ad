import { formatCsv } from '#core/base/csv.ts'
import { formatDuration } from '#core/base/duration.ts'
import { ViolinError } from '#core/base/errors.ts'
import type { Class, Student } from '#core/class/class.ts'
import { defaultLinkMs, maxLinkMs } from '#core/class/links.ts'
import { lines, print, printJson, reportLine } from '#terminal/print.ts'
import { type Command, defineCommand, type FlagsOf } from '../../base/command.ts'
import { parseDuration } from '#client/base/duration.ts'
import { writeUserFile } from '#client/base/user-file.ts'
import { chooseStudents, classArgument, studentFlag } from './arguments.ts'
import { classFolder, readClass } from '#store/classes/class-file.ts'
import { jsonFlag, parsedFlag, switchFlag, textFlag } from '../../base/flags.ts'
import { addressFlag, chooseAddress, storeAddress, urlOf } from '#web/class/address.ts'
import { LinkFiles } from '#class/link-files.ts'
import { readmitHosts } from './own-hosts.ts'

const linksFlags = {
  ...addressFlag,
  expires: parsedFlag(
    'TIME',
    `Let the links end after this time (new links: ${formatDuration(defaultLinkMs)})`,
    readValidity
  ),
  output: textFlag('FILE', 'Write the CSV to this file'),
  ...studentFlag,
  teacher: switchFlag('Only the teacher’s link, which opens all copies'),
  ...jsonFlag
}
type Flags = FlagsOf<typeof linksFlags>

const columns = ['student', 'name', 'email', 'link', 'expires'] as const

export const links: Command = defineCommand({
  docs: {
    brief: 'Print the link of each student, as CSV for a mail merge',
    fullDescription:
      'Creates a link for each student who has no valid one and no host in the roster. The links work while `violin class serve` serves the class. The own host of a student regains a withdrawn role.'
  },
  flags: linksFlags,
  aliases: { o: 'output' },
  positional: [classArgument],
  async func(flags, name) {
    const stored = await readClass(this.dir, name)
    const holders = chooseHolders(stored, flags)
    const folder = classFolder(this.dir, name)
    const address = await chooseAddress(folder, flags.address)
    if (address.port === 0)
      throw new ViolinError('usage', 'a link cannot lead to port 0', 'name another port')
    await storeAddress(folder, address)
    const issued = await new LinkFiles(folder).issue(
      holders.map((one) => one?.id ?? null),
      Date.now(),
      flags.expires
    )
    if (flags.teacher !== true) await readmitHosts(this.service, chooseStudents(stored, flags.student))
    const rows = issued.links.map(({ token, expiresMs }, at) => ({
      student: holders[at]?.id ?? null,
      name: holders[at]?.name ?? null,
      email: holders[at]?.email ?? null,
      link: urlOf(address, token),
      expires: new Date(expiresMs).toISOString().replace(/\.\d+Z$/, 'Z')
    }))
    const csv = formatCsv(
      [columns, ...rows.map((row) => columns.map((column) => row[column] ?? ''))],
      stored.delimiter
    )
    // Excel and Word need the byte-order mark to read UTF-8.
    if (flags.output !== undefined) await writeUserFile(flags.output, `\ufeff${csv}`, 0o600)
    if (flags.json === true) return printJson(rows)
    if (flags.output === undefined) print(lines(csv))
    reportLine(
      `${rows.length === 1 ? '1 link' : `${rows.length} links`}, ${issued.created} new; \`violin class serve ${name} --detach\` serves their pages`
    )
  }
})

/** Returns the students who get a link; null stands for the teacher. */
function chooseHolders(stored: Class, { student = [], teacher = false }: Flags): readonly (Student | null)[] {
  if (teacher && student.length > 0)
    throw new ViolinError(
      'usage',
      'the teacher’s link does not belong into a list for students',
      'omit --teacher or --student'
    )
  if (teacher) return [null]
  return student.length > 0
    ? chooseStudents(stored, student)
    : stored.students.filter(({ host }) => host === null)
}

function readValidity(text: string): number {
  const ms = parseDuration(text)
  if (ms > 0 && ms <= maxLinkMs) return ms
  throw new ViolinError(
    'usage',
    `a link cannot be valid for ${text}`,
    `choose a time above 0, and at most ${formatDuration(maxLinkMs)}`
  )
}
