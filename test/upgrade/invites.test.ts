/** Hosts of earlier releases and of today join each other's mesh. */
import { test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { Lab } from '#lab/lab.ts'
import { nearMs, until } from '../e2e/world.ts'
import { buildRelease, versions } from './release.ts'

for (const version of versions)
  for (const [founder, title] of [
    ['today', `a host of release ${version} joins with an invite of today, and is renewed`],
    ['release', `a host of today joins with an invite of release ${version}`]
  ] as const)
    test(title, async () => {
      await using stack = new AsyncDisposableStack()
      const release = stack.use(buildRelease(version))
      const lab = stack.use(await Lab.create(['h1', 'h2'].map((name) => ({ name, delayMs: nearMs }))))
      const [h1, h2] = [lab.host('h1'), lab.host('h2')]
      const older = founder === 'today' ? h2 : h1
      older.program = release.program
      await lab.foundMesh()
      if (founder === 'release') return
      // An invite alone gives a membership for two weeks. Release 0.2.0 asks for more at once, 0.1.0 each minute.
      const inAYear = Date.now() + 364 * 24 * 3600 * 1000
      await until(
        'the renewal',
        () => h1.json('hosts') as Promise<HostRow[]>,
        (rows) =>
          rows.some(
            ({ name, membershipEndsAt }) => name === 'h2' && Date.parse(membershipEndsAt ?? '') > inAYear
          ),
        150_000
      )
    })
