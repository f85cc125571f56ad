import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { test } from 'node:test'
import { Writable } from 'node:stream'
import { buffer, text as readText } from 'node:stream/consumers'
import { setTimeout } from 'node:timers/promises'
import { ViolinError } from '#core/base/errors.ts'
import { bytes, join, node, timeoutSignal, text } from './nodes.ts'
import type { Duplex } from 'node:stream'
import { maxAnswerBytes } from '#mesh/bounds.ts'

const code = (expected: string) => (error: unknown) => error instanceof ViolinError && error.code === expected
const digest = (data: Uint8Array): string => createHash('sha256').update(data).digest('hex')

test('a stream carries megabytes in both directions, in order, with independent ends', async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.serveStream('echo', (stream) => stream.pipe(stream))
  await join(a, b)
  const stream = await a.mesh.openStream(b.id, 'echo', timeoutSignal())
  const sent = randomBytes(8 * 1024 * 1024)
  const back = buffer(stream)
  stream.end(sent)
  assert.equal(digest(await back), digest(sent))
})

test('a half-closed stream still receives the answer', async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.serveStream('count', (stream, from) => {
    const input = stream.iterator({ destroyOnReturn: false })
    void readText(input).then((output) => stream.end(`${from} said ${output.length}`))
  })
  await join(a, b)
  const stream = await a.mesh.openStream(b.id, 'count', timeoutSignal())
  stream.end('abc')
  assert.equal(await readText(stream), `${a.id} said 3`)
})

test('a writer waits while the other end does not read', async () => {
  await using a = await node('a')
  await using b = await node('b')
  const { promise, resolve } = Promise.withResolvers<Duplex>()
  b.mesh.serveStream('sink', resolve)
  await join(a, b)
  const stream = await a.mesh.openStream(b.id, 'sink', timeoutSignal())
  const chunk = new Uint8Array(64 * 1024)
  let written = 0
  // Far more than all windows and buffers in between hold.
  while (stream.write(chunk) && written < 256 * chunk.byteLength) written += chunk.byteLength
  assert.ok(written < 64 * chunk.byteLength, `${written} bytes went nowhere`)
  const reader = await promise
  reader.resume()
  await once(stream, 'drain', { signal: timeoutSignal() })
  stream.destroy()
  await assert.rejects(once(reader, 'end', { signal: timeoutSignal() }), { name: 'StreamResetError' })
})

test('writes that wait for a slow reader end with the connection', async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.serveStream('sink', () => undefined)
  await join(a, b)
  const stream = await a.mesh.openStream(b.id, 'sink', timeoutSignal())
  stream.on('error', () => undefined)
  let waiting = 0
  for (; waiting < 64; waiting++) stream.write(new Uint8Array(64 * 1024), () => waiting--)
  await setTimeout(300)
  assert.ok(waiting > 0)
  const closed = new Promise((resolve) => stream.once('close', resolve))
  await b.mesh.close()
  await closed
  await setTimeout(100)
  assert.equal(waiting, 0)
})

test('destroying a stream ends it on the other side and affects nothing else', async () => {
  await using a = await node('a')
  await using b = await node('b')
  const { promise, resolve } = Promise.withResolvers<Duplex>()
  b.mesh.serveStream('sink', resolve)
  b.mesh.serve('echo', { maxRequestBytes: 10 }, async (body) => body)
  await join(a, b)
  const stream = await a.mesh.openStream(b.id, 'sink', timeoutSignal())
  stream.write('x')
  const other = await promise
  stream.destroy()
  await assert.rejects(once(other, 'end', { signal: timeoutSignal() }), /reset/)
  assert.equal(text(await a.mesh.request(b.id, 'echo', bytes('x'), timeoutSignal())), 'x')
})

test("reports an unknown protocol as refused and a time-out as timeout, and keeps an abort's reason", async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.serve('slow', { maxRequestBytes: 10 }, async (_body, _from, signal) => {
    await once(signal, 'abort')
    throw signal.reason
  })
  await join(a, b)
  await assert.rejects(a.mesh.openStream(b.id, 'nothing', timeoutSignal()), code('refused'))
  await assert.rejects(a.mesh.request(b.id, 'nothing', bytes(''), timeoutSignal()), code('refused'))
  await assert.rejects(a.mesh.request(b.id, 'slow', bytes(''), AbortSignal.timeout(50)), code('timeout'))
  const reason = new Error('enough')
  const control = new AbortController()
  const requests = a.mesh.request(b.id, 'slow', bytes(''), control.signal)
  control.abort(reason)
  await assert.rejects(requests, reason)
})

test('rejects requests and answers above their limits', async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.serve('small', { maxRequestBytes: 10 }, async () => new Uint8Array(maxAnswerBytes + 1024))
  await join(a, b)
  await assert.rejects(
    a.mesh.request(b.id, 'small', new Uint8Array(100_000), timeoutSignal()),
    code('refused')
  )
  await assert.rejects(a.mesh.request(b.id, 'small', new Uint8Array(10), timeoutSignal()), code('too-large'))
})

test('answers a hundred concurrent requests, each with its own answer', async () => {
  await using a = await node('a')
  await using b = await node('b')
  b.mesh.serve('echo', { maxRequestBytes: 100 }, async (body) => body)
  await join(a, b)
  const requests = Array.from({ length: 100 }, async (_, i) =>
    text(await a.mesh.request(b.id, 'echo', bytes(String(i)), timeoutSignal()))
  )
  assert.deepEqual(
    await Promise.all(requests),
    Array.from({ length: 100 }, (_, i) => String(i))
  )
})

test('a slow reader receives every byte of a fast writer, without a reset', async () => {
  await using a = await node('a')
  await using b = await node('b')
  const { promise, resolve } = Promise.withResolvers<Buffer>()
  b.mesh.serveStream('slow', (stream) => {
    const parts: Buffer[] = []
    // Processes each chunk in its own event-loop turn, while others arrive.
    const slow = new Writable({
      highWaterMark: 1024,
      write(chunk: Buffer, _encoding, taken) {
        parts.push(chunk)
        setImmediate(taken)
      },
      final(done) {
        resolve(Buffer.concat(parts))
        done()
      }
    })
    stream.pipe(slow)
  })
  await join(a, b)
  const stream = await a.mesh.openStream(b.id, 'slow', timeoutSignal())
  const sent = randomBytes(32 * 1024 * 1024)
  stream.end(sent)
  assert.equal(digest(await promise), digest(sent))
})
