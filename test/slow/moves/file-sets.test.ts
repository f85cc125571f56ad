/** Files of topologies that travel as file sets, between daemons without machines. */
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { uploadFiles } from '#api/file-upload.ts'
import type { ImageHash } from '#core/spec/image.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'
import { fileSetsOf } from '#core/spec/stored-files.ts'
import { KeptFiles } from '#daemon/files/kept-files.ts'
import { unusedFilesMs } from '#daemon/images/topology-files.ts'
import { readFileSets, restoreFileSets } from '#daemon/recovery/file-sets.ts'
import type { Recovery } from '#api/recovery.ts'
import { ImageStore } from '#images/store.ts'
import { collect, meshOf, oneLan, type TestHost } from '../../daemon/hosts.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const [owner, worker, outsider] = (await meshOf(['one', 'two', 'three'], stack)) as [
  TestHost,
  TestHost,
  TestHost
]

function upload(topology: Topology): Promise<Topology> {
  const files = owner.images.topologyFiles
  return uploadFiles(
    {
      missingFiles: ({ hashes }) => files.missing(hashes),
      putFiles: ({ parts }) => files.put(parts).then(() => ({}))
    },
    topology
  )
}

async function apply(topology: Topology): Promise<Spec> {
  await collect(owner.topologies.apply(await upload(topology), false, 20_000))
  return owner.violins.find(topology.name).spec as Spec
}

async function restarted(topology: Topology, update = false): Promise<string[]> {
  const { steps } = await owner.topologies.plan(await upload(topology), update)
  return steps.flatMap(({ kind, name }) => (kind === 'restart' ? [name] : []))
}

/** Returns machines on the host `two`, each with a configuration of FRR of this size. */
function configured(name: string, sizes: readonly number[]): Topology {
  const topology = oneLan(
    name,
    sizes.map(() => 'two')
  )
  const entities = topology.entities.map((entity, at) => {
    const data = new TextEncoder().encode(`router bgp ${at + 1}\n`.padEnd(sizes[at] as number, '!'))
    return { ...entity, files: [{ path: '/etc/frr/frr.conf', mode: 0o644, data }], run: `echo ${at}\n` }
  })
  return { ...topology, entities }
}

const setsOn = ({ dir }: TestHost): string[] => globSync('*/root/.topology', { cwd: join(dir, 'images') })

async function untilConfigured(name: string): Promise<unknown> {
  const { id, version } = owner.violins.find(name)
  await worker.reconciled(() => worker.slices.specs.get(id)?.version === version)
  return worker.slices.specs.get(id)?.entities[0]
}

test('a slice gets the same machine when its files leave the record, and when they return', async () => {
  const small = configured('forms', [100, 100])
  const large = configured('forms', [100, 50_000])
  assert.ok((await apply(small)).entities.every(({ fileSets }) => fileSets === undefined))
  const machine = await untilConfigured('forms')
  assert.deepEqual(await restarted(large), [large.entities[1]?.name])
  const spec = await apply(large)
  assert.ok(spec.entities.some(({ fileSets }) => fileSets !== undefined))
  assert.ok(owner.violins.find('forms').record.bytes.length < 2_000)
  assert.deepEqual(await untilConfigured('forms'), machine)
  assert.deepEqual(await apply(large), spec)
  assert.deepEqual(await restarted(owner.violins.topology('forms')), [])

  const [set] = fileSetsOf(spec)
  assert.equal(await worker.images.isOn(owner.host.identity.id, set as ImageHash), true)
  assert.equal(await outsider.images.isOn(owner.host.identity.id, set as ImageHash), false)

  await apply(small)
  assert.deepEqual(await untilConfigured('forms'), machine)
  for (const host of [owner, worker]) await host.images.topologyFiles.collect()
  assert.deepEqual([setsOn(owner), setsOn(worker)], [[], []])
})

test('the files of a plan are removed after some time, and those of a VIOLIN stay', async () => {
  const spec = await apply(configured('stays', [50_000]))
  await restarted(configured('planned', [60_000]))
  await owner.images.topologyFiles.collect()
  assert.equal(setsOn(owner).length, 2)
  await owner.images.topologyFiles.collect(performance.now() + unusedFilesMs + 1)
  assert.deepEqual(setsOn(owner), [`${[...fileSetsOf(spec)].join()}/root/.topology`])
})

test('`plan` refuses more configurations for one host than its slice could receive', async () => {
  const sizes = Array.from({ length: 5 }, () => 3.5 * 2 ** 20)
  await assert.rejects(restarted(configured('heavy', sizes)), /machines on two exceed the limit of 16 MiB/)
})

test('an upload succeeds when another request stores the same files between its parts', async () => {
  const files = owner.images.topologyFiles
  const topology = configured('twice', [700_000])
  const interrupted = await uploadFiles(
    {
      missingFiles: ({ hashes }) => files.missing(hashes),
      async putFiles({ parts }) {
        await files.put(parts.map((part) => ({ ...part, data: part.data.subarray(0, 1) })))
        await files.open(await upload(topology))
        await files.put(parts.map((part) => ({ ...part, at: part.at + 1, data: part.data.subarray(1) })))
        return {}
      }
    },
    topology
  )
  assert.notDeepEqual((await files.open(interrupted)).fileSets, [])
})

test('a recovery file restores the same file sets', async () => {
  const spec = await apply(configured('saved', [50_000, 70_000]))
  const { fileSets, withoutFiles } = await readFileSets(owner.dir, [spec])
  assert.deepEqual(withoutFiles, [])
  const dir = join(owner.dir, 'restored')
  assert.deepEqual((await readFileSets(dir, [spec])).withoutFiles, ['saved'])
  await restoreFileSets(dir, { fileSets } as unknown as Recovery)
  assert.deepEqual(new Set(await new ImageStore(join(dir, 'images')).fileSets()), fileSetsOf(spec))
})

test('a machine that has to wait keeps its contents, because its slice may still be starting it', async (t) => {
  const topology = oneLan('waits', ['two', 'two'])
  const files = [{ path: '/large', mode: 0o644, data: new Uint8Array(2 ** 20) }]
  await apply({ ...topology, entities: topology.entities.map((entity) => ({ ...entity, files })) })
  const { id } = owner.violins.find('waits')
  const untilMachines = (count: number) =>
    worker.reconciled(() => worker.slices.specs.get(id)?.entities.length === count)
  await untilMachines(2)
  const name = topology.entities[0]?.name
  const waitsFor = t.mock.method(KeptFiles.prototype, 'waitsFor')
  waitsFor.mock.mockImplementation((violin, one) => (violin.id === id && one.name === name ? 'waits' : null))
  await untilMachines(1)
  await setImmediate()
  assert.equal(globSync(`${worker.slices.contentsFolder}/${name}/*`).length, 1)
})
