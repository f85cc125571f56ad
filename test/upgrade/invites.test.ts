/** Hosts of earlier releases join a mesh of today. rollback.test.ts has the other direction. */
import { test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { Lab } from '#lab/lab.ts'
import { nearMs, until } from '../e2e/world.ts'
import { unpackRelease, versions } from './release.ts'

test('a host of each release joins with an invite of today, and is renewed', async () => {
  await using stack = new AsyncDisposableStack()
  const older = new Map(
    versions.map((version) => [`v${version.replaceAll('.', '-')}`, stack.use(unpackRelease(version))])
  )
  const lab = stack.use(
    await Lab.create(['today', ...older.keys()].map((name) => ({ name, delayMs: nearMs })))
  )
  for (const [name, { program }] of older) lab.host(name).program = program
  await lab.foundMesh()
  // An invite alone gives a membership for two weeks. Release 0.1.0 asks for more each minute, later ones at once.
  const inAYear = Date.now() + 364 * 24 * 3600 * 1000
  await until(
    'the renewals',
    () => lab.host('today').json('hosts') as Promise<HostRow[]>,
    (rows) =>
      rows.filter(
        ({ name, membershipEndsAt }) => older.has(name) && Date.parse(membershipEndsAt ?? '') > inAYear
      ).length === older.size,
    150_000
  )
})
