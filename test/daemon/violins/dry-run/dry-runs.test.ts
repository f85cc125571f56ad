import assert from 'node:assert/strict'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test, type TestContext } from 'node:test'
import type { Topology } from '#core/spec/spec.ts'
import { dryRunProtocol, type Question } from '#daemon/violins/dry-run/protocol.ts'
import { parseJsonBytes } from '#store/codecs.ts'
import { collect, meshOf, oneLan, type TestHost, unpinned } from '../../hosts.ts'

type Hosts = [owner: TestHost, runner: TestHost, other: TestHost]
const names = ['owner', 'runner', 'other']

/** Returns a topology whose machines keep their files, and need a feature that a kernel can lack. */
function keeping(on: readonly string[]): Topology {
  const topology = oneLan('net', on)
  const words = { driver: 'netns', keep: true, run: 'ip link add v type vrf table 1' } as const
  return { ...topology, entities: topology.entities.map((entity) => ({ ...entity, ...words })) }
}

/** Returns a function that lists the requests of plans to a host since its last call, each dry run with its parts. */
function watchRequests(t: TestContext, from: TestHost, to: TestHost): () => string[] {
  const { mock } = t.mock.method(from.mesh, 'request')
  // Hosts also send these without a plan.
  const background = ['coordinate', 'liveness', 'status', 'sync', 'sync-back']
  return () => {
    const requests = mock.calls.flatMap(({ arguments: [host, protocol, body] }) => {
      if (host !== to.mesh.self || background.includes(protocol)) return []
      return protocol === 'dry-run' ? Object.keys(parseJsonBytes(body) as object).join(' ') : protocol
    })
    mock.resetCalls()
    return requests
  }
}

test('`plan` and `apply` each send one dry run to a host, after the requests of the placement', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [owner, runner, other] = (await meshOf(names, stack)) as Hosts
  await collect(owner.topologies.apply(keeping(['runner']), false, 20_000))
  const requests = watchRequests(t, owner, runner)
  const { entities, ...rest } = keeping(['runner', 'runner'])
  const next = { ...rest, entities: entities.slice(1) }
  const expected = ['load', 'round-trips', 'violin entities trash kernelGaps kernelSettings']
  await owner.topologies.plan(next)
  assert.deepEqual(requests(), expected)
  await collect(owner.topologies.apply(next, false, 20_000))
  assert.deepEqual(requests(), expected)
  t.mock.restoreAll()
  const toUnused = watchRequests(t, owner, other)
  await owner.topologies.plan(next)
  assert.deepEqual(toUnused(), ['load', 'round-trips'])
})

test('a machine that its host refuses causes a dry run on its next host', async (t) => {
  await using stack = new AsyncDisposableStack()
  const hosts = (await meshOf(names, stack)) as Hosts
  const [owner] = hosts
  await collect(owner.topologies.apply(unpinned('net'), true, 20_000))
  const violin = owner.violins.find('net')
  const entity = violin.spec?.entities[0] ?? assert.fail()
  for (const host of hosts) {
    await writeFile(join(host.dir, 'settings.json'), '{ "vms": 0 }')
    await host.settings.reload()
  }
  const { mock } = t.mock.method(owner.mesh, 'request')
  const refusal = await owner.dryRuns.ofEntity(violin, entity)
  assert.equal(refusal?.host, entity.hosts[0])
  assert.deepEqual(
    mock.calls.flatMap(({ arguments: [host, protocol] }) => (protocol === 'dry-run' ? host : [])),
    entity.hosts.filter((host) => host !== owner.mesh.self)
  )
})

test('only an owner learns about the trash, and about further owners', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [owner, runner, other] = (await meshOf(names, stack)) as Hosts
  await collect(owner.topologies.apply(keeping(['runner']), false, 20_000))
  const evictions = { entries: ['kept'], isOverBudget: true }
  t.mock.method(runner.trashForecast, 'evictionsOf', () => Promise.resolve(evictions))
  await runner.api.refuse({ owner: 'other' })
  const question: Question = {
    violin: owner.violins.find('net').id,
    trash: [{ kind: 'kept', entry: 'kept' }],
    owner: other.mesh.self
  }
  const ask = ({ mesh }: TestHost) =>
    dryRunProtocol.ask(mesh, runner.mesh.self, question, AbortSignal.timeout(20_000))
  const answer = await ask(owner)
  assert.deepEqual(answer.trash, evictions)
  assert.match(answer.owner?.refusal ?? '', /blocks one of its owners/)
  assert.deepEqual(await ask(other), {
    owner: { refusal: null },
    trash: { entries: [], isOverBudget: false }
  })
})

test('a late part withholds no other part, and the plan promises no trash', async (t) => {
  await using stack = new AsyncDisposableStack()
  const [owner, runner] = (await meshOf(names.slice(0, 2), stack)) as Hosts
  await collect(owner.topologies.apply(keeping(['runner']), false, 20_000))
  t.mock.method(runner.trashForecast, 'evictionsOf', () => Promise.withResolvers().promise)
  const victim = { violin: owner.violins.find('net').id, entity: 'vhost1' }
  t.mock.method(runner.reconciler, 'displacedBy', () => [victim])
  const { entities, ...rest } = oneLan('net', ['runner', 'runner'])
  const {
    steps,
    notes = [],
    displaced = []
  } = await owner.topologies.plan({ ...rest, entities: entities.slice(1) })
  assert.match(displaced.join(), /^to make room, runner stops net/)
  assert.match(steps.find(({ kind }) => kind === 'remove')?.why ?? '', /go to the trash if that has room$/)
  assert.deepEqual(notes.slice(displaced.length), [
    'runner did not report whether files of net will be deleted for good; see `violin hosts`'
  ])
})
