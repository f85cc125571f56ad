import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { DropCounters } from '#frame/drops.ts'
import { Fabric } from '#frame/fabric.ts'

const high = 0x0200
const broadcast = [0xffff, 0xffffffff] as const

/** An Ethernet header, and where the fabric sends it: ports as `p1`, trunks as `t1/tag`. */
function frame(target: readonly [number, number], source: readonly [number, number]): Uint8Array {
  const bytes = new Uint8Array(64)
  const view = new DataView(bytes.buffer)
  view.setUint16(0, target[0])
  view.setUint32(2, target[1])
  view.setUint16(6, source[0])
  view.setUint32(8, source[1])
  return bytes
}

function targets(fabric: Fabric, count: number): string[] {
  return Array.from({ length: count }, (_, i) => {
    const index = fabric.targets[i] as number
    return index >= 0 ? `p${index}` : `t${~index}/${fabric.targetTags[i]}`
  })
}

function fromPort(fabric: Fabric, port: number, target: readonly [number, number], source: number): string[] {
  return targets(fabric, fabric.fromPort(frame(target, [high, source]), 0, port, 0))
}

function fromTrunk(
  fabric: Fabric,
  trunk: number,
  target: readonly [number, number],
  source: number,
  up = false
): string[] {
  return targets(fabric, fabric.fromTrunk(frame(target, [high, source]), 0, trunk, 0, up))
}

function withPorts(drops = new DropCounters()): Fabric {
  const fabric = new Fabric(drops, 256)
  fabric.addPort(1, high, 1)
  fabric.addPort(2, high, 2)
  return fabric
}

test('an edge without an uplink switches between its own ports', () => {
  const fabric = withPorts()
  assert.deepEqual(fromPort(fabric, 1, broadcast, 1), ['p2'])
  assert.deepEqual(fromPort(fabric, 1, [high, 2], 1), ['p2'])
  assert.deepEqual(fromPort(fabric, 1, [high, 1], 1), [])
})

test('an edge floods to its other ports and its uplink', () => {
  const fabric = withPorts()
  fabric.setEdge({ trunk: 7, tag: 4 })
  assert.deepEqual(fromPort(fabric, 1, broadcast, 1), ['p2', 't7/4'])
  assert.deepEqual(fromTrunk(fabric, 7, broadcast, 50), ['p1', 'p2'])
  assert.deepEqual(fromPort(fabric, 2, [high, 50], 2), ['t7/4'])
})

test('an edge forwards no frame between trunks', () => {
  const fabric = withPorts()
  fabric.setEdge({ trunk: 7, tag: 4 })
  fromTrunk(fabric, 7, broadcast, 50)
  assert.deepEqual(fromTrunk(fabric, 8, [high, 50], 60), [])
  assert.deepEqual(fromTrunk(fabric, 8, broadcast, 60), ['p1', 'p2'])
})

test('the active vSwitch learns, and floods to all ports and downlinks but the source', () => {
  const fabric = withPorts()
  fabric.setActive([
    { trunk: 3, tag: 10 },
    { trunk: 4, tag: 11 }
  ])
  assert.deepEqual(fromPort(fabric, 1, broadcast, 1), ['p2', 't3/10', 't4/11'])
  assert.deepEqual(fromTrunk(fabric, 3, broadcast, 30, true), ['p1', 'p2', 't4/11'])
  assert.deepEqual(fromTrunk(fabric, 4, [high, 30], 40, true), ['t3/10'])
  assert.deepEqual(fromTrunk(fabric, 3, [high, 30], 31, true), [])
  assert.deepEqual(fromPort(fabric, 1, [high, 40], 1), ['t4/11'])
})

test('a vSwitch sends frames of another vSwitch to its ports only and does not learn from them', () => {
  const fabric = withPorts()
  fabric.setActive([
    { trunk: 3, tag: 10 },
    { trunk: 4, tag: 11 }
  ])
  assert.deepEqual(fromTrunk(fabric, 3, broadcast, 40, true), ['p1', 'p2', 't4/11'])
  assert.deepEqual(fromTrunk(fabric, 4, broadcast, 40), ['p1', 'p2'])
  assert.deepEqual(fromTrunk(fabric, 4, [high, 40], 50, true), ['t3/10'])
})

test('forwards reserved multicast', () => {
  const fabric = withPorts()
  fabric.setActive([{ trunk: 3, tag: 10 }])
  assert.deepEqual(fromPort(fabric, 1, [0x0180, 0xc2000000], 1), ['p2', 't3/10'])
  assert.deepEqual(fromPort(fabric, 1, [0x0100, 0x5e000005], 1), ['p2', 't3/10'])
})

test('an edge that becomes the vSwitch forgets the MACs behind its uplink', () => {
  const fabric = withPorts()
  fabric.setEdge({ trunk: 3, tag: 10 })
  fromTrunk(fabric, 3, broadcast, 40)
  fabric.setActive([
    { trunk: 3, tag: 12 },
    { trunk: 4, tag: 14 }
  ])
  assert.deepEqual(fromPort(fabric, 1, [high, 40], 1), ['p2', 't3/12', 't4/14'])
  fabric.setRemoteMacs(4, [{ high, low: 40 }], 0)
  assert.deepEqual(fromPort(fabric, 1, [high, 40], 1), ['t4/14'])
})

test('during a handover, edges are still switched and local frames go to the new vSwitch', () => {
  const fabric = withPorts()
  fabric.setHandover([{ trunk: 3, tag: 10 }], { trunk: 5, tag: 20 })
  assert.deepEqual(fromTrunk(fabric, 3, [high, 99], 30, true), ['p1', 'p2'])
  assert.deepEqual(fromTrunk(fabric, 6, [high, 30], 60, true), ['t3/10'])
  assert.deepEqual(fromTrunk(fabric, 5, broadcast, 50), ['p1', 'p2'])
  assert.deepEqual(fromPort(fabric, 1, [high, 50], 1), ['p2', 't5/20'])
})

test('rejects a frame with the MAC of another local port', () => {
  const drops = new DropCounters()
  const fabric = withPorts(drops)
  assert.deepEqual(fromPort(fabric, 1, broadcast, 2), [])
  assert.equal(drops.of('forged-source'), 1)
  assert.deepEqual(fromPort(fabric, 1, broadcast, 77), ['p2'])
  assert.deepEqual(fromPort(fabric, 2, [high, 77], 2), ['p1'])
})

test('rejects a frame whose MAC is announced behind another trunk', () => {
  const drops = new DropCounters()
  const fabric = withPorts(drops)
  fabric.setActive([
    { trunk: 4, tag: 10 },
    { trunk: 5, tag: 20 }
  ])
  fabric.setRemoteMacs(4, [{ high, low: 50 }], 0)
  assert.deepEqual(fromTrunk(fabric, 5, broadcast, 50, true), [])
  assert.equal(drops.of('forged-source'), 1)
  assert.deepEqual(fromPort(fabric, 1, [high, 50], 1), ['t4/10'])
  // An announcement of a local port's MAC has no effect.
  fabric.setRemoteMacs(5, [{ high, low: 2 }], 0)
  assert.deepEqual(fromPort(fabric, 1, [high, 2], 1), ['p2'])
  // It moves with the announcement.
  fabric.setRemoteMacs(4, [], 0)
  fabric.setRemoteMacs(5, [{ high, low: 50 }], 0)
  assert.deepEqual(fromPort(fabric, 1, [high, 50], 1), ['t5/20'])
  // An edge receives all frames from the active vSwitch, whichever host announced the MAC.
  fabric.setEdge({ trunk: 4, tag: 30 })
  assert.deepEqual(fromTrunk(fabric, 4, broadcast, 50), ['p1', 'p2'])
})

test('never returns a frame to its source', async () => {
  const place = fc.record({ trunk: fc.boolean(), up: fc.boolean(), number: fc.integer({ min: 1, max: 2 }) })
  const step = fc.record({
    place,
    source: fc.nat({ max: 20 }),
    target: fc.nat({ max: 20 }),
    group: fc.boolean()
  })
  await fc.assert(
    fc.property(
      fc.array(step, { maxLength: 60, size: 'max' }),
      fc.integer({ min: 0, max: 2 }),
      (steps, role) => {
        const fabric = withPorts()
        const trunks = [1, 2].map((trunk) => ({ trunk, tag: trunk }))
        if (role === 0) fabric.setEdge({ trunk: 1, tag: 1 })
        if (role === 1) fabric.setActive(trunks)
        if (role === 2) fabric.setHandover(trunks, { trunk: 2, tag: 2 })
        for (const { place, source, target, group } of steps) {
          const to = group ? broadcast : ([high, target] as const)
          const out = place.trunk
            ? fromTrunk(fabric, place.number, to, source, place.up)
            : fromPort(fabric, place.number, to, source)
          const origin = place.trunk ? `t${place.number}/${place.number}` : `p${place.number}`
          assert.ok(!out.includes(origin), `${origin} in ${out.join()}`)
          assert.equal(new Set(out).size, out.length)
          if (place.trunk && (role === 0 || !place.up)) assert.ok(out.every((name) => name.startsWith('p')))
        }
      }
    )
  )
})

test('a broadcast reaches each of 5,000 ports and 2,000 downlinks', () => {
  const fabric = new Fabric(new DropCounters())
  for (let port = 0; port < 5_000; port++) fabric.addPort(port, high, port)
  fabric.setActive(Array.from({ length: 2_000 }, (_, trunk) => ({ trunk, tag: 2 })))
  assert.equal(new Set(fromPort(fabric, 0, broadcast, 0)).size, 6_999)
  assert.deepEqual(fromPort(fabric, 0, [high, 4_999], 0), ['p4999'])
})

test('a wire delivers a frame to its other end, whatever its addresses', () => {
  const fabric = withPorts()
  fabric.isWire = true
  assert.deepEqual(fromPort(fabric, 1, [high, 1], 2), ['p2'])
  assert.deepEqual(fromPort(fabric, 2, [high, 2], 2), ['p1'])
})

test('a wire between two hosts accepts frames only from the host of its other end', () => {
  const fabric = new Fabric(new DropCounters(), 256)
  fabric.addPort(1, high, 1)
  fabric.isWire = true
  fabric.farEnd = { trunk: 7, tag: 4 }
  assert.deepEqual(fromPort(fabric, 1, [high, 1], 2), ['t7/4'])
  assert.deepEqual(targets(fabric, fabric.fromFarEnd(7)), ['p1'])
  assert.deepEqual(targets(fabric, fabric.fromFarEnd(8)), [])
})
