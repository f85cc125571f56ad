/** A mesh that an earlier release founded outlives its founder once it is upgraded. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostRow } from '#api/results.ts'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import { restartOn, setDay } from '../../support/calendar.ts'
import { apply, exec, nearMs, show, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const topology = `
name: lab
driver: netns
lans: { lan: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: lan, on: ada, ip: 10.0.0.1 }, b: { lan: lan, on: bob, ip: 10.0.0.2 } }
`

// In later releases, memberships and VIOLINs do not expire.
for (const version of ['0.1.0', '0.2.0'] as const)
  test(`a mesh of release ${version} keeps its VIOLIN and admits hosts five years after an upgrade`, async () => {
    using release = unpackRelease(version)
    await using lab = await Lab.create(
      ['founder', 'ada', 'bob', 'out'].map((name) => ({ name, delayMs: nearMs }))
    )
    const founder = lab.host('founder')
    const ada = lab.host('ada')
    const bob = lab.host('bob')
    const out = lab.host('out')
    for (const host of lab.hosts) host.program = release.program
    await founder.violin('init', '--name', 'founder')
    await founder.startDaemon()
    const token = await lab.invite(3)
    for (const host of [ada, bob, out]) await joinMesh(host, token)
    const hostsOf = (): Promise<HostRow[]> => bob.json('hosts') as Promise<HostRow[]>
    await until('all hosts', hostsOf, (rows) => rows.length === 4)
    await apply(founder, topology)
    await out.killAll()
    await founder.violin('revoke', 'out', '--yes')
    for (const host of [bob, founder, ada]) await restartOn(0, [host], true)
    const isPermanent = (date: string | null): boolean => date?.startsWith('2106') === true
    await until(
      'permanent memberships',
      hostsOf,
      (rows) => rows.length === 3 && rows.every((row) => isPermanent(row.membershipEndsAt))
    )
    for (const host of [ada, bob])
      await until(
        'a permanent VIOLIN',
        () => show(host, 'lab'),
        ({ expiresAt }) => isPermanent(expiresAt)
      )
    await founder.violin('admin', 'ada', '--yes')
    await founder.killAll()
    await restartOn(5 * 365, [ada, bob], true)
    await until(
      'a ping',
      () => exec(ada, 'lab/a', 'ping', '-c', '1', '-W', '1', '10.0.0.2'),
      ({ status }) => status === 0
    )
    const { token: invite } = (await ada.json('invite')) as { token: string }
    setDay(out, 5 * 365)
    await out.violin('--dir', `${out.folder}/new`, 'join', invite, '--name', 'late')
    // A membership that no upgraded admin has renewed still ends.
    await assert.rejects(out.startDaemon(), /membership expired/)
  })
