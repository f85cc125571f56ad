/** Tests what an import decides for stock images and files of other tools. */
import assert from 'node:assert/strict'
import { mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { type ReadOptions, readTopology } from '#client/input/topology-file.ts'
import { ViolinError } from '#core/base/errors.ts'
import { featuresOf } from '#core/run/kernel-needs.ts'
import type { Topology } from '#core/spec/spec.ts'

const router = { hash: 'ab'.repeat(32), names: ['router'], bytes: 1, files: 1, usedBy: [], reason: '' }

async function read(name: string, text: string, options: ReadOptions = {}): Promise<Topology> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'violin-stock-'))
  writeFileSync(join(folder.path, name), text)
  return await readTopology(join(folder.path, name), { images: async () => [router] }, options)
}

const imageOf = ({ entities }: Topology) => entities[0]?.image

test('a device of Kathará gets the tools, unless that restarts it or does not fit', async () => {
  const imageWith = async (forRouter: () => number) => {
    const countRestarts = async (next: Topology) => (imageOf(next) === 'router' ? forRouter() : 0)
    return imageOf(await read('lab.conf', 'pc[0]=A', { countRestarts }))
  }
  const refuse = (): never => {
    throw new ViolinError('no-placement', 'no host can run pc', 'add a host')
  }
  assert.equal(await imageWith(() => 0), 'router')
  assert.equal(await imageWith(() => 1), 'tiny')
  assert.equal(await imageWith(refuse), 'tiny')
})

test('a file of IMUNES is named as such', async () => {
  await assert.rejects(read('net.imn', '{\n  "nodes" : { "n0" : { "type" : "pc" } }\n}'), /a file of IMUNES/)
})

test('a bridge of Open vSwitch needs the kernel, unless it runs in user space', () => {
  assert.deepEqual(featuresOf('ovs-vsctl --may-exist add-br s1', 'command'), ['openvswitch'])
  assert.deepEqual(featuresOf('ovs-vsctl add-br s1 -- set bridge s1 datapath_type=netdev', 'command'), [])
})

test('strongSwan needs IPsec of the kernel', () => {
  for (const line of ['ipsec start', 'swanctl --load-all'])
    assert.deepEqual(featuresOf(line, 'command'), ['ipsec'])
})
