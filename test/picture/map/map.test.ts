/** The shapes, labels and marks of the map. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Outline } from '#api/pages/dashboard.ts'
import { arrangeMap } from '#picture/map/arrange.ts'
import { drawMap } from '#picture/map/drawing.ts'
import { graphOf, type Places, type Point } from '#picture/map/graph.ts'
import { marksOf } from '#picture/map/highlight.ts'
import { campus, largeNetwork } from '../../slow/dashboard/network.ts'
import { fatTree, figure2, ring } from '../../slow/dashboard/shapes.ts'

const none: Places = new Map()
const placesOf = (outline: Outline, placed = none): Places => arrangeMap(graphOf(outline, placed), placed)

test('a ring of four routers is a rectangle', () => {
  const places = placesOf(ring)
  const corners = ['r1', 'r2', 'r3', 'r4'].map((name) => places.get(name) as Point)
  const isLevel = corners.map((one, index) => {
    const next = corners[(index + 1) % 4] as Point
    assert.ok((one.x === next.x) !== (one.y === next.y), JSON.stringify(corners))
    return one.y === next.y
  })
  assert.deepEqual(isLevel, [isLevel[0], !isLevel[0], isLevel[0], !isLevel[0]])
})

test('a fat tree has a row for each tier, and its pods side by side', () => {
  const byRow = Map.groupBy(
    [...placesOf(fatTree)].toSorted(([, a], [, b]) => a.y - b.y || a.x - b.x),
    ([, { y }]) => y
  )
  const names = (prefix: string, length: number): string[] =>
    Array.from({ length }, (_, index) => `${prefix}${index + 1}`)
  assert.deepEqual(
    [...byRow.values()].map((row) => row.map(([name]) => name)),
    [names('core', 4), names('agg', 8), names('edge', 8), names('h', 16)]
  )
})

test('each entity is drawn once, and no two nodes cover each other', () => {
  const loose = { ...ring, lans: [], entities: ring.entities.map((one) => ({ ...one, nics: [] })) }
  const single = { ...loose, entities: loose.entities.slice(0, 1) }
  for (const outline of [
    ring,
    figure2,
    fatTree,
    campus,
    largeNetwork(500),
    loose,
    single,
    { ...loose, entities: [] }
  ]) {
    const { nodes } = drawMap(graphOf(outline, none), placesOf(outline))
    const drawn = nodes.flatMap(({ kind, name, tiles }) =>
      kind === 'switch' ? tiles.map(({ entity }) => entity) : name
    )
    assert.deepEqual(drawn.toSorted(), outline.entities.map(({ name }) => name).toSorted())
    for (const [index, one] of nodes.entries()) {
      assert.ok(Number.isFinite(one.x + one.y), one.id)
      for (const other of nodes.slice(index + 1))
        assert.ok(Math.hypot(one.x - other.x, one.y - other.y) >= 70, `${one.id} ${other.id}`)
    }
  }
})

test('all labels of a small network have room', () => {
  for (const outline of [ring, figure2, campus]) {
    const { links } = drawMap(graphOf(outline, none), placesOf(outline))
    const crowded = links.filter(({ middle, ends }) => [middle, ...ends].some(({ isCrowded }) => isCrowded))
    assert.deepEqual(
      crowded.map(({ id }) => id),
      []
    )
  }
})

test('placed nodes stay, and a new node goes beside its neighbour', () => {
  const placed = new Map([...placesOf(ring)].filter(([id]) => id !== 'web'))
  const places = placesOf(ring, placed)
  for (const [id, place] of placed) assert.deepEqual(places.get(id), place)
  const web = places.get('web') as Point
  const r3 = places.get('r3') as Point
  const distance = Math.hypot(web.x - r3.x, web.y - r3.y)
  assert.ok(distance > 100 && distance < 250, String(distance))
})

test('a vLAN of two machines is a link, unless its switch has a place or a jetway', () => {
  const hasSwitch = (outline: Outline, placed: Places): boolean =>
    graphOf(outline, placed).nodes.some(({ id }) => id === 'lan:servers')
  assert.equal(hasSwitch(ring, none), false)
  assert.equal(hasSwitch(ring, new Map([['lan:servers', { x: 0, y: 0 }]])), true)
  assert.equal(hasSwitch({ ...ring, jetways: [{ name: 'out', lan: 'servers', mode: 'nat' }] }, none), true)
})

test('the path of a packet marks its links and numbers its machines', () => {
  const path = ['pc1', 'office', 'r1', 'r1-r2', 'r2']
  const { steps, links } = marksOf(graphOf(ring, none), { path, drop: 'r2' })
  assert.deepEqual(Object.fromEntries(steps), { pc1: 1, r1: 2, r2: 3 })
  assert.deepEqual([...links], ['pc1:eth0', 'r1:eth0', 'r1:eth1'])
})
