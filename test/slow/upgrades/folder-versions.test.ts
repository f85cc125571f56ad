/** A release refuses the folder of a later one, and changes nothing in it. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { folderVersion } from '#daemon/local/folder-version.ts'
import type { LabHost } from '#test-mesh/host.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { nearMs, refused, succeeded } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

async function listFiles(host: LabHost): Promise<string> {
  return succeeded(await host.run(['find', host.folder, '-printf', '%p %s %m %T@\n'])).stdout
}

test('release 0.6.0 refuses a converted folder', async () => {
  using release = unpackRelease()
  await using lab = await Lab.create([{ name: 'h1', delayMs: nearMs }])
  const host = lab.host('h1')
  host.program = release.program
  await host.violin('init', '--name', 'h1')
  host.program = violinProgram()
  await host.startDaemon()
  await host.stopDaemon()
  const before = await listFiles(host)
  host.program = release.program
  for (const command of ['daemon', 'init'])
    refused(await host.runViolin([command]), /needs-violin-0-7-or-later/)
  assert.equal(await listFiles(host), before)
  host.program = violinProgram()
  await host.startDaemon()
})

test('the folder of a later release is refused', async () => {
  await using lab = await Lab.create([{ name: 'h1', delayMs: nearMs }])
  const host = lab.host('h1')
  await host.violin('init', '--name', 'h1')
  writeFileSync(join(host.folder, 'identity/version'), `${folderVersion + 1}\n`)
  const before = await listFiles(host)
  const backup = ['backup', join(host.folder, '../file')]
  for (const command of [['daemon'], ['init'], ['settings', 'set', 'relay', 'false'], backup])
    refused(await host.runViolin(command), /a later release wrote .*; upgrade violin on this host/)
  assert.equal(await listFiles(host), before)
})
