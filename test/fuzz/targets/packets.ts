/** The decoder of captured frames, whose bytes guests choose. */
import assert from 'node:assert/strict'
import { decodePacket, maxSummaryLength } from '#packet/decode.ts'
import { assertCovered, samples } from '../../packet/frames.ts'
import type { Target } from '../target.ts'

export const packets: Target = {
  name: 'captured frames',
  enters: ['packet/decode.ts decodePacket', 'packet/decode.ts decodeHeaders'],
  form: 'bytes',
  samples: samples.map(({ frame }) => frame),
  maxBytes: 2048,
  weight: 8,
  decode(bytes) {
    const { source, destination, protocol, summary } = decodePacket(bytes)
    assert.ok(summary.length <= maxSummaryLength)
    assert.match(source + destination + protocol + summary, /^[ -~→…]+$/)
    assertCovered(bytes)
    return !summary.includes('malformed')
  }
}
