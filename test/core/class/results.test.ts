import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatMoment, momentOf } from '#client/base/moment.ts'
import { chooseResult, type Result, type ResultChoice } from '#core/class/results.ts'
import { parseRoster } from '#class/roster-file.ts'

const rows = [
  ['check', 6, 10],
  ['check', 1, 10],
  ['hand-in', 9, 10],
  ['hand-in', 4, 10],
  ['check', 9, 10],
  ['grade', 50, 100],
  ['grade', 1, 1, '/secret.yaml']
] as const
const results = rows.map(([kind, points, maxPoints, checks], at): Result => ({
  kind,
  number: at + 1,
  atMs: at + 1,
  version: 1,
  note: '',
  ...(checks && { checks }),
  report: { violin: '', passed: false, points, maxPoints, results: [] }
}))
const chosen = (choice: ResultChoice) => chooseResult(results, choice)?.number

test('the best result has the highest share, and a hand-in wins a tie', () => {
  assert.equal(chosen({ use: 'best' }), 3)
  assert.equal(chosen({ use: 'best', checks: '/secret.yaml' }), 7)
})

test('the last result is a hand-in before the deadline, or else the best run', () => {
  assert.deepEqual(
    [1, 3, 4, undefined].map((beforeMs) => chosen({ use: 'last', beforeMs })),
    [undefined, 1, 3, 4]
  )
})

test('a deadline has a real day and a time, and a printed time is one', () => {
  assert.equal(momentOf('2027-03-14T24:00+01:00'), Date.UTC(2027, 2, 14, 23))
  assert.equal(momentOf(formatMoment(1_800_000_000_000)), 1_800_000_000_000)
  assert.throws(() => momentOf('2027-03-14'), /2027-03-14T24:00/)
  for (const text of ['2027-02-30T10:00', '2027-03-14T25:00', '14.3.2027', ''])
    assert.throws(() => momentOf(text), /a date and a time/, text)
})

test('the rows that a gradebook adds are no students', () => {
  const text = `Student,ID,SIS User ID,SIS Login ID,Quiz\n,,,,Manual Posting\n  Points Possible,,,,5
"Test, Ada",1,,ada,4\n李,2,7,li,\n"Student, Test",3,,f00d,\n`
  const { rows: students, skipped } = parseRoster(Buffer.from(text), 'grades.csv')
  assert.deepEqual(
    [students.map(({ name }) => name), skipped],
    [
      ['Test, Ada', '李'],
      [2, 3, 6]
    ]
  )
})
