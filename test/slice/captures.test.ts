import assert from 'node:assert/strict'
import { duplexPair } from 'node:stream'
import { test } from 'node:test'
import type { LanKey, Mac } from '#core/base/ids.ts'
import { SessionDecoder, sessionFrameType } from '#core/base/session.ts'
import { CaptureWriter } from '#frame/capture-ring.ts'
import { maxFrameBytes } from '#frame/ethernet.ts'
import { parseBlocks } from '#frame/pcapng.ts'
import { Captures } from '#slice/captures.ts'
import type { SliceSpec } from '#slice/contract.ts'

const enhancedPacketBlock = 6

test('captures frames of any length and truncates the longest', { timeout: 20_000 }, async () => {
  const lengths = [60, 65_492, 65_493, maxFrameBytes, 60]
  const captures = new Captures({
    source: {
      applied: () => Promise.resolve(),
      capture: (_what, memory, events) => {
        const writer = new CaptureWriter(memory)
        setImmediate(() => {
          for (const length of lengths)
            writer.put(0, 1, { seconds: 0, nanoseconds: 0 }, new Uint8Array(length).fill(7), 0, length)
          events.available()
          events.ended()
        })
        return { end: () => undefined }
      }
    },
    lanKey: () => 1 as LanKey,
    macOf: () => '02:00:00:00:00:01' as Mac,
    spec: () => ({ entities: [{ name: 'a', nics: [{ name: 'eth0', lan: 'lan1' }] }] }) as unknown as SliceSpec
  })
  const [slice, caller] = duplexPair()
  captures.open({ violin: 'v', host: 'h', capture: { entity: 'a', nic: 'eth0' } })(slice)
  const decoder = new SessionDecoder()
  const frames: (readonly [captured: number, whole: number])[] = []
  for await (const chunk of caller)
    for (const { type, payload } of decoder.push(chunk as Uint8Array)) {
      if (type !== sessionFrameType.stdout) continue
      for (const block of parseBlocks(payload)) {
        const view = new DataView(block.bytes.buffer, block.bytes.byteOffset)
        if (block.type === enhancedPacketBlock)
          frames.push([view.getUint32(20, true), view.getUint32(24, true)])
      }
    }
  assert.deepEqual(
    frames,
    lengths.map((length) => [Math.min(length, 65_492), length])
  )
})
