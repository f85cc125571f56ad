/** Checks that frames pass while the daemon is killed and restarted, and that an upgrade does not disturb a daemon. */
import assert from 'node:assert/strict'
import { cpSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { after, test } from 'node:test'
import { RunningPing } from '#test-mesh/gap.ts'
import { apply, inside, jails, meshOf, remove, show, until } from '../../support/world.ts'

const lab = await meshOf('h1', 'h2')
/** An installed program, which tests can change. */
const installed = mkdtempSync(join(tmpdir(), 'violin-installed-'))
after(async () => {
  await lab[Symbol.asyncDispose]()
  rmSync(installed, { recursive: true })
})
const h1 = lab.host('h1')
const h2 = lab.host('h2')

const topology = `
name: net
lans:
  lan1: { subnet: 10.0.0.0/24, vswitch: [h1, h2] }
hosts:
  a: { lan: lan1, on: h1, ip: 10.0.0.1 }
  b: { lan: lan1, on: h2, ip: 10.0.0.2 }
`

test('killing the daemon loses no frame, and the next daemon adopts its slices', async () => {
  await apply(h2, topology)
  await inside(h1, 'net/a', 'sh', '-c', 'echo kept > /tmp/mark')
  const before = await show(h2, 'net')
  const work = jails(h1)
  assert.ok(work.length >= 3, 'a slice and a machine run')
  const pinging = new RunningPing(h2, 'net/b', '10.0.0.1')
  await pinging.waitForReplies(50)
  await h1.killDaemon()
  assert.deepEqual(jails(h1), work, 'slice and machine go on without their daemon')
  await h1.startDaemon()
  const { lost, gapMs } = await pinging.finish()
  assert.equal(lost, 0, `${lost} pings lost, ${gapMs} ms of silence`)
  assert.deepEqual(jails(h1), work, 'nothing was started anew')
  assert.equal(await inside(h1, 'net/a', 'cat', '/tmp/mark'), 'kept')
  const after = await until(
    'the same state',
    () => show(h2, 'net'),
    ({ state, stale }) => state === 'running' && stale.length === 0
  )
  assert.deepEqual(after.lans, before.lans)
})

test('stopping the daemon keeps its machines running', async () => {
  const work = jails(h1)
  await h1.stopDaemon()
  assert.deepEqual(jails(h1), work)
  await inside(h2, 'net/b', 'ping', '-c', '3', '-W', '2', '10.0.0.1')
  await h1.startDaemon()
  assert.equal(await inside(h1, 'net/a', 'cat', '/tmp/mark'), 'kept')
})

test('a restarted host starts its entities again', async () => {
  await h1.killAll()
  assert.deepEqual(h1.processes(), [])
  const checkout = resolve(import.meta.dirname, '../../..')
  for (const name of ['dist', 'package.json'])
    cpSync(join(checkout, name), join(installed, name), { recursive: true })
  symlinkSync(join(checkout, 'node_modules'), join(installed, 'node_modules'))
  h1.program = join(installed, 'dist/violin.js')
  await h1.startDaemon()
  await until(
    'all running',
    () => show(h2, 'net'),
    ({ state }) => state === 'running'
  )
  await inside(h2, 'net/b', 'ping', '-c', '3', '-W', '5', '10.0.0.1')
})

test('a daemon whose program was upgraded still starts machines and networks', async () => {
  const dist = join(installed, 'dist')
  for (const name of readdirSync(dist).filter((one) => /^slice|worker/.test(one)))
    writeFileSync(join(dist, name), "throw new Error('another release')\n")
  await h2.violin('restart', 'net/a')
  await inside(h2, 'net/b', 'ping', '-c', '3', '-W', '5', '10.0.0.1')
  await apply(
    h1,
    'name: later\ndriver: netns\nlans: { lan1: { subnet: 10.9.0.0/24 } }\nhosts: { c: { lan: lan1, on: h1 } }\n'
  )
  await remove(h1, 'later')
  await remove(h2, 'net')
})
