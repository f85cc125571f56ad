/** `after:` of a topology file: the order in which `apply` starts entities. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { withPower } from '#core/layout/edits.ts'
import { addNic } from '#core/layout/nics.ts'
import type { Topology } from '#core/spec/spec.ts'
import { collect, meshOf, oneLan, startHost, type TestHost } from '../hosts.ts'

function ordered(after: Readonly<Record<string, readonly string[]>>): Topology {
  const topology = oneLan('net', ['one', 'two', 'one'])
  const entities = topology.entities.map((entity) => {
    const names = after[entity.name]
    return names === undefined ? entity : { ...entity, after: names }
  })
  return { ...topology, entities }
}

test('apply starts an entity when those that it names run, and only then', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner] = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  const rows = await collect(
    owner.topologies.apply(ordered({ vhost1: ['vhost2'], vhost2: ['vhost3'] }), true, 20_000)
  )
  const started = rows.flatMap((row) => ('text' in row ? (/^vhost\d(?= runs)/.exec(row.text) ?? []) : []))
  assert.deepEqual(started, ['vhost3', 'vhost2', 'vhost1'])
  assert.equal(rows.at(-1)?.kind, 'done')
  const again = await collect(owner.topologies.apply(ordered({ vhost1: ['vhost2'] }), true, 20_000))
  assert.ok(again.some((row) => row.kind === 'step' && row.text.endsWith('is unchanged')))
})

const started = ({ slices }: TestHost): string[] =>
  [...slices.specs.values()].flatMap(({ entities }) => entities.map(({ name }) => name))

test('the order continues after the command timed out and its daemon restarted', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  other.slices.booting.add('vhost2')
  const topology = ordered({ vhost1: ['vhost2'] })
  await assert.rejects(collect(owner.topologies.apply(topology, true, 0)), { code: 'timeout' })
  await other.reconciled(() => started(other).includes('vhost2'))
  for (const host of [owner, other]) {
    const { state, entities } = await host.violins.show('net')
    assert.deepEqual(
      [state === 'running', entities[0]?.state, entities[0]?.reason],
      [false, 'pending', 'starts after vhost2']
    )
  }
  await owner.close()
  other.slices.boot('vhost2')
  await assert.rejects(
    other.waiting.wait('net', 'running', 0),
    /vhost1 is pending \((?:starts after|the daemon of its owner)/
  )
  const restarted = stack.adopt(await startHost(owner.dir, owner.slices), (one) => one.close())
  await restarted.waiting.wait('net', 'running', 60_000)
  assert.deepEqual(started(restarted), ['vhost1', 'vhost3'])
})

test('a second apply keeps the order, and both end when all entities run', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  other.slices.booting.add('vhost2')
  const topology = ordered({ vhost1: ['vhost2'] })
  const applies = [1, 2].map(() => owner.topologies.apply(topology, true, 60_000))
  await Promise.all(applies.map((rows) => rows.next()))
  assert.equal(owner.violins.find('net').version, 1)
  const ends = Promise.all(applies.map(collect))
  await owner.reconciled(() => started(owner).includes('vhost3'))
  assert.deepEqual(started(owner), ['vhost3'])
  other.slices.boot('vhost2')
  for (const rows of await ends) assert.equal(rows.at(-1)?.kind, 'done')
  assert.deepEqual(started(owner), ['vhost1', 'vhost3'])
})

test('a waiting entity that its owner stops stays stopped, and other changes keep the order', async () => {
  await using stack = new AsyncDisposableStack()
  const [owner, other] = (await meshOf(['one', 'two'], stack)) as [TestHost, TestHost]
  other.slices.booting.add('vhost2')
  await collect(owner.topologies.apply(ordered({ vhost1: ['vhost2'], vhost3: ['vhost2'] }), false, 60_000))
  await owner.changes.change('net', (spec) =>
    withPower(addNic(spec, 'vhost1', { lan: 'lan1' }).spec, 'vhost3', false)
  )
  assert.equal((await owner.violins.show('net')).entities[0]?.reason, 'starts after vhost2')
  other.slices.boot('vhost2')
  await owner.waiting.wait('net', 'running', 60_000)
  assert.deepEqual(started(owner), ['vhost1'])
})
