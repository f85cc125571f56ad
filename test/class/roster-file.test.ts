import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isName } from '#core/base/name.ts'
import { maxStudents, type Student } from '#core/class/class.ts'
import { enrol } from '#core/class/enrol.ts'
import { formatGrades } from '#core/class/grades.ts'
import { parseRoster } from '#class/roster-file.ts'
import type { Roster } from '#core/class/roster.ts'
import type { CheckReport } from '#core/spec/check.ts'

const read = (text: string | Uint8Array): Roster => parseRoster(Buffer.from(text), 'roster.csv')
const enrolled = (
  text: string,
  students: readonly Student[] = [],
  taken: string[] = []
): readonly Student[] => enrol({ name: 'ex', students }, read(text), new Set(taken)).students
const idsOf = (students: readonly Student[]): string[] => students.map(({ id }) => id)

test('a roster gives the same students in each form that spreadsheets save', () => {
  const plain = 'name,id,host\nJosé Šo’s,j1,\n"Müller, ""Anna""",a2,laptop\n'
  const semicolons = 'Name;ID;Host\r\nJosé Šo’s;j1;\r\n"Müller, ""Anna""";a2;laptop\r\n;;\r\n'
  const forms = {
    plain,
    semicolons,
    marked: `\ufeff${plain}`,
    decomposed: plain.normalize('NFD'),
    'old Mac': plain.replaceAll('\n', '\r').trimEnd(),
    titled: `sep=;\r\nNetworks, spring;;\r\n\r\n${semicolons}`,
    spaced: ' name , id , host\nJosé\u00a0 Šo’s , j1\n "Müller,\n""Anna""" , a2, laptop\n',
    'UTF-16': Buffer.from(`\ufeff${semicolons.replaceAll(';', '\t')}`, 'utf16le'),
    'Windows-1252': Buffer.from(semicolons.replace('Š', '\x8a').replace('’', '\x92'), 'latin1')
  }
  for (const [form, text] of Object.entries(forms))
    assert.deepEqual(
      read(text).rows.map(({ name, key, host }) => [name, key, host]),
      [
        ['José Šo’s', 'j1', null],
        ['Müller, "Anna"', 'a2', 'laptop']
      ],
      form
    )
})

test('names come from one column or two', () => {
  const nameIn = (text: string): string | undefined => read(text).rows[0]?.name
  assert.equal(nameIn('First name,Last name,Email address\nAda,King,a@example.org'), 'Ada King')
  assert.equal(nameIn('Name;Vorname\nKing;Ada'), 'Ada King')
  assert.equal(nameIn('Name,First name\nAda King,Ada'), 'Ada King')
  assert.equal(nameIn('name\nKing, Ada'), 'King, Ada')
})

test('a roster that could be misread is refused with its line', () => {
  const cases: readonly [string, RegExp][] = [
    ['name\nAda\nBob\nada', /^roster\.csv:4: ada is already in line 2$/],
    ['name,id\nKing, Ada,7', /^roster\.csv:2: the row has more cells/],
    ['name,id\n"Ada,1\nBob,2', /^roster\.csv:2: a quote is not closed$/],
    ['name,host\n,laptop', /^roster\.csv:2: the row has no name$/],
    [`name\n${'a'.repeat(257)}`, /^roster\.csv:2: a cell has more than 256/],
    ['Ada\nBob', /has no column `name`/],
    ['name\n', /lists no students/],
    ['PK\x03\x04', /is a workbook/],
    [
      `name\n${Array.from({ length: maxStudents + 1 }, (_, i) => `s${i}`).join('\n')}`,
      /more than 1000 students/
    ]
  ]
  for (const [text, message] of cases) assert.throws(() => read(text), { message })
})

test('each student gets a valid name for a copy that no other VIOLIN has', () => {
  const long = 'a'.repeat(60)
  const students = enrolled(
    `name\nJosé O’Neß\nJose ONess\n李明\n王芳\n../é\n---\nBob\n${long}\n${long}b`,
    [],
    ['ex-bob']
  )
  const ids = ['jose-oness', 'jose-oness-2', 'student', 'student-2', 'e', 'bob-2']
  assert.deepEqual(idsOf(students), [...ids, 'a'.repeat(37), `${'a'.repeat(35)}-2`])
  assert.ok(students.every(({ copy }) => isName(copy)))
})

test('a later roster keeps the copy of each student, in any order, and adds the others', () => {
  const first = enrolled('name,host\nJosé,pc\nJose,\nEve,').map((one) => ({ ...one, violin: one.id }))
  assert.deepEqual(enrolled('name\nJosè\nJose\nJosé', first).slice(0, 3), first)
  const withIds = enrolled('id,name\n3,Zoe\n2,Jose\n1,José', first)
  assert.deepEqual(
    withIds.map(({ key, violin }) => [key, violin]),
    [
      ['1', 'jose'],
      ['2', 'jose-2'],
      ['Eve', 'eve'],
      ['3', null]
    ]
  )
  // Another id is another student, even with the same name.
  assert.deepEqual(idsOf(enrolled('id,name\n9,José', withIds)), ['jose', 'jose-2', 'eve', '3', '9'])
})

test('a roster with e-mail addresses can gain a column of ids', () => {
  const first = enrolled('name,email\nAnn,ann@x.edu')
  assert.deepEqual(idsOf(enrolled('name,email,id\nAnn,Ann@x.edu,s1', first)), ['ann'])
})

test("a namesake does not get a student's copy", () => {
  const first = enrolled('name\nAda King')
  assert.throws(() => enrolled('name,id\nAda King,1\nAda King,2', first), {
    remedy: 'give that student the value ada-king in a column `id`'
  })
  assert.deepEqual(idsOf(enrolled('name,id\nAda King,1\nAda King,ada-king', first)), ['ada-king', '1'])
})

test('grades contain no formulas, and no points for a copy that was not graded', () => {
  const [eve, bob] = enrolled('name;id\n=HYPERLINK("x");-e\nBob;') as [Student, Student]
  const results = [{ name: '@route', points: 1.5 }]
  const report = { points: 1.5, maxPoints: 2, results } as unknown as CheckReport
  const grades = [
    { student: eve, report, note: '' },
    { student: bob, report: null, note: 'not graded; paused' }
  ]
  assert.deepEqual(formatGrades(grades, ';').split('\n'), [
    "\ufeffid;name;copy;points;max points;'@route;note",
    `'-e;"'=HYPERLINK(""x"")";ex-e;1,5;2;1,5;`,
    'bob;Bob;ex-bob;;;;"not graded; paused"',
    ''
  ])
})

test('a row of totals is skipped, and a student with such a name is not', () => {
  const { rows, skipped } = read('name,id,points\nAda,1,3\nTotal,s77,4\nTotal,2,7\n,Average:,3.5\n')
  assert.deepEqual(
    [rows.map(({ key }) => key), skipped],
    [
      ['1', 's77'],
      [4, 5]
    ]
  )
})

test('many headings do not multiply the cells of short rows', () => {
  const numbered = (length: number): string[] => Array.from({ length }, (_, at) => `n${at}`)
  const { rows } = read(`name,${numbered(16_000).join()},host\n${numbered(1_000).join('\n')}`)
  assert.equal(rows.length, 1_000)
  assert.ok(rows.every(({ cells, host }) => cells.size <= 256 && host === null))
})

test('spaces around quotes and empty cells between tabs change no column', () => {
  const names = (text: string): unknown => read(text).rows.map(({ name, key }) => [name, key])
  assert.deepEqual(names('id, name, x\n7, "Doe, Jane" ,1\n'), [['Doe, Jane', '7']])
  assert.deepEqual(names('id\tx\tname\n\t\tJane\n8\t\t"Joe"\n'), [
    ['Jane', 'Jane'],
    ['Joe', '8']
  ])
  assert.throws(() => read('name\n"Jane\nDoe"\n\n"Joe Doe\n'), /roster.csv:5: a quote is not closed/)
  assert.deepEqual(names('"Networks" course\nname,id\n"Bob" Smith,1\n'), [['"Bob" Smith', '1']])
})
