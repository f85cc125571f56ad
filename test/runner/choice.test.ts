import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { globSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { needs, program } from '../support/abilities.ts'
import { findChange } from './change.ts'
import { changeBudgetSeconds, choose, shareSeconds } from './choice.ts'
import { durationOf, readDurations, Stopwatch } from './durations.ts'
import { groups } from './groups.ts'
import { type Job, listJobs, quickGroup } from './jobs.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

const jobs = listJobs()
const durations = readDurations()
const grouped = jobs.filter(({ group }) => group !== quickGroup)
const chooseFor = (files: string[], number = 0) => choose(jobs, durations, { files, number })
const names = (some: readonly Job[]): string[] => some.map(({ name }) => name).toSorted()

test('a changed source selects its whole group, and no other', () => {
  const { forChange } = chooseFor(['src/core/election/election.ts', 'docs/guides/links.md'])
  assert.deepEqual(names(forChange), names(jobs.filter(({ group }) => group === 'forwarding')))
})

const roleTests = 'sharing/sharing sharing/trust sharing/rights sharing/rights-own.alone'
for (const [area, pattern, tests] of [
  ['consent', 'src/**/*consent*', roleTests],
  ['sharing', 'src/{core/records/sharing/*,daemon/share/*,cli/verbs/share.ts}', roleTests],
  ['the records of roles', 'src/core/records/sharing/*', 'upgrades/sharing'],
  [
    'revocation',
    'src/**/{revocation/*,*revo[ck]*.ts}',
    'membership/revocation membership/revocation-records sharing/trust'
  ],
  [
    'checkpoints',
    'src/**/{checkpoints/*,checkpoint*.ts}',
    'moves/checkpoint moves/copies.drivers qemu/checkpoint'
  ],
  [
    'the packet filter',
    'src/{frame/filter/*,core/access/*,slice/**/lan-filter.ts}',
    'networks/access-rules networks/access-devices networks/site-to-site networks/devices forwarding/forwarder-access'
  ]
] as const)
  test(`a change of ${area} selects its slow tests, in one file and in all`, () => {
    const sources = globSync(pattern)
    for (const files of [...sources.map((source) => [source]), sources]) {
      const chosen = names(chooseFor(files).forChange)
      for (const name of tests.split(' '))
        assert.ok(chosen.includes(`test/slow/${name}.test.ts`), `${files.join()} misses ${name}`)
    }
  })

test('no budget drops a test of the only group that changes, unless it emulates whole computers', () => {
  for (const [name, { sources }] of Object.entries(groups)) {
    if (sources.length === 0 || ['qemu', 'systems'].includes(name)) continue
    assert.deepEqual(names(chooseFor([...sources]).leftOut.filter(({ group }) => group === name)), [])
  }
})

test('a long job of the rotation does not prolong a change of everything', () => {
  const files = Object.values(groups).flatMap(({ sources }) => sources.slice(0, 1))
  const { shares } = chooseFor([]).rotation
  for (let number = 0; number < shares; number++) {
    const costs = chooseFor(files, number).rotation.jobs.map(
      ({ name }) => durationOf(name, durations).costSeconds
    )
    assert.ok(costs.reduce((sum, cost) => sum + cost, 0) <= shareSeconds)
  }
})

test('a changed test selects its group, and a part of all tests every group', () => {
  assert.deepEqual(
    chooseFor(['test/slow/moves/keep.drivers.test.ts', 'test/core/layout/doors.test.ts']).touchedGroups,
    ['moves']
  )
  assert.deepEqual(chooseFor(['test/slow/upgrades/release.ts']).touchedGroups, ['upgrades'])
  assert.deepEqual(chooseFor(['test/support/world.ts']).touchedGroups, Object.keys(groups).toSorted())
})

test('a change of everything stays within the budget, and each job is either chosen once or left out', () => {
  const slowest = grouped.reduce((a, b) =>
    durationOf(a.name, durations).costSeconds > durationOf(b.name, durations).costSeconds || b.kind !== 'file'
      ? a
      : b
  )
  const { forChange, rotation, leftOut } = chooseFor([
    ...globSync('{src,sim,bin,scripts,config}/**'),
    slowest.name
  ])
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
  const folder = scratchFolder(t)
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
