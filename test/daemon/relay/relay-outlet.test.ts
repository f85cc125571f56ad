import assert from 'node:assert/strict'
import { test } from 'node:test'
import { RelayOutlet } from '#daemon/relay/relay-outlet.ts'

test('what waits for a slow connection is at most half a second old', () => {
  let passedBytes = 0
  let unsentBytes = 0
  const outlet = new RelayOutlet(({ length }) => {
    passedBytes += length
    unsentBytes += length
  })
  const datagram = new Uint8Array(1_400)
  for (let nowMs = 0; nowMs < 3_000; nowMs++) {
    outlet.add(datagram, nowMs)
    outlet.flush()
  }
  while (unsentBytes > 0) {
    outlet.noteWritten(unsentBytes)
    unsentBytes = 0
    outlet.flush()
  }
  // The connection takes 256 KiB at first. The datagrams of the next 500 ms wait.
  const expectedBytes = 256 * 1024 + 500 * datagram.length
  assert.ok(Math.abs(passedBytes - expectedBytes) < 128 * 1024, `${passedBytes} bytes`)
})
