/** Invites between earlier releases and this one. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, refused, until } from '../../support/world.ts'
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
  refused(
    await lab.host('today').runViolin(['admin', 'v0-4-0', '--yes']),
    /v0-4-0 runs code of a release before/
  )
  await lab.host('today').violin('network', 'list')
  await lab.host('today').violin('revoke', 'v0-5-0', '--yes')
  for (const name of ['v0-1-0', 'v0-2-0', 'v0-3-0', 'v0-4-0']) {
    await until(
      'the revocation',
      () => lab.host(name).violin('hosts'),
      (text) => !/^v0-5-0 /m.test(text)
    )
    const rows = (await lab.host('today').json('hosts')) as HostRow[]
    assert.equal(rows.find((row) => row.name === name)?.state, 'alive')
  }
})

// Later releases understand the request to join.
for (const version of ['0.1.0', '0.2.0', '0.3.0'] as const)
  test(`an invite of release ${version} admits a host of today only after the inviter's upgrade`, async () => {
    using release = unpackRelease(version)
    await using lab = await Lab.create(['old', 'today'].map((name) => ({ name, delayMs: nearMs })))
    const old = lab.host('old')
    const today = lab.host('today')
    old.program = release.program
    await old.violin('init', '--name', 'old')
    await old.startDaemon()
    const join = ['join', await lab.invite(1), '--name', 'today']
    refused(
      await today.runViolin(join),
      /^violin: the contacted member runs code of a release before .*; upgrade it/
    )
    await old.stopDaemon()
    old.program = violinProgram()
    await old.startDaemon()
    await today.violin(...join)
  })
