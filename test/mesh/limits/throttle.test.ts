/**
 * Rate limits for reading streams, tested with real libp2p streams and their flow control.
 */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { noise } from '@libp2p/noise'
import { tcp } from '@libp2p/tcp'
import { yamux } from '@libp2p/yamux'
import { createLibp2p, type Libp2p } from 'libp2p'
import { TokenBucket, TokenBuckets } from '#mesh/limits/token-bucket.ts'
import { throttledRegistrar } from '#mesh/limits/throttle.ts'
import type { Stream } from '@libp2p/interface'
import type { Registrar } from '@libp2p/interface-internal'

const kib = 1024
const windowBytes = 256 * kib
const burstBytes = 1024 * kib
const bytesPerSecond = 2048 * kib

function plain(): Promise<Libp2p> {
  return createLibp2p({
    addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
    transports: [tcp()],
    connectionEncrypters: [noise()],
    streamMuxers: [yamux({ streamOptions: { maxStreamWindowSize: windowBytes } })],
    connectionGater: { denyDialMultiaddr: () => false },
    connectionMonitor: { enabled: false }
  })
}

/**
 * Connects a writer to a reader with that rate; returns the bytes read and the bytes that the rate allowed.
 */
async function taken(
  send: (open: () => Promise<Stream>) => Promise<void>,
  wanted: number
): Promise<{ readonly bytes: number; readonly share: number }> {
  await using ends = new AsyncDisposableStack()
  const [reader, writer] = await Promise.all([plain(), plain()])
  for (const one of [reader, writer]) ends.defer(async () => one.stop())
  let bytes = 0
  const all = Promise.withResolvers<void>()
  let began = 0
  const registrar = { handle: reader.handle.bind(reader) } as unknown as Registrar
  await throttledRegistrar(registrar, new TokenBuckets(burstBytes, bytesPerSecond, 8)).handle(
    '/test/1',
    (stream) => {
      began ||= performance.now()
      stream.addEventListener('message', ({ data }) => {
        bytes += data.byteLength
        if (bytes >= wanted) all.resolve()
      })
    }
  )
  const connection = await writer.dial(reader.getMultiaddrs())
  await Promise.all([send(() => connection.newStream('/test/1')), all.promise])
  return { bytes, share: burstBytes + (bytesPerSecond * (performance.now() - began)) / 1000 }
}

test('delays a stream above its rate and loses nothing', async () => {
  const wanted = 4 * burstBytes
  const { bytes, share } = await taken(async (open) => {
    const stream = await open()
    for (let sent = 0; sent < wanted; sent += 64 * kib)
      if (!stream.send(new Uint8Array(64 * kib))) await stream.onDrain()
    await stream.close()
  }, wanted)
  assert.equal(bytes, wanted)
  // The last chunk may overdraw the rate.
  assert.ok(bytes <= share + windowBytes, `${bytes} of ${share}`)
})

test('the streams of one peer share its rate', async () => {
  const wanted = 4 * burstBytes
  const { bytes, share } = await taken(async (open) => {
    for (let sent = 0; sent < wanted; sent += 128 * kib) {
      const stream = await open()
      stream.send(new Uint8Array(128 * kib))
    }
  }, wanted)
  assert.ok(bytes <= share + windowBytes, `${bytes} of ${share}`)
})

test('an overdraft must be refilled first, and each peer has its own bucket', () => {
  const rate = new TokenBucket(100, 10)
  assert.deepEqual(
    [rate.overdraw(100, 0), rate.overdraw(5, 0), rate.overdraw(0, 250), rate.overdraw(0, 500)],
    [0, 500, 250, 0]
  )
  assert.equal(rate.take(500), false)
  assert.equal(rate.take(600), true)
  const rates = new TokenBuckets(1, 1, 2)
  assert.deepEqual(
    ['a', 'a', 'b', 'c', 'a'].map((peer) => rates.get(peer).take(0)),
    [true, false, true, true, true]
  )
})
