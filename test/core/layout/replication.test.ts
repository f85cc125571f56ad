import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as fc from 'fast-check'
import { areNeighbours, groupBySite, type Site, type SiteInput } from '#core/layout/replication.ts'
import type { HostKey } from '#core/base/ids.ts'

const keys = (names: string): HostKey[] => names.split('') as HostKey[]

/** Returns the input for hosts at sites such as `ab` and `cde`; `old` are hosts that report no neighbours. */
function at(
  sites: readonly string[],
  more: { candidates?: string; old?: string; own?: string } = {}
): SiteInput {
  const siteOf = (host: HostKey): string => sites.find((site) => site.includes(host)) ?? ''
  return {
    hosts: keys(sites.join('')),
    candidates: new Set(keys(more.candidates ?? sites.join(''))),
    ownNeighbours: new Set(keys(more.own ?? '')),
    neighboursOf: (host) =>
      more.old?.includes(host) === true ? null : new Set(keys(siteOf(host)).filter((other) => other !== host))
  }
}

const text = (sites: readonly Site[]): string[] =>
  sites.map(({ hosts, replicators }) => `${hosts.toSorted().join('')} by ${replicators.join('')}`)

test('distant hosts form a site if they are neighbours', () => {
  assert.deepEqual(text(groupBySite(at(['abc', 'de', 'f']), [])), ['abc by abc', 'de by de'])
})

test('neighbours of the vSwitch and hosts that report no neighbours get their own copies', () => {
  assert.deepEqual(text(groupBySite(at(['abc', 'de', 'f'], { own: 'abc' }), [])), ['de by de'])
  assert.deepEqual(text(groupBySite(at(['abc', 'de'], { old: 'ae' }), [])), ['bc by bc'])
})

test('only candidates for the vSwitch send frames on', () => {
  assert.deepEqual(text(groupBySite(at(['abc', 'de'], { candidates: 'b' }), [])), ['abc by b'])
  assert.deepEqual(groupBySite(at(['abc', 'de'], { candidates: '' }), []), [])
})

test('a site keeps its replicator when hosts join, and gets another one when it leaves', () => {
  const first = groupBySite(at(['cd', 'fg']), [])
  const grown = groupBySite(at(['abcd', 'efg']), first)
  assert.deepEqual(text(grown), ['abcd by cabd', 'efg by feg'])
  assert.deepEqual(text(groupBySite(at(['abd', 'eg']), grown)), ['abd by abd', 'eg by eg'])
})

test('hosts stay neighbours while their round trip varies', () => {
  assert.deepEqual(
    [areNeighbours(false, 6), areNeighbours(true, 6), areNeighbours(true, 8), areNeighbours(true, null)],
    [false, true, false, false]
  )
})

test('every host is in one site at most, whatever hosts report', async () => {
  const hosts = keys('abcdefgh')
  const some = fc.subarray(hosts).map((list) => new Set(list))
  await fc.assert(
    fc.property(
      fc.array(some, { minLength: 8, maxLength: 8 }),
      some,
      some,
      (near, candidates, ownNeighbours) => {
        const neighboursOf = (host: HostKey): ReadonlySet<HostKey> =>
          near[hosts.indexOf(host)] as Set<HostKey>
        const sites = groupBySite({ hosts, candidates, ownNeighbours, neighboursOf }, [])
        const grouped = sites.flatMap((site) => site.hosts)
        assert.equal(new Set(grouped).size, grouped.length)
        for (const site of sites) {
          assert.ok(site.hosts.length > 1 && site.replicators.length > 0)
          for (const replicator of site.replicators) {
            assert.ok(candidates.has(replicator))
            for (const host of site.hosts)
              assert.ok(host === replicator || neighboursOf(replicator).has(host))
          }
        }
      }
    )
  )
})
