import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  maxRelayedTrunksPerMember,
  relayedBytesPerSecond,
  RelayTable,
  relayedTrunkIdleMs
} from '#frame/trunk/relay-table.ts'

/** Hosts, and their addresses. */
const home = 1
const cafe = 2
const stranger = 3

/** A table with a pair of slices: index 7 at home, 8 in the cafe. Both have sent a datagram. */
function pair(): RelayTable {
  const table = new RelayTable()
  table.add({ index: 7, peer: 8, owner: home }, 0)
  table.add({ index: 8, peer: 7, owner: cafe }, 0)
  table.route(8, home, 4790, 0, 100, 0)
  table.route(7, cafe, 4791, 0, 100, 0)
  return table
}

test('forwards to the other end once both ends are added', () => {
  const table = new RelayTable()
  table.add({ index: 7, peer: 8, owner: home }, 0)
  assert.equal(table.route(8, home, 4790, 0, 100, 0), null)
  table.add({ index: 8, peer: 7, owner: cafe }, 0)
  // The relay knows no address of the cafe before its first datagram.
  assert.equal(table.route(8, home, 4790, 0, 100, 0), null)
  const back = table.route(7, cafe, 4791, 0, 100, 0)
  assert.deepEqual([back?.ip, back?.port], [home, 4790])
})

test('forwards nothing to an end that names another one', () => {
  const table = new RelayTable()
  table.add({ index: 7, peer: 8, owner: home }, 0)
  table.add({ index: 8, peer: 9, owner: cafe }, 0)
  assert.equal(table.route(8, home, 4790, 0, 100, 0), null)
})

test('a member cannot replace the end of another one', () => {
  assert.equal(pair().add({ index: 7, peer: 8, owner: stranger }, 0), null)
})

test('the address of an end changes only after silence', () => {
  const table = pair()
  assert.equal(table.route(8, stranger, 1, 0, 100, 1_000), null)
  assert.equal(table.route(7, cafe, 4791, 0, 100, 1_000)?.ip, home)
  assert.notEqual(table.route(8, stranger, 1, 0, 100, 2_500), null)
  assert.equal(table.route(7, cafe, 4791, 0, 100, 2_500)?.ip, stranger)
})

test('learns addresses but forwards nothing without permission', () => {
  const table = new RelayTable()
  table.relays = false
  const end = table.add({ index: 7, peer: 8, owner: home }, 0)
  table.add({ index: 8, peer: 7, owner: cafe }, 0)
  assert.equal(table.route(8, home, 4790, 0, 100, 0), null)
  assert.equal(end?.port, 4790)
})

test('drops what exceeds the rate of a member', () => {
  const table = pair()
  let bytes = 0
  for (let ms = 0; ms < 2_000; ms++)
    for (let count = 0; count < 400; count++)
      if (table.route(8, home, 4790, 0, 1_472, ms) !== null) bytes += 1_472
  assert.ok(Math.abs(bytes / relayedBytesPerSecond - 2) < 0.2, `${bytes} bytes in 2 s`)
  // The other member has a rate of its own.
  assert.notEqual(table.route(7, cafe, 4791, 0, 1_472, 2_000), null)
})

test('a flood on one trunk of a member leaves the others their share', () => {
  const table = pair()
  table.add({ index: 17, peer: 18, owner: home }, 0)
  table.add({ index: 18, peer: 17, owner: cafe }, 0)
  table.route(17, cafe, 4792, 0, 100, 0)
  const lost = { flood: 0, other: 0 }
  for (let ms = 0; ms < 2_000; ms++) {
    for (let count = 0; count < 400; count++)
      if (table.route(8, home, 4790, 0, 1_472, ms) === null) lost.flood++
    // Two fifths of the rate.
    for (let count = 0; count < 70; count++)
      if (table.route(18, home, 4792, 0, 1_472, ms) === null) lost.other++
  }
  assert.equal(lost.other, 0)
  assert.ok(lost.flood > 0)
})

test('refuses more ends than a member may have, until idle ones are forgotten', () => {
  const table = new RelayTable()
  const add = (index: number, nowMs: number): unknown => table.add({ index, peer: 1, owner: home }, nowMs)
  for (let index = 2; index < maxRelayedTrunksPerMember + 2; index++) assert.notEqual(add(index, 0), null)
  assert.equal(add(5_000, 0), null)
  table.sweep(relayedTrunkIdleMs + 1)
  assert.notEqual(add(5_000, relayedTrunkIdleMs + 1), null)
})

test('connects a slice of this host with a stream', () => {
  const table = new RelayTable()
  table.relays = false
  table.add({ index: 7, peer: 8, owner: 0, ip: home, port: 4790 }, 0)
  table.add({ index: 8, peer: 7, owner: 0, stream: 5 }, 0)
  assert.equal(table.route(8, home, 4790, 0, 100, 0)?.stream, 5)
  assert.equal(table.route(7, 0, 0, 5, 100, 0)?.port, 4790)
  // Neither another stream nor another address can take part.
  assert.equal(table.route(7, 0, 0, 6, 100, 0), null)
  assert.equal(table.route(8, stranger, 4790, 0, 100, 10_000), null)
})

test('reaches a member without UDP by its stream, and no longer once a datagram arrives', () => {
  const table = pair()
  assert.equal(table.route(8, 0, 0, stranger, 100, 5_000), null)
  assert.notEqual(table.route(8, 0, 0, home, 100, 5_000), null)
  assert.equal(table.route(7, cafe, 4791, 0, 100, 5_000)?.stream, home)
  assert.notEqual(table.route(8, home, 4790, 0, 100, 5_001), null)
  assert.equal(table.route(7, cafe, 4791, 0, 100, 5_001)?.stream, 0)
  // Those on their way by the stream are not lost, and do not hide that UDP has ended.
  for (let ms = 5_002; ms < 7_000; ms += 100) {
    assert.notEqual(table.route(8, 0, 0, home, 100, ms), null)
    assert.equal(table.route(7, cafe, 4791, 0, 100, ms)?.stream, 0)
  }
  assert.notEqual(table.route(8, 0, 0, home, 100, 7_001), null)
  assert.equal(table.route(7, cafe, 4791, 0, 100, 7_001)?.stream, home)
})
