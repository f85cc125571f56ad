import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { needs, program } from '../abilities.ts'
import { findChange } from './change.ts'
import { changeBudgetSeconds, choose } from './choice.ts'
import { durationOf, readDurations, Stopwatch } from './durations.ts'
import { type Job, listJobs, quickGroup } from './jobs.ts'

const [jobs, durations] = [listJobs(), readDurations()]
const grouped = jobs.filter(({ group }) => group !== quickGroup)
const chooseFor = (files: string[], number = 0) => choose(jobs, durations, { files, number })
const names = (some: readonly Job[]): string[] => some.map(({ name }) => name).toSorted()

test('a changed source selects its whole group, and no other', () => {
  const { forChange } = chooseFor(['src/core/election/election.ts', 'docs/guides/links.md'])
  assert.deepEqual(names(forChange), names(jobs.filter(({ group }) => group === 'forwarding')))
})

test('a changed test selects its group, and a shared part the groups of its folder', () => {
  assert.deepEqual(chooseFor(['test/e2e/keep.test.ts', 'test/core/doors.test.ts']).touchedGroups, ['moves'])
  assert.deepEqual(chooseFor(['test/upgrade/release.ts']).touchedGroups, ['upgrades'])
})

test('a change of everything stays within the budget, and each job is either chosen once or left out', () => {
  const slowest = grouped.reduce((a, b) =>
    durationOf(a.name, durations).costSeconds > durationOf(b.name, durations).costSeconds || b.kind !== 'file'
      ? a
      : b
  )
  const { forChange, rotation, leftOut } = chooseFor([...globSync('{src,sim,bin,config}/**'), slowest.name])
  const seconds = forChange.reduce((sum, { name }) => sum + durationOf(name, durations).costSeconds, 0)
  assert.ok(seconds <= changeBudgetSeconds)
  assert.equal(forChange[0], slowest, 'a changed test comes first')
  assert.deepEqual(names([...forChange, ...rotation.jobs, ...leftOut]), names(grouped))
})

test('consecutive commits rotate over all jobs', () => {
  const length = chooseFor([]).rotation.shares
  const all = Array.from({ length }, (_, index) => chooseFor([], 1_000 + index).rotation.jobs)
  assert.deepEqual(names(all.flat()), names(grouped))
})

test('the change begins at its base, else a day before the last commit', needs(program('git')), (t) => {
  const folder = mkdtempSync(join(tmpdir(), 'violin-change-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const commit = (file: string, hour: number): void => {
    const date = `${1_700_000_000 + 3_600 * hour} +0000`
    const env = { PATH: process.env['PATH'], GIT_AUTHOR_DATE: date, GIT_COMMITTER_DATE: date }
    writeFileSync(join(folder, file), 'text')
    const script = 'git init -q && git add . && git -c user.name=a -c user.email=a@a.test commit -qm "$0"'
    execFileSync('sh', ['-c', script, file], { cwd: folder, env })
  }
  commit('first', 0)
  commit('old', 1)
  assert.deepEqual(findChange(folder, undefined).files, ['first', 'old'])
  commit('evening', 30)
  commit('morning', 40)
  assert.deepEqual(findChange(folder, 'HEAD~').files, ['morning'])
  for (const base of [undefined, '', '0'.repeat(40)])
    assert.deepEqual(findChange(folder, base).files, ['evening', 'morning'])
  rmSync(join(folder, 'morning'))
  commit('renamed', 41)
  assert.deepEqual(findChange(folder, 'HEAD~').files, ['morning', 'renamed'])
})

test('jobs that run at once divide their time', () => {
  let nowMs = 0
  const stopwatch = new Stopwatch(() => nowMs)
  const stopLong = stopwatch.start()
  nowMs = 2_000
  const stopShort = stopwatch.start()
  nowMs = 6_000
  assert.deepEqual(stopShort(), { seconds: 4, costSeconds: 2 })
  assert.deepEqual(stopLong(), { seconds: 6, costSeconds: 4 })
})
