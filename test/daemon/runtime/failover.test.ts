import assert from 'node:assert/strict'
import { test } from 'node:test'
import { publishHostRecord } from '#daemon/peers/host.ts'
import { findRunningHost } from '#daemon/violins/running-host.ts'
import { collect, unpinned, meshOf, type TestHost, until } from '../hosts.ts'

/** Returns the names of the hosts whose slices run vhost1. */
function runners(hosts: readonly TestHost[]): string[] {
  return hosts
    .filter(({ slices }) =>
      [...slices.specs.values()].some(({ entities }) => entities.some(({ name }) => name === 'vhost1'))
    )
    .map(({ host }) => host.identity.name)
}

/** Resolves when the condition holds, checked after each change of what these hosts run. */
async function settled(hosts: readonly TestHost[], condition: () => boolean): Promise<void> {
  await Promise.race(hosts.map((host) => host.reconciled(condition)))
}

test('an entity moves on request, from a draining host, and from a lost one', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = await meshOf(['a', 'b', 'c'], stack)
  const [a] = hosts as [TestHost]
  await collect(a.topologies.apply(unpinned('net'), true, 20_000))
  const [first] = runners(hosts)
  assert.equal(runners(hosts).length, 1)
  const shown = await a.violins.show('net')
  assert.deepEqual([shown.entities[0]?.host, shown.entities[0]?.hosts[0]], [first, first])
  assert.equal(shown.entities[0]?.hosts.length, 3)

  const target = ['b', 'c'].find((name) => name !== first) as string
  const rows = await collect(
    a.moves.moveEntity({ violin: 'net', entity: 'vhost1', to: target, timeoutMs: 20_000 })
  )
  const last = rows.at(-1)
  assert.ok(last?.kind === 'done' && last.text.startsWith(`vhost1 runs on ${target} `))
  assert.deepEqual(runners(hosts), [target])

  const drained = hosts.find(({ host }) => host.identity.name === target) as TestHost
  const say = (draining: boolean): Promise<boolean> =>
    publishHostRecord(drained.host, drained.records, {
      addresses: drained.mesh.addresses(),
      draining,
      left: false
    })
  await say(true)
  await settled(hosts, () => runners(hosts).length === 1 && runners(hosts)[0] !== target)
  const [next] = runners(hosts)
  // The entity does not return to its former host.
  await say(false)
  assert.deepEqual(runners(hosts), [next])

  const dead = hosts.find(({ host }) => host.identity.name === next) as TestHost
  const others = hosts.filter((host) => host !== dead)
  const diedAt = performance.now()
  await dead.close()
  await settled(others, () => runners(others).length === 1)
  // The silence begins with the last heartbeat, shortly before the host ends.
  assert.ok(performance.now() - diedAt >= 8_000)
  const [heir] = runners(others)
  const survivor = others.find(({ host }) => host.identity.name !== heir) as TestHost
  const { entities } = await survivor.violins.show('net')
  assert.equal(entities[0]?.host, heir)
  // Every host learns the state from the record of the host that runs the entity.
  const [violin] = survivor.records.view.violins.keys()
  const reported = (): { claim: number; state: string }[] =>
    [...(survivor.records.view.runs.get(violin as never)?.values() ?? [])].flatMap(({ body }) =>
      body.entities.map(({ claim, state }) => ({ claim, state }))
    )
  await until(others, () => reported().length === 2 && reported().every(({ state }) => state === 'running'))
  assert.equal(new Set(reported().map(({ claim }) => claim)).size, 2)
})

test('an entity on an unreachable host is shown there at any place of its list', async () => {
  await using stack = new AsyncDisposableStack()
  const hosts = await meshOf(['a', 'b', 'c'], stack)
  const [a] = hosts as [TestHost]
  await collect(a.topologies.apply(unpinned('net'), true, 20_000))
  const [first] = runners(hosts)
  const drained = hosts.find(({ host }) => host.identity.name === first) as TestHost
  const say = (draining: boolean): Promise<boolean> =>
    publishHostRecord(drained.host, drained.records, {
      addresses: drained.mesh.addresses(),
      draining,
      left: false
    })
  await say(true)
  await settled(hosts, () => runners(hosts).length === 1 && runners(hosts)[0] !== first)
  await say(false)
  const [next] = runners(hosts)
  const runner = hosts.find(({ host }) => host.identity.name === next) as TestHost
  const { id } = runner.host.identity
  const others = hosts.filter((host) => host !== runner)
  const [violin] = a.records.view.violins.keys()
  await until(others, () =>
    others.every(({ records }) => {
      const published = records.view.runs.get(violin as never)?.get(id)?.body.entities
      return published?.some(({ state }) => state === 'running') === true
    })
  )
  await runner.close()
  for (const other of others) {
    const { violins, waiting } = other
    const { entities } = await violins.show('net')
    const [shown] = entities
    assert.notEqual(shown?.hosts[0], next)
    assert.deepEqual(
      [shown?.host, shown?.state, shown?.reason],
      [next, 'unreachable', 'its host does not answer']
    )
    const view = violins.find('net')
    assert.equal(await findRunningHost(other, view, 'vhost1'), id)
    await assert.rejects(
      waiting.wait('net', 'running', 500),
      /net is not running after \d s: vhost1 is unreachable \(its host does not answer\)/
    )
  }
})
