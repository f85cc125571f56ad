import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { minUpdateBytes, withFewWindowUpdates } from '#mesh/streams/window-updates.ts'

/** Length of a frame of yamux without data. */
const headerBytes = 12

/** Sends messages on one stream, each after the arrival of the former. Returns the number of frames that came back. */
async function framesInReturn(count: number, bytes: number): Promise<number> {
  const [outbound, inbound] = multiaddrConnectionPair({ delay: 0 })
  const muxers = withFewWindowUpdates(yamux({ enableKeepAlive: false })())
  const sender = muxers.createStreamMuxer(outbound)
  const receiver = muxers.createStreamMuxer(inbound)
  let returnedBytes = 0
  outbound.addEventListener('message', ({ data }) => (returnedBytes += data.byteLength))
  const opened = once(receiver, 'stream')
  const stream = await sender.createStream()
  const [{ detail: accepted }] = await opened
  for (let i = 0; i < count; i++) {
    const arrived = once(accepted, 'message')
    stream.send(new Uint8Array(bytes))
    await arrived
  }
  for (const connection of [outbound, inbound]) connection.abort(new Error('the test has ended'))
  return returnedBytes / headerBytes
}

test('small messages get no window update, after the one that accepts their stream', async () => {
  assert.equal(await framesInReturn(100, 100), 1)
})

test('small messages continue beyond the first window, with one update for many', async () => {
  const count = 600
  const bytes = 1_024
  assert.equal(await framesInReturn(count, bytes), 1 + Math.floor((count * bytes) / minUpdateBytes))
})
