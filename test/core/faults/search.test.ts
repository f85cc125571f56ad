import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { drawRounds, randomKinds } from '#core/faults/random-schedule.ts'
import { shrink } from '#core/faults/shrink.ts'

const plan = { kinds: randomKinds, machines: ['a', 'b', 'c', 'd', 'e'], everyMs: 1_000, forMs: 200_000 }

test('a schedule depends only on its seed, and its faults do not overlap', () => {
  const rounds = drawRounds(plan, 7)
  assert.deepEqual(rounds, drawRounds(plan, 7))
  assert.notDeepEqual(rounds, drawRounds(plan, 8))
  for (const [index, { atMs, lastsMs }] of rounds.entries())
    assert.ok(atMs + lastsMs <= (rounds[index + 1]?.atMs ?? plan.forMs))
})

test('a schedule has one against the rest, halves, a bridge, a majority, and all at once', () => {
  const shapes = drawRounds(plan, 1).map(({ fault }) =>
    fault.kind === 'partition'
      ? fault.groups.map(({ length }) => length).join('|')
      : `${fault.machines.length}`
  )
  assert.deepEqual([...new Set(shapes)].toSorted(), ['1', '1|4', '2|2', '2|3', '3', '5'])
})

test('shrinking leaves exactly the items that a failure needs, and tries no part twice', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.boolean(), { maxLength: 16 }), async (marks) => {
      const needed = [...marks.keys()].filter((index) => marks[index])
      const tried: string[] = []
      const result = await shrink([...marks.keys()], async (part) => {
        tried.push(part.join())
        return needed.every((item) => part.includes(item))
      })
      assert.deepEqual(result, needed)
      assert.equal(new Set(tried).size, tried.length)
    })
  )
})
