import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { HostId } from '#core/base/ids.ts'
import { diskRuleOf, type SharedDisk } from '#core/files/disk-shares.ts'
import { usageProblem } from '#core/files/kept-files.ts'
import { itemsToEvict, type SizedItem } from '#core/files/trash-eviction.ts'

const mib = 2 ** 20

/** Returns a disk of 1,000 MiB on the host `me`. */
function disk(
  freeMiB: number,
  taken: Record<string, number> = {},
  budgetMiB: number | null = null
): SharedDisk {
  const takenBytes = new Map(Object.entries(taken).map(([owner, size]) => [owner as HostId, size * mib]))
  return { self: 'me' as HostId, freeBytes: freeMiB * mib, totalBytes: 1_000 * mib, takenBytes, budgetMiB }
}

function item(at: number, sizeMiB: number, owner = 'me'): SizedItem {
  return { kind: 'kept', at, bytes: sizeMiB * mib, owner: owner as HostId }
}

function evicted(items: readonly SizedItem[], on: SharedDisk, neededMiB = 0, isOwn = false): number[] {
  return Array.from(itemsToEvict(items, on, { bytes: neededMiB * mib, isOwn }), ({ at }) => at)
}

test('the oldest item gives way to growing machines, and to a write that can fit', () => {
  const items = [item(2, 100), item(1, 100)]
  assert.deepEqual([evicted(items, disk(306)), evicted(items, disk(305))], [[], [1]])
  assert.deepEqual(
    [100, 101, 300, 301].map((needed) => evicted(items, disk(356), needed)),
    [[], [1], [1, 2], []]
  )
})

test('small items stay on a nearly full disk until their space is needed', () => {
  const items = [10, 100, 20].map((size, at) => item(at, size))
  const onLarge = (freeMiB: number, neededMiB: number, among = items): number[] =>
    evicted(among, { ...disk(freeMiB), totalBytes: 100_000 * mib }, neededMiB)
  assert.deepEqual(
    [onLarge(300, 0), onLarge(50, 0), onLarge(300, 150), onLarge(300, 500)],
    [[1], [1], [1, 0], [1]]
  )
  assert.deepEqual(onLarge(0, 0, items.slice(0, 1)), [0])
})

test("the trash of the owner who takes most goes first, and the host's reserve yields only to the host", () => {
  const items = [item(0, 100), item(1, 100, 'small'), item(2, 100, 'big')]
  const taken = { me: 200, small: 100, big: 400 }
  assert.deepEqual(evicted(items, disk(300, taken)), [2])
  assert.deepEqual(evicted(items, disk(0, taken)), [2, 1])
  assert.deepEqual(evicted(items, disk(0, taken), 200, true), [2, 1, 0])
  assert.deepEqual(evicted(items, disk(300, { me: 500, small: 100, big: 100 })), [0])
})

test('a budget deletes only the items of the owner who exceeds it, until the rest fits', () => {
  const items = [item(0, 10), item(1, 10, 'big'), item(2, 10, 'big')]
  assert.deepEqual(evicted(items, disk(800, { me: 100, big: 110 }, 100)), [1])
})

test('a shortage stops the machines of the owner who takes most, and others only if they keep growing', () => {
  const taken = { me: 400, small: 100, big: 300 }
  const stopped = (freeMiB: number, atShortageMiB: number): string[] =>
    Object.keys(taken).filter((owner) => {
      const rule = diskRuleOf(disk(freeMiB, taken), owner as HostId, { isOnlyOwner: false, trashedBytes: 0 })
      return usageProblem({ usedMiB: 100, freeMiB, atShortageMiB }, 0, 128, rule) !== null
    })
  assert.deepEqual(
    [256, 255, 127, 31].map((freeMiB) => stopped(freeMiB, 50)),
    [[], ['big'], ['small', 'big'], ['me', 'small', 'big']]
  )
  assert.deepEqual(stopped(0, 100), ['big'])
})
