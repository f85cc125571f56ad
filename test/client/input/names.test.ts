import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Service } from '#api/contract.ts'
import { resolvePart } from '#client/input/names.ts'

function labOf(...names: string[]): Service {
  return {
    list: () => Promise.resolve([{ name: 'lab', id: 'id', mine: true }]),
    ownership: () => Promise.resolve({ name: 'lab', mine: true }),
    show: () => Promise.resolve({ entities: names.map((name) => ({ name })) })
  } as unknown as Service
}

test("a lab's own name of a node selects its machine", async () => {
  for (const text of ['lab/PC_1', 'PC_1', 'clab-lab-PC_1'])
    assert.deepEqual(await resolvePart(labOf('pc-1', 'pc-2'), text), { violin: 'lab', entity: 'pc-1' })
})

test('such a name selects no machine if two nodes were converted to it', async () => {
  const lab = labOf('pc-1', 'pc-1-2')
  for (const text of ['lab/PC_1', 'PC_1', 'clab-lab-PC_1'])
    await assert.rejects(resolvePart(lab, text), /PC_1 can mean several parts of lab/)
  assert.equal((await resolvePart(lab, 'lab/pc-1')).entity, 'pc-1')
})

test('a part without its VIOLIN never resolves to a text that accepts a pending role', async () => {
  const own = { name: 'shop', id: 'web', owner: 'ada', mine: true }
  const pending = { name: 'shop', id: 'db', owner: 'bob', mine: false, role: 'owner', isPending: true }
  const hostWith = (...rows: object[]): Service =>
    ({
      list: () => Promise.resolve(rows),
      show: ({ name }: { name: string }) => Promise.resolve({ entities: [{ name }] })
    }) as unknown as Service
  await assert.rejects(resolvePart(hostWith(own, pending), 'db'), /db is in shop@bob, .* pending/)
  assert.equal((await resolvePart(hostWith(pending), 'db')).violin, 'shop')
  assert.equal((await resolvePart(hostWith(own, { ...pending, isPending: false }), 'db')).violin, 'shop@bob')
})
