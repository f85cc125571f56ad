/** What a containerlab file gets of its host, and what it does not. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { type ReadOptions, readTopology } from '#client/input/topology-file.ts'
import { hostBridge } from '#core/spec/host-interface.ts'
import type { Topology } from '#core/spec/spec.ts'
import { collect, meshOf, oneLan, type TestHost } from '../hosts.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const [owner] = (await meshOf(['one'], stack)) as [TestHost]
const followLab = (next: Topology): Promise<Topology> => Promise.resolve(next)

/** Returns each entity with its shared folders, and the entities near which it runs. */
async function read(nodes: string, options: ReadOptions, mgmt = ''): Promise<string[]> {
  for (const folder of ['x', 'y', 'z']) mkdirSync(join(owner.dir, 'lab', folder), { recursive: true })
  const file = join(owner.dir, 'lab/lab.clab.yml')
  writeFileSync(file, `name: lab\nmgmt: { ${mgmt} }\ntopology: { nodes: { ${nodes} } }\n`)
  const { entities } = await readTopology(file, undefined, options)
  return entities.map(({ name, shared = [], near = [] }) =>
    [name, ...shared.map(({ path }) => path), ...near].join(' ')
  )
}

test('only a common folder keeps nodes together; copies and labs of release 0.3.0 stay as they were', async () => {
  const nodes = 'a: { binds: [x:/x, z:/root/.ssh] }, b: { binds: [y:/y] }, c: { binds: [y:/y] }'
  assert.deepEqual(await read(nodes, { followLab }), ['a /x', 'b /y', 'c /y b', 'mgmt-lab'])
  const countRestarts = ({ entities }: Topology): Promise<number> =>
    Promise.resolve(entities[0]?.shared?.length ?? 0)
  for (const options of [{}, { followLab, countRestarts }])
    assert.deepEqual(await read(nodes, options), ['a', 'b /y', 'c /y b'])
})

test('a lab without room for the gateway gets no jetway', async () => {
  assert.deepEqual(await read('a: { mgmt-ipv4: 172.20.20.1, binds: [x:/x] }', { followLab }), ['a /x'])
  assert.deepEqual(await read('a: { binds: [x:/x] }', { followLab }, 'ipv4-gw: 10.0.0.1'), ['a /x'])
})

test('a record alone gives the host no address', async () => {
  await owner.settings.setJetwayPermission(owner.host.identity.id, { bridges: [], reach: ['host'] })
  await collect(owner.topologies.apply(oneLan('net', ['one']), false, 20_000))
  const jetway = { mode: 'bridge', bridge: hostBridge, enabled: true } as const
  const { id } = await owner.changes.change('net', (spec) => ({
    ...spec,
    entities: spec.entities.map((one) => ({ ...one, kind: 'jetway', driver: 'tap', jetway }))
  }))
  const request = {
    kind: 'tap-wanted',
    entity: 'vhost1',
    nic: 'eth0',
    mac: '02:00:00:00:00:01',
    mtu: 1_500
  } as const
  await assert.rejects(async () => owner.doors.open(id, request), /has not agreed to the address/)
  // An unchanged file keeps the guests of the record.
  const guests = owner.violins
    .find('net')
    .spec?.entities.map((one) => ({ ...one, by: owner.host.identity.id }))
  await owner.doors.agreed.set(id, guests ?? assert.fail())
  await assert.rejects(async () => owner.doors.open(id, request), /has not agreed to the address/)
})
