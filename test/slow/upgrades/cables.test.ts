/** Hosts and slices of the previous release and of this one agree that cables need no vSwitch. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { oldestPeer } from '#core/spec/capabilities.ts'
import { violinProgram } from '#test-mesh/host.ts'
import { Lab } from '#test-mesh/lab.ts'
import { apply, inside, nearMs, show, until } from '../../support/world.ts'
import { rebootUpgraded, unpackRelease } from './release.ts'

const release = unpackRelease(oldestPeer)
const lab = await Lab.create(['p1', 'p2', 'old'].map((name) => ({ name, delayMs: nearMs })))
after(async () => {
  await lab[Symbol.asyncDispose]()
  release[Symbol.dispose]()
})
const user = lab.host('p1')
const old = lab.host('old')
old.program = release.program
await lab.foundMesh()

const topology = `
name: net
driver: netns
hosts: { a: { on: p1 }, b: { on: p2 }, c: { on: old } }
links:
  new: { ends: [a:eth0, b:eth0], subnet: 10.0.1.0/30 }
  mixed: { ends: [a:eth1, c:eth0], subnet: 10.0.2.0/30 }`

async function assertWires(): Promise<void> {
  for (const host of [user, old]) {
    const { restrictions } = await until(
      'cables without a vSwitch',
      () => show(host, 'net'),
      ({ state, lans }) => state === 'running' && lans.every((lan) => lan.isWire === true),
      90_000
    )
    assert.equal(restrictions, undefined)
  }
  for (const to of ['b', 'c']) await inside(user, 'net/a', 'ping', '-c', '1', '-w', '30', to)
}

async function restartOld(program: string): Promise<void> {
  await old.stopDaemon()
  old.program = program
  await old.startDaemon()
  await lab.waitUntilConverged()
}

test('a cable to a host of the previous release is a wire, also after its upgrade', async () => {
  await apply(user, topology)
  await assertWires()
  await restartOld(violinProgram())
  await assertWires()
})

test('after a rollback, the cables in a slice of this release stay wires', async () => {
  await rebootUpgraded([old])
  await assertWires()
  await restartOld(release.program)
  // A daemon of the previous release examines its slices when a VIOLIN changes.
  await apply(user, topology.replace('b: { on: p2 }', 'b: { on: p2, env: { CHANGED: again } }'))
  await assertWires()
})
