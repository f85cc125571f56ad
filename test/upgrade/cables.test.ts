/** Cables have a vSwitch while a host or a slice of their VIOLIN has the previous release, and lose it afterwards. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { violinProgram } from '#lab/host.ts'
import { Lab } from '#lab/lab.ts'
import { apply, inside, nearMs, show, until } from '../e2e/world.ts'
import { unpackRelease } from './release.ts'

const release = unpackRelease(oldestPeer)
const lab = await Lab.create(['p1', 'p2', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const [user, old] = [lab.host('p1'), lab.host('old')]
old.program = release.program
await lab.foundMesh()

const topology = (on: string): string => `
name: net
driver: netns
hosts: { a: { on: p1 }, b: { on: p2 }, c: { on: ${on} } }
links:
  new: { ends: [a:eth0, b:eth0], subnet: 10.0.1.0/30 }
  mixed: { ends: [a:eth1, c:eth0], subnet: 10.0.2.0/30 }`

async function assertCables(isWire: true | undefined): Promise<void> {
  const { restrictions = [] } = await until(
    'the kind of the cables',
    () => show(user, 'net'),
    ({ state, lans }) => state === 'running' && lans.every((lan) => lan.isWire === isWire),
    90_000
  )
  assert.equal(
    restrictions.some((text) => /cables are switched .* 0\.4\.0 on old;/.test(text)),
    !isWire
  )
  for (const to of ['b', 'c']) await inside(user, 'net/a', 'ping', '-c', '1', '-w', '30', to)
}

test('running cables get a vSwitch when a host of the previous release gets a machine', async () => {
  await apply(user, topology('p2'))
  await assertCables(true)
  await apply(user, topology('old'))
  await assertCables(undefined)
})

test('cables keep their vSwitch while a slice of the previous release runs, and then become wires', async () => {
  await old.stopDaemon()
  old.program = violinProgram()
  await old.startDaemon()
  await lab.waitUntilConverged()
  await assertCables(undefined)
  await old.killAll()
  await old.startDaemon()
  await assertCables(true)
})
