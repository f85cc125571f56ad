/** Tests sessions with a compromised remote host: invalid data ends the command with an error message. */
import assert from 'node:assert/strict'
import { Duplex, Writable } from 'node:stream'
import { test } from 'node:test'
import { ViolinError } from '#core/base/errors.ts'
import { encodeSessionFrame, sessionFrameType } from '#core/base/session.ts'
import { receiveOutput } from '#client/streams/session.ts'

function ending(...chunks: readonly Uint8Array[]): Promise<number> {
  const stream = new Duplex({ read() {}, write: (_chunk, _encoding, done) => done() })
  for (const chunk of chunks) stream.push(chunk)
  stream.push(null)
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() })
  return receiveOutput(stream, { output: nowhere, errors: nowhere })
}

const bytes = (text: string): Uint8Array => new TextEncoder().encode(text)

const broken: Record<string, readonly Uint8Array[]> = {
  'a frame of no known type': [Uint8Array.of(11, 0, 0, 0)],
  'a frame that is too long': [Uint8Array.of(sessionFrameType.stdout, 0xff, 0xff, 0xff)],
  'an end without a status': [encodeSessionFrame(sessionFrameType.exit, Uint8Array.of(0, 0))],
  'a failure that is no JSON': [encodeSessionFrame(sessionFrameType.failed, bytes('{"code":'))],
  'a failure without its lines': [
    encodeSessionFrame(sessionFrameType.failed, bytes('{"code":"refused","message":1}'))
  ],
  'nothing at all': []
}

for (const [what, chunks] of Object.entries(broken)) {
  test(`a session that ends with ${what} fails`, async () => {
    await assert.rejects(
      ending(...chunks),
      (error: unknown) => error instanceof ViolinError && error.code === 'nobody-reachable'
    )
  })
}

test('a session returns the exit status of the program', async () => {
  assert.equal(await ending(encodeSessionFrame(sessionFrameType.exit, Uint8Array.of(0, 0, 0, 7))), 7)
})
