/** A VIOLIN whose record exceeds 64 KiB, in a mesh with the previous release. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { joinMesh, Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, show, succeeded, until } from '../../support/world.ts'
import { unpackRelease, upgrade } from './release.ts'

const values = ['a', 'b', 'c'].map(() => randomBytes(15_000).toString('hex'))
const topology = `
name: big
driver: netns
lans: { lan1: { subnet: 10.0.0.0/24 } }
hosts:
  a: { lan: lan1, on: h1, ip: 10.0.0.1, env: { NOISE: x${values[0]} } }
  b: { lan: lan1, on: h2, ip: 10.0.0.2, env: { NOISE: x${values[1]} } }
  c: { lan: lan1, on: h1, ip: 10.0.0.3, env: { NOISE: x${values[2]} } }
`

test('a large record is shared and changed, and outlasts an upgrade and a restore', async () => {
  using release = unpackRelease()
  await using lab = await Lab.create(['h1', 'h2', 'spare'].map((name) => ({ name, delayMs: nearMs })))
  const h1 = lab.host('h1')
  const h2 = lab.host('h2')
  const spare = lab.host('spare')
  h2.program = release.program
  await h1.violin('init', '--name', 'h1')
  await h1.startDaemon()
  await joinMesh(h2, await lab.invite(1))
  await until(
    'the new member',
    () => h1.violin('hosts'),
    (text) => /\bh2\b/.test(text)
  )
  await apply(h1, topology)
  await h1.violin('share', 'big', '--with', 'h2', '--role', 'owner')
  await h2.violin('link', 'set', 'big@h1/a:eth0', '--delay', '1ms')
  await inside(h1, 'big/a', 'ping', '-c', '1', '10.0.0.2')
  const { version } = await show(h1, 'big')
  const file = join(h1.folder, 'recovery')
  await h1.violin('backup', file)

  assert.equal((await show(h2, 'big')).version, version)
  assert.doesNotMatch(readFileSync(h2.log, 'utf8'), /invalid records|cannot compare records/)

  // Only its own store can give h2 the record now.
  await h1.stopDaemon()
  await upgrade(h2)
  assert.equal((await show(h2, 'big')).version, version)

  await h2.stopDaemon()
  const restored = succeeded(await spare.runViolin(['restore', file]))
  assert.match(restored.stdout + restored.stderr, /\bbig\b/)
  // A restored VIOLIN counts once another holder has confirmed it.
  await h2.startDaemon()
  await until(
    'the restored VIOLIN',
    () => spare.runViolin(['link', 'set', 'big/a:eth0', '--delay', '2ms']),
    ({ status }) => status === 0
  )
})
