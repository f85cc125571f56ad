/** Sample frames, each with its expected line. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { captureDirection, frameBlockBytes, writeFrameBlock } from '#frame/pcapng.ts'
import { decodeHeaders } from '#packet/decode.ts'

export const samples = readFileSync(new URL('frames.txt', import.meta.url), 'utf8')
  .split('\n\n')
  .slice(1)
  .map((paragraph) => {
    const [line = '', ...digits] = paragraph.split('\n')
    return { line, frame: Buffer.from(digits.join(''), 'hex') }
  })

/** Returns a copy of the first frame whose line contains the text. */
export function frameWith(text: string): Buffer {
  const sample = samples.find(({ line }) => line.includes(text))
  if (sample === undefined) throw new RangeError(`no sample with ${text}`)
  return Buffer.from(sample.frame)
}

/** Returns the pcapng block of a frame on the first interface. */
export function blockOf(frame: Uint8Array, atUs: number): Uint8Array {
  const block = new Uint8Array(frameBlockBytes(frame.length))
  const stamp = { seconds: Math.floor(atUs / 1e6), nanoseconds: (atUs % 1e6) * 1_000 }
  writeFrameBlock(block, 0, 0, stamp, captureDirection.outbound, frame)
  return block
}

/** Asserts that the fields of a frame are printable, and cover its bytes and no others. */
export function assertCovered(frame: Uint8Array): void {
  let at = 0
  for (const { name, value, start, end } of decodeHeaders(frame).flatMap(({ fields }) => fields)) {
    assert.ok(start <= at && start < end, name)
    assert.match(value, /^[ -~…]{0,400}$/)
    at = Math.max(at, end)
  }
  assert.equal(at, frame.length)
}
