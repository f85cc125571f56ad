import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { isLabHost } from '#process/labs-folder.ts'
import { scratchFolder } from '../support/scratch-folder.ts'

test("a user's own folder with the name `violin-labs` is no lab", (t) => {
  const home = scratchFolder(t)
  const lab = join(home, 'violin-labs/class')
  mkdirSync(lab, { recursive: true })
  assert.equal(isLabHost(join(lab, 'host')), false)
  writeFileSync(join(lab, 'lab.json'), '')
  assert.equal(isLabHost(join(lab, 'host')), true)
})
