/** A host of the previous release does not know that a host can keep the driver `netns` for itself. */
import assert from 'node:assert/strict'
import { chownSync, mkdirSync } from 'node:fs'
import { test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { asUserOfHost, ordinaryUser } from '../../support/limited-rights.ts'
import { nearMs, refused, succeeded } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

test('the previous release places no `netns` machine on the host of an ordinary user', async () => {
  using release = unpackRelease()
  await using lab = await Lab.create(['old', 'guest'].map((name) => ({ name, delayMs: nearMs })))
  const old = lab.host('old')
  const guest = lab.host('guest')
  old.program = release.program
  mkdirSync(guest.folder, { recursive: true, mode: 0o700 })
  chownSync(guest.folder, ordinaryUser, ordinaryUser)
  const asUser = async (args: readonly string[], input = '') =>
    succeeded(await guest.run([...asUserOfHost, ...guest.violinArgv(...args)], { input }))
  await old.violin('init', '--name', 'old')
  await old.startDaemon()
  await asUser(['join', await lab.invite(1), '--name', 'guest'])
  await asUser(['daemon', '--detach'])
  await lab.waitUntilConverged()

  const input = 'name: net\nlans: { a: {} }\nhosts: { m: { lan: a, driver: netns, on: guest } }\n'
  refused(await old.runViolin(['apply', '-'], { input }), /guest, which has no netns driver/)
  assert.match((await asUser(['plan', '-'], input)).stdout, /guest/)
})
