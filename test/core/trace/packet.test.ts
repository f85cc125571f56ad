import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodeFrame } from '#core/trace/packet.ts'
import { frames, handshakes, mark } from './frames.ts'

for (const [name, [frame, fields]] of Object.entries({ ...frames, ...handshakes }))
  test(`${fields === null ? 'ignores' : 'decodes'} ${name}`, () => {
    const decoded = decodeFrame(Buffer.from(frame, 'hex'), name in handshakes ? 'tcp' : mark)
    if (fields === null) assert.equal(decoded, null)
    else assert.partialDeepStrictEqual(decoded, fields)
  })
