/** An uncaught exception fails these tests, as it would end a daemon. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { StreamMessageEvent } from '@libp2p/interface'
import { multiaddrConnectionPair } from '@libp2p/utils'
import { yamux } from '@libp2p/yamux'
import { withoutLateFrames } from '#mesh/streams/late-frames.ts'

const muxers = withoutLateFrames(yamux({ enableKeepAlive: false })())

test('a connection that ends during its handshake fails only the writer of its first stream', async () => {
  const [connection] = multiaddrConnectionPair()
  connection.abort(new Error('the peer was revoked'))
  const stream = await muxers.createStreamMuxer(connection).createStream()
  await setImmediate()
  assert.throws(() => stream.send(Uint8Array.of(1)), { name: 'StreamStateError' })
})

test('a ping that arrives while its connection closes ends only that connection', async () => {
  const [connection] = multiaddrConnectionPair()
  const muxer = muxers.createStreamMuxer(connection)
  const ping = Uint8Array.of(0, 2, 0, 1, 0, 0, 0, 0, 0, 0, 0, 1)
  const closing = connection.close()
  connection.dispatchEvent(new StreamMessageEvent(ping))
  await closing
  await setImmediate()
  assert.equal(muxer.status, 'closed')
})
