/** The users of slices: each has a block of ids of its own, and gets the kept files of its VIOLIN. */
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import type { ViolinId } from '#core/base/ids.ts'
import { keptFilesFolder, openKeptFolder } from '#daemon/slices/kept-folder.ts'
import { allocateUser } from '#process/ids/jail-user.ts'
import { blockCount, blockOf, blockOwners, hasSubordinateIds } from '#process/ids/subordinate-ids.ts'
import { needs } from '../../support/abilities.ts'
import { scratchFolder } from '../../support/scratch-folder.ts'

const options = { skip: needs('root').skip || (!hasSubordinateIds() && 'root lacks some user ids here') }

test('a new user has another block than all taken ones', options, () => {
  const taken = new Set(Array.from({ length: blockCount / 2 }, (_, at) => blockOwners.first + at))
  const blocks = new Set(Array.from(taken, blockOf))
  assert.equal(blocks.size, taken.size)
  for (let count = 0; count < 20; count++) assert.ok(!blocks.has(blockOf(allocateUser(taken))))
})

test('kept files of a user without a block get a new one when their slice has ended', options, (t) => {
  const folder = scratchFolder(t)
  const violin = 'a1'.repeat(32) as ViolinId
  const files = keptFilesFolder(folder, violin)
  const former = 0x7abc_def0
  mkdirSync(files, { recursive: true })
  const script = `mkdir -m 700 a.1; : >a.1/plain; : >a.1/tool; chown -R ${former}:${former} .; chmod 6750 a.1/tool`
  execFileSync('sh', ['-ec', script], { cwd: files })
  assert.equal(openKeptFolder(folder, violin, new Set([former])), former)
  const user = openKeptFolder(folder, violin, new Set()) ?? 0
  assert.ok(user >= blockOwners.first && user <= blockOwners.last)
  for (const path of ['', 'a.1', 'a.1/plain', 'a.1/tool']) {
    const { uid, gid } = statSync(join(files, path))
    assert.deepEqual([uid, gid], [user, user])
  }
  assert.equal(statSync(join(files, 'a.1/tool')).mode & 0o7777, 0o6750)
})
