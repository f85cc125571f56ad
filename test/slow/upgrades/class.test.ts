/** The stored classes of earlier releases are taken over. */
import assert from 'node:assert/strict'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { inside, nearMs } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

for (const version of ['0.3.0', '0.4.0', '0.5.0'] as const)
  test(`a copy of release ${version} keeps its link, its work and the checks with which it started`, async () => {
    using release = unpackRelease(version)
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

for (const version of ['0.4.0', '0.5.0'] as const)
  test(`copies that release ${version} has updated keep their work, in its slices and in new ones`, async () => {
    using release = unpackRelease(version)
    using previous = unpackRelease(oldestPeer)
    await using lab = await Lab.create([{ name: 'home', delayMs: nearMs }])
    const home = lab.host('home')
    home.program = release.program
    await lab.foundMesh()
    const path = (name: string): string => join(home.folder, '..', name)
    const writeFiles = (text: string, ...names: string[]): void => {
      for (const name of names) writeFileSync(path(`data/${name}`), `${text}\n`)
    }
    const inFolders = (student: string, script: string) =>
      inside(
        home,
        `ex-${student}/pc`,
        'sh',
        '-ec',
        `for folder in /own /shared; do cd $folder; ${script}; done`
      )
    const updateOne = async (student: string): Promise<void> => {
      await inFolders(student, 'echo mine >late; ln -s late link')
      await home.violin('class', 'update', 'ex', '--student', student, '--yes')
      const files =
        'dropped:mine late:mine late.new:3 link:mine once:mine once.new:2 plain:3 twice:mine twice.new:3'
      assert.equal(await inFolders(student, 'test -L link; echo $(grep . *)'), `${files}\n${files}`)
    }
    mkdirSync(path('data'))
    writeFiles('1', 'dropped', 'late', 'once', 'plain', 'twice')
    writeFileSync(path('roster.csv'), 'name\nAda\nBob\n')
    writeFileSync(
      path('ex.violin.yaml'),
      'name: ex\ndriver: netns\nlans: { l: {} }\nhosts: { pc: { lan: l, files: { /own: data }, shared: { /shared: data } } }'
    )
    await home.violin('class', 'start', path('ex.violin.yaml'), path('roster.csv'))
    for (const student of ['ada', 'bob']) await inFolders(student, 'echo mine | tee dropped once twice')
    writeFiles('2', 'once', 'plain', 'twice')
    rmSync(path('data/dropped'))
    await home.violin('class', 'update', 'ex', '--yes')
    writeFiles('3', 'late', 'plain', 'twice')
    await home.stopDaemon()
    home.program = previous.program
    await home.startDaemon()
    await home.violin('wait', 'ex-ada', '--for', 'running')
    // Only the command line is new.
    home.program = violinProgram()
    await updateOne('ada')
    await rebootUpgraded([home])
    await home.violin('wait', 'ex-bob', '--for', 'running')
    await updateOne('bob')
  })
