import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import type { HostId } from '#core/base/ids.ts'
import { signRefutation, signAccusation } from '#core/liveness/message.ts'
import { maxMuteMs, tickMs } from '#core/liveness/settings.ts'
import { root } from '../admission/keys.ts'
import { VirtualMesh, type VirtualHost } from './virtual-mesh.ts'

const statesAt = (world: VirtualMesh, about: VirtualHost): readonly string[] =>
  world.hosts
    .filter((host) => host !== about && host.running)
    .map(({ liveness }) => liveness.stateOf(about.id))

/** Returns a watcher of the first host, and a host that does not watch it. */
function watcherAndStranger(world: VirtualMesh): { watcher: VirtualHost; stranger: VirtualHost } {
  const { watched } = world.at(0).liveness
  const watcher = world.byId(watched[0] as HostId)
  const far = world.hosts.find(
    ({ id }) => id !== world.at(0).id && !world.ring.nearest(world.at(0).id, 8, () => false).includes(id)
  )
  return { watcher, stranger: far as VirtualHost }
}

for (const count of [2, 3, 4, 9, 10, 60]) {
  test(`${count} hosts: all others declare a killed host dead within 4 s, and alive when it is back`, () => {
    const world = new VirtualMesh(count)
    world.run(5_000)
    const [victim] = world.hosts as [VirtualHost]
    victim.running = false
    world.run(2_000)
    assert.deepEqual(new Set(statesAt(world, victim)), new Set(['alive']))
    world.run(2_000)
    assert.deepEqual(new Set(statesAt(world, victim)), new Set(['dead']))
    world.restart(victim)
    world.run(1_000)
    assert.deepEqual(new Set(statesAt(world, victim)), new Set(['alive']))
    for (const host of world.hosts) assert.deepEqual(host.liveness.dead, [])
    // A second time, in the incarnation after the first refutation.
    victim.running = false
    world.run(4_000)
    assert.deepEqual(new Set(statesAt(world, victim)), new Set(['dead']))
    // A third time, before it could refute: the same incarnation dies again.
    world.restart(victim, { silently: true })
    victim.running = false
    assert.deepEqual(new Set(statesAt(world, victim)), new Set(['alive']))
    world.run(4_000)
    assert.deepEqual(new Set(statesAt(world, victim)), new Set(['dead']))
  })
}

test('stalls of 300 ms cause no accusations', () => {
  const world = new VirtualMesh(12)
  world.run(20_000, (host) => (world.now + world.hosts.indexOf(host) * 250) % 3_000 < 500)
  assert.ok(world.hosts.every(({ states, batchesSent }) => states.length === 0 && batchesSent === 0))
})

test('after a long stall a host accuses nobody and refutes the accusations against it', () => {
  const world = new VirtualMesh(12)
  world.run(5_000)
  const [sleeper] = world.hosts as [VirtualHost]
  world.run(5_000, (host) => host === sleeper)
  assert.deepEqual(new Set(statesAt(world, sleeper)), new Set(['dead']))
  world.run(2_000)
  assert.equal(sleeper.states.length, 0)
  assert.deepEqual(new Set(statesAt(world, sleeper)), new Set(['alive']))
})

test('a single broken link concerns only the watchers, with fewer and fewer messages', () => {
  const world = new VirtualMesh(60)
  world.run(5_000)
  const [victim] = world.hosts as [VirtualHost]
  const { watcher } = watcherAndStranger(world)
  world.reaches = (from, to) => from !== victim.id || to !== watcher.id
  world.run(4_000)
  const first = watcher.batchesSent
  assert.ok(first > 0)
  world.run(10 * maxMuteMs)
  assert.ok(watcher.batchesSent < 40 * first, `${watcher.batchesSent} after ${first}`)
  assert.ok(world.hosts.every(({ published }) => published === 0))
  for (const host of world.hosts) assert.ok(host.states.every(({ state }) => state !== 'dead'))
})

test('a host that loses all contact assumes that it is partitioned, and declares nobody dead for ten seconds', () => {
  const world = new VirtualMesh(20)
  world.run(5_000)
  const [isolated] = world.hosts as [VirtualHost]
  world.reaches = (from, to) => from !== isolated.id && to !== isolated.id
  world.run(9_000)
  assert.deepEqual([isolated.liveness.isolated, isolated.liveness.dead, isolated.batchesSent], [true, [], 0])
  assert.deepEqual(new Set(statesAt(world, isolated)), new Set(['dead']))
  assert.ok(world.hosts.every(({ liveness }) => liveness.isolated === (liveness === isolated.liveness)))
  world.run(600_000)
  assert.ok(isolated.liveness.isolated)
  world.reaches = () => true
  for (const { id } of world.hosts.slice(1)) {
    isolated.lastContact.set(id, world.instant)
    world.apply(isolated, isolated.liveness.connected(id, world.instant))
    world.byId(id).lastContact.set(isolated.id, world.instant)
    world.apply(world.byId(id), world.byId(id).liveness.connected(isolated.id, world.instant))
  }
  world.run(3_000)
  assert.equal(isolated.liveness.isolated, false)
  for (const host of world.hosts) assert.deepEqual(host.liveness.dead, [])
})

test('excludes the time for which a host was isolated or stalled from the silence of others', () => {
  const world = new VirtualMesh(20)
  world.run(5_000)
  const [isolated, first, silent] = world.hosts as [VirtualHost, VirtualHost, VirtualHost]
  const lostForMs = (): number => isolated.liveness.lostForMs(silent.id, world.instant) as number
  world.reaches = (from, to) => from !== isolated.id && to !== isolated.id
  world.run(60_000)
  assert.ok(lostForMs() >= 59_000)
  // All but one are in contact again.
  world.reaches = (from, to) => ![from, to].includes(silent.id) || ![from, to].includes(isolated.id)
  for (const { id } of world.hosts.slice(1).filter((host) => host !== silent)) {
    isolated.lastContact.set(id, world.instant)
    world.apply(isolated, isolated.liveness.connected(id, world.instant))
  }
  world.run(2_000)
  assert.deepEqual(
    [isolated.liveness.isolated, isolated.liveness.lostForMs(first.id, world.instant)],
    [false, null]
  )
  assert.ok(lostForMs() <= 2_000, `${lostForMs()}`)
  world.run(10_000)
  assert.ok(lostForMs() >= 10_000)
  world.run(20_000, (host) => host === isolated)
  world.run(tickMs)
  assert.ok(lostForMs() <= 2 * tickMs, `${lostForMs()}`)
})

test('two hosts without a direct path learn through a third that the other is back', () => {
  const world = new VirtualMesh(3)
  const [one, other, third] = world.hosts as [VirtualHost, VirtualHost, VirtualHost]
  const ends = new Set([one.id, other.id])
  const isCut = (from: HostId, to: HostId): boolean => ends.has(from) && ends.has(to)
  world.run(5_000)
  world.reaches = (from, to) => !isCut(from, to)
  world.run(30_000)
  const views = (): string[] => [one.liveness.stateOf(other.id), other.liveness.stateOf(one.id)]
  assert.ok(!views().includes('dead'))
  world.reaches = (from, to) => !isCut(from, to) && from !== other.id && to !== other.id
  world.run(30_000)
  assert.equal(one.liveness.stateOf(other.id), 'dead')
  // At first it has no gossip peers.
  world.relaysFrom = (from) => from !== other.id
  world.reaches = (from, to) => !isCut(from, to)
  for (const [a, b] of [
    [other, third],
    [third, other]
  ] as const) {
    a.lastContact.set(b.id, world.instant)
    world.apply(a, a.liveness.connected(b.id, world.instant))
  }
  for (let second = 0; second < 60; second++) {
    world.run(1_000)
    assert.ok(!views().includes('dead'), `${second}`)
  }
})

test('each side of a partition considers the other dead for as long as it lasts', () => {
  const world = new VirtualMesh(5)
  world.run(5_000)
  const part = new Set(world.hosts.slice(0, 2).map(({ id }) => id))
  world.reaches = (from, to) => part.has(from) === part.has(to)
  world.run(60_000)
  for (const { id, liveness } of world.hosts) {
    const others = world.hosts.filter((host) => part.has(host.id) !== part.has(id))
    assert.deepEqual(new Set(liveness.dead), new Set(others.map((host) => host.id)))
  }
  const counts = world.hosts.map(({ states }) => states.length)
  world.run(60_000)
  assert.deepEqual(
    world.hosts.map(({ states }) => states.length),
    counts
  )
})

test('ignores accusations sent directly by hosts that are no watchers', () => {
  const world = new VirtualMesh(60)
  world.run(5_000)
  const [victim] = world.hosts as [VirtualHost]
  const { watcher, stranger } = watcherAndStranger(world)
  const { bytes } = signAccusation(watcher.signer, victim.id, null, 1, root.publicKey)
  const result = stranger.liveness.receive(bytes, { from: watcher.id, published: false }, world.instant)
  assert.deepEqual([result.verdict, result.effects], ['ignore', []])
  world.run(20_000)
  assert.deepEqual(new Set(statesAt(world, victim)), new Set(['alive']))
})

test('hosts that die together with their neighbours are declared dead', () => {
  const world = new VirtualMesh(60)
  world.run(5_000)
  const rack = world.hosts.slice(0, 6)
  for (const host of rack) host.running = false
  world.run(20_000)
  for (const host of rack) assert.deepEqual(new Set(statesAt(world, host)), new Set(['dead']))
})

test('a false accusation counts once, only from a neighbour, and ends with the refutation', () => {
  const world = new VirtualMesh(60)
  world.run(5_000)
  const [victim] = world.hosts as [VirtualHost]
  const { watcher, stranger } = watcherAndStranger(world)
  const observer = world.hosts.findLast((host) => host !== watcher && host !== stranger) as VirtualHost
  const source = { from: watcher.id, published: true }
  const far = signAccusation(stranger.signer, victim.id, null, 1, root.publicKey)
  assert.equal(observer.liveness.receive(far.bytes, source, world.instant).verdict, 'ignore')
  const lie = signAccusation(watcher.signer, victim.id, null, 1, root.publicKey)
  assert.equal(observer.liveness.receive(lie.bytes, source, world.instant).verdict, 'accept')
  assert.equal(observer.liveness.receive(lie.bytes, source, world.instant).verdict, 'ignore')
  world.publish(watcher, lie.bytes)
  world.run(60_000)
  for (const host of world.hosts) assert.ok(host.states.every(({ state }) => state !== 'dead'))
  // The false accusation refers to an old incarnation.
  assert.equal(observer.liveness.receive(lie.bytes, source, world.instant).verdict, 'ignore')
})

test('a starting host learns the known deaths from a neighbour and corrects false ones', () => {
  const world = new VirtualMesh(12)
  world.run(5_000)
  const [dead, living, newcomer] = world.hosts as [VirtualHost, VirtualHost, VirtualHost]
  dead.running = false
  world.run(5_000)
  world.restart(newcomer)
  const lie = signAccusation(world.at(5).signer, living.id, null, 1, root.publicKey)
  const evidence = [...world.at(4).liveness.deathEvidence().messages, lie.bytes]
  world.apply(newcomer, newcomer.liveness.importEvidence(evidence, world.instant))
  assert.deepEqual(
    [dead, living].map(({ id }) => newcomer.liveness.stateOf(id)),
    ['dead', 'dead']
  )
  newcomer.lastContact.set(living.id, world.instant)
  world.apply(newcomer, newcomer.liveness.connected(living.id, world.instant))
  world.run(3_000)
  assert.deepEqual(newcomer.liveness.dead, [dead.id])
})

test('reports how long contact has been lost from its own evidence only', () => {
  const world = new VirtualMesh(12)
  world.run(5_000)
  const [victim] = world.hosts as [VirtualHost]
  const watcher = world.byId(victim.liveness.watched[0] as HostId)
  assert.equal(watcher.liveness.lostForMs(victim.id, world.instant), null)
  victim.running = false
  world.run(4_000)
  assert.ok((watcher.liveness.lostForMs(victim.id, world.instant) ?? 0) >= 3_500)
})

test('any sequence of messages neither throws nor leaves state about non-members', async () => {
  const small = fc.integer({ min: 0, max: 5 })
  const step = fc.record({
    who: small,
    about: small,
    incarnation: small,
    kind: fc.constantFrom('accusation', 'refutation', 'tick', 'connected', 'learn'),
    published: fc.boolean(),
    ms: fc.constantFrom(0, 1, 250, 3_000)
  })
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 40, size: 'max' }), (steps) => {
      const world = new VirtualMesh(5)
      // The sixth host signs correctly, but is no member.
      const signers = [...world.hosts.map(({ signer }) => signer), new VirtualMesh(6).at(5).signer]
      const ids = [...world.hosts.map(({ id }) => id), new VirtualMesh(6).at(5).id]
      const { liveness } = world.at(0)
      for (const { who, about, incarnation, kind, published, ms } of steps) {
        world.now += ms
        const signer = signers[who] as VirtualHost['signer']
        const refutation =
          incarnation === 0
            ? null
            : signRefutation(signers[about] as VirtualHost['signer'], incarnation, root.publicKey)
        const accusation = signAccusation(signer, ids[about] as HostId, refutation, 1, root.publicKey)
        const way = { from: ids[who] as HostId, published }
        if (kind === 'tick') liveness.tick(world.instant)
        else if (kind === 'connected') liveness.connected(ids[about] as HostId, world.instant)
        else if (kind === 'learn') liveness.importEvidence([accusation.bytes], world.instant)
        else if (kind === 'accusation') liveness.receive(accusation.bytes, way, world.instant)
        else if (refutation !== null) liveness.receive(refutation.bytes, way, world.instant)
        assert.equal(liveness.stateOf(world.at(0).id), 'alive')
        for (const host of [...liveness.dead, ...liveness.watched]) assert.ok(world.ring.has(host))
        assert.ok(liveness.watched.every((host) => !liveness.dead.includes(host)))
      }
    }),
    { numRuns: 50 }
  )
})
