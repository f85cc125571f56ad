/** A lab that release 0.6.0 has started loses no files, although its slice serves no freezes, holds or faults. */
import assert from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { findOtherMirrors } from '#client/lab-folder/other-mirrors.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { exec, inside, nearMs, refused, succeeded, until } from '../../support/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease()
const lab = await Lab.create(['home', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const home = lab.host('home')
const old = lab.host('old')
for (const host of lab.hosts) host.program = release.program
await lab.foundMesh()

const folderOf = (name: string, path = ''): string => join(home.folder, '..', name, path)
const saved = (name: string, file: string): string => readFileSync(folderOf(name, `work/${file}`), 'utf8')
const write = (name: string, file: string) => inside(home, `${name}/a`, 'sh', '-c', `echo 1 >/work/${file}`)
const upOptions = ['--driver', 'netns', '--pull', 'never', '--yes']

for (const [name, host] of [
  ['shop', 'home'],
  ['store', 'home'],
  ['depot', 'old']
] as const) {
  mkdirSync(folderOf(name, 'work'), { recursive: true })
  // The node `b` keeps the slice alive while `a` restarts.
  const topology = 'topology: { nodes: { a: { kind: linux, binds: [work:/work] }, b: { kind: linux } } }'
  writeFileSync(folderOf(name, `${name}.clab.yml`), `name: ${name}\n${topology}\n`)
  await home.violin('up', folderOf(name), ...upOptions)
  for (const node of ['a', 'b']) await home.violin('migrate', `${name}/${node}`, '--to', host)
}
await home.stopDaemon()
home.program = violinProgram()
await home.startDaemon()
await lab.waitUntilConverged()

test('`status` names the mirror of the former release, and `save` replaces it', async () => {
  const mirror = { socket: join(home.folder, 'api.sock'), lab: folderOf('shop'), violin: 'shop' }
  assert.equal(findOtherMirrors(mirror).length, 1)
  assert.match((await home.runViolin(['status'])).stdout, /process \d+ of another release keeps/)
  await write('shop', 'first')
  await home.runViolin(['save', 'shop'])
  assert.equal(saved('shop', 'first'), '1\n')
  await until(
    'the end of the former mirror',
    () => Promise.resolve(findOtherMirrors(mirror)),
    ({ length }) => length === 0
  )
})

test('a fault names the host to upgrade, or the VIOLIN to renew', async () => {
  refused(await home.runViolin(['fault', 'pause', 'depot/a']), /old runs release 0\.6\.0.*upgrade old/)
  refused(
    await home.runViolin(['fault', 'pause', 'shop/a']),
    /shop still runs with release 0\.6\.0.*--update/
  )
})

test('`restart` saves without a freeze and says so, and the machine does not wait for the mirror', async () => {
  for (const name of ['shop', 'depot']) {
    await write(name, 'second')
    const result = await home.runViolin(['restart', `${name}/a`])
    succeeded(result)
    assert.match(result.stderr, /could not be frozen: .* release 0\.6\.0/)
    assert.equal(saved(name, 'second'), '1\n')
    refused(await home.runViolin(['fault', 'pause', `${name}/a`]), /release 0\.6\.0/)
  }
})

test('`drain` moves a machine with its files to the new code, where it is frozen again', async () => {
  await write('depot', 'third')
  await old.stopDaemon()
  old.program = violinProgram()
  await old.startDaemon()
  await lab.waitUntilConverged()
  await old.violin('drain')
  assert.equal(await inside(home, 'depot/a', 'cat', '/work/third'), '1')
  assert.doesNotMatch((await home.runViolin(['save', 'depot'])).stderr, /frozen/)
  assert.equal((await exec(home, 'depot/a', '/violin/freeze')).status, 127)
})

test('`up --update` keeps the files of a lab, which is frozen again', async () => {
  await write('store', 'kept')
  await home.violin('up', folderOf('store'), '--update', ...upOptions)
  assert.equal(await inside(home, 'store/a', 'cat', '/work/kept'), '1')
  assert.doesNotMatch((await home.runViolin(['save', 'store'])).stderr, /frozen/)
})

test('`down` saves the last files', async () => {
  await write('shop', 'last')
  await home.violin('down', 'shop', '--yes')
  assert.equal(saved('shop', 'last'), '1\n')
})
