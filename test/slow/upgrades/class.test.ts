/** The stored classes of the previous release are taken over. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { Lab } from '#test-mesh/lab.ts'
import { inside, nearMs } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

test('a copy keeps its link, its work and the checks with which it started', async () => {
  using release = unpackRelease()
  await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
  const home = lab.host('home')
  home.program = release.program
  await lab.foundMesh()
  const file = join(home.folder, '../ex.violin.yaml')
  const roster = join(home.folder, '../roster.csv')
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
  await inside(home, 'ex-ada/a', 'sh', '-c', 'echo ip addr add 10.0.0.9/24 dev eth0 >/root/solution')
  const before = await links()
  writeExercise('10.0.0.6')
  await rebootUpgraded([home])
  await home.violin('wait', 'ex-ada', '--for', 'running')
  await inside(home, 'ex-ada/a', 'sh', '/root/solution')
  await assertSolved()
  await home.violin('class', 'update', 'ex', '--yes')
  assert.equal(await inside(home, 'ex-ada/a', 'sh', '-c', 'echo $TO'), '10.0.0.6')
  await assertSolved()
  assert.deepEqual(await links(), before)
})
