import assert from 'node:assert/strict'
import { createCipheriv } from 'node:crypto'
import { after, test } from 'node:test'
import * as fc from 'fast-check'
import { datagramHeaderBytes, datagramOverheadBytes, writeHeader } from '#frame/trunk/datagram.ts'
import { DatagramBatch, DatagramKey, maxBatchedDatagrams } from '#slice/forwarder/crypto/datagram-cipher.ts'
import { allocate, free } from '#syscalls/libc.ts'

const slotBytes = 2048
const memory = allocate((maxBatchedDatagrams + 1) * slotBytes)
const { address, bytes, view } = memory
const secrets = [1, 2].map((fill) => ({
  key: new Uint8Array(16).fill(fill),
  iv: new Uint8Array(12).fill(fill + 0xa0)
}))
const keys = secrets.map(({ key, iv }) => ({
  seal: new DatagramKey(key, iv, 'seal'),
  open: new DatagramKey(key, iv, 'open')
}))

after(() => {
  for (const { seal, open } of keys) for (const one of [seal, open]) one.close()
  free(memory)
})

/** What node:crypto makes of a datagram. */
function expected(datagram: Uint8Array, owner: number, counter: number): Buffer {
  const { key, iv } = secrets[owner] as (typeof secrets)[number]
  const nonce = Buffer.from(iv)
  nonce.writeUInt32BE((nonce.readUInt32BE(8) ^ counter) >>> 0, 8)
  const header = datagram.subarray(0, datagramHeaderBytes)
  const cipher = createCipheriv('aes-128-gcm', key, nonce)
  cipher.setAAD(header)
  const text = cipher.update(datagram.subarray(datagramHeaderBytes))
  return Buffer.concat([header, text, cipher.final(), cipher.getAuthTag()])
}

const datagram = fc.record({
  owner: fc.nat({ max: 1 }),
  counter: fc.nat({ max: 2 ** 32 - 1 }),
  text: fc.uint8Array({ maxLength: 1440, size: 'max' })
})

for (const isSingle of [false, true]) {
  const way = isSingle ? 'one by one' : 'in one call'
  const seal = new DatagramBatch('seal', isSingle)
  const open = new DatagramBatch('open', isSingle)

  test(`seals and opens ${way} like node:crypto, and rejects changed datagrams`, async () => {
    await fc.assert(
      fc.property(
        fc.array(datagram, { minLength: 1, maxLength: maxBatchedDatagrams, size: 'max' }),
        fc.nat(),
        (all, changed) => {
          const sealed = all.map(({ owner, counter, text }, index) => {
            const at = index * slotBytes
            writeHeader(view, at, 1, 0, 7, counter)
            bytes.set(text, at + datagramHeaderBytes)
            const plain = bytes.slice(at, at + datagramHeaderBytes + text.length)
            seal.add((keys[owner] as (typeof keys)[number]).seal, address + at, text.length, counter)
            return expected(plain, owner, counter)
          })
          seal.run()
          for (const [index, datagramBytes] of sealed.entries()) {
            const at = index * slotBytes
            assert.deepEqual(Buffer.from(bytes.subarray(at, at + datagramBytes.length)), datagramBytes)
          }
          const broken = changed % all.length
          const place = broken * slotBytes + (changed % (sealed[broken] as Buffer).length)
          bytes[place] = (bytes[place] as number) ^ 1
          for (const [index, { owner, counter, text }] of all.entries())
            open.add(
              (keys[owner] as (typeof keys)[number]).open,
              address + index * slotBytes,
              text.length,
              counter
            )
          open.run()
          for (const [index, { text }] of all.entries()) {
            const start = index * slotBytes + datagramHeaderBytes
            assert.equal(open.isAuthentic(index), index !== broken)
            if (index !== broken) assert.deepEqual(bytes.slice(start, start + text.length), text)
          }
        }
      ),
      { numRuns: 30 }
    )
  })
}

test('a full batch runs before the next datagram is added', () => {
  const seal = new DatagramBatch('seal')
  const { seal: key } = keys[0] as (typeof keys)[number]
  bytes.fill(0)
  for (let index = 0; index <= maxBatchedDatagrams; index++) seal.add(key, address + index * slotBytes, 8, 0)
  const tag = (index: number): number =>
    bytes
      .subarray(index * slotBytes, index * slotBytes + 8 + datagramOverheadBytes)
      .reduce((a, b) => a + b, 0)
  assert.notEqual(tag(maxBatchedDatagrams - 1), 0)
  assert.equal(tag(maxBatchedDatagrams), 0)
  seal.run()
  assert.notEqual(tag(maxBatchedDatagrams), 0)
})
