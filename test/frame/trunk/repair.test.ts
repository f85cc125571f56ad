import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import {
  maxBlockDatagrams,
  maxRepairs,
  RepairDecoder,
  RepairEncoder,
  repairExtraBytes
} from '#frame/trunk/repair.ts'

const maxBytes = 200
const memory = new Uint8Array(4 * maxBytes)
const view = new DataView(memory.buffer)

/** Returns the plaintext of a datagram with a sequence number. */
function datagram(seq: number, body: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(4 + body.length)
  new DataView(bytes.buffer).setUint32(0, seq)
  bytes.set(body, 4)
  return bytes
}

function place(bytes: Uint8Array): number {
  memory.set(bytes, maxBytes)
  return maxBytes
}

test('lost datagrams of a block are computed from as many repairs, whichever are lost', async () => {
  const body = fc.uint8Array({ minLength: 1, maxLength: maxBytes - repairExtraBytes - 4, size: 'max' })
  const blocks = fc.record({
    first: fc.oneof(fc.nat(1_000), fc.constant(2 ** 32 - 3)),
    bodies: fc.array(body, { minLength: 1, maxLength: maxBlockDatagrams, size: 'max' }),
    order: fc.array(fc.nat(), {
      minLength: maxBlockDatagrams + maxRepairs,
      maxLength: maxBlockDatagrams + maxRepairs
    })
  })
  await fc.assert(
    fc.property(blocks, ({ first, bodies, order }) => {
      const encoder = new RepairEncoder(memory, view, maxBytes)
      const decoder = new RepairDecoder(memory, view, maxBytes)
      const sent = bodies.map((bytes, i) => datagram((first + i) >>> 0, bytes))
      for (const bytes of sent) encoder.add(place(bytes), bytes.length)
      const repairs = Array.from({ length: maxRepairs }, (_, index) => {
        const length = encoder.write(index, 0)
        return memory.slice(0, length)
      })
      // The first ones in a random order arrive: as many as were in the block.
      const all = [...sent, ...repairs].map((bytes, i) => ({ bytes, i, rank: order[i] as number }))
      const arrived = all.toSorted((a, b) => a.rank - b.rank || a.i - b.i).slice(0, sent.length)
      const known = new Map<number, Uint8Array>()
      for (const { bytes, i } of arrived.toSorted((a, b) => a.i - b.i)) {
        const at = place(bytes)
        if (i < sent.length) {
          decoder.keep(at, bytes.length)
          known.set(i, bytes)
        } else
          decoder.repair(at, bytes.length, (length) => {
            known.set((view.getUint32(at) - first) >>> 0, memory.slice(at, at + length))
          })
      }
      assert.deepEqual(
        sent.map((_, i) => known.get(i)),
        sent
      )
    }),
    { numRuns: 300 }
  )
})

test('repairs with any content are ignored or give datagrams within the limit', async () => {
  const decoder = new RepairDecoder(memory, view, maxBytes)
  await fc.assert(
    fc.property(
      fc.uint8Array({ maxLength: maxBytes + 20, size: 'max' }),
      fc.nat(maxBlockDatagrams + 1),
      (bytes, count) => {
        const at = place(bytes)
        memory[at + 4] = count
        decoder.repair(at, bytes.length, (length) => assert.ok(length > 4 && length <= maxBytes))
      }
    ),
    { numRuns: 2_000 }
  )
})

test('a cleared encoder starts a block without traces of the former one', () => {
  const encoder = new RepairEncoder(memory, view, maxBytes)
  const long = datagram(7, new Uint8Array(90).fill(7))
  const short = datagram(8, Uint8Array.of(8))
  encoder.add(place(long), long.length)
  encoder.clear()
  encoder.add(place(short), short.length)
  const length = encoder.write(0, 0)
  assert.equal(length, short.length + repairExtraBytes)
  const at = place(memory.slice(0, length))
  const decoder = new RepairDecoder(memory, view, maxBytes)
  let found: Uint8Array | null = null
  decoder.repair(at, length, (bytes) => (found = memory.slice(at, at + bytes)))
  assert.deepEqual(found, short)
})

test('a datagram or repair that 1,000 others overtake delivers nothing twice', () => {
  const encoder = new RepairEncoder(memory, view, maxBytes)
  const decoder = new RepairDecoder(memory, view, maxBytes)
  const late = datagram(0, Uint8Array.of(7))
  encoder.add(place(late), late.length)
  const [first, second] = [0, 1].map((index) => memory.slice(0, encoder.write(index, 0))) as [
    Uint8Array,
    Uint8Array
  ]
  let computed = 0
  decoder.repair(place(first), first.length, () => computed++)
  for (let seq = 1; seq <= 1_000; seq++) assert.ok(decoder.keep(place(datagram(seq, Uint8Array.of(1))), 5))
  decoder.repair(place(second), second.length, () => computed++)
  assert.equal(computed, 1)
  assert.equal(decoder.keep(place(late), late.length), false)
})
