import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { DropCounters, dropReason } from '#frame/drops.ts'
import { Fabric } from '#frame/fabric.ts'
import type { LinkImpairment } from '#frame/links/settings.ts'
import { TestLink } from './links/link.ts'

const high = 0x0200

function frame(target: number, source: number): Uint8Array {
  const bytes = new Uint8Array(64)
  const view = new DataView(bytes.buffer)
  view.setUint16(0, high)
  view.setUint32(2, target)
  view.setUint16(6, high)
  view.setUint32(8, source)
  return bytes
}

test('docs/reference/drops.md explains every reason, in order', () => {
  const page = readFileSync(new URL('../../docs/reference/drops.md', import.meta.url), 'utf8')
  const section = page.slice(page.indexOf('## Counters'))
  const explained = Array.from(section.matchAll(/^\| `([a-z-]+)` \|/gm), ([, reason]) => reason)
  assert.deepEqual(explained, Object.keys(dropReason))
})

test('a vLAN without a vSwitch counts the frames that leave the host', () => {
  const drops = new DropCounters()
  const fabric = new Fabric(drops)
  fabric.addPort(1, high, 1)
  fabric.addPort(2, high, 2)
  assert.equal(fabric.fromPort(frame(2, 1), 0, 1, 0), 1)
  assert.deepEqual(drops.report(), [])
  fabric.fromPort(frame(99, 1), 0, 1, 0)
  assert.deepEqual(drops.report(), [{ reason: 'no-vswitch', frames: 1 }])
})

test('a vSwitch counts the frames for an unknown machine', () => {
  const drops = new DropCounters()
  const fabric = new Fabric(drops)
  fabric.addPort(1, high, 1)
  fabric.setActive([])
  assert.equal(fabric.fromPort(frame(99, 1), 0, 1, 0), 0)
  fabric.setActive([{ trunk: 4, tag: 10 }])
  assert.equal(fabric.fromPort(frame(99, 1), 0, 1, 0), 1)
  assert.deepEqual(drops.report(), [{ reason: 'no-receiver', frames: 1 }])
})

test('a link counts its dropped frames by setting', () => {
  const lose = (impairment: Partial<LinkImpairment>, frames: number): unknown => {
    const link = new TestLink(impairment)
    link.stream(frames, 0)
    return link.drops.report()
  }
  assert.deepEqual(lose({ down: true }, 3), [{ reason: 'link-down', frames: 3 }])
  assert.deepEqual(lose({ loss: 1 }, 2), [{ reason: 'link-loss', frames: 2 }])
  // One frame is under transmission, two wait.
  assert.deepEqual(lose({ rateBps: 1_000, queueFrames: 2 }, 5), [{ reason: 'link-queue', frames: 2 }])
})
