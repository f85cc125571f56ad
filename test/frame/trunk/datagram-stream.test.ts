import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DatagramSplitter } from '#frame/trunk/datagram-stream.ts'
import { maxDatagramBytes } from '#frame/trunk/datagram.ts'

test('finds the datagrams however the stream is cut', async () => {
  const datagram = fc.uint8Array({ maxLength: 60, size: 'max' })
  await fc.assert(
    fc.property(
      fc.array(datagram),
      fc.iterator(fc.integer({ min: 1, max: 50 }), { minLength: Infinity }),
      (datagrams, cuts) => {
        const bytes = datagrams.flatMap((one) => [one.length >> 8, one.length & 0xff, ...one])
        const found: Uint8Array[] = []
        const splitter = new DatagramSplitter()
        while (bytes.length > 0) {
          const chunk = Uint8Array.from(bytes.splice(0, cuts.next().value))
          assert.ok(splitter.push(chunk, (all, at, length) => found.push(all.slice(at, at + length))))
        }
        assert.deepEqual(found, datagrams)
      }
    )
  )
})

test('reports a length that no datagram has', () => {
  const length = maxDatagramBytes + 1
  const none = (): void => assert.fail('there is no datagram')
  assert.equal(new DatagramSplitter().push(Uint8Array.of(length >> 8, length & 0xff), none), false)
})
