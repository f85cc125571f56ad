/** Adds the students of a roster to a class. A student who is already in it keeps id and copy. Pure. */
import { ViolinError } from '../base/errors.ts'
import { maxNameLength } from '../base/name.ts'
import { type Class, maxStudents, type Student } from './class.ts'
import { asSlug, type Roster, type RosterRow, tooManyStudents } from './roster.ts'

export interface Enrolment {
  readonly students: readonly Student[]
  /** The row of each student by id. Students without one are no longer on the roster, and stay in the class. */
  readonly rows: ReadonlyMap<string, RosterRow>
}

/** `taken`: names that no new copy may get. Throws ViolinError `usage` or `too-large`. */
export function enrol(
  { name: className, students: former }: Pick<Class, 'name' | 'students'>,
  roster: Roster,
  taken: ReadonlySet<string>
): Enrolment {
  const known = findRows(former, roster)
  const students = former.map((student) => {
    const row = known.get(student)
    if (row === undefined) return student
    const isSameHost = row.host === undefined || row.host === student.host
    const host = isSameHost ? {} : { host: row.host, hostId: null }
    return { ...student, name: row.name, key: row.key, ...emailOf(row), ...host }
  })
  const rows = new Map(Array.from(known, ([{ id }, row]) => [id, row]))
  const used = new Set([...taken, ...former.map(({ copy }) => copy)])
  const matched = new Set(known.values())
  for (const row of roster.rows.filter((one) => !matched.has(one))) {
    const id = freeId(className, row.label, used)
    const copy = `${className}-${id}`
    used.add(copy)
    rows.set(id, row)
    students.push({
      id,
      name: row.name,
      key: row.key,
      ...emailOf(row),
      host: row.host ?? null,
      copy,
      violin: null
    })
  }
  if (students.length > maxStudents) throw tooManyStudents(roster.file)
  return { students, rows }
}

function emailOf({ email }: RosterRow): Pick<Student, 'email'> {
  return email === '' ? {} : { email }
}

/** Finds students by their key. A roster can gain or lose its column of ids, so an e-mail address or a name without an id matches, too. */
function findRows(students: readonly Student[], { file, rows }: Roster): Map<Student, RosterRow> {
  const found = new Map<Student, RosterRow>()
  const free = new Map(rows.map((row) => [row.key.toLowerCase(), row]))
  const match = (student: Student, key: string): void => {
    const row = free.get(key.toLowerCase())
    if (row === undefined || found.has(student)) return
    found.set(student, row)
    free.delete(key.toLowerCase())
  }
  for (const student of students) match(student, student.key)
  for (const student of students) if (student.key === student.name) match(student, student.id)
  for (const student of students) {
    // A team can share an address.
    const isOnly = students.every((one) => one === student || one.email !== student.email)
    const address = isOnly ? student.email?.toLowerCase() : undefined
    const [row, ...more] = [...free.values()].filter(({ email }) => email.toLowerCase() === address)
    if (row !== undefined && more.length === 0) match(student, row.key)
  }
  const left = students.filter((student) => !found.has(student))
  for (const [name, namesakes] of Map.groupBy(left, (student) => student.name)) {
    const [student] = namesakes as [Student]
    const hasNoId = namesakes.some(({ key }) => key === name)
    const [row, ...more] = [...free.values()].filter(
      (one) => one.name === name && (hasNoId || one.key === name)
    )
    if (row === undefined) continue
    if (namesakes.length > 1 || more.length > 0)
      throw new ViolinError(
        'usage',
        `${file}:${row.line}: several students are named ${name}, and one of them has the copy ${student.copy}`,
        `give that student the value ${hasNoId ? student.id : student.key} in a column \`id\``
      )
    match(student, row.key)
  }
  return found
}

/** Names in other scripts than Latin give `student`, `student-2` and so on. */
function freeId(className: string, label: string, used: ReadonlySet<string>): string {
  const slug = asSlug(label) || 'student'
  for (let number = 1; ; number++) {
    const suffix = number === 1 ? '' : `-${number}`
    const room = maxNameLength - className.length - 1 - suffix.length
    const id = `${slug.slice(0, room).replace(/-$/, '')}${suffix}`
    if (!used.has(`${className}-${id}`)) return id
  }
}
