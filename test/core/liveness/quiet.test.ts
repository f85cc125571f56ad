import assert from 'node:assert/strict'
import { test } from 'node:test'
import { alertMs, quietKeepaliveMs } from '#core/liveness/settings.ts'
import { type VirtualHost, VirtualMesh } from './virtual-mesh.ts'

function quietMesh(): VirtualMesh {
  const world = new VirtualMesh(20)
  world.isQuiet = () => true
  world.run(30_000)
  return world
}

const seeDead = (world: VirtualMesh, victim: VirtualHost): number =>
  world.hosts.filter(({ liveness }) => liveness.isDead(victim.id)).length

test('quiet hosts ping each pair once in 20 s, and suspect nobody', () => {
  const world = quietMesh()
  world.signsOfLife = 0
  world.run(10 * quietKeepaliveMs)
  assert.equal(world.signsOfLife, (10 * 20 * 8) / 2)
  assert.deepEqual(
    world.hosts.flatMap(({ states }) => states),
    []
  )
})

test('the mesh learns of the death of a quiet host within 30 s, and becomes quiet again', () => {
  for (let phaseMs = 0; phaseMs < quietKeepaliveMs; phaseMs += 2_500) {
    const world = quietMesh()
    world.run(phaseMs)
    const victim = world.at(3)
    victim.running = false
    world.run(30_000)
    assert.equal(seeDead(world, victim), 19)
    assert.ok(world.hosts.every(({ states }) => states.every(({ host }) => host === victim.id)))
    world.run(alertMs)
    for (const { liveness, running } of world.hosts)
      assert.ok(!running || liveness.watched.every((id) => liveness.isExcused(id, world.instant)))
  }
})

test('quiet watchers notice the death of a host that is not quiet as fast as ever', () => {
  const world = quietMesh()
  const victim = world.at(3)
  world.isQuiet = (host) => host !== victim.id
  world.run(5_000)
  assert.deepEqual(
    world.hosts.flatMap(({ states }) => states),
    []
  )
  victim.running = false
  world.run(3_500)
  assert.equal(seeDead(world, victim), 19)
})

test('quiet watchers do not wait for their next ping when a connection ends', () => {
  const world = quietMesh()
  const victim = world.at(3)
  victim.running = false
  for (const { liveness } of world.hosts) liveness.doubt(victim.id, world.instant)
  world.run(4_000)
  assert.equal(seeDead(world, victim), 19)
})

test('a quiet host that is cut off finds that it is isolated, and accuses nobody meanwhile', () => {
  const world = quietMesh()
  const alone = world.at(0)
  world.reaches = (from, to) => from !== alone.id && to !== alone.id
  world.run(quietKeepaliveMs)
  assert.deepEqual([alone.liveness.isolated, alone.batchesSent], [true, 0])
})
