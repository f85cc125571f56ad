/** Every source and every test that needs a lab belongs to a group of test/runner/groups.ts. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { test } from 'node:test'
import { groups } from '../runner/groups.ts'
import { groupOfSource, listJobs, quickGroup } from '../runner/jobs.ts'

test('every source belongs to a group', () => {
  const without = globSync('{src,sim}/**/*.{ts,tsx,c}').filter((path) => groupOfSource(path) === null)
  assert.deepEqual(without, [])
})

test('every end-to-end test belongs to a group', () => {
  const without = listJobs().filter(({ name, group }) => name.startsWith('test/e2e/') && group === quickGroup)
  assert.deepEqual(without, [])
})

test('every path of a group exists, and no other group lists it', () => {
  const all = Object.values(groups)
  for (const paths of [
    all.flatMap(({ sources }) => sources),
    all.flatMap(({ tests }) => tests.map((path) => `test/${path}`))
  ])
    for (const [index, path] of paths.entries()) {
      assert.ok(globSync(`${path}*`).length > 0, `${path} does not exist`)
      assert.equal(paths.indexOf(path), index, `${path} is listed twice`)
    }
})
