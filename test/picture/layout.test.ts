/** The picture of a VIOLIN: where things stand, and its text formats. */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { dotOf, mermaidOf } from '#picture/diagram-text.ts'
import { arrange, type Board, type Density, fitBoard, nothingReserved, reserve } from '#picture/layout.ts'
import { summarize } from '#picture/summary.ts'
import { networkSvg } from '#picture/svg.ts'
import { campus, campusFailover, largeNetwork } from '../slow/dashboard/network.ts'
import { fabric } from '../slow/dashboard/shapes.ts'

/** Returns cards that cover each other. */
function overlaps({ cards }: Pick<Board, 'cards'>): string[] {
  return cards.flatMap((one, place) =>
    cards
      .slice(place + 1)
      .filter(
        (other) =>
          one.x < other.x + other.width &&
          other.x < one.x + one.width &&
          one.y < other.y + other.height &&
          other.y < one.y + one.height
      )
      .map((other) => `${one.entity.name} and ${other.entity.name}`)
  )
}

test('every entity has a card in the column of its host, and no two overlap', () => {
  for (const show of [campus, largeNetwork(200)])
    for (const density of [0, 1, 2] as const satisfies Density[])
      for (const width of [420, 818, 1_600]) {
        const board = arrange(show, width, 600, density)
        assert.equal(board.cards.length, show.entities.length)
        assert.deepEqual(overlaps(board), [])
        for (const { entity, x, width: own } of board.cards) {
          const column = board.columns.find(({ host }) => host === entity.host)
          assert.ok(column !== undefined && x >= column.x && x + own <= column.x + column.width)
        }
      }
})

test('lines stay in place when entities move away and come back', () => {
  const shows = [campus, ...campusFailover()]
  const reserved = shows.reduce(reserve, nothingReserved)
  const places = shows.map((show) => fitBoard(show, 818, 560, 560, reserved).lines.map(({ y }) => y))
  for (const one of places) assert.deepEqual(one, places[0])
})

test('names stay unless dots need less width', () => {
  const density = (width: number): Density => fitBoard(campus, width, 510, 470, nothingReserved).density
  assert.deepEqual([1_600, 620, 590, 420].map(density), [0, 1, 1, 0])
  assert.equal(fitBoard(largeNetwork(500), 818, 560, 560, nothingReserved).density, 2)
})

test('names stay in a fabric with so many vLANs that dots would scroll too', () => {
  assert.equal(fitBoard(fabric, 1_130, 680, 680, nothingReserved).density, 1)
})

test('the summary names the cause first', () => {
  const [silent, , booting] = campusFailover()
  assert.deepEqual(summarize(campus), { health: 'good', text: 'All 12 machines run', details: '' })
  assert.deepEqual(summarize(silent ?? campus), {
    health: 'broken',
    text: 'chicago does not answer',
    details: 'r-dc, bob and db ran there'
  })
  assert.deepEqual(summarize({ ...campus, stale: ['chicago'], framesOnly: ['chicago'] }), {
    health: 'good',
    text: 'All 12 machines run',
    details: 'frames of chicago pass, but the daemons have no connection'
  })
  assert.equal(summarize(booting ?? campus).text, 'r-dc, bob and db start')
})

test('pictures for documents escape names', () => {
  const name = '<b>"x"&\\'
  const show = { ...campus, entities: campus.entities.map((one) => ({ ...one, name })) }
  assert.ok(!networkSvg(show).includes('<b>'))
  assert.ok(networkSvg(show).includes('&#60;b&#62;&#34;x&#34;&#38;\\'))
  assert.ok(mermaidOf(show).includes('["#60;b#62;#34;x#34;#38;\\"]'))
  assert.ok(dotOf(show).includes('label="<b>\\"x\\"&\\\\"'))
})
