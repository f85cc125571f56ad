import assert from 'node:assert/strict'
import { once } from 'node:events'
import { test } from 'node:test'
import { streamPair } from '@libp2p/utils'
import { pipeableStream } from '#mesh/streams/pipeable-stream.ts'
import { bytes, timeoutSignal, text } from '../nodes.ts'
import type { PipeableStream } from '#mesh/streams/pipeable-stream.ts'

async function all({ source }: PipeableStream): Promise<string> {
  let output = ''
  for await (const chunk of source) output += text(chunk.subarray())
  return output
}

test('reads data and an end that arrived before the stream was taken over', async () => {
  const [near, far] = await streamPair()
  const ended = once(far as unknown as EventTarget, 'remoteCloseWrite', { signal: timeoutSignal() })
  near.send(bytes('hello'))
  await near.close()
  await ended
  assert.equal(await all(pipeableStream(far, 100)), 'hello')
})

test('a stream that ended without data yields nothing', async () => {
  const [near, far] = await streamPair()
  const ended = once(far as unknown as EventTarget, 'end', { signal: timeoutSignal() })
  await near.close()
  await ended
  assert.equal(await all(pipeableStream(far, 100)), '')
})

test('each side sends and ends independently', async () => {
  const [near, far] = await streamPair()
  const a = pipeableStream(near, 100)
  const b = pipeableStream(far, 100)
  await a.sink([bytes('ask'), bytes('ed')])
  assert.equal(await all(b), 'asked')
  await b.sink([bytes('answered')])
  assert.equal(await all(a), 'answered')
})

test('reading a broken stream throws, and a closed one is rejected', async () => {
  const [near, far] = await streamPair()
  const messages = pipeableStream(far, 100)
  near.abort(new Error('enough'))
  await assert.rejects(all(messages), /reset/)
  assert.throws(() => pipeableStream(far, 100), /the stream was reset/)
})

test('aborts a stream that sends more than one message of the maximum size', async () => {
  const [near, far] = await streamPair()
  const messages = pipeableStream(far, 100)
  near.send(new Uint8Array(200))
  await assert.rejects(all(messages), /more than 106 bytes/)
  assert.equal(far.status, 'aborted')
})
