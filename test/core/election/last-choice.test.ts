import assert from 'node:assert/strict'
import { test } from 'node:test'
import { longestGap, Network } from './virtual-network.ts'

/** Returns the indexes of the active and of its standby. */
function rolesOf(network: Network): number[] {
  const view = network.actives[0]?.view
  return [view?.active, view?.standby].map((key) => network.hosts.findIndex((host) => host.key === key))
}

function settledNetwork(hosts: number, started?: readonly number[]): Network {
  const network = new Network({ hosts, seed: 1, ...(started && { started }) })
  network.run(3_000)
  assert.deepEqual(rolesOf(network), [0, 1])
  return network
}

test('a last choice is the standby only while no better host answers, and still takes over', () => {
  const network = settledNetwork(3, [0, 1])
  network.setLastChoices([0, 2], [1])
  network.run(2_000)
  assert.deepEqual(rolesOf(network), [0, 1])
  network.start(2)
  network.run(2_000)
  assert.deepEqual(rolesOf(network), [0, 2])
  network.kill(0)
  network.kill(2)
  network.run(2_000)
  assert.deepEqual(rolesOf(network), [1, -1])
})

test('a last choice hands the vSwitch to a better host, also if the first one is dead', () => {
  const network = settledNetwork(4)
  network.kill(1)
  network.setLastChoices([1, 2, 3], [0])
  network.run(55_000)
  const from = network.now
  network.broadcastAll(20, 5_000)
  network.run(5_000)
  assert.deepEqual(rolesOf(network), [2, 3])
  assert.ok(longestGap(network, network.living, from) <= 20)
})

test('a last choice keeps a vSwitch that its owner has placed there', () => {
  const network = settledNetwork(3)
  network.handoff(0)
  network.setLastChoices([1, 2], [0])
  network.run(80_000)
  assert.deepEqual(rolesOf(network), [0, 1])
})

test('a last choice keeps the vSwitch if no other host reaches all, and stops trying', () => {
  const network = settledNetwork(3)
  network.partition([
    [0, 1],
    [0, 2]
  ])
  network.setLastChoices([1, 2], [0])
  network.run(330_000)
  assert.ok((network.sent.get('handoff 0 2') ?? 0) > 0)
  network.sent.clear()
  network.run(80_000)
  assert.ok(network.settled)
  assert.equal(rolesOf(network)[0], 0)
  assert.ok(!network.sent.keys().some((way) => way.startsWith('handoff')))
})
