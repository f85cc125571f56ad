/** What `plan` and `apply` keep of the machines of other releases, and what they remark. */
import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { withPower } from '#core/layout/edits.ts'
import { addNic } from '#core/layout/nics.ts'
import type { SpecEntity, Topology, TopologyEntity } from '#core/spec/spec.ts'
import { ImageStore } from '#images/store.ts'
import { collect, meshOf, oneLan, type TestHost } from '../hosts.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const [owner] = (await meshOf(['one'], stack)) as [TestHost]

function file(name: string, values: Partial<TopologyEntity>): Topology {
  const topology = oneLan(name, ['one'])
  return { ...topology, entities: topology.entities.map((entity) => ({ ...entity, ...values })) }
}

async function apply(topology: Topology): Promise<SpecEntity | undefined> {
  await collect(owner.topologies.apply(topology, false, 20_000))
  return owner.violins.find(topology.name).spec?.entities[0]
}

/** Signs a version whose machines this host does not remember, as another owner does. */
async function applyElsewhere(name: string, values: Partial<SpecEntity>): Promise<void> {
  await apply(file(name, {}))
  await owner.changes.change(name, (spec) => ({
    ...spec,
    entities: spec.entities.map((entity) => ({ ...entity, ...values }))
  }))
}

async function planned(topology: Topology, update = false): Promise<string | undefined> {
  return (await owner.topologies.plan(topology, update)).steps.find(({ what }) => what === 'entity')?.kind
}

async function buildImage(content: string): Promise<SpecEntity['image']> {
  const store = new ImageStore(join(owner.dir, 'images'))
  const staging = await store.staging()
  await mkdir(join(staging, 'root'), { recursive: true })
  writeFileSync(join(staging, 'root/motd'), content)
  const hash = await store.seal(staging)
  await store.name('lab', hash)
  return { name: 'lab', hash }
}

test('a machine of another owner keeps its image until its entry changes', async () => {
  const former = await buildImage('former')
  await applyElsewhere('image', { image: former })
  const current = await buildImage('current')
  const values = { image: 'lab' }
  const unchanged = file('image', values)
  assert.match((await owner.topologies.plan(unchanged)).notes?.[0] ?? '', /^vhost1: kept .*: image lab;/)
  assert.deepEqual([await planned(unchanged), await planned(unchanged, true)], ['keep', 'restart'])
  assert.equal(await planned(file('image', { image: 'lab', memoryMiB: 200 })), 'restart')
  const live = await apply(file('image', { ...values, restart: 'never' }))
  assert.deepEqual([live?.image, live?.memoryMiB, live?.restart], [former, 64, 'never'])
  const restarted = file('image', { ...values, routing: 'none', kind: 'router' })
  const changed = await apply(restarted)
  assert.deepEqual(changed?.image, current)
  await buildImage('next')
  assert.equal(await planned(restarted), 'restart')
})

test("an edit of another owner's machine takes effect, also if it only changes the notation of a number", async () => {
  await applyElsewhere('python', { env: { PYTHON: '3.1' } })
  assert.deepEqual((await apply(file('python', { env: { PYTHON: '3.10' } })))?.env, { PYTHON: '3.10' })
})

test("a limit for the programs of another owner's machine takes effect", async () => {
  const values = { driver: 'netns', env: { A: 'a' } } as const
  await applyElsewhere('limit', values)
  assert.equal((await apply(file('limit', { ...values, limitsPrograms: true })))?.limitsPrograms, true)
})

test('no change drops the settings of a newer release', async () => {
  const unknown = { colour: 'red' }
  await applyElsewhere('newer', { unknown })
  const refusal = { message: 'newer has settings of a newer release, which would be lost' }
  await assert.rejects(
    owner.changes.change('newer', (spec) => addNic(spec, 'vhost1', { lan: 'lan1' }).spec),
    refusal
  )
  await assert.rejects(planned(file('newer', {})), refusal)
  await assert.rejects(apply(file('newer', {})), refusal)
  const { spec } = await owner.changes.change('newer', (before) => withPower(before, 'vhost1', false))
  assert.deepEqual(spec?.entities[0]?.unknown, unknown)
})

test('plan and apply warn of a name that is a number', async () => {
  const topology = file('number', { name: '0123' })
  const [text = ''] = (await owner.topologies.plan(topology)).notes ?? []
  assert.match(text, /^0123: programs such as ping take a name that is a number for an IPv4 address; /)
  const rows = await collect(owner.topologies.apply(topology, false, 20_000))
  assert.deepEqual(
    rows.filter(({ kind }) => kind === 'warning'),
    [{ kind: 'warning', text }]
  )
  assert.equal((await owner.topologies.plan(file('word', { name: '1a' }))).notes, undefined)
})
