/** Effects of faults on records and connections. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { injectFault } from '../../sim/inject-fault.ts'
import type { Fault } from '../../sim/faults.ts'
import { scenario } from '../../sim/scenario.ts'
import type { World } from '../../sim/contract.ts'
import { VirtualWorld } from '../../sim/world.ts'

/** Starts a mesh that has run for ten seconds. */
function meshOf(hosts = 4): { world: World; runMs: (ms: number) => void; inject: (fault: Fault) => void } {
  const world = new VirtualWorld(scenario('test', 'a mesh for faults', hosts, { lans: [], traffic: null }), {
    seed: 1
  })
  world.bootstrap()
  for (const host of world.hosts) host.start()
  world.topologyChanged(null)
  const runMs = (ms: number): void => world.clock.run(world.clock.now + ms)
  runMs(10_000)
  return { world, runMs, inject: (fault) => injectFault(world, fault) }
}

function versionAt(world: World, index: number, of: number): number {
  const { publicKey } = world.host(of).signer
  return world.host(index).daemon.set.get('host', publicKey, '')?.version ?? 0
}

test('supersedes forgotten records after a restore from a backup', () => {
  const { world, runMs, inject } = meshOf()
  inject({ kind: 'backup', host: 1, forMs: 5_000 })
  for (let i = 0; i < 3; i++) inject({ kind: 'publish', host: 1 })
  runMs(4_000)
  assert.equal(versionAt(world, 2, 1), 4)
  runMs(1_001)
  assert.equal(versionAt(world, 1, 1), 1)
  runMs(10_000)
  assert.equal(versionAt(world, 2, 1), 5)
  assert.equal(versionAt(world, 1, 1), 5)
})

test('loses records that a full disk rejected at a restart, and recovers them from neighbours', () => {
  const { world, runMs, inject } = meshOf()
  inject({ kind: 'disk-full', host: 1, forMs: 5_000 })
  inject({ kind: 'publish', host: 2 })
  runMs(4_000)
  assert.equal(versionAt(world, 1, 2), 2)
  inject({ kind: 'kill', host: 1, forMs: 100 })
  runMs(101)
  assert.equal(versionAt(world, 1, 2), 1)
  runMs(10_000)
  assert.equal(versionAt(world, 1, 2), 2)
})

test('recovers all records after the loss of a disk, and supersedes its own', () => {
  const { world, runMs, inject } = meshOf()
  inject({ kind: 'publish', host: 1 })
  runMs(1_000)
  inject({ kind: 'disk-lost', host: 1, forMs: 100 })
  runMs(101)
  assert.equal(world.host(1).daemon.set.size, 1)
  runMs(10_000)
  assert.equal(world.host(1).daemon.set.size, 4)
  assert.equal(versionAt(world, 3, 1), 3)
})

test('exchanges no records while suspended, and catches up afterwards', () => {
  const { world, runMs, inject } = meshOf()
  inject({ kind: 'suspend', host: 1, forMs: 60_000 })
  runMs(10)
  inject({ kind: 'publish', host: 2 })
  inject({ kind: 'publish', host: 1 })
  runMs(59_000)
  assert.equal(versionAt(world, 1, 2), 1)
  assert.equal(versionAt(world, 2, 1), 1)
  runMs(11_000)
  assert.equal(versionAt(world, 1, 2), 2)
  assert.equal(versionAt(world, 2, 1), 2)
})

test('exchanges records of two hosts behind NATs through other hosts only', () => {
  const { world, runMs, inject } = meshOf(3)
  inject({ kind: 'nat', hosts: [0, 1], forMs: 30_000 })
  runMs(5_000)
  assert.equal(world.network.connects(0, 1), false)
  assert.equal(world.network.connects(0, 2), true)
  inject({ kind: 'publish', host: 0 })
  runMs(1_000)
  assert.equal(versionAt(world, 1, 0), 2)
  inject({ kind: 'power', host: 2, forMs: 10_000 })
  inject({ kind: 'publish', host: 0 })
  runMs(9_000)
  assert.equal(versionAt(world, 1, 0), 2)
  runMs(11_000)
  assert.equal(versionAt(world, 1, 0), 3)
})

test('rejects records dated hours ahead, and publishes them again once the clock is right', () => {
  const { world, runMs, inject } = meshOf()
  inject({ kind: 'skew', host: 1, byMs: 3_600_000, forMs: 20_000 })
  inject({ kind: 'publish', host: 1 })
  runMs(19_000)
  assert.equal(versionAt(world, 2, 1), 1)
  assert.equal(versionAt(world, 1, 1), 2)
  runMs(10_000)
  assert.equal(versionAt(world, 2, 1), 3)
})
