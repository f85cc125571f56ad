import assert from 'node:assert/strict'
import { test } from 'node:test'
import { summarizeEdit } from '#core/layout/edit-summary.ts'
import { withLink, withMove, withPower } from '#core/layout/edits.ts'
import { entity, host, id, lan, settle, topology } from '../topologies.ts'

const specOf = (names: readonly string[]) =>
  settle(
    topology(
      [lan('a', '10.0.0.0/24')],
      names.map((name) => entity(name, ['a'], { on: 'A' }))
    ),
    [host('A'), host('B')]
  )
const spec = specOf(['x', 'y'])
const nic = { entity: 'x', nic: 'eth0' }

test('names what happens to a link', () => {
  const cut = withLink(spec, { ...nic, down: true })
  const slow = withLink(spec, { ...nic, set: { delayUs: 20_000 } })
  assert.equal(summarizeEdit(spec, cut), 'cuts x:eth0')
  assert.equal(summarizeEdit(cut, spec), 'restores x:eth0')
  assert.equal(summarizeEdit(spec, slow), 'sets x:eth0 (delay 20ms)')
  assert.equal(summarizeEdit(slow, spec), 'resets x:eth0')
})

test('names what happens to a machine', () => {
  const stopped = withPower(spec, 'y', false)
  assert.equal(summarizeEdit(spec, stopped), 'stops y')
  assert.equal(summarizeEdit(stopped, spec), 'starts y')
  assert.match(summarizeEdit(spec, withMove(spec, 'y', id('B'))), /^moves y/)
  assert.equal(summarizeEdit(spec, specOf(['x'])), 'removes y')
  assert.equal(summarizeEdit(spec, spec), '')
})

test('a note of where the files of a machine are is no edit', () => {
  const entities = spec.entities.map((one) => ({ ...one, keptOn: id('A') }))
  assert.equal(summarizeEdit(spec, { ...spec, entities }), '')
})

test('counts the edits after the third', () => {
  assert.equal(summarizeEdit(spec, specOf('x y p q r s t'.split(' '))), 'adds p, adds q, adds r and 2 more')
})

test('names a move by the host that ran the machine', () => {
  const summary = (to: string, runner: string | null, before = spec): string =>
    summarizeEdit(before, withMove(before, 'y', id(to)), () => (runner === null ? null : id(runner)))
  assert.equal(summary('A', 'A'), 'keeps y on its host')
  assert.equal(summary('A', null, withPower(spec, 'y', false)), 'keeps y on its host')
  assert.equal(summary('A', null), 'restarts y')
  // After a failover.
  assert.equal(summary('A', 'B'), 'moves y')
  assert.match(summary('B', 'B'), /^keeps y on its host/)
})
