/** Measures the boxes that Chromium gives to the labels and nodes of maps. */
import assert from 'node:assert/strict'
import { after, test } from 'node:test'
import { graphOf } from '#picture/map/graph.ts'
import type { Box } from '#picture/map/room.ts'
import { openBrowser, openDashboard, openPage } from './browser.ts'
import { scriptedDaemon } from './network.ts'
import { exampleNetworks, randomNetwork, ring } from './shapes.ts'

const stack = new AsyncDisposableStack()
after(() => stack.disposeAsync())
const browser = await openBrowser(stack)
const networks = [
  ...exampleNetworks(),
  ...(await Promise.all([6, 10, 15, 20, 25, 30].map((nodes) => randomNetwork(nodes))))
]

/** Places that a user chose, with too little room for labels on the links. */
const tight = ['pc1', 'lan:office', 'pc2', 'pc3', 'r1', 'r2', 'laptop', 'r4', 'r3'].map((id, at) => [
  id,
  { x: (at % 3) * 130, y: Math.floor(at / 3) * 100 }
])

/** The frame, then each symbol and each line of text. An idle link gets the widest rate. */
const measure = `{
  const rates = [...document.querySelectorAll('.link:not(.cut) .middle:not(:has(.rate))')].map((middle) =>
    middle.appendChild(Object.assign(document.createElement('small'), { textContent: '888 Mbit/s' })))
  const boxes = [...document.querySelectorAll('.frame, .node > .symbol, .port, :is(.naming, .middle) > *')]
    .filter((one) => one.matches('.symbol') || one.textContent !== '')
    .map((one) => ({ ...one.getBoundingClientRect().toJSON(), text: one.textContent || 'a symbol' }))
  for (const rate of rates) rate.remove()
  boxes
}`

const depth = (a: Box, b: Box): number =>
  Math.min(a.right - b.left, b.right - a.left, a.bottom - b.top, b.bottom - a.top)

for (const size of [
  { width: 1366, height: 800 },
  { width: 390, height: 800 }
])
  test(`at a width of ${size.width}, no label is hidden or covers anything, and the map fills its canvas`, async () => {
    const daemon = scriptedDaemon([ring])
    const { page, errors } = await openPage(
      browser,
      (await openDashboard(daemon, stack)).address,
      size,
      stack
    )
    await page.waitForSelector('.node')
    await page.evaluate(`localStorage.setItem('places drawn', '${JSON.stringify(tight)}')`)
    for (const network of [...networks, { ...ring, name: 'drawn' }]) {
      const { name } = network
      daemon.change({ ...network, id: ring.id })
      await page.waitForFunction(
        (title) => Reflect.get(globalThis, 'document').title === title,
        `${name} · VIOLIN`
      )
      const [frame, ...boxes] = await page.evaluate<(Box & { readonly text: string })[]>(measure)
      const { nodes, links } = graphOf(network, new Map())
      assert.ok(
        frame !== undefined && boxes.length >= 2 * nodes.length + links.flatMap(({ ports }) => ports).length
      )
      for (const [index, box] of boxes.entries()) {
        const isInside: boolean =
          box.left >= frame.left &&
          box.right <= frame.right &&
          box.top >= frame.top &&
          box.bottom <= frame.bottom
        assert.ok(box.right > box.left && isInside, `${name}: ${box.text} is hidden`)
        const covered = boxes.slice(0, index).find((other) => depth(box, other) > 0.1)
        assert.equal(covered, undefined, `${name}: ${box.text} covers ${covered?.text}`)
      }
      const share = (from: keyof Box, to: keyof Box): number =>
        (Math.max(...boxes.map((box) => box[to])) - Math.min(...boxes.map((box) => box[from]))) /
        (frame[to] - frame[from])
      const used = Math.max(share('left', 'right'), share('top', 'bottom'))
      assert.ok(nodes.length < 4 || name === 'drawn' || used > 0.7, `${name} uses ${used} of its canvas`)
    }
    assert.deepEqual(errors, [])
    await page.close()
  })
