/** A host of release 0.2.0 cannot read a shared VIOLIN, and never gets one. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { Lab } from '#lab/lab.ts'
import { apply, inside, nearMs, refused, show } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease('0.2.0')
const lab = await Lab.create(['ada', 'bob', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const [ada, bob, old] = [lab.host('ada'), lab.host('bob'), lab.host('old')]
old.program = release.program
await lab.foundMesh()

const topology = (name: string, hosts: string): string =>
  `{ name: ${name}, driver: netns, lans: { lan1: { subnet: 10.0.0.0/24 } }, hosts: { ${hosts} } }`
const tooOld = /old would not understand a shared VIOLIN; upgrade violin there/

test('a VIOLIN that runs on the older host cannot be shared, and keeps running', async () => {
  await apply(ada, topology('mixed', 'a: { lan: lan1, on: old }'))
  refused(await ada.runViolin(['share', 'mixed', '--with', 'bob', '--role', 'viewer']), tooOld)
  assert.equal(await inside(ada, 'mixed/a', 'hostname'), 'a')
})

test('the older host gets neither a role nor a machine of a shared VIOLIN', async () => {
  await apply(ada, topology('net', 'a: { lan: lan1, on: ada }'))
  refused(await ada.runViolin(['share', 'net', '--with', 'old', '--role', 'owner']), tooOld)
  await ada.violin('share', 'net', '--with', 'bob', '--role', 'owner')
  await bob.violin('share', 'net', '--accept')
  const pinned = topology('net', 'a: { lan: lan1, on: old }')
  refused(await bob.runViolin(['apply', '-'], { input: pinned }), /old.* a shared VIOLIN/)
  await apply(bob, topology('net', 'a: { lan: lan1, count: 3 }'))
  assert.deepEqual((await show(bob, 'net')).hosts.toSorted(), ['ada', 'bob'])
})

test('the older host runs the VIOLINs of two owners with one name, and tells them apart', async () => {
  await apply(bob, topology('mixed', 'a: { lan: lan1, on: old, env: { OWNER: bob } }'))
  assert.equal(await inside(old, 'mixed@bob/a', 'sh', '-c', 'echo $OWNER'), 'bob')
  assert.equal(await inside(ada, 'mixed/a', 'sh', '-c', 'echo $OWNER'), '')
  refused(await old.runViolin(['show', 'mixed']), /2 VIOLINs are named mixed/)
})
