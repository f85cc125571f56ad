/** What `apply` keeps of a lab that release 0.2.0 imported. */
import assert from 'node:assert/strict'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, test } from 'node:test'
import { readTopology } from '#cli/input/topology-file.ts'
import type { Spec, Topology } from '#core/spec/spec.ts'
import { collect, meshOf, oneLan, type TestHost } from './hosts.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const [owner] = (await meshOf(['one'], stack)) as [TestHost]
const folder = join(owner.dir, 'old')

function read(files: Readonly<Record<string, string>>): Promise<Topology> {
  mkdirSync(folder, { recursive: true })
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
  return readTopology(folder)
}

async function apply(topology: Topology): Promise<Spec> {
  await collect(owner.changes.apply(topology, false, 20_000))
  return owner.violins.find('old').spec as Spec
}

async function restarted(topology: Topology, update = false): Promise<string[]> {
  const { steps } = await owner.changes.plan(topology, update)
  return steps.flatMap(({ kind, name }) => (kind === 'restart' ? [name] : [])).toSorted()
}

test('the new rules of the import apply only to new and changed machines', async () => {
  const lab = await read({
    'lab.conf': 'a[0]=A\nr[0]=A\nr[1]=B\nb[0]=B\n',
    'a.startup': 'ip addr add 10.1.0.2/24 dev eth0\nip route add default via 10.1.0.1\n',
    'r.startup': 'ip addr add 10.1.0.1/24 dev eth0\n'
  })
  const before = await apply({ name: 'old', ...(lab.former ?? assert.fail('no former topology')) })
  // An earlier release does not remember the machines that it defines.
  await apply(oneLan('old', ['one']))
  await owner.changes.change('old', () => before)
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
