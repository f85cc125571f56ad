import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ShowLan } from '#api/results.ts'
import { arrange } from '#picture/layout.ts'
import { arcsOf, describeOtherFrames, shortcutsOf } from '#picture/shortcuts.ts'
import { networkSvg } from '#picture/svg.ts'
import { campus, campusShortcuts } from '../slow/dashboard/network.ts'

test('an arc joins the columns of its hosts on the line of its vLAN', () => {
  const board = arrange(campus, 900, 600, 0)
  const hostAt = (at: number) => board.columns.find(({ x, width }) => x < at && at < x + width)?.host
  const unknown = { hosts: ['purdue', 'seattle'], shortcuts: ['core'] } as const
  const arcs = arcsOf(board, shortcutsOf([...campusShortcuts, unknown]))
  assert.equal(arcs.length, campusShortcuts.length)
  for (const { lan, hosts, path } of arcs) {
    const numbers = path.slice(1).split(/[ A]/).map(Number)
    assert.deepEqual([numbers[0], numbers.at(-2)].map(Number).map(hostAt), hosts)
    assert.equal(board.lines.find(({ y }) => y === numbers[1])?.lan.name, lan)
  }
})

test('the SVG file has the shortcuts, too', () => {
  assert.equal(networkSvg({ ...campus, paths: campusShortcuts }).match(/class="shortcut"/g)?.length, 3)
})

test('only shortcuts carry frames between hosts while a vLAN has no vSwitch', () => {
  const lan = { ...(campus.lans[0] as ShowLan), vswitch: { active: null, standby: null, term: null } }
  assert.match(describeOtherFrames(lan, 1), /only frames on shortcuts/)
  assert.match(describeOtherFrames(lan, 0), /^No frames pass/)
})
