/** A class of release 0.3.0 is taken over, and that release still opens it afterwards. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { violinProgram } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { inside, nearMs, refused } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

test('a copy keeps its link, its work and the checks with which it started', async () => {
  using release = unpackRelease('0.3.0')
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  const [file, roster] = [join(home.folder, '../ex.violin.yaml'), join(home.folder, '../roster.csv')]
  const writeExercise = (address: string): void =>
    writeFileSync(
      file,
      `name: ex\ndriver: netns\nlans: { l: { subnet: 10.0.0.0/24 } }
hosts: { a: { lan: l, ip: none, env: { TO: ${address} } }, b: { lan: l, ip: ${address} } }
checks: { ping: { from: a, reachable: ${address}, deadline: 3s } }`
    )
  const links = () => home.json('class', 'links', 'ex', '--address', '127.0.0.1')
  const assertSolved = async () => assert.match(await home.violin('class', 'grade', 'ex'), /ada +1\/1/)
  writeExercise('10.0.0.5')
  writeFileSync(roster, 'name\nAda\n')
  await home.violin('class', 'start', file, roster)
  await inside(home, 'ex-ada/a', 'ip', 'addr', 'add', '10.0.0.9/24', 'dev', 'eth0')
  const before = await links()
  writeExercise('10.0.0.6')
  home.program = violinProgram()
  await assertSolved()
  await home.stopDaemon()
  await home.startDaemon()
  await assertSolved()
  await home.violin('class', 'update', 'ex', '--yes')
  assert.equal(await inside(home, 'ex-ada/a', 'sh', '-c', 'echo $TO'), '10.0.0.6')
  await assertSolved()
  assert.deepEqual(await links(), before)
  home.program = release.program
  await assertSolved()
})

test('a machine is not renamed on a host of that release, which would delete its files', async () => {
  using release = unpackRelease('0.3.0')
  await using lab = await Lab.create(['home', 'old'].map((name) => ({ name, delayMs: nearMs })))
  const home = lab.host('home')
  lab.host('old').program = release.program
  await lab.foundMesh()
  const [file, roster] = [join(home.folder, '../ex.violin.yaml'), join(home.folder, '../roster.csv')]
  const writeExercise = (name: string): void =>
    writeFileSync(file, `name: ex\ndriver: netns\nlans: { l: {} }\nhosts: { ${name}: { lan: l } }`)
  writeExercise('a')
  writeFileSync(roster, 'name\nAda\n')
  await home.violin('class', 'start', file, roster, '--on', 'old')
  await inside(home, 'ex-ada/a', 'touch', '/root/report')
  writeExercise('b')
  const outcome = await home.runViolin(['class', 'update', 'ex', '--yes'])
  refused(outcome, /ada/)
  assert.match(outcome.stderr, /old would not understand the new name b/)
  await inside(home, 'ex-ada/a', 'ls', '/root/report')
})
