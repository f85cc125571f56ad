/** What `apply` keeps of a lab that an earlier release imported. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { readTopology } from '#client/input/topology-file.ts'
import { type PlanRequest, readRequest } from '#client/lifecycle/source.ts'
import { topologyOfSpec } from '#core/layout/editable-topology.ts'
import { findInherited, withInherited } from '#core/layout/inherited.ts'
import { resolveTopology } from '#core/layout/resolve.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'
import { recordVersionOf } from '#core/records/format/versions.ts'
import { nobody } from '../core/topologies.ts'
import { collect, meshOf, oneLan, type TestHost } from './hosts.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const [owner] = (await meshOf(['one'], stack)) as [TestHost]

function read(files: Readonly<Record<string, string>>, name = 'old'): Promise<Topology> {
  const folder = join(owner.dir, name)
  mkdirSync(folder, { recursive: true })
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  return readTopology(folder)
}

async function apply(topology: Topology): Promise<Spec> {
  await collect(owner.topologies.apply(topology, false, 20_000))
  return owner.violins.find(topology.name).spec as Spec
}

async function applyAsFormer({ name, former }: Topology): Promise<Spec> {
  const spec = await apply({ name, ...(former ?? assert.fail('no former topology')) })
  // An earlier release does not remember the machines that it defines.
  await apply(oneLan(name, ['one']))
  await owner.changes.change(name, () => spec)
  return spec
}

async function restarted(topology: Topology, update = false): Promise<string[]> {
  const { steps } = await owner.topologies.plan(topology, update)
  return steps.flatMap(({ kind, name }) => (kind === 'restart' ? [name] : [])).toSorted()
}

test('the new rules of the import apply only to new and changed machines', async () => {
  const lab = await read({
    'lab.conf': 'a[0]=A\nr[0]=A\nr[1]=B\nb[0]=B\n',
    'a.startup': 'ip addr add 10.1.0.2/24 dev eth0\nip route add default via 10.1.0.1\n',
    'r.startup': 'ip addr add 10.1.0.1/24 dev eth0\n'
  })
  const before = await applyAsFormer(lab)
  assert.deepEqual(await apply(lab), before)
  assert.deepEqual(await restarted(lab, true), ['a', 'b', 'r'])

  const edited = await read({
    'lab.conf': 'a[0]=A\nr[0]=A\nr[1]=B\nb[0]=B\nc[0]=B\n',
    'r.startup': 'ip addr add 10.1.0.9/24 dev eth0\n'
  })
  assert.deepEqual(await restarted(edited), ['r'])
  const { entities } = await apply(edited)
  assert.deepEqual(
    Object.fromEntries(
      entities.map(({ name, nics, routes }) => [name, [nics.flatMap(({ ips }) => ips), routes]])
    ),
    {
      a: [['10.1.0.2/24'], [{ to: 'default', via: '10.1.0.1' }]],
      b: [before.entities.find(({ name }) => name === 'b')?.nics[0]?.ips, []],
      c: [[], []],
      r: [[], []]
    }
  )
  assert.deepEqual(await restarted(edited), [])
})

test('an unchanged lab gets no hubs, cables, aliases or larger MTU, which hosts of release 0.2.0 cannot run', async () => {
  const links = Array.from(
    { length: 17 },
    (_, nic) => `    - endpoints: [a:eth${nic + 2}, b:eth${nic + 2}]\n`
  )
  const labs = {
    hub: { 'lab.conf': 'a[0]=wire\nb[0]=wire\nc[0]=wire\n' },
    names: {
      'names.clab.yml':
        'name: names\ntopology:\n  nodes: { PC_1: { exec: [ip -6 route] }, b: {} }\n  links: [endpoints: [PC_1:eth1, b:eth1]]\n'
    },
    cables: {
      'cables.clab.yml': `name: cables
topology:
  nodes: { a: { kind: linux }, b: { kind: linux } }
  links:
    - { endpoints: [a:eth1, b:eth1], mtu: 9200 }
${links.join('')}`
    }
  }
  for (const [name, files] of Object.entries(labs)) {
    const lab = await read(files, name)
    const wires = lab.lans.filter((lan) => lan.name !== 'mgmt')
    assert.ok(
      wires.length > 0 && wires.every(({ cable, switching }) => cable === true || switching === 'hub')
    )
    const before = await applyAsFormer(lab)
    assert.equal(recordVersionOf(before).version, 1)
    assert.deepEqual(await apply(lab), before)
  }
})

test('an unchanged lab keeps the order of its machines', async () => {
  const names = Array.from({ length: 40 }, (_, index) => `d${index}`)
  const scripts = names.flatMap((name, index) =>
    index % 2 === 0 ? [[`${name}.startup`, `ip addr add 10.1.0.${index + 1}/24 dev eth0\n`]] : []
  )
  const conf = names.map((name) => `${name}[0]=wire\n`).join('')
  const lab = await read({ 'lab.conf': conf, ...Object.fromEntries(scripts) }, 'large')
  assert.equal(lab.entities[1]?.name, 'd2')
  const before = await applyAsFormer(lab)
  assert.deepEqual(await apply(lab), before)
})

test('an unchanged lab with `bridged` and a shutdown script stays as it is', async () => {
  const lab = await read(
    { 'lab.conf': 'a[0]=wire\na[bridged]=true\nb[0]=wire\n', 'a.shutdown': ':\n' },
    'bridged'
  )
  const before = await applyAsFormer(lab)
  assert.deepEqual(await apply(lab), before)
})

test('the jetway for the ports of such a lab keeps its address', async () => {
  const lab = await read({ 'lab.conf': 'a[0]=wire\na[bridged]=true\na[port]=127.0.0.1:48099:80\n' }, 'ports')
  const former = { name: lab.name, ...(lab.former ?? assert.fail('no former topology')) }
  const running = resolveTopology(former, nobody, null)
  const next = withInherited(lab, findInherited(lab, running.entities, new Map()), running)
  assert.deepEqual(resolveTopology(next, nobody, running), running)
})

test('a lab counts as another VIOLIN only if it has none of the former machines', async () => {
  await applyAsFormer(await read({ 'lab.conf': 'a[0]=A\n' }, 'clash'))
  const edited = await read({ 'a.startup': 'echo edited\n' }, 'clash')
  assert.deepEqual(await restarted(edited), ['a'])
  assert.equal((await owner.topologies.plan(edited)).replacesViolin, undefined)
  const other = await read({ 'lab.conf': 'b[0]=A\n' }, 'week2/clash')
  assert.equal((await owner.topologies.plan(other)).replacesViolin, true)
})

test('a lab keeps the reading of release 0.3.0 while that avoids a restart', async () => {
  const name = 'patterns'
  const service = {
    images: () => Promise.resolve([]),
    list: () => Promise.resolve([{ name }]),
    show: () => Promise.resolve({ entities: [] }),
    topology: () => Promise.resolve(topologyOfSpec(owner.violins.find(name).spec as Spec)),
    plan: ({ topology }: PlanRequest) => owner.topologies.plan(topology)
  } as unknown as Service
  const up = async (update = false): Promise<string[]> => {
    const { topology } = await readRequest(service, join(owner.dir, name), { update })
    const names = await restarted(topology, update)
    await apply(topology)
    return names
  }
  const conf = 'a[0]=wire\nb[0]=wire\n'
  await apply(await read({ 'lab.conf': conf, 'a.startup': 'sleep 9 & # wait\n' }, name))
  const { topology: lab } = await readRequest(service, join(owner.dir, name), {})
  // That release did not check a program before a comment.
  const entities = lab.entities.map((one) => ({
    ...one,
    run: one.run?.replace(/\n\ncommand -v .*/, '') ?? ''
  }))
  await apply({ ...lab, entities })
  assert.deepEqual(await up(), [])
  await read({ 'b.startup': 'echo edited\n' }, name)
  assert.deepEqual(await up(), ['b'])
  assert.deepEqual(await up(true), ['a'])
  assert.deepEqual(await up(), [])
})

test('a lab keeps the reading of release 0.3.0 if this host lacks the image for the new one', async () => {
  const imageOf = ({ entities }: Topology) => entities[0]?.image
  const readHere = () => readTopology(join(owner.dir, 'tools'), { images: () => Promise.resolve([]) })
  const files = { 'lab.conf': 'a[0]=wire\n', 'a.startup': 'if tcpdump -D; then true; fi\n' }
  assert.equal(imageOf(await read(files, 'tools')), 'router')
  assert.equal(imageOf(await readHere()), 'tiny')
  await read({ 'a.startup': 'tcpdump -D\n' }, 'tools')
  await assert.rejects(readHere, /image router, which this host does not have/)
})
