import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { macAgeingMs, MacTable, unknownLocation } from '#frame/mac-table.ts'

test('finds a learned MAC at its last location until it expires', () => {
  const table = new MacTable(64)
  assert.equal(table.find(0x200, 1, 0), unknownLocation)
  table.learn(0x200, 1, 3, 0)
  table.learn(0x200, 1, -5, 10)
  assert.equal(table.find(0x200, 1, 10 + macAgeingMs), -5)
  assert.equal(table.find(0x200, 1, 11 + macAgeingMs), unknownLocation)
})

test('a static MAC is not relearned and does not expire', () => {
  const table = new MacTable(64)
  table.setStatic(0x200, 7, 2)
  assert.equal(table.learn(0x200, 7, 9, 1), false)
  assert.equal(table.learn(0x200, 7, 2, 1), true)
  assert.equal(table.find(0x200, 7, 10 * macAgeingMs), 2)
  table.forget(0x200, 7)
  assert.equal(table.find(0x200, 7, 1), unknownLocation)
})

test('forgetting MACs behind trunks keeps local ones', () => {
  const table = new MacTable(64)
  table.learn(0x200, 1, 4, 0)
  table.learn(0x200, 2, ~4, 0)
  table.learn(0x200, 3, ~5, 0)
  table.forgetLocation(~5)
  assert.equal(table.find(0x200, 3, 0), unknownLocation)
  table.forgetTrunks()
  assert.equal(table.find(0x200, 2, 0), unknownLocation)
  assert.equal(table.find(0x200, 1, 0), 4)
})

test('always knows the newest MAC and all static ones', async () => {
  const mac = fc.tuple(fc.nat({ max: 0xffff }), fc.nat({ max: 0xffffffff }))
  await fc.assert(
    fc.property(fc.array(mac, { minLength: 1, maxLength: 300, size: 'max' }), (macs) => {
      const table = new MacTable(16)
      table.setStatic(0x1ff, 0xffffffff, 42)
      for (const [time, [high, low]] of macs.entries()) {
        if (high === 0x1ff && low === 0xffffffff) continue
        table.learn(high, low, time, time)
        assert.equal(table.find(high, low, time), time)
      }
      assert.equal(table.find(0x1ff, 0xffffffff, 1e9), 42)
    })
  )
})

test('keeps every static MAC, however small its limit for learned ones is', () => {
  const table = new MacTable(16)
  const lows = Array.from({ length: 20_000 }, (_, i) => Math.imul(i, 0x2545f491) >>> 0)
  for (const [port, low] of lows.entries()) table.setStatic(0x200, low, port)
  assert.ok(lows.every((low, port) => table.find(0x200, low, 0) === port))
})

test('learns the MACs for which it has reserved room, and no more than its limit', () => {
  const known = (table: MacTable, macs: number): number => {
    const lows = Array.from({ length: macs }, (_, i) => Math.imul(i, 0x2545f491) >>> 0)
    for (const low of lows) table.learn(0x200, low, 1, 0)
    return lows.filter((low) => table.find(0x200, low, 0) === 1).length
  }
  assert.ok(known(new MacTable(), 20_000) <= 4_096)
  const table = new MacTable()
  table.reserve(5_000)
  assert.equal(known(table, 5_000), 5_000)
})
