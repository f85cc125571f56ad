/** A test's place follows from its source, or from its group in test/runner/groups.ts. */
import assert from 'node:assert/strict'
import { existsSync, globSync, readdirSync, readFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { test } from 'node:test'
import { groups } from '../runner/groups.ts'
import { groupsOfSource, listJobs, quickGroup } from '../runner/jobs.ts'

/** The folders of `test` that mirror no source. */
const ownFolders = /^test\/(public-labs|runner|smoke|structure)(\/|$)/

test('every source belongs to a group', () => {
  const without = globSync('{src,sim}/**/*.{ts,tsx,c}').filter((path) => groupsOfSource(path).length === 0)
  assert.deepEqual(without, [])
})

test('each group has a folder of test/slow, and each folder a group', () => {
  assert.deepEqual(readdirSync('test/slow').toSorted(), Object.keys(groups).toSorted())
})

test('every source of a group exists', () => {
  const paths = Object.values(groups).flatMap(({ sources }) => sources)
  assert.deepEqual(
    paths.filter((path) => globSync(`${path}*`).length === 0),
    []
  )
})

test('each folder of quick tests has the path of a folder of sources', () => {
  const folders = listJobs().flatMap(({ name, group }) => (group === quickGroup ? dirname(name) : []))
  const hasSource = (folder: string): boolean =>
    ['src', '.'].some((root) => existsSync(folder.replace('test', root)))
  assert.deepEqual([...new Set(folders.filter((one) => !ownFolders.test(one) && !hasSource(one)))], [])
})

test('a file that is repeated under QEMU lets the runner choose its driver', () => {
  const files = globSync('test/**/*.drivers.test.ts')
  assert.ok(files.length > 0)
  for (const file of files) assert.match(readFileSync(file, 'utf8'), /support\/drivers\.ts'/, file)
})
